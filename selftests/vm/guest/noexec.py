#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Try each way to run code of a noexec mount, wherever the job is.

    noexec.py STOP DIRECTORY

DIRECTORY has the program "true" and the library "lib.so". The checks run at the start, and again
whenever STOP.N appears. Each round prints "round N".
"""

import ctypes
import errno
import os
import shutil
import subprocess
import sys
import time

libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_long
READ, CODE, PRIVATE, READ_IMPLIES_EXEC = 1, 5, 2, 0x400000
stop, where = sys.argv[1:]


def mapped(fd, protection):
    return libc.mmap(None, 4096, protection, PRIVATE, fd, ctypes.c_long(0))


def check_mapping(at):
    assert libc.mprotect(ctypes.c_long(at), 4096, CODE) == -1, "mprotect"
    assert ctypes.get_errno() == errno.EACCES and ctypes.string_at(at, 4) == b"\x7fELF"


def check_file(fd):
    assert mapped(fd, CODE) == -1 and ctypes.get_errno() == errno.EPERM, "mmap"
    for personality in 0, READ_IMPLIES_EXEC:
        before = libc.personality(personality)
        at = mapped(fd, READ)
        libc.personality(before)
        check_mapping(at)
        libc.munmap(ctypes.c_long(at), 4096)


def check_names():
    with open(where + "/true") as file:
        check_file(file.fileno())
    loader = ["/lib64/ld-linux-x86-64.so.2", where + "/true"]
    assert subprocess.run(loader, stderr=subprocess.DEVNULL).returncode == 127, "ld.so"
    try:
        ctypes.CDLL(where + "/lib.so")
    except OSError as error:
        assert "failed to map" in str(error), error
    else:
        sys.exit("dlopen")
    with open(shutil.copy("/bin/true", f"/var/tmp/{os.path.basename(where)}.allowed")) as file:
        at = mapped(file.fileno(), CODE)
        assert at != -1, "another mount"
        libc.munmap(ctypes.c_long(at), 4096)


held = [os.open(name, os.O_RDONLY)
        for name in (where + "/true", shutil.copy(where + "/true", where + "/removed"))]
os.unlink(where + "/removed")
early = [mapped(fd, READ) for fd in held]
for number in range(3):
    while number and not os.path.exists(f"{stop}.{number}"):
        time.sleep(.1)
    for fd, at in zip(held, early):
        check_file(fd)
        check_mapping(at)
    check_names()
    print("round", number, flush=True)
