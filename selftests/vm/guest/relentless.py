#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""Changes files without a pause, and syncs them, so that a crash leaves the last changes on disk.

relentless.py DIR STOP    print each round to DIR/log. When STOP exists, check all files and exit 7.
"""
import os
import sys


def replace(path, text):
    with open(path + ".new", "x") as f:
        f.write(text)
    os.rename(path + ".new", path)


os.chdir(sys.argv[1])
log, rounds = open("log", "a", buffering=1), 0
replace("count", "0")
replace("item.0", "first")
while not os.path.exists(sys.argv[2]):
    rounds += 1
    replace("count", str(int(open("count").read()) + 1))
    os.rename(f"item.{rounds - 1}", f"item.{rounds}")
    for _ in range(20):
        print(rounds, file=log)
        os.fsync(log.fileno())
assert open("count").read() == str(rounds)
assert sorted(os.listdir()) == ["count", f"item.{rounds}", "log"], os.listdir()
assert open("log").read() == "".join(f"{i + 1}\n" * 20 for i in range(rounds)), "the log differs"
sys.exit(7)
