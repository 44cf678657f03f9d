# SPDX-License-Identifier: GPL-2.0
"""The last part of the demo: two word counts across the cluster. During the second,
a node loses power. FULL=1 selects 1 GiB and 1,000 workers."""
import glob
import gzip
import os
import subprocess
import tarfile
import threading
import time

from lab import CTL, TOP, LabError
from programs import USER

FULL = bool(os.environ.get("FULL"))
BYTES = 2**30 if FULL else 16 * 2**20
CHUNK = "1M" if FULL else "128K"
WORKERS = 1000 if FULL else 60
NODE_MIB = 2048 if FULL else 512
LIMIT = 7200 if FULL else 900

DOCUMENTATION = ("/usr/share/doc/**/*", "/usr/share/man/**/*", "/usr/include/**/*.h",
                 "/usr/share/perl/**/*.p[lm]", "/usr/lib/python3/**/*.py")
SOURCE = "linux-source-6.1"


def documents():
    """Yields this machine's documentation and source files, decompressed."""
    for pattern in DOCUMENTATION:
        for name in sorted(glob.glob(pattern, recursive=True)):
            if os.path.isfile(name):
                try:
                    with (gzip.open if name.endswith(".gz") else open)(name, "rb") as file:
                        yield file.read()
                except (OSError, EOFError):
                    pass


def sources():
    """Yields the files of Debian's kernel source package."""
    done = subprocess.run([TOP / "tools/kernels/kernel", "package", "bookworm", SOURCE],
                          check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    if done.returncode:
        raise LabError(f"no {SOURCE}: {done.stderr.strip()}")
    with tarfile.open(glob.glob(f"{done.stdout.split()[-1]}/usr/src/*.tar.xz")[0], "r|xz") as tar:
        for member in tar:
            if member.isfile():
                yield tar.extractfile(member).read()


def text():
    """Returns a cached file of BYTES of real text in build/, visible to the nodes."""
    path = TOP / f"build/demo-text-{BYTES >> 20}"
    if path.exists() and path.stat().st_size == BYTES:
        return path
    path.parent.mkdir(exist_ok=True)
    unfinished = path.with_suffix(".new")
    left = BYTES
    with open(unfinished, "wb") as file:
        for source in (documents, sources):
            for data in source() if left else ():
                left -= file.write(data[:left])
                if not left:
                    break
    if left:
        raise LabError(f"not enough text: {left} bytes are missing")
    unfinished.rename(path)
    return path


class Count:
    """One word count and its result."""

    def __init__(self, demo, path, want):
        self.demo, self.path, self.want = demo, path, want
        self.problem = None

    def run(self, beside=None):
        demo = self.demo
        child = subprocess.Popen(
            demo.lab.exec("n1", CTL, "wordcount", "-v", "--chunk", CHUNK, "--workers", WORKERS,
                          self.path, user=USER),
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        timer = threading.Timer(LIMIT, child.kill)
        timer.start()
        try:
            if beside:
                beside(child)
            out, err = child.communicate()
        finally:
            timer.cancel()
            if child.poll() is None:
                child.kill()
        if child.returncode or out != f"{self.want} {self.path}\n":
            self.problem = f"exit {child.returncode}, output: {out.strip() or 'nothing'}"
        return err


def crash(demo, say, after):
    """Returns a callback that crashes n3 `after` seconds into the count."""
    def beside(child):
        try:
            child.wait(after)
        except subprocess.TimeoutExpired:
            say("          n3 now loses power")
            subprocess.run(demo.lab.command("crash", "n3"), check=True, stdout=subprocess.DEVNULL)
            if child.poll() is None:
                return
        raise LabError("the word count finished before n3 could be crashed")

    return beside


def count_words(demo, say, stamp):
    """Returns True if both counts match wc -w."""
    path = text()
    want = int(subprocess.run(["wc", "-w"], stdin=open(path, "rb"),
                              env={**os.environ, "LC_ALL": "C"},
                              stdout=subprocess.PIPE, check=True).stdout)
    say()
    say(f"Word count: {BYTES >> 20} MiB of Debian's documentation and sources, "
        f"in blocks of {CHUNK},\n"
        f"up to {WORKERS} workers forked over the cluster. wc -w says {want}.")
    good = True
    took = 0
    for title in ("all nodes", "a node crashes half way"):
        run = Count(demo, str(path), want)
        begin = time.monotonic()
        err = run.run(crash(demo, say, took / 2) if took else None)
        took = time.monotonic() - begin
        stamp(f"{title}: {took:.1f} s, "
              f"{'NOT OK: ' + run.problem if run.problem else 'ok: the same'}")
        say("".join(f"          {line}\n" for line in err.splitlines()).rstrip())
        good &= not run.problem
    return good
