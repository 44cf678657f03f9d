// SPDX-License-Identifier: GPL-2.0
import java.io.File;
import java.util.Arrays;

/**
 * Keeps MIB of live objects and replaces them one by one, so that the collector has work.
 *
 *   java Churn MIB STOP
 *
 * It checks each object that it replaces. When the file STOP exists, it checks them all, and prints
 * the longest time for which it did not run. That includes the collector's own pauses.
 */
public class Churn {
	static final int WORDS = 512;

	static long[] make(long seed) {
		long[] words = new long[WORDS];

		for (int i = 0; i < WORDS; i++)
			words[i] = seed = seed * 6364136223846793005L + 1442695040888963407L;
		return words;
	}

	static void check(long[] words, long seed) {
		if (!Arrays.equals(words, make(seed)))
			throw new IllegalStateException("an object has changed");
	}

	public static void main(String[] args) throws InterruptedException {
		long[][] live = new long[Integer.parseInt(args[0]) * (1 << 20) / (8 * WORDS)][];
		long[] seed = new long[live.length];
		long gap = 0, next = 0;

		for (int i = 0; i < live.length; i++)
			live[i] = make(seed[i] = next++);
		System.out.println("ready");
		for (long before = System.nanoTime(); !new File(args[1]).exists(); Thread.sleep(20)) {
			for (int n = 0; n < 10; n++) {
				int i = (int)(next * 7919 % live.length);

				check(live[i], seed[i]);
				live[i] = make(seed[i] = next++);
			}
			long now = System.nanoTime();

			gap = Math.max(gap, now - before);
			before = now;
		}
		for (int i = 0; i < live.length; i++)
			check(live[i], seed[i]);
		System.out.println("gap_us=" + gap / 1000);
		System.out.println("collections=" + java.lang.management.ManagementFactory
			.getGarbageCollectorMXBeans().stream().mapToLong(c -> c.getCollectionCount()).sum());
	}
}
