#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""much_input.py CTL NODE: a job is saved and moves while its terminal is full of unread input."""
import os
import pty
import subprocess
import sys
import threading
import time

LINES = b"".join(b"%07d\n" % i for i in range(5000))
JOB = r"""
import os, sys, termios, tty

tty.setcbreak(0)
own = termios.tcgetattr(0)
os.write(1, b"1")
while not os.path.exists(sys.argv[1]):
    assert termios.tcgetattr(0) == own, "its settings have changed"
for i in range(5000):
    assert int(sys.stdin.readline()) == i, f"line {i} is lost"
"""

ctl, stop = sys.argv[1], f"/tmp/much_input.{os.getpid()}"
master, slave = pty.openpty()
run = subprocess.Popen([ctl, "run", "python3", "-c", JOB, stop], stdin=slave, stdout=slave)
assert os.read(master, 1) == b"1"
threading.Thread(target=os.write, args=[master, LINES], daemon=True).start()
time.sleep(3)
jobs = subprocess.check_output([ctl, "ps"], text=True).splitlines()
gpid, = (line.split()[0] for line in jobs if "python3" in line)
for _ in range(3):
    subprocess.run([ctl, "checkpoint", gpid, stop + ".image"], check=True)
subprocess.run([ctl, "migrate", gpid, sys.argv[2]], check=True)
open(stop, "w").close()
sys.exit(run.wait(120))
