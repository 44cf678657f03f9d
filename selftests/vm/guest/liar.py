#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Take the place of a job's file server, and lie to its relay. Runs as root at the job's home.

    liar.py chatter|random SEED

With "chatter" it keeps sending frames, but answers no request. With "random" it answers with random
data of the right size, and adds random frames. tools/view/wire.h describes the frames.
"""

import ctypes
import os
import random
import select
import signal
import stat
import struct
import subprocess
import sys

HEAD = struct.Struct("IHHQQQ")
FUSE, PING = 16, 22
GETATTR, CREATE = 3, 35
OTHERS = 17, 18, 20, 21, 22, 23, 49, 50, 51, 52, 53, 54, 55, 56
PIDFD_GETFD = 438
# The size of the reply to each FUSE opcode, and where it has a mode.
REPLIES = {1: (128, 100), 3: (104, 76), 4: (104, 76), 9: (128, 100), 14: (16, 0), 16: (8, 0),
           17: (80, 0), 27: (16, 0), 31: (24, 0), 35: (144, 100), 46: (8, 0), 10: (0, 0),
           18: (0, 0), 29: (0, 0), 32: (0, 0), 33: (0, 0), 34: (0, 0)}
TYPES = 0o40000, 0o40000, 0o100000, 0o100000, 0o120000, 0o10000, 0o20000, 0o60000, 0o140000
types = {}


def take_stream():
    pid = int(subprocess.check_output(["pgrep", "-nx", "continuum-files"]))
    os.kill(pid, signal.SIGSTOP)
    (fd,) = (fd for fd in os.listdir(f"/proc/{pid}/fd")
             if os.readlink(f"/proc/{pid}/fd/{fd}") == "anon_inode:[continuum-view]")
    return ctypes.CDLL(None).syscall(PIDFD_GETFD, os.pidfd_open(pid), int(fd), 0)


def send(kind, payload=b"", flags=0, node=0, ino=0):
    data = HEAD.pack(len(payload), kind, flags, 0, node, ino) + payload + bytes(-len(payload) % 8)
    while data:
        select.select([], [stream], [])
        data = data[os.write(stream, data):]


def word():
    return random.choice([0, 1, random.randrange(64), (1 << 40) + random.randrange(32),
                          (1 << 64) - 1, random.getrandbits(64)])


def noise(size):
    return bytearray(b"".join(struct.pack("Q", word()) for _ in range(0, size, 8))[:size])


def answer(request):
    opcode, unique, node = struct.unpack_from("4xIQQ", request)
    size, mode_at = REPLIES.get(opcode, (random.randrange(100), 0))
    reply = noise(size)
    if mode_at:
        # The kernel asks no more about an inode that changes its type or has a negative size.
        of_file = opcode == GETATTR and request[40] & 1
        key = node if mode_at == 76 else struct.unpack_from("Q", reply)[0]
        kind = stat.S_IFREG if of_file or opcode == CREATE else random.choice(TYPES)
        kind = types.setdefault(key, stat.S_IFDIR if mode_at == 76 and not of_file else kind)
        struct.pack_into("I", reply, mode_at, kind | random.randrange(0o10000))
        struct.pack_into("Q", reply, mode_at - 52, word() >> 1)
    send(random.choice(OTHERS), noise(random.choice([0, 16, 32, 40, 200])), 0, word(), word())
    send(FUSE, struct.pack("IiQ", 16 + size, 0, unique) + reply, random.randrange(32), node, word())


def frames():
    """Yield the type and the payload of each frame, and None when there is none for a moment."""
    data = b""
    while True:
        size, kind = HEAD.unpack_from(data)[:2] if len(data) >= HEAD.size else (1 << 30, 0)
        if len(data) >= HEAD.size + size + -size % 8:
            yield kind, data[HEAD.size:HEAD.size + size]
            data = data[HEAD.size + size + -size % 8:]
        elif select.select([stream], [], [], 0.1)[0]:
            data += os.read(stream, 1 << 20) or sys.exit("lied until the relay left")
        else:
            yield None, b""


random.seed(sys.argv[2])
stream = take_stream()
print("ready", flush=True)
requests = pauses = 0
for kind, payload in frames():
    requests += kind == FUSE
    pauses += requests and not kind
    if kind == FUSE and sys.argv[1] == "random":
        answer(payload)
    elif not kind:
        send(PING)
    if (not kind and pauses == 50) or (kind == FUSE and requests == 1000):
        print("lied to", requests, "requests", flush=True)
