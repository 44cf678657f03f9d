#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Tests of a job whose directory is on NFS. See ipc.py, for usage too."""

import os
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
from ipc import AWAY, CTL, HOME, OTHER, run_test  # noqa: E402


def text(name):
    with open(name) as f:
        return f.read()


def test_written(job):
    """One thread appends, and counts in place by reading back what it has written."""
    job.move(AWAY)
    job("import threading, time; log = open('log', 'ab', 0); done = False; n = 0")
    job("count = os.open('count', os.O_RDWR | os.O_CREAT); os.write(count, b'%9d' % 0)", None)
    job("def work():\n global n\n while not done:\n  n += 1; log.write(b'%d\\n' % n)\n"
        "  os.pwrite(count, b'%9d' % (int(os.pread(count, 9, 0)) + 1), 0); time.sleep(.002)")
    job("worker = threading.Thread(target=work); worker.start()")
    job.move(OTHER, AWAY, OTHER, HOME, AWAY, HOME)
    job("done = True; worker.join(); log.close(); os.close(count)")
    n = job.value("n")
    assert text("log").split("\n") == [str(i + 1) for i in range(n)] + [""], "lines differ"
    assert int(text("count")) == n, (text("count"), n)


def test_cached(job):
    """Each node has seen the files as they were before."""
    seen = "os.path.exists('new'), os.path.exists('old'), os.stat('grows').st_size, " \
           "max(os.listdir())"
    job("os.mknod('old'); os.mknod('grows')")
    for node in AWAY, HOME:
        job.move(node)
        job(seen, (False, True, 0, "old"))
    job("os.rename('old', 'new'); os.truncate('grows', 5)")
    job.move(AWAY)
    job(seen, (True, False, 5, "new"))
    job("os.rename('new', 'old'); os.truncate('grows', 7)")
    job.move(HOME)
    job(seen, (False, True, 7, "old"))


MAPS = """
import ctypes, os
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
fd = os.open("mapped", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 3)
at = libc.mmap(None, 3, 3, 1, fd, 0)
os.close(fd)
ctypes.memmove(at, b"new", 3)
"""


def test_ended(job):
    """make looks for its target before and after the command. A linker writes to a mapping."""
    for i in range(3):
        assert not os.path.exists(f"target{i}")
        subprocess.run([CTL, "run", "--to", AWAY, "sh", "-c",
                        f"! test -e source{i + 1} && cat source{i} >target{i}" if i else
                        "! test -e source1 && echo 0 >target0"], check=True)
        assert os.stat(f"target{i}").st_size == 2
        with open(f"source{i + 1}", "w") as f:
            print(i, file=f)
    subprocess.run([CTL, "run", "--to", AWAY, sys.executable, "-c", MAPS], check=True)
    assert text("mapped") == "new"


def test_appends(job):
    """First in turn, with positions, then all at once."""
    home = open("turns", "ab", 0)
    job("f = open('turns', 'a+b', 0)")
    job.move(AWAY)
    for i in range(1, 4):
        home.write(b"home\n")
        assert home.tell() == 9 * i - 4
        job("f.write(b'job\\n'), f.tell()", (4, 9 * i))
    job("os.pread(f.fileno(), 99, 0), f.close()", (b"home\njob\n" * 3, None))
    job.is_on(AWAY)
    home.close()
    script = 'exec 3>>all; echo; read -r go; for i in $(seq 50); do echo "$0 $i" >&3; ' \
             'echo "$0 $i" >>each; done'
    starts = [[], [CTL, "run", "--to", AWAY], [CTL, "run", "--to", OTHER]]
    writers = [subprocess.Popen([*start, "sh", "-c", script, str(i)], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE) for i, start in enumerate(starts)]
    for writer in writers:
        writer.stdout.readline()
    for writer in writers:
        writer.stdin.close()
    assert [writer.wait() for writer in writers] == [0, 0, 0]
    for name in "all", "each":
        assert sorted(text(name).splitlines(), key=lambda line: line[:1]) == \
            [f"{w} {i + 1}" for w in range(3) for i in range(50)], repr(text(name))


def test_removed(job):
    """NFS keeps such a file under another name, and only for the client that has it open."""
    job("files = []")
    for node in HOME, AWAY, OTHER, HOME:
        job.move(node)
        job("files.append(tempfile.TemporaryFile(dir='.', buffering=0))")
        job("assert all(f.write(b'x') for f in files)")
    job("[os.pread(f.fileno(), 9, 0) for f in files]", [b"xxxx", b"xxx", b"xx", b"x"])


def test_device(job):
    """The mount has home's device number, through stat and statx."""
    ask = "os.stat('.').st_dev, int(subprocess.check_output(['stat', '-c', '%d', '.'])), " \
          "os.stat('/tmp').st_dev"
    at_home = job.value(ask)
    for node in AWAY, OTHER:
        job.move(node)
        job(ask, at_home)


def test_mapped(job):
    """A job that maps a file for writing comes home, and leaves only by force."""
    job("import mmap; fd = os.open('file', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 9)")
    job.move(AWAY)
    job("m = mmap.mmap(fd, 9); m[0] = 1")
    job.is_on(HOME)
    for command in "explain", "migrate":
        said = job.ctl(command, job.gpid, AWAY)
        assert "shared writable mapping on a network file system" in said, said
    assert "downtime_us" in job.ctl("migrate", "--force", job.gpid, AWAY)
    job("m[0]", 1)
    job.is_on(AWAY)


def test_reused(job):
    """The server's ext4 gives a new directory the inode number of the one just removed."""
    job.move(AWAY)
    numbers = set()
    for i in range(4):
        os.mkdir("d")
        os.mknod(f"d/{i}")
        numbers.add(os.stat("d").st_ino)
        job("os.listdir('d')", [str(i)])
        os.unlink(f"d/{i}")
        os.rmdir("d")
    assert len(numbers) < 4, f"no number was used again: {numbers}"


def test_unguarded(job):
    """Nothing would tell the host that a program at home opens the file."""
    job.move(AWAY)
    job("import mmap, time; f = open('file', 'w+b'); f.truncate(2); m = mmap.mmap(f.fileno(), 2)")
    job("time.sleep(2); m[:] = b'ok'")
    assert text("file") == "ok"


def test_locked(job):
    """A lock excludes the programs at home, and does not tie the job to its host."""
    os.mknod("file")
    job("import fcntl, sqlite3")
    for path in ".", "file", "/usr/bin/true":
        job.move(AWAY)
        job(f"fd = os.open('{path}', 0); fcntl.flock(fd, fcntl.LOCK_SH)")
        assert subprocess.call(["flock", "-n", path, "true"]) == 1, path
        job("os.close(fd)")
    job.move(AWAY)
    job("db = sqlite3.connect('db')")
    job("db.executescript('pragma journal_mode=wal; create table t(x)'); db.close()")


def test_watched(job):
    """Home would not see what the job does through another NFS client."""
    job("fd = libc.inotify_init(); libc.inotify_add_watch(fd, b'.', 0x100)")
    assert "watches a network file system" in job.ctl("migrate", job.gpid, AWAY)
    job("libc.inotify_rm_watch(fd, 1)", 0)
    job.move(AWAY)


def test_private(job):
    """Root cannot look into this directory. An open file and its name need the same client."""
    job("fd = os.open('file', os.O_RDWR | os.O_CREAT)")
    job.move(AWAY)
    job("os.unlink('file')")
    job("os.write(fd, b'x'), os.fsync(fd), os.close(fd)", (1, None, None))


def test_redirected(job):
    """The job reads what it has written to its standard output, which stays at home."""
    with open("log", "w") as log:
        subprocess.run([CTL, "run", "--to", AWAY, "sh", "-c", "/bin/echo done; grep -q done log"],
                       stdout=log, check=True)


assert tempfile.gettempdir() == os.environ["TMPDIR"], "the mount cannot be written"
run_test(globals()["test_" + sys.argv[1]])
