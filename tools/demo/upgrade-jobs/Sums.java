// SPDX-License-Identifier: GPL-2.0
import java.io.File;
import java.math.BigInteger;

/** Prints one number for each step. Arguments: STEPS HURRY_FILE */
public class Sums {
	public static void main(String[] args) throws InterruptedException {
		File hurry = new File(args[1]);
		BigInteger sum = BigInteger.ONE;

		for (int i = 1; i <= Integer.parseInt(args[0]); i++) {
			sum = sum.shiftLeft(7).add(BigInteger.valueOf(i));
			System.out.println(sum.hashCode());
			if (!hurry.exists())
				Thread.sleep(1000);
		}
		while (!hurry.exists())
			Thread.sleep(1000);
		System.exit(5);
	}
}
