#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
#
# stalled_fuse.py DIRECTORY UID REQUEST: mount a FUSE file system with allow_other, as fusermount
# does for that user. Every name in it is a file of 1 MiB. The server reads requests of the kind
# REQUEST (lookup, read, fsync or poll) and never answers them, so no signal ends the wait.
# It prints "ready PID", and "holds" for each such request. Killing it fails all requests.

import ctypes
import errno
import os
import struct
import sys

LOOKUP, FORGET, GETATTR, OPEN, READ, FSYNC, INIT, INTERRUPT, POLL, BATCH_FORGET = (
    1, 2, 3, 14, 15, 20, 26, 36, 40, 42)
where, uid = sys.argv[1], int(sys.argv[2])
held = {"lookup": LOOKUP, "read": READ, "fsync": FSYNC, "poll": POLL}[sys.argv[3]]


def attributes(node):
    mode = 0o40755 if node == 1 else 0o100666
    return struct.pack("<6Q10I", node, 1 << 20, 0, 0, 0, 0, 0, 0, 0, mode, 1, uid, uid, 0, 4096, 0)


def answer(op, node):
    if op == INIT:
        return struct.pack("<4I2HI", 7, 31, 4096, 0, 0, 0, 4096).ljust(64, b"\0")
    if op == LOOKUP:
        return struct.pack("<4Q2I", 2, 0, 3600, 3600, 0, 0) + attributes(2)
    if op == GETATTR:
        return struct.pack("<Q2I", 3600, 0, 0) + attributes(node)
    # Without FOPEN_KEEP_CACHE, an open would wait for the page that another process is reading.
    return struct.pack("<Q2I", 0, 2, 0) if op == OPEN else None


device = os.open("/dev/fuse", os.O_RDWR)
options = f"fd={device},rootmode=40000,user_id={uid},group_id={uid},allow_other"
if ctypes.CDLL(None).mount(b"stalled", where.encode(), b"fuse", 6, options.encode()):
    sys.exit("cannot mount")
print("ready", os.getpid(), flush=True)
while True:
    op, unique, node = struct.unpack_from("<IQQ", os.read(device, 1 << 17), 4)
    if op == held:
        print("holds", flush=True)
    elif op not in (FORGET, INTERRUPT, BATCH_FORGET):
        body = answer(op, node)
        error, body = (-errno.ENOSYS, b"") if body is None else (0, body)
        os.write(device, struct.pack("<IiQ", 16 + len(body), error, unique) + body)
