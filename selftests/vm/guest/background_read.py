#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""background_read.py SH NODE: a command of continuum-sh reads the terminal from the background."""
import fcntl
import os
import pty
import signal
import subprocess
import sys
import termios
import time

if os.fork():
    sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
os.setsid()
master, slave = pty.openpty()
fcntl.ioctl(slave, termios.TIOCSCTTY, 0)
script = 'echo reads; read x; echo "got $x"'
run = subprocess.Popen([sys.argv[1], "--to", sys.argv[2], "-c", script],
                       stdin=slave, stdout=subprocess.PIPE, preexec_fn=os.setpgrp)
signal.signal(signal.SIGHUP, signal.SIG_IGN)
assert run.stdout.readline() == b"reads\n"
os.write(master, b"typed\n")
time.sleep(3)
assert run.poll() is None, run.stdout.read()
os.tcsetpgrp(slave, run.pid)
assert run.communicate(timeout=60)[0] == b"got typed\n"
