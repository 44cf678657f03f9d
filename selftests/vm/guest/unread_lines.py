#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""unread_lines.py CTL NODE...: a job moves while its terminal has input in canonical mode."""
import os
import pty
import subprocess
import sys

JOB = r"""
import fcntl, os, struct, subprocess, sys, termios, time

def await_unread(n):
    while struct.unpack("i", fcntl.ioctl(0, termios.FIONREAD, bytes(4)))[0] != n:
        time.sleep(0.02)

own = termios.tcgetattr(0)
own[3] &= ~termios.ECHO
termios.tcsetattr(0, termios.TCSANOW, own[:3] + [own[3] & ~termios.ICANON] + own[4:])
os.write(1, b"1")
await_unread(3)
termios.tcsetattr(0, termios.TCSANOW, own)
os.write(1, b"2")
await_unread(12)
os.write(1, b"3")
while not os.path.exists(sys.argv[1]):
    time.sleep(0.1)
os.set_blocking(0, False)
got = [os.read(0, 64) for _ in range(5)]
assert got == [b"x\ny", b"a\0b\n", b"c", b"", b"d\ne\n"], got
"""


def expect(text):
    got = os.read(master, 4096)
    assert got == text, got


ctl, stop = sys.argv[1], f"/tmp/unread_lines.{os.getpid()}"
master, slave = pty.openpty()
run = subprocess.Popen([ctl, "run", "python3", "-c", JOB, stop], stdin=slave, stdout=slave)
expect(b"1")
os.write(master, b"x\ny")
expect(b"2")
os.write(master, b"a\0b\nc\4\4d\26\ne\n")
expect(b"3")
jobs = subprocess.check_output([ctl, "ps"], text=True).splitlines()
gpid, = (line.split()[0] for line in jobs if "python3" in line)
for node in sys.argv[2:]:
    subprocess.run([ctl, "migrate", gpid, node], check=True)
open(stop, "w").close()
sys.exit(run.wait())
