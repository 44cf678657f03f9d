#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
#
# stalled_fuse.py DIRECTORY UID REQUEST: mount a FUSE file system with allow_other, as fusermount
# does for that user. Every name in it is a file of 1 MiB. The server reads requests of the kind
# REQUEST (lookup, open, read, flush, fsync or poll) and never answers them, so no signal ends the
# wait. With "late-" before REQUEST, it does so only after SIGUSR1, and lets no name be cached.
# With "polite-", it answers an interrupt with EINTR, as gcsfuse does, and then holds no more.
# With "service-getattr", the files are empty, and it holds only what continuum-view asks.
# The name "dir" is a directory. If DIRECTORY is a regular file, the mount is one too, and claims to
# be a new set-user-ID program of root's.
# It prints "ready PID", and "holds" for each such request. Killing it fails all requests.

import ctypes
import errno
import os
import signal
import struct
import sys
import time

LOOKUP, FORGET, GETATTR, OPEN, READ, STATFS, FSYNC, FLUSH, INIT, INTERRUPT, POLL, BATCH_FORGET = (
    1, 2, 3, 14, 15, 17, 20, 25, 26, 36, 40, 42)
where, uid = sys.argv[1], int(sys.argv[2])
manner, _, kind = sys.argv[3].rpartition("-")
late = manner == "late"
held = {"lookup": LOOKUP, "open": OPEN, "read": READ, "flush": FLUSH, "fsync": FSYNC,
        "poll": POLL, "getattr": GETATTR}[kind]
size, cached = (0, 0) if held == GETATTR else (1 << 20, 3600)
forges = os.path.isfile(where)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])


def attributes(node):
    if forges:
        return struct.pack("<6Q10I", node, 1, 1, *[int(time.time())] * 3, 0, 0, 0, 0o104755, 1,
                           0, 0, 0, 4096, 0)
    mode = 0o40755 if node != 2 else 0o100777
    return struct.pack("<6Q10I", node, size, 0, 0, 0, 0, 0, 0, 0, mode, 1, uid, uid, 0, 4096, 0)


def answer(op, node, name):
    if op == INIT:
        return struct.pack("<4I2HI", 7, 31, 4096, 0, 0, 0, 4096).ljust(64, b"\0")
    if op == LOOKUP:
        node = 3 if name == b"dir\0" else 2
        return struct.pack("<4Q2I", node, 0, 0 if late else 3600, cached, 0, 0) + attributes(node)
    if op == FLUSH and held == FLUSH:   # after ENOSYS, the kernel would not ask again
        return b""
    if forges and op in (READ, STATFS):
        return b"x" if op == READ else bytes(80)
    if op == STATFS and held == GETATTR:    # an overlay needs the length of names
        return struct.pack("<5Q2I", 0, 0, 0, 0, 0, 4096, 255).ljust(80, b"\0")
    if op == GETATTR:
        return struct.pack("<Q2I", cached, 0, 0) + attributes(node)
    # Without FOPEN_KEEP_CACHE, an open would wait for the page that another process is reading.
    return struct.pack("<Q2I", 0, 2, 0) if op == OPEN else None


def is_due(request):
    if manner != "service":
        return not late or signal.SIGUSR1 in signal.sigpending()
    with open(f"/proc/{struct.unpack_from('<I', request, 32)[0]}/comm") as name:
        return name.read() == "continuum-view\n"


device = os.open("/dev/fuse", os.O_RDWR)
root = 100000 if forges else 40000
options = f"fd={device},rootmode={root},user_id={uid},group_id={uid},allow_other"
if ctypes.CDLL(None).mount(b"stalled", where.encode(), b"fuse", 6, options.encode()):
    sys.exit("cannot mount")
print("ready", os.getpid(), flush=True)
while True:
    request = os.read(device, 1 << 17)
    op, unique, node = struct.unpack_from("<IQQ", request, 4)
    if op == held and is_due(request):
        print("holds", flush=True)
    elif op == INTERRUPT and manner == "polite":
        held = None
        os.write(device, struct.pack("<Ii", 16, -errno.EINTR) + request[40:48])
    elif op not in (FORGET, INTERRUPT, BATCH_FORGET):
        body = answer(op, node, request[40:])
        error, body = (-errno.ENOSYS, b"") if body is None else (0, body)
        os.write(device, struct.pack("<IiQ", 16 + len(body), error, unique) + body)
