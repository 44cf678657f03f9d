#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""peeks.py STOP: the members of a job read each other's memory without a pause, as MPI ranks do."""
import ctypes
import os
import sys

libc = ctypes.CDLL(None, use_errno=True)
Vector = ctypes.c_size_t * 2
word, copy = ctypes.c_long(7), ctypes.c_long()


def peek(pid):
    if libc.process_vm_readv(pid, Vector(ctypes.addressof(copy), 8), ctypes.c_long(1),
                             Vector(ctypes.addressof(word), 8), ctypes.c_long(1), None) != 8:
        sys.exit(f"FAIL: {os.strerror(ctypes.get_errno())}")


others = [os.getpid()]
for _ in range(4):
    others.append(os.fork())
    while not others[-1]:
        for pid in others[:-1]:
            peek(pid)
print("ready", flush=True)
while not os.path.exists(sys.argv[1]):
    for pid in others[1:] * 100:
        peek(pid)
print("PASS" if os.waitpid(-1, os.WNOHANG)[0] == 0 else "FAIL: a member has ended", flush=True)
for pid in reversed(others[1:]):
    os.kill(pid, 9)
    os.waitpid(pid, 0)
