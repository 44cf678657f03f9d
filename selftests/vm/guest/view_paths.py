#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
#
# view_paths.py DIRECTORY: each time the file go.N appears in DIRECTORY, run common path operations
# on the current host. Create done.N if they all succeed.

import fcntl
import importlib
import mmap
import os
import subprocess
import sys
import time


def refused(what):
    try:
        what()
    except PermissionError:
        return
    raise AssertionError("it may do what it may not")


def step(n):
    text = "text " + n
    with open("made." + n, "w") as f:
        f.write(text)
    os.rename("made." + n, "kept." + n)
    os.chmod("kept." + n, 0o640)
    os.link("kept." + n, "twin." + n)
    os.mkdir("sub." + n)
    os.symlink("../kept." + n, f"sub.{n}/link")
    os.remove("victim." + n)
    with open(f"sub.{n}/link") as f:
        assert f.read() == text
        with mmap.mmap(f.fileno(), 0, access=mmap.ACCESS_READ) as m:
            assert m[:] == text.encode()
    names = os.listdir()
    assert "twin." + n in names and "made." + n not in names, names
    refused(lambda: open("roots/x", "w"))
    refused(lambda: open("secret"))
    # Execute a program that exists only on the home node. It must run with our UID.
    ran = subprocess.run(["./tool", n], stdout=subprocess.PIPE, check=True).stdout.decode()
    assert ran == f"{text} {os.getuid()}\n", ran
    # Load a library that was not loaded before.
    assert importlib.import_module("_json")
    # An unlinked file remains usable while it is open.
    with open("gone", "w+") as f:
        os.remove("gone")
        f.write(text)
        f.seek(0)
        assert f.read() == text and os.fstat(f.fileno()).st_nlink == 0
    # The home node keeps the locks. Two opens by one process must not conflict, and flock(1) opens
    # its file read-only.
    with open("kept." + n, "r+") as f, open("kept." + n, "r+") as g:
        fcntl.lockf(f, fcntl.LOCK_SH | fcntl.LOCK_NB)
        fcntl.lockf(g, fcntl.LOCK_EX | fcntl.LOCK_NB)
        fcntl.lockf(g, fcntl.LOCK_UN)
        subprocess.run(["flock", "-n", "kept." + n, "true"], check=True)
    # Remove entries while reading the directory, as rm -r does.
    with os.scandir("many." + n) as entries:
        for e in entries:
            os.remove(e.path)
    os.rmdir("many." + n)
    with open("ino." + n, "w") as f:
        print(os.stat("kept." + n).st_ino, file=f)


os.chdir(sys.argv[1])
print("ready", flush=True)
log = None
for n in "123":
    while not os.path.exists("go." + n):
        time.sleep(0.1)
    step(n)
    log = log or open("log", "a")  # opened on the first host
    print(n, file=log, flush=True)
    open("done." + n, "w").close()
