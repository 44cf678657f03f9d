#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
#
# view_state.py DIRECTORY CONTROL: each time CONTROL.go.N appears, acquire one more of every kind of
# file in DIRECTORY, check all that were acquired so far, and create CONTROL.done.N. Exit when
# CONTROL.end appears.

import errno
import fcntl
import mmap
import os
import struct
import sys
import time

checks = []


def identity(fd):
    st = os.fstat(fd)
    return st.st_dev, st.st_ino


def expect(got, wanted):
    assert got == wanted, (got, wanted)


def plain(name):
    fd = os.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o400)  # could not be opened again
    ident, size = identity(fd), 0

    def check():
        nonlocal size
        expect(os.lseek(fd, 0, os.SEEK_CUR), size)
        size += os.write(fd, b"0123456789")
        expect(os.pread(fd, 1000, 0), b"0123456789" * (size // 10))
        expect(identity(fd), ident)
        st = os.stat(name)
        expect((st.st_dev, st.st_ino, st.st_blocks < 1000), (*ident, True))
        expect(os.readlink(f"/proc/self/fd/{fd}"), os.path.abspath(name))
    return check


def removed(name):
    fd = os.open(name, os.O_RDWR | os.O_CREAT)
    os.write(fd, b"gone" * 3000)
    os.unlink(name)
    view = mmap.mmap(fd, 0, prot=mmap.PROT_READ, flags=mmap.MAP_PRIVATE)

    def check():
        word = os.urandom(4)
        os.pwrite(fd, word, 8000)
        expect((view[8000:8004], view[:4], os.fstat(fd).st_nlink), (word, b"gone", 0))
        expect(os.readlink(f"/proc/self/fd/{fd}"), os.path.abspath(name) + " (deleted)")
    return check


def unnamed(name):
    try:
        fds = [os.open(".", os.O_RDWR | os.O_TMPFILE) for _ in range(5)]
    except OSError as e:  # overlayfs has none before Linux 6.10
        parent = os.path.basename(os.path.dirname(os.getcwd()))
        expect((e.errno, parent), (errno.EOPNOTSUPP, "view"))
        return lambda: None
    fd = fds.pop()
    os.posix_fallocate(fd, 0, 4096)
    os.pwrite(fd, b"far", 1 << 30)

    def check():
        expect((os.lseek(fd, 1 << 20, os.SEEK_DATA), os.pread(fd, 3, 1 << 30)), (1 << 30, b"far"))
        kept = fds.pop()
        os.link(f"/proc/self/fd/{kept}", f"{name}.{kept}", src_dir_fd=kept, follow_symlinks=True)
    return check


def place(name):
    here = os.getcwd()
    fd = os.open(".", os.O_RDONLY)

    def check():
        os.fchdir(fd)
        expect(os.getcwd(), here)
    return check


def mapped(name):
    with open(name, "w+b") as f:
        f.truncate(8192)
        memory = mmap.mmap(f.fileno(), 8192)
    count = 0

    def check():
        nonlocal count
        expect(memory[5000], count)
        count += 1
        memory[5000] = count
        with open(name, "rb") as f:
            expect(f.read()[5000], count)
    return check


def shared_memory(name):
    return mapped("/dev/shm/" + os.path.basename(os.getcwd()) + "." + name)


def locks(name):
    files = [open(f"{name}.{kind}", "w+") for kind in ("flock", "posix", "ofd")]
    fcntl.flock(files[0], fcntl.LOCK_EX | fcntl.LOCK_NB)
    fcntl.lockf(files[1], fcntl.LOCK_EX | fcntl.LOCK_NB)
    whole = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
    fcntl.fcntl(files[2], fcntl.F_OFD_SETLK, whole)

    def check():  # the owner can take its own locks again, and a child cannot
        fcntl.lockf(files[1], fcntl.LOCK_EX | fcntl.LOCK_NB)
        fcntl.fcntl(files[2], fcntl.F_OFD_SETLK, whole)
        child = os.fork()
        if not child:
            holder = struct.unpack("hhqqi4x", fcntl.fcntl(files[1], fcntl.F_GETLK, whole))
            os._exit((holder[0], holder[4]) != (fcntl.F_WRLCK, os.getppid()))
        expect(os.waitpid(child, 0)[1], 0)
    return check


def directory(name):
    os.mkdir(name)
    names = {f"{i:0200}" for i in range(160)}  # more than one getdents(2) returns
    for entry in names:
        os.mknod(f"{name}/{entry}")
    entries = os.scandir(name)

    def check():
        for _, entry in zip(range(60), entries):
            names.remove(entry.name)
            os.unlink(entry.path)
        expect(set(os.listdir(name)), names)
    return check


os.chdir(sys.argv[1])
print("ready", flush=True)
step = 1
while not os.path.exists(sys.argv[2] + ".end"):
    if not os.path.exists(f"{sys.argv[2]}.go.{step}"):
        time.sleep(0.1)
        continue
    kinds = [plain, removed, unnamed, mapped, shared_memory, locks, place]
    kinds += [directory] * (step == 1)
    checks += [kind(f"{kind.__name__}.{step}") for kind in kinds]
    for check in checks:
        check()
    open(f"{sys.argv[2]}.done.{step}", "w").close()
    step += 1
print("PASS")
