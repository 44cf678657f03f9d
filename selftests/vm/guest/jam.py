#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Hold a lock of the kernel during a page fault that a FUSE server never answers.

    jam.py FUSE_FILE directory PATH     the lock of a directory
    jam.py FUSE_FILE epoll|memfd PID    that of a job's file, once the job is being dumped
    jam.py FUSE_FILE file PATH          that of a file, as soon as it can be opened
    jam.py FUSE_FILE pipes UID          that of a pipe, and send continuumd 300 of its ends (root)
    jam.py FUSE_FILE spread UID         the same, with the next uid for each end
    jam.py STOP job                     be that job
"""

import ctypes
import glob
import os
import select
import signal
import socket
import sys
import time

libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
GETDENTS, PIDFD_GETFD, DESCRIPTORS = 217, 438, {"epoll": 10, "memfd": 11}


def be_job():
    epoll = select.epoll()
    epoll.register(os.eventfd(1))
    os.dup2(epoll.fileno(), DESCRIPTORS["epoll"])
    os.dup2(os.memfd_create("holes"), DESCRIPTORS["memfd"])
    for i in range(24):
        os.pwrite(DESCRIPTORS["memfd"], b"x" * (1 << 20), i << 21)
    print("ready", flush=True)
    while not os.path.exists(sys.argv[1]):
        time.sleep(.1)
    assert epoll.poll(0) and os.pread(DESCRIPTORS["memfd"], 2, (23 << 21) - 1) == b"\0x"
    print("PASS")


def bytes_sent():
    return sum(int(open(name).read()) for name in glob.glob("/sys/class/net/e*/*/tx_bytes"))


def take_during_dump(pid, fd):
    process, before = os.pidfd_open(pid), bytes_sent()
    print("ready", flush=True)
    while bytes_sent() < before + (1 << 20):
        time.sleep(.01)
    return libc.syscall(PIDFD_GETFD, process, fd, 0)


def open_when_allowed(path):
    print("ready", flush=True)
    while not os.access(path, os.W_OK):
        time.sleep(.01)
    return os.open(path, os.O_WRONLY | os.O_APPEND)


def send_to_daemon(uid, fds):
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    os.seteuid(uid)
    connection.connect("/run/continuum/continuumd.sock")
    os.seteuid(0)
    socket.send_fds(connection, [b"x"], fds)
    return connection


def send_locked_pipes(page, uid, step):
    """continuumd is stopped meanwhile, so that each packet has the last reference."""
    daemon = int(open("/run/continuum/continuumd.pid").read())
    reader, writer = os.pipe()
    ends = [os.open(f"/proc/self/fd/{reader}", os.O_RDONLY) for _ in range(300)]
    locker = os.fork()
    if not locker:
        os.closerange(ends[0], ends[-1] + 1)
        os._exit(libc.write(writer, page, 1))
    while not open(f"/proc/{locker}/syscall").read().startswith("1 "):
        time.sleep(.05)
    while ends:
        os.kill(daemon, signal.SIGSTOP)
        for _ in range(50):
            send_to_daemon(uid + step * len(ends), ends[-1:]).close()
            os.close(ends.pop())
        os.kill(daemon, signal.SIGCONT)
        send_to_daemon(0, []).recv(1)
    print("ready", flush=True)
    os.wait()


def jam(kind, what):
    page = ctypes.c_void_p(libc.mmap(None, 4096, 3, 2, os.open(sys.argv[1], os.O_RDONLY), 0))
    if kind == "epoll":
        libc.epoll_wait(take_during_dump(int(what), DESCRIPTORS[kind]), page, 1, 0)
    elif kind == "memfd":
        libc.write(take_during_dump(int(what), DESCRIPTORS[kind]), page, 1)
    elif kind in ("pipes", "spread"):
        send_locked_pipes(page, int(what), kind == "spread")
    elif kind == "file":
        libc.write(open_when_allowed(what), page, 1)
    elif os.fork():
        libc.syscall(GETDENTS, os.open(what, os.O_RDONLY), page, 4096)
    else:                               # a waiting writer keeps further readers out
        while open(f"/proc/{os.getppid()}/syscall").read().split()[0] != str(GETDENTS):
            time.sleep(.05)
        print("ready", os.getpid(), flush=True)
        os.mkdir(what + "/writer")


if sys.argv[2] == "job":
    be_job()
else:
    jam(*sys.argv[2:])
