#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Tests of jobs with many files or threads, and of slow homes. See ipc.py, for usage too."""

import mmap
import os
import signal
import socket
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from ipc import ARGUMENTS, AWAY, HOME, run_test  # noqa: E402


def file_server():
    return int(subprocess.check_output(["pgrep", "-nx", "continuum-files"]))


def write_at(offset, data):
    with open("file", "r+b") as f:
        os.pwrite(f.fileno(), data, offset)


def contents():
    with open("file", "rb") as f:
        return f.read()


def test_files(job):
    """Thousands of open files slow no call down so much that the job stops."""
    for name in range(4000):
        os.mknod(str(name))
    job.move(AWAY)
    job("fds = [os.open(str(name), os.O_RDONLY) for name in range(4000)]")
    job("os.fstat(fds[-1]).st_ino", os.stat("3999").st_ino)
    job.move(HOME)
    job("os.fstat(fds[-1]).st_ino", os.stat("3999").st_ino)


def test_pollers(job):
    """The test fails by the kernel's warning or by its time limit if a call locks a CPU up."""
    job("import ctypes, select, struct; libc = ctypes.CDLL(None)")
    job("libc.inotify_add_watch(libc.inotify_init(), b'.', 256)", 1)
    job.move(AWAY)
    job("libc.poll(ctypes.create_string_buffer(struct.pack('ii', 0, 1) * 200000), 200000, 3000)", 0)
    job("e = os.eventfd(0); watcher = select.epoll()")
    job("for _ in range(100000): watcher.register(os.dup(e), select.EPOLLIN)")
    job("libc.epoll_wait(e, ctypes.create_string_buffer(12), 1, 0)", -1)
    job.is_on(AWAY)


def test_watchers(job):
    """The dump would compare each entry of the epoll with all others."""
    job("e = os.eventfd(0); watcher = select.epoll()")
    job("for _ in range(100000): watcher.register(os.dup(e), select.EPOLLIN)")
    said = job.ctl("migrate", job.gpid, AWAY)
    if "can be examined in time" not in said:
        job.is_on(AWAY)
    job("os.eventfd_write(e, 1)")
    job("len(watcher.poll(0, 200000))", 100000)


def test_readers(job):
    """The main thread opens a file and appends to it, while 160 others read without end."""
    with open("file", "wb") as f:
        f.truncate(1 << 40)
    job.move(AWAY)
    job("import mmap, random, threading; room = mmap.mmap(-1, 1 << 20); done = False")
    if ARGUMENTS[0] == "direct":
        job("fd = os.open('file', os.O_DIRECT)")
    else:
        job("fd = os.open('file', 0); room = memoryview(room)[:1]")
    job("line = threading.Barrier(161); has_read = threading.Semaphore(0)")
    job("def read():\n line.wait()\n while not done:\n"
        "  os.preadv(fd, [room], random.getrandbits(19) << 20); has_read.release()")
    server = file_server()
    job("threading.stack_size(1 << 16); ts = [threading.Thread(target=read) for _ in range(160)]")
    job("[t.start() for t in ts]; line.wait(); [has_read.acquire() for _ in range(20)]")
    job("os.write(os.open('log', os.O_WRONLY | os.O_CREAT | os.O_APPEND), b'line')", 4)
    job("done = True; [t.join() for t in ts]")
    job.is_on(AWAY)
    assert file_server() == server


def test_slow_deputy(job):
    """A socket's timeout does not hide data that has arrived."""
    door = socket.create_server(("127.0.0.1", 0))
    job(f"import struct, time; s = socket.create_connection({door.getsockname()})")
    job("s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack('qq', 1, 0))")
    door.accept()[0].send(b"data")
    job.move(AWAY)
    job.begin("os.mkdir('began') or time.sleep(3) or s.recv(9)")
    while not os.path.exists("began"):
        time.sleep(.1)
    job.run.send_signal(signal.SIGSTOP)
    time.sleep(9)
    job.run.send_signal(signal.SIGCONT)
    result = job.result()
    assert result == "b'data'", result


def map_and_change(job):
    with open("file", "wb") as f:
        f.write(b"." * 12288)
    job("import mmap")
    job.move(AWAY)
    job("m = mmap.mmap(os.open('file', os.O_RDWR), 0); m[0] = m[8192] = ord('j')")


def test_stalled(job):
    """A program uses a mapped file while the file server is stopped. No change is lost silently."""
    map_and_change(job)
    if "crowded" in ARGUMENTS:
        job("fd = os.open('other', os.O_RDWR | os.O_CREAT); os.write(fd, b'.')")
        job("o = mmap.mmap(fd, 0)")
    server = file_server()
    os.kill(server, signal.SIGSTOP)
    if "crowded" in ARGUMENTS:
        for name in ["other"] * 1000 + ["file"] * 100:
            os.close(os.open(name, os.O_RDONLY))
    write_at(1, b"h") if ARGUMENTS[0] == "writer" else contents()
    os.kill(server, signal.SIGCONT)
    if ARGUMENTS[0] == "writer":
        job.run.stdin.close()
        status = job.run.wait()
        assert contents()[1:2] == b"h" and (status or contents()[:1] == b"j"), contents()[:2]
    else:
        job.end()
        assert contents()[::8192] == b"jj"


def begin_slow_sync(job):
    job(f"fd = os.open('{ARGUMENTS[0]}', os.O_WRONLY | os.O_CREAT); os.write(fd, bytes(2500000))")
    job.begin("os.fsync(fd)")
    threads = ["ps", "-Lo", "state=", "-p", str(file_server())]
    while b"D" not in subprocess.check_output(threads):
        pass


def test_slow_thread(job):
    """Like test_slow_sync, but another thread goes on writing to the same page."""
    map_and_change(job)
    job("import threading, time")
    job("scribble = lambda: [(time.sleep(.02), m.__setitem__(0, 106)) for _ in range(9999)]")
    job("threading.Thread(target=scribble, daemon=True).start()")
    begin_slow_sync(job)
    with open("file", "r+b") as f, mmap.mmap(f.fileno(), 0) as mine:
        for _ in range(200):
            mine[9] += 1
            time.sleep(.1)
    job.result()
    assert contents()[9] == contents()[8] + 200, contents()[:10]


def test_slow_sync(job):
    """A program writes to a mapped file while the job syncs another one to a slow disk."""
    map_and_change(job)
    begin_slow_sync(job)
    write_at(1, b"h")
    job.result()
    job.run.stdin.close()
    status = job.run.wait()
    assert contents()[:2] == b"jh" and not status, (contents()[:2], status)


run_test(globals()["test_" + sys.argv[1]])
