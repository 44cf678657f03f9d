#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Migrate an interactive bash and its jobs to each NODE in turn.

    jobs.py CTL NODE...

Run this on the node where the shell starts. Each step types into the shell, which migrates
between and during the steps. Without NODE it does not migrate. ALONE=1 also runs bash without
Continuum, to validate the steps. With IN=script or IN=tmux, that program runs under Continuum
and provides the terminal for bash.

Exit status: 0, or 1 with the cause on standard output.
"""
import json
import os
import re
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tools"))
import terminal  # noqa: E402
from terminal import PROMPT, Shell, equal  # noqa: E402

ctl, nodes, alone = sys.argv[1], sys.argv[2:], bool(os.environ.get("ALONE"))
inside = os.environ.get("IN") or None
BASH = ["bash", "--norc", "--noprofile", "--noediting", "-i"]
COMMANDS = {
    None: BASH,
    "script": ["script", "-q", "-e", "-c", " ".join(BASH), "/dev/null"],
    "tmux": ["tmux", "-S", "/tmp/jobs.%d" % os.getpid(), "-f", "/dev/null", "new-session",
             " ".join(BASH)],
}


class MovingShell(Shell):
    """The shell itself runs under Continuum."""

    def __init__(self):
        import pty
        self.text, self.moves = "", 0
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir("/")
            signal.signal(signal.SIGPIPE, signal.SIG_DFL)
            os.environ.update(PS1=PROMPT, PS2="", TERM="dumb", HISTFILE="/dev/null", LC_ALL="C")
            if inside:
                os.environ.update(TERM="vt100", SHELL="/bin/sh")
            words = ([] if alone else [ctl, "run"]) + COMMANDS[inside]
            os.execvp(words[0], words)
        self.wait(PROMPT)
        self.resize(40, 200)
        self.gpid = None if alone else self.find()

    @staticmethod
    def command(*words):
        return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              stdin=subprocess.DEVNULL,
                              text=True, timeout=4 * terminal.SLOW)

    def find(self):
        found = [p["gpid"] for p in json.loads(self.command(ctl, "ps", "-j").stdout)
                 if p["comm"].startswith(inside or "bash")]
        equal(len(found), 1)
        return found[0]

    def move(self):
        if alone or not nodes:
            return
        node = nodes[self.moves % len(nodes)]
        self.moves += 1
        said = self.command(ctl, "migrate", self.gpid, node)
        assert said.returncode == 0, "to %s: %s" % (node, said.stdout)

    def until(self, key, what):
        """Type the key until the expected output appears. The job may need time to react."""
        pattern = re.compile(what)
        end = time.monotonic() + terminal.SLOW
        while not pattern.search(self.text):
            assert time.monotonic() < end, "no %r in %r" % (what, self.text)
            self.type(key)
            for _ in range(20):
                if pattern.search(self.text):
                    break
                self.more(.1)
        self.wait(pattern)

    def settle(self):
        """Wait for a fresh prompt, whatever was typed before.

        Input can be lost while bash takes the terminal back from a stopped job, so type it again
        if needed.
        """
        for n in range(8):
            self.type("echo set''tled%d\n" % n)
            end = time.monotonic() + terminal.SLOW / 8
            while "settled%d\r\n" % n not in self.text and time.monotonic() < end:
                self.more(.1)
            if "settled%d\r\n" % n in self.text:
                break
        self.wait("settled%d\r\n" % n)
        self.wait(PROMPT)

    def jobs(self):
        return [re.sub(r"^\[(\d+)\]. *(\w+).*", r"\1 \2", job)
                for job in self.line("jobs").splitlines()]


def foreground(s):
    """Ctrl-C kills the foreground job, and the prompt returns."""
    s.type("sh -c 'echo g''o; exec sleep 1000'\n")
    s.wait("go\r\n")
    s.move()
    s.until("\x03", re.escape(PROMPT))
    equal(s.status(), 130)


def background(s):
    """A running job is brought to the foreground, stopped, continued and killed."""
    s.line("sleep 1000 &")
    s.move()
    equal(s.jobs(), ["1 Running"])
    s.type("fg\n")
    s.wait("sleep 1000\r\n")
    s.until("\x1a", "Stopped")
    s.settle()
    s.move()
    equal(s.jobs(), ["1 Stopped"])
    s.line("bg")
    equal(s.jobs(), ["1 Running"])
    s.move()
    out = s.line("kill %1; wait %1; echo status=$?")
    assert "status=143" in out, out
    s.settle()
    equal(s.jobs(), [])


def reader(s):
    """A background job that reads the terminal is stopped, and can read in the foreground."""
    s.line("cat &")
    end = time.monotonic() + terminal.SLOW
    while s.jobs() != ["1 Stopped"]:
        assert time.monotonic() < end, "cat is not stopped"
    s.move()
    equal(s.jobs(), ["1 Stopped"])
    s.type("fg\n")
    s.wait("cat\r\n")
    s.type("one\n")
    s.wait(re.compile("one\r\none\r\n"))
    s.move()
    s.type("two\n")
    s.wait(re.compile("two\r\ntwo\r\n"))
    s.type("\x04")
    s.wait(PROMPT)
    equal(s.status(), 0)


def pipeline(s):
    """A pipeline in the foreground whose first command has ended: its group has no leader."""
    s.type("echo g''o | { cat; cat /dev/tty; }\n")
    s.wait("go\r\n")
    s.move()
    s.type("hello\n")
    s.wait(re.compile("hello\r\nhello\r\n"))
    s.until("\x1a", "Stopped")
    s.settle()
    s.move()
    s.type("fg\n")
    s.wait("cat /dev/tty; }\r\n")
    s.type("again\n")
    s.wait(re.compile("again\r\nagain\r\n"))
    s.until("\x03", re.escape(PROMPT))
    equal(s.status(), 130)


def panes(s):
    """tmux must display the output of bash, and a new pane must get a new terminal."""
    first, second = (r"\d+",) * 2 if alone else ("1", "2")     # tmux itself has number 0
    for i in range(len(nodes) or 1):
        s.type("echo a$((%d * 7))z; tty\n" % i)
        s.wait(re.compile("a%dz.*/dev/pts/%s\\b" % (i * 7, first), re.S))
        s.move()
    s.type("\x02%")
    s.wait(PROMPT)
    s.type("echo b''c; tty\n")
    s.wait(re.compile("bc.*/dev/pts/%s\\b" % second, re.S))
    s.move()
    s.until("exit\n", re.escape("[exited]"))


def main():
    s = MovingShell()
    try:
        if inside == "tmux":
            panes(s)
            return 0
        before, pid = s.settings(), s.line("echo $$ $PPID")
        for step in ((background, pipeline) if inside
                     else (foreground, background, reader, pipeline)):
            step(s)
        s.settle()
        equal(s.settings(), before)
        equal(s.line("echo $$ $PPID"), pid)
        equal(s.line("stty size"), "40 200\n")
        s.type("exit 5\n")
        end = time.monotonic() + terminal.SLOW
        while s.more(1) and time.monotonic() < end:
            pass
        equal(os.waitstatus_to_exitcode(os.waitpid(s.pid, 0)[1]), 5)
    except (AssertionError, subprocess.TimeoutExpired) as error:
        print("after %d moves: %s" % (s.moves, error))
        s.close()
        return 1
    return 0


sys.exit(main())
