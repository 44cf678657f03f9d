# SPDX-License-Identifier: GPL-2.0
"""Run a shell in tmux, which serves as a terminal emulator whose screen tests can read."""
import os
import re
import subprocess
import time

SLOW = float(os.environ.get("SLOW", "60"))     # seconds that a change may take
QUIET = 1.0                                    # seconds without change until the screen is settled
PAUSE = 1 / 3                                  # between polls; each takes an emulated CPU 0.1 s


def command(*words, **more):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=2 * SLOW,
                          text=True, stdin=subprocess.DEVNULL, **more)


class Screen:
    """A shell in a tmux window."""

    def __init__(self, directory):
        self.changing = 0
        self.socket = "/tmp/tmux.%d" % os.getpid()      # a socket is local to one node
        with open(directory + "/conf", "w") as f:
            f.write("set -g status off\nset -g default-terminal screen\nset -s escape-time 0\n")
        os.environ.update(HISTFILE="/dev/null", SHELL="/bin/bash", LC_ALL="C.UTF-8", HOME=directory)
        os.environ.pop("TMUX", None)
        said = self.tmux("-f", directory + "/conf", "new-session", "-d", "-x", "80", "-y", "24",
                         "-c", directory, "PS1='READY$ ' bash --norc --noprofile --noediting -i")
        assert not said, said
        self.shows("READY\\$")

    def tmux(self, *words):
        return command("tmux", "-S", self.socket, *words).stdout

    def now(self):
        """Return the lines with their colours, and the cursor. Skip the first `changing` lines."""
        cursor = "#{alternate_on} #{cursor_flag}" + ("" if self.changing
                                                     else " #{cursor_y},#{cursor_x}")
        return self.tmux("capture-pane", "-p", "-e", "-S", str(self.changing), ";", "display", "-p",
                         cursor)

    def text(self):
        return self.tmux("capture-pane", "-p")

    def keys(self, *keys):
        self.tmux("send-keys", *keys)

    def line(self, text):
        self.tmux("send-keys", "-l", text)
        self.keys("Enter")

    def resize(self, rows, cols):
        self.tmux("resize-window", "-x", str(cols), "-y", str(rows))

    def shows(self, pattern):
        end = time.monotonic() + SLOW
        while not re.search(pattern, self.text(), re.M):
            assert time.monotonic() < end, "no %r on the screen:\n%s" % (pattern, self.text())
            time.sleep(PAUSE)

    def lacks(self, pattern):
        end = time.monotonic() + SLOW
        while re.search(pattern, self.text(), re.M):
            assert time.monotonic() < end, "still %r on the screen:\n%s" % (pattern, self.text())
            time.sleep(PAUSE)

    def job(self):
        """Return the PID of the command that the shell runs."""
        shell = self.tmux("display", "-p", "#{pane_pid}").strip()
        with open("/proc/%s/task/%s/children" % (shell, shell)) as f:
            return int(f.read().split()[0])

    def settled(self):
        """Return the screen once it has stopped changing."""
        end = time.monotonic() + SLOW
        last, since = self.now(), time.monotonic()
        while time.monotonic() - since < QUIET:
            assert time.monotonic() < end, "the screen does not come to rest:\n" + self.text()
            time.sleep(PAUSE)
            seen = self.now()
            if seen != last:
                last, since = seen, time.monotonic()
        return last

    def end(self):
        self.tmux("kill-server")
