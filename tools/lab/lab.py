# SPDX-License-Identifier: GPL-2.0
"""Python interface to tools/lab/lab, and to continuumctl on the lab's nodes,
for the demo and the benchmarks.

Use a Lab in a `with` statement, which always shuts its machines down.
"""
import json
import os
import pathlib
import re
import subprocess
import threading
import time

TOP = pathlib.Path(__file__).resolve().parents[2]
LAB = TOP / "tools/lab/lab"
CTL = TOP / "build/tools/continuumctl"


class LabError(Exception):
    pass


class Move:
    """The parsed output of continuumctl migrate. Times are in seconds."""

    LINE = re.compile(r"^(\S+) (\S+) downtime_us=(\d+) total_us=(\d+) bytes=(\d+) rounds=(\d+)$",
                      re.M)

    def __init__(self, text):
        found = self.LINE.search(text)
        if not found:
            raise LabError(f"continuumctl migrate printed {text!r}")
        self.gpid, self.node = found[1], found[2]
        self.downtime, self.total = int(found[3]) / 1e6, int(found[4]) / 1e6
        self.bytes, self.rounds = int(found[5]), int(found[6])


class Lab:
    def __init__(self, name, log):
        self.name = name
        self.log = log  # a directory
        self.booted = False
        self.kernel = self.accel = None
        self.nodes = []
        self._starting = threading.Lock()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.booted:
            self.keep_kernel_logs()
            subprocess.run([LAB, "-L", self.name, "down"], check=False)

    def command(self, *args):
        return [str(LAB), "-L", self.name, *map(str, args)]

    def up(self, *args):
        """Boots the nodes; returns what `lab up` printed."""
        if subprocess.run(self.command("status"), capture_output=True, check=False).returncode == 0:
            raise LabError(f"lab {self.name} is already up; to stop it: "
                           f"tools/lab/lab -L {self.name} down")
        self.booted = True
        # The scripts migrate explicitly, so turn the load balancer off.
        done = subprocess.run(self.command("up", *args), text=True, check=False,
                              env={**os.environ, "LAB_CONF": "valve = no; local_paths = /usr"},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        (self.log / "up").write_text(done.stdout)
        if done.returncode:
            raise LabError(done.stdout.rstrip())
        self.nodes = re.findall(r"^(n\d+) +up after", done.stdout, re.M)
        found = re.search(r"kernel (\S+), (\w+)", done.stdout)
        self.kernel, self.accel = found[1], found[2]
        return done.stdout

    def exec(self, node, *argv, user=None, tty=False):
        """Command line of `lab exec`, for subprocess."""
        return self.command("exec", *(["-u", user] if user else []), *(["-t"] if tty else []),
                            node, "--", *argv)

    def run(self, node, *argv, user=None, check=True, **kw):
        done = subprocess.run(self.exec(node, *argv, user=user), text=True, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, **kw)
        if check and done.returncode:
            raise LabError(f"{node}: {' '.join(map(str, argv))}: "
                           f"{(done.stderr or done.stdout).strip() or f'exit {done.returncode}'}")
        return done

    def write(self, node, path, data):
        subprocess.run(self.exec(node, "sh", "-c", 'cat >"$0"', path), input=data, check=True)

    def read(self, node, path):
        return subprocess.run(self.exec(node, "cat", path), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, check=True).stdout

    # ---- continuumctl ----

    def processes(self, node="n1"):
        return json.loads(self.run(node, CTL, "ps", "-j").stdout)

    def start(self, node, comm, popen):
        """Calls popen(), which starts a program under `continuumctl run` on
        node; returns what it returned and the new process's GPID."""
        with self._starting:
            before = {p["gpid"] for p in self.processes(node)}
            child = popen()
            deadline = time.monotonic() + 60
            while time.monotonic() < deadline:
                for p in self.processes(node):
                    if p["gpid"] not in before and p["comm"] == comm:
                        return child, p["gpid"]
                if child.poll() is not None:
                    break
                time.sleep(0.1)
        raise LabError(f"{comm} did not appear in continuumctl ps")

    def migrate(self, gpid, to, user=None, node="n1", options=()):
        return Move(self.run(node, CTL, "migrate", *options, gpid, to, user=user,
                             timeout=600).stdout)

    def set_encryption(self, nodes, on):
        for node in nodes:
            self.run(node, CTL, "set", "encrypt", "on" if on else "off")

    # ---- kernel logs ----

    def complaints(self, node):
        """Returns the kernel log lines that indicate a bug."""
        done = self.run(node, "dmesg", check=False)
        if done.returncode:
            return [done.stderr.strip()]
        return re.findall(r"^.*(?:WARNING:|BUG:|Oops|Call Trace|lockup|hung_task|blocked for more"
                          r"|general protection|refcount_t).*$", done.stdout, re.M)

    def keep_kernel_logs(self):
        """Saves the nodes' status, consoles, and the logs of kernel and daemon for debugging."""
        daemon = "cat /var/log/continuum/continuumd.log || journalctl -t continuumd -t kernel"
        status = subprocess.run(self.command("status"), stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, check=False)
        (self.log / "status").write_bytes(status.stdout)
        for node in self.nodes:
            for name, command in (("console", self.command("console", node)),
                                  ("dmesg", self.exec(node, "dmesg")),
                                  ("daemon", self.exec(node, "sh", "-c", daemon))):
                done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                      stderr=subprocess.DEVNULL, check=False)
                if done.returncode == 0:
                    (self.log / f"{name}.{node}").write_bytes(done.stdout)


def log_directory(name):
    path = TOP / "build" / name
    path.mkdir(parents=True, exist_ok=True)
    for old in path.iterdir():
        if old.is_file():
            os.unlink(old)
    return path
