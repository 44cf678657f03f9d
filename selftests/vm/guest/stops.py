#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Check, as a shell would see it, that "run" stops and continues with its job.

    stops.py CASE CONTINUUMCTL NODE
"""

import json
import os
import signal
import subprocess
import sys

case, ctl, node = sys.argv[1:]


def expect(found, wanted):
    assert found == wanted, "%r instead of %r" % (found, wanted)


class Job:
    """A job that prints the name of each SIGCONT and SIGUSR1."""

    PROGRAM = """$| = 1; $SIG{$_} = sub { print "$_[0]\\n" } for qw(CONT USR1);
        print "ready\\n"; select(undef, undef, undef, 0.1) while 1"""

    def __init__(self):
        self.run = subprocess.Popen([ctl, "run", "--to", node, "perl", "-e", self.PROGRAM],
                                    stdout=subprocess.PIPE, text=True, process_group=0)
        self.says("ready")
        self.gpid = json.loads(subprocess.check_output([ctl, "ps", "-j"]))[-1]["gpid"]

    def says(self, line):
        expect(self.run.stdout.readline(), line + "\n")

    def change(self, flags):
        return os.waitpid(self.run.pid, flags)[1]

    def continues_once(self):
        """The deputy forwards signals in order, so a second SIGCONT would precede an answer."""
        self.says("CONT")
        for _ in range(2):
            os.kill(self.run.pid, signal.SIGUSR1)
            self.says("USR1")


def foreground(job):
    for _ in range(5):
        os.killpg(job.run.pid, signal.SIGTSTP)
        expect(os.WSTOPSIG(job.change(os.WUNTRACED)), signal.SIGTSTP)
        os.killpg(job.run.pid, signal.SIGCONT)
        job.continues_once()
    os.kill(job.run.pid, signal.SIGTERM)
    expect(job.run.wait(), -signal.SIGTERM)


def elsewhere(job):
    def send(sig):
        subprocess.run([ctl, "kill", "-s", sig.name[3:], job.gpid], check=True)

    def stop(sig):
        send(sig)
        expect(os.WSTOPSIG(job.change(os.WUNTRACED)), sig)

    for sig in signal.SIGSTOP, signal.SIGTSTP:
        stop(sig)
        send(signal.SIGCONT)
        expect(os.WIFCONTINUED(job.change(os.WCONTINUED)), True)
        job.continues_once()
    stop(signal.SIGSTOP)
    send(signal.SIGKILL)
    expect(job.run.wait(), 128 + signal.SIGKILL)


def terminated(job):
    """A shell ends a stopped job with SIGTERM and SIGCONT. The job does not run again."""
    os.killpg(job.run.pid, signal.SIGTSTP)
    job.change(os.WUNTRACED)
    os.killpg(job.run.pid, signal.SIGTERM)
    os.killpg(job.run.pid, signal.SIGCONT)
    expect(job.run.stdout.read(), "")
    expect(job.run.wait(), -signal.SIGTERM)


def first_only(job):
    """A child writes more than any buffer holds, and then continues its parent."""
    program = """$| = 1; for (1, 2) { if (fork) { kill STOP => $$; wait; print "."; next }
        sleep 2; print "x" x 500000; kill CONT => getppid; exit } exit 3"""
    for ours, theirs in os.pipe(), os.openpty():
        run = subprocess.Popen([ctl, "run", "--to", node, "perl", "-e", program], stdout=theirs,
                               stdin=theirs, process_group=0)
        try:
            expect(os.WSTOPSIG(os.waitpid(run.pid, os.WUNTRACED)[1]), signal.SIGSTOP)
            with open(ours, closefd=False) as output:
                expect([len(part) for part in output.read(1000002).split(".")], [500000, 500000, 0])
            expect(run.wait(), 3)
        finally:
            run.kill()
    job.run.terminate()
    job.run.wait()


def killed(job):
    """The job must not outlive a stopped "run" that is killed."""
    os.killpg(job.run.pid, signal.SIGTSTP)
    job.change(os.WUNTRACED)
    job.run.kill()
    expect(subprocess.run([ctl, "wait", job.gpid]).returncode, 128 + signal.SIGKILL)


signal.signal(signal.SIGALRM, signal.default_int_handler)
signal.alarm(int(os.environ.get("SECONDS_MAX", "60")))
started = Job()
try:
    globals()[case](started)
finally:
    started.run.kill()
