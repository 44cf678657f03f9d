#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Calls on /dev/continuum that no command makes: device.py MODE ARGUMENT..."""

import ctypes
import errno
import fcntl
import os
import struct
import sys
import time

INFO, DIST_FORK, WAIT, PUT, RESULT = 0x4310, 0x4312, 0x4313, 0x4318, 0x431e
DEVICE = os.open("/dev/continuum", os.O_RDWR)


def call(number, layout, *fields):
    """Return the ioctl's result, and the fields that follow the size and the flags."""
    layout = struct.Struct("II" + layout)
    argument = bytearray(layout.pack(layout.size, 0, *fields))
    return fcntl.ioctl(DEVICE, number, argument), *layout.unpack(argument)[2:]


def await_file(path):
    while not os.path.exists(path):
        time.sleep(0.2)


def ask_as(uid):
    """Use the device under another uid than the one that has opened it."""
    os.seteuid(int(uid))
    call(INFO, "Q", 0)


def set_result(text):
    """Print the job's GPID as a number."""
    call(RESULT, "I4x64s", len(text), text.encode())
    print(call(INFO, "Q", 0)[1])


def get_result(gpid):
    print(call(WAIT, "Q24x64s", int(gpid), b"")[2].rstrip(b"\0").decode() or "none")


def fork_with_files(step):
    """Hold the caller's files in one member, and make children of another."""
    if os.fork():
        os.wait()
        return
    os.closerange(10, 1000)
    print("ready", flush=True)
    await_file(step + ".fork")
    node, children = ctypes.create_string_buffer(b"n2", 64), ctypes.create_string_buffer(256)
    if call(DIST_FORK, "IIQQ8x", 8, 1, ctypes.addressof(node), ctypes.addressof(children))[0] == 8:
        print("forked", flush=True)
    time.sleep(3600)


def hold_path(path, step):
    os.close(DEVICE)
    os.open(path, os.O_PATH)
    print("ready", flush=True)
    await_file(step)


def leak(family):
    """Store sealed blocks for a job until its quota is used up."""
    size = 1 << 20
    while size >= 1024:
        data = ctypes.create_string_buffer(os.urandom(size))
        block = ctypes.create_string_buffer(struct.pack("32xQI12x", ctypes.addressof(data), size))
        try:
            call(PUT, "QI268xQ", ctypes.addressof(block), 1, int(family))
        except OSError as error:
            assert error.errno == errno.ENOSPC, error
            size //= 2


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
