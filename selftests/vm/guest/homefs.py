#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
#
# homefs.py DIRECTORY: does what programs do by path, each time that go.N appears there, on
# whatever node it is then; done.N says that all was as it should be.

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
    # what only home has is executed, and is who we are
    ran = subprocess.run(["./tool", n], stdout=subprocess.PIPE, check=True).stdout.decode()
    assert ran == f"{text} {os.getuid()}\n", ran
    # and a library is loaded that the program did not have before
    assert importlib.import_module("_json")
    # a removed file is there as long as it is open
    with open("gone", "w+") as f:
        os.remove("gone")
        f.write(text)
        f.seek(0)
        assert f.read() == text and os.fstat(f.fileno()).st_nlink == 0
    # locks are home's: two openings of one process are no two parties, and flock(1) opens to read
    with open("kept." + n, "r+") as f, open("kept." + n, "r+") as g:
        fcntl.lockf(f, fcntl.LOCK_SH | fcntl.LOCK_NB)
        fcntl.lockf(g, fcntl.LOCK_EX | fcntl.LOCK_NB)
        fcntl.lockf(g, fcntl.LOCK_UN)
        subprocess.run(["flock", "-n", "kept." + n, "true"], check=True)
    # removed while it is read, as rm -r does
    with os.scandir("many." + n) as entries:
        for e in entries:
            os.remove(e.path)
    os.rmdir("many." + n)
    with open("ino." + n, "w") as f:
        print(os.stat("kept." + n).st_ino % 2**48, file=f)


os.chdir(sys.argv[1])
print("ready", flush=True)
log = None
for n in "123":
    while not os.path.exists("go." + n):
        time.sleep(0.1)
    step(n)
    log = log or open("log", "a")	# opened on the first host
    print(n, file=log, flush=True)
    open("done." + n, "w").close()
