# SPDX-License-Identifier: GPL-2.0
"""Two virtual machines with a direct link, for the benchmarks that compare with CRIU."""
import json
import os
import shutil
import subprocess
import sys
import time

from common import HERE, MIB, OUT, note
from lab import LabError

DIR = "/tmp/bench"          # on the nodes
ADDRESS = {"n1": "10.77.0.1", "n2": "10.77.0.2"}
PEER = {"n1": "n2", "n2": "n1"}


class Pair:
    def __init__(self, lab, args):
        self.lab, self.args = lab, args

    def prepare(self, mib=1280, *options):
        lab = self.lab
        lab.up("--pair", "-k", self.args.kernel, "-m", mib, *options)
        for node in ADDRESS:
            lab.run(node, "mkdir", "-p", DIR)
            for file in (OUT / "touch", OUT / "stream", HERE / "criu-leave", HERE / "criu-arrive"):
                lab.write(node, f"{DIR}/{file.name}", file.read_bytes())
                lab.run(node, "chmod", "755", f"{DIR}/{file.name}")
                # Give the program the same size and mtime on both nodes.
                lab.run(node, "touch", "-d", "2020-01-01 00:00:00", f"{DIR}/{file.name}")
            lab.run(node, "modprobe", "tls")
        # CRIU restores a process with its old PID, so use a separate PID range on n1.
        lab.run("n1", "sh", "-c", "echo 20000 >/proc/sys/kernel/ns_last_pid")
        self.set_clocks()

    def set_clocks(self):
        with self.background("n1", f"{DIR}/stream", "clock", "7003"):
            self.lab.run("n2", f"{DIR}/stream", "set-clock", ADDRESS["n1"], "7003")

    def background(self, node, *argv):
        return subprocess.Popen(self.lab.exec(node, *argv), stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, text=True)

    def stream_rate(self, mib, tls):
        """Return the bytes per second of a stream from n1 to n2."""
        how = ["tls"] if tls else []
        with self.background("n2", f"{DIR}/stream", "sink", "7004", *how):
            return float(self.lab.run("n1", f"{DIR}/stream", "source", ADDRESS["n2"], "7004", mib,
                                      *how).stdout)

    def report(self, node, name):
        return json.loads(self.lab.read(node, name))

    def wait_filled(self, node, pid, mib):
        """Wait until the process has filled and checksummed its memory."""
        while True:
            fields = self.lab.run(node, "cat", f"/proc/{pid}/stat").stdout.rsplit(")", 1)[1].split()
            resident, ticks = int(fields[21]) * 4096, int(fields[11])
            if resident >= mib * MIB:
                break
            time.sleep(0.3)
        # The checksum is one pass over the memory, which is faster than filling it.
        self.wait_ticks(node, pid, ticks * 2 + 30)

    def wait_ticks(self, node, pid, ticks):
        while int(self.lab.run(node, "cat", f"/proc/{pid}/stat").stdout
                  .rsplit(")", 1)[1].split()[11]) < ticks:
            time.sleep(0.3)

    def criu_move(self, mib, mode="dump", *how):
        """Migrate touch from n1 to n2 with CRIU, in a mode of criu-leave.

        Return the longest gap that the program has seen, and the total time.
        """
        lab = self.lab
        out = f"{DIR}/out"
        pid = int(lab.run("n1", "sh", "-c", f'cd {DIR}; rm -f out; setsid ./touch "$0" {out} '
                          '"$@" </dev/null >/dev/null 2>&1 & echo $!', mib, *how).stdout)
        self.wait_filled("n1", pid, mib)
        with self.background("n2", f"{DIR}/criu-arrive", ADDRESS["n1"], mode) as arriving:
            if arriving.stdout.readline() != "ready\n":
                raise LabError("criu: the page server did not start")
            lab.run("n1", "kill", "-USR1", pid)
            begin = time.monotonic()
            leaving = subprocess.Popen(lab.exec("n1", f"{DIR}/criu-leave", pid, ADDRESS["n2"],
                                                mode), stdin=subprocess.DEVNULL)
            if arriving.wait(timeout=600) or leaving.wait(timeout=60):
                raise LabError("criu: the process did not arrive")
            total = time.monotonic() - begin
        time.sleep(0.5)
        lab.run("n2", "kill", "-TERM", pid)
        lab.run("n2", "sh", "-c", 'while [ -e /proc/"$0" ]; do sleep 0.1; done', pid)
        seen = self.report("n2", out)
        if not seen["ok"]:
            raise LabError("criu: memory was not as it was written")
        return seen["gaps_us"][-1] / 1e6, total


def have_criu():
    """Install CRIU on demand. Some Debian releases lack it, and only this benchmark needs it."""
    install = ["apt-get", "-q", "-y", "install", "--no-install-recommends", "criu"]
    path = os.environ["PATH"] + ":/usr/sbin:/sbin"

    if not shutil.which("criu", path=path):
        subprocess.run([*([] if os.geteuid() == 0 else ["sudo"]), *install], check=False,
                       stdout=sys.stderr)
    if not shutil.which("criu", path=path):
        note("CRIU cannot be installed: no comparison with it")
        return False
    return True
