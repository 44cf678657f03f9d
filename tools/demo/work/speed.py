# SPDX-License-Identifier: GPL-2.0
"""Prints this machine's relative speed. 1.0 is an emulated node on a typical core."""
import statistics
import time


def work():
    begin = time.perf_counter()
    text, total = [], 0.0
    for i in range(60000):
        total += i / 3.0
        text.append(str(i))
    "".join(text).encode()
    return time.perf_counter() - begin


print(0.25 / statistics.median(work() for _ in range(5)))
