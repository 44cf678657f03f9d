#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""background_read.py SH NODE [HOW]: a command of continuum-sh reads from the background.

HOW is "polls" for a read that does not block, or "daemon" for a reader with a session of its own.
"""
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
how = sys.argv[3] if sys.argv[3:] else "blocks"
script = {
    "blocks": 'echo reads; read x; echo "got $x"',
    "daemon": """setsid -w sh -c 'echo reads; read x; echo "got $x"'; :""",
    "polls": """echo reads; perl -e 'fcntl(STDIN, 4, 2048); vec($in, 0, 1) = 1;
                select($in, undef, undef, undef); sysread(STDIN, $x, 9); print "got $x"'""",
}[how]
run = subprocess.Popen([sys.argv[1], "--to", sys.argv[2], "-c", script],
                       stdin=slave, stdout=subprocess.PIPE, preexec_fn=os.setpgrp)
signal.signal(signal.SIGHUP, signal.SIG_IGN)
assert run.stdout.readline() == b"reads\n"
os.write(master, b"typed\n")
if how != "daemon":
    time.sleep(8 if how == "polls" else 3)
    assert run.poll() is None, run.stdout.read()
    os.tcsetpgrp(slave, run.pid)
assert run.communicate(timeout=60)[0] == b"got typed\n"
