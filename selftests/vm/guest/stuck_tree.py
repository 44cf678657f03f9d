#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
#
# stuck_tree.py DIRECTORY FILE: hold a copy of the mounts in /tmp as descriptor 9, and print
# "ready PID". The copy has a FUSE mount on DIRECTORY. Its destruction waits for a read of its
# device, which waits for a page of FILE. Run it in new user and mount namespaces.

import ctypes
import os
import signal
import sys
import time

OPEN_TREE, AT_FDCWD, CLONE_RECURSIVE, MNT_DETACH = 428, -100, 0x8001, 2
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
where = sys.argv[1].encode()

os.mkdir(where)
device = os.open("/dev/fuse", os.O_RDWR)
options = f"fd={device},rootmode=40000,user_id=0,group_id=0"
assert not libc.mount(b"stuck", where, b"fuse", 0, options.encode())
if not os.fork():
    pages = libc.mmap(None, 1 << 20, 3, 2, os.open(sys.argv[2], os.O_RDONLY), 0)
    libc.read(device, ctypes.c_void_p(pages), 1 << 20)
    os._exit(0)
time.sleep(2)
tree = libc.syscall(OPEN_TREE, AT_FDCWD, b"/tmp", CLONE_RECURSIVE)
assert tree >= 0 and not libc.umount2(where, MNT_DETACH)
os.dup2(tree, 9)
os.close(tree)
print("ready", os.getpid(), flush=True)
signal.pause()
