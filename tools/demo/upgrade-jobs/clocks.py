# SPDX-License-Identifier: GPL-2.0
"""Three threads hash and watch the clocks. Usage: clocks.py STEPS HURRY_FILE"""
import hashlib
import os
import sys
import threading
import time

steps, hurry = int(sys.argv[1]), sys.argv[2]
digests = [bytes([i]) for i in range(3)]
done = 0


def report():
    global done
    done += 1
    print(done, *(d.hex()[:8] for d in digests), flush=True)
    while not os.path.exists(hurry):
        time.sleep(1)
        if done < steps:
            break


def work(i):
    last = (0, 0)
    for _ in range(steps):
        now = (time.monotonic_ns(), time.thread_time_ns())
        if now[0] < last[0] or now[1] < last[1] or time.time() < 1e9:
            print("a clock has gone back:", last, now)
        last = now
        digests[i] = hashlib.sha256(digests[i]).digest()
        barrier.wait()


barrier = threading.Barrier(3, report)
threads = [threading.Thread(target=work, args=(i,)) for i in range(3)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
sys.exit(3)
