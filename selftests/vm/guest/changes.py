#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""Changes files in ways that give a wrong result if they are repeated.

changes.py work DIR STEP [CASE...]   five rounds. After the second it makes STEP.1 and waits for
                                     STEP.2; after the fourth it makes STEP.3 and waits for STEP.4.
changes.py list DIR                  print the names, modes and contents below DIR
"""
import contextlib
import ctypes
import fcntl
import hashlib
import mmap
import os
import random
import shutil
import socket
import sqlite3
import stat
import struct
import subprocess
import sys
import time

LARGE = 8 << 20


def read(path):
    with open(path, "rb") as f:
        return f.read()


def write(path, data, mode="wb"):
    with open(path, mode) as f:
        f.write(data)


# Each case is a generator that does one round at a time. Its names begin with its own.

def replaced():
    write("replaced", b"0")
    while True:
        for _ in range(3):
            write("replaced.new", b"%d" % (int(read("replaced")) + 1))
            os.rename("replaced.new", "replaced")
        yield


def rewritten():
    write("rewritten", b"1")
    while True:
        write("rewritten", b"%d" % (int(read("rewritten")) * 7))
        yield


def sorted_in_place():
    """As "sort -o" does, it empties the file through a descriptor that cannot read."""
    write("sorted_in_place", b"1")
    while True:
        fd = os.open("sorted_in_place", os.O_WRONLY)
        number = int(read("sorted_in_place"))
        os.ftruncate(fd, 0)
        os.write(fd, b"%d" % (number * 7))
        os.close(fd)
        yield


def shed_names():
    """A file grows and loses two of its three names. The directory with the third is renamed."""
    for i in range(5):
        os.mkdir(f"shed_names.{i}")
        write(f"shed_names.{i}/c", b"1")
        for name in "ab":
            os.link(f"shed_names.{i}/c", f"shed_names.{i}{name}")
    for i in range(5):
        write(f"shed_names.{i}a", b"2", "ab")
        os.unlink(f"shed_names.{i}a")
        write(f"shed_names.{i}b", b"3", "ab")
        os.rename(f"shed_names.{i}", f"shed_names.{i}e")
        os.unlink(f"shed_names.{i}b")
        write(f"shed_names.{i}e/c", b"4", "ab")
        yield


def extended():
    write("extended", b"")
    while True:
        with open("extended", "r+b") as f:
            f.seek(0, os.SEEK_END)
            f.write(b"more\n")
        yield


def spool():
    os.mkdir("spool")
    for i in range(5):
        write(f"spool/{i}", b"record %d\n" % i)
    out = open("spool.out", "wb", 0)
    while True:
        name = "spool/" + min(os.listdir("spool"))
        out.write(read(name))
        os.unlink(name)
        yield


def published():
    out = open("published.part", "xb", 0)
    for i in range(5):
        out.write(b"%d\n" % i)
        if i == 3:
            os.rename("published.part", "published")
        yield


def rotated():
    for i in range(5):
        for old, new in (("rotated.2", "rotated.3"), ("rotated.1", "rotated.2")):
            if os.path.exists(old):
                os.rename(old, new)
        if i:
            write("rotated", b"end\n", "ab")
            os.rename("rotated", "rotated.1")
        write("rotated", b"%d\n" % i, "ab")
        yield


def tree():
    os.mkdir("tree")
    write("tree/sum", b"0")
    os.symlink("sum", "tree/link")
    os.mkfifo("tree/pipe")
    while True:
        os.mkdir("tree.new")
        write("tree.new/sum", read("tree/link") + b"+")
        os.chmod("tree.new/sum", 0o440)
        os.symlink("sum", "tree.new/link")
        os.rename("tree/pipe", "tree.new/pipe")
        os.rename("tree", "tree.old")
        os.rename("tree.new", "tree")
        shutil.rmtree("tree.old")
        yield


def linked():
    for i in range(5):
        write("linked.new", b"%d" % i, "xb")
        os.link("linked.new", f"linked.{i}")
        os.unlink("linked.new")
        yield


def link_lock():
    write("link_lock.count", b"0")
    while True:
        write("link_lock.new", b"me", "xb")
        os.link("link_lock.new", "link_lock")
        os.unlink("link_lock.new")
        with open("link_lock.count", "r+b", 0) as f:
            os.pwrite(f.fileno(), b"%d" % (int(f.read()) + 1), 0)
        os.link("link_lock.count", "link_lock.other")
        os.unlink("link_lock.other")
        os.unlink("link_lock")
        yield


def other_names():
    """Appends through a renamed directory, a new link, and a mode that lasts only for a moment."""
    os.mkdir("other_names.0")
    for name in ("other_names.0/log", "other_names.linked", "other_names.closed"):
        write(name, b"start\n")
    for i in range(5):
        os.rename(f"other_names.{i}", f"other_names.{i + 1}")
        write(f"other_names.{i + 1}/log", b"%d\n" % i, "ab")
        os.link("other_names.linked", f"other_names.link{i}")
        write(f"other_names.link{i}", b"%d\n" % i, "ab")
        os.chmod("other_names.closed", 0o644)
        write("other_names.closed", b"%d\n" % i, "ab")
        os.chmod("other_names.closed", 0o444)
        yield


def stamp():
    """Like make, it appends only while the file is old."""
    write("stamp", b"start\n")
    os.utime("stamp", (0, 1000))
    for i in range(5):
        if i >= 2 and os.stat("stamp").st_mtime == 1000:
            write("stamp", b"made\n", "ab")
        yield


def repository():
    git = "git -C repository -c user.name=a -c user.email=a@b"
    subprocess.run("git init -q repository 2>&1", shell=True, check=True)
    for i in range(5):
        write("repository/file", b"%d\n" % i, "ab")
        subprocess.run(f"{git} add file && {git} commit -qm {i} && {git} gc -q",
                       shell=True, check=True)
        if i == 4:
            log = subprocess.check_output(f"{git} fsck && {git} log --format=%s", shell=True)
            write("repository.log", log)
        yield


def modes():
    write("modes", b"")
    os.chmod("modes", 0o600)
    os.utime("modes", (0, 0))
    while True:
        st = os.stat("modes")
        os.chmod("modes", (st.st_mode & 0o777) + 1)
        os.utime("modes", (0, st.st_mtime + 1000))
        write("modes.times", b"%d\n" % st.st_mtime, "ab")
        yield


def removed_name():
    write("removed_name", b"")
    os.chmod("removed_name", 0o600)
    for i in range(5):
        os.link("removed_name", "removed_name.open")
        with open("removed_name.open") as f:
            os.unlink("removed_name.open")
            os.chmod(f.fileno(), (os.stat(f.fileno()).st_mode & 0o777) + 1)
        yield


def cut():
    write("cut", bytes(range(256)) * 1000)
    fd = os.open("cut", os.O_RDWR)
    while True:
        size = os.fstat(fd).st_size
        os.pwrite(fd, hashlib.md5(os.pread(fd, size, 0)).digest(), size // 3)
        os.ftruncate(fd, size - 5000)
        yield


def access_lists():
    """Each round logs the modes and lists that it finds, and then sets others."""
    names = " ".join("access_lists." + name for name in "path fd named removed dir".split())
    subprocess.run(f"touch {names}; rm access_lists.dir; mkdir access_lists.dir", shell=True)
    for i in range(5):
        subprocess.run(f"""set -e; getfacl -n {names} >>access_lists
            setfacl -m o::{i} access_lists.path
            cp -p access_lists.path access_lists.fd
            setfacl -m u:{i + 100}:{i} access_lists.named
            setfacl {"-m g:5:r" if i < 2 else "-b"} access_lists.removed
            setfacl {"-k" if i == 2 else f"-dm o::{i}"} access_lists.dir""", shell=True, check=True)
        yield


def marks():
    """The job keeps its progress in extended attributes, and moves one from file to file."""
    for name in "marks", "marks.0":
        write(name, b"")
        os.setxattr(name, "user.count", b"")
    os.mkdir("marks.dir")
    os.setxattr("marks.dir", "user.a", b"b")
    os.chmod("marks.dir", 0o555)
    for i in range(5):
        if i == 2:
            write("marks", os.getxattr("marks.dir", "user.a") + b"%o" % os.stat("marks.dir")[0])
            os.rmdir("marks.dir")
        os.setxattr("marks", f"user.step{i}", b"", os.XATTR_CREATE)
        if i:
            os.removexattr("marks", f"user.step{i - 1}")
        with open("marks") as f:
            os.setxattr(f.fileno(), "user.count", os.getxattr("marks", "user.count") + b"\0x")
        count = os.getxattr(f"marks.{i}", "user.count") + b"y"
        write(f"marks.{i + 1}", count + os.getxattr("marks", "user.count"))
        os.setxattr(f"marks.{i + 1}", "user.count", count)
        os.chmod(f"marks.{i + 1}", 0o444)
        os.remove(f"marks.{i}")
        yield


def large_in_place():
    write("large_in_place", b"\1" * LARGE)
    while True:
        with open("large_in_place", "r+b", 0) as f:
            for at in range(4000, LARGE, 1 << 20):
                os.pwrite(f.fileno(), bytes([os.pread(f.fileno(), 1, at)[0] + 1]) * 200, at)
        yield


def shell():
    while True:
        subprocess.run("echo x >>shell; sed -i s/x/xy/ shell; cp shell shell.$(wc -c <shell)",
                       shell=True, check=True)
        yield


def database(name="database", journal="delete"):
    db = sqlite3.connect(name + ".db", isolation_level=None)
    db.execute("pragma journal_mode=" + journal)
    db.execute("create table t(x)")
    for i in range(5):
        db.execute("insert into t values(?)", (str(i) * 3000,))
        if i == 4:
            write(name, repr(db.execute("select * from t").fetchall()).encode())
            db.close()
        yield


def same_path():
    """After two renames, the path of an open file leads to another one."""
    for name in "same_path", "same_path.next":
        os.mkdir(name)
        write(name + "/out", b"head\n")
    out = os.open("same_path/out", os.O_WRONLY)
    os.lseek(out, 0, os.SEEK_END)
    for i in range(5):
        if i == 2:
            os.rename("same_path", "same_path.done")
            os.rename("same_path.next", "same_path")
        os.write(out, b"%d\n" % i)
        if i >= 2:
            other = os.open("same_path/out", os.O_WRONLY)
            os.lseek(other, 0, os.SEEK_END)
            os.write(other, b"more\n")
            os.close(other)
        yield


def failed_renames():
    """The renames would give the path of an open file to another one."""
    def extend(path):
        with open(path, "r+b") as f:
            f.seek(0, os.SEEK_END)
            f.write(b"more\n")

    for name in "abcdef":
        os.makedirs("failed_renames/" + name)
        write(f"failed_renames/{name}/out", b"head\n")
    outs = [os.open(f"failed_renames/{name}/out", os.O_WRONLY) for name in "ace"]
    for out in outs:
        os.lseek(out, 0, os.SEEK_END)
    top = "failed_renames"
    for i in range(5):
        if i == 2:
            for old, new in "ab", "cd":
                with contextlib.suppress(OSError):
                    os.rename(f"{top}/{old}", f"{top}/{new}")
            os.chmod(top, 0o555)
            ctypes.CDLL(None).renameat2(-100, b"failed_renames/e", -100, b"failed_renames/f", 2)
            os.chmod(top, 0o755)
        for name in "bdf":
            extend(f"{top}/{name}/out")
        if i == 2:
            os.rename(top, top + ".moved")
            top += ".moved"
            os.rename(top + "/c", top + "/g")
        yield


def mapped():
    write("mapped", bytes(300000))
    with open("mapped", "r+b") as f:
        memory = mmap.mmap(f.fileno(), 0)
    for i in range(5):
        memory[0] += 1
        memory[200000] += i // 2
        yield


def mapped_large():
    """The journal has no room for it, but the checkpoint has its contents."""
    write("mapped_large", b"\1" * LARGE)
    with open("mapped_large", "r+b") as f:
        memory = mmap.mmap(f.fileno(), 0)
    while True:
        memory[LARGE - 1] += 1
        yield


def counts_in_mapping(name, make):
    """The result goes into a small file."""
    with open(name + ".db", "w+b") as f:
        make(f.fileno())
        memory = mmap.mmap(f.fileno(), 0)
    for i in range(5):
        memory[-1] += 1
        write(name, b"%d" % memory[-1])
        yield


def mapped_sparse():
    return counts_in_mapping("mapped_sparse", lambda fd: os.ftruncate(fd, 1 << 36))


def mapped_array():
    return counts_in_mapping("mapped_array", lambda fd: os.write(fd, b"\1" * (2 << 20)))


def mapped_huge():
    return counts_in_mapping("mapped_huge", lambda fd: os.posix_fallocate(fd, 0, 300 << 20))


def mapped_later():
    write("mapped_later", bytes(5000))
    while True:
        with open("mapped_later", "r+b") as f, mmap.mmap(f.fileno(), 0) as memory:
            memory[4500] += 1
        yield


def mapped_meanwhile():
    """The mapping is made after the checkpoint, and written only in the last round."""
    write("mapped_meanwhile", bytes(300000))
    for i in range(5):
        if i == 2:
            with open("mapped_meanwhile", "r+b") as f:
                memory = mmap.mmap(f.fileno(), 0)
        if i == 4:
            memory[200000] += 1
        yield


def mapped_growing():
    """A mapping grows by mremap(2), and a page of another is punched out by madvise(2)."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = libc.mremap.restype = ctypes.c_long
    write("mapped_growing", b"\1" * 300000)
    write("mapped_growing.punched", b"\1" * 300000)
    for i in range(5):
        with open("mapped_growing", "r+b") as f, open("mapped_growing.punched", "r+b") as g:
            at = libc.mmap(None, 4096, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED,
                           f.fileno(), 0)
            page = libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_SHARED, g.fileno(), 8192 * i)
        at = libc.mremap(ctypes.c_long(at), 4096, 300000, 1)
        ctypes.c_byte.from_address(at + 200000).value += ctypes.c_byte.from_address(page).value
        assert not libc.madvise(ctypes.c_long(page), 4096, mmap.MADV_REMOVE)
        libc.munmap(ctypes.c_long(at), 300000)
        libc.munmap(ctypes.c_long(page), 4096)
        yield


def mapped_removed():
    """The first page of each of three removed files is mapped. At the end, the mappings grow."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = libc.mremap.restype = ctypes.c_long
    pages = []
    for flags, prot in ((mmap.MAP_PRIVATE, mmap.PROT_READ | mmap.PROT_WRITE),
                        (mmap.MAP_PRIVATE, mmap.PROT_READ), (mmap.MAP_SHARED, mmap.PROT_READ)):
        write("mapped_removed", b"a" * 4096 + b"b" * 4096)
        with open("mapped_removed", "rb") as f:
            pages.append(libc.mmap(None, 4096, prot, flags, f.fileno(), 0))
        os.unlink("mapped_removed")
    ctypes.memset(pages[0], ord("c"), 1)
    for i in range(5):
        for at in pages if i == 4 else []:
            at = libc.mremap(ctypes.c_long(at), 4096, 8192, 1)
            write("mapped_removed", ctypes.string_at(at, 8192), "ab")
        yield


def database_wal():
    return database("database_wal", "wal")


def locked():
    """Another process must find the three kinds of locks, and no others, at the end."""
    probe = """if True:
        import fcntl
        for name, at in (("flock", 0), ("posix", 5), ("posix", 15), ("ofd", 5), ("ofd", 15)):
            f = open("locked." + name, "r+")
            try:
                if name == "flock":
                    fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
                else:
                    fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, at)
                print(name, at, "free")
            except OSError:
                print(name, at, "locked")"""
    files = {name: open("locked." + name, "w+") for name in ("flock", "posix", "ofd")}
    fcntl.flock(files["flock"], fcntl.LOCK_SH)
    fcntl.lockf(files["posix"], fcntl.LOCK_EX, 10, 0)
    fcntl.fcntl(files["ofd"], fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_RDLCK, 0, 10, 0, 0))
    for i in range(5):
        if i == 4:
            write("locked", subprocess.check_output([sys.executable, "-c", probe]))
        yield


def exchanged():
    write("exchanged.a", b"a")
    write("exchanged.b", b"b")
    for i in range(5):
        if i == 2 and ctypes.CDLL(None).renameat2(-100, b"exchanged.a", -100, b"exchanged.b", 2):
            sys.exit("RENAME_EXCHANGE has failed")
        yield


def describe(top):
    """Return all that a program could notice below top. Hard links show their first name."""
    first, found = {}, []
    for at, directories, files in sorted(os.walk(top)):
        for path in sorted(os.path.join(at, name) for name in directories + files):
            st = os.lstat(path)
            what = (os.readlink(path) if stat.S_ISLNK(st.st_mode) else
                    read(path) if stat.S_ISREG(st.st_mode) else None)
            found.append((path, st.st_mode, first.setdefault(st.st_ino, path), what))
    return found


def change_at_random(dice, top):
    a, b = (top + dice.choice(["/", "/", "/x/", "/y/"]) + dice.choice("abcabcxy") for _ in "ab")
    text = b"%d" % dice.randrange(10000)
    dice.choice([
        lambda: write(a, text), lambda: write(a, text, "ab"), lambda: write(a, text, "r+b"),
        lambda: write(a, b"", "ab"), lambda: os.truncate(a, len(text)), lambda: os.unlink(a),
        lambda: os.mkdir(a), lambda: os.rmdir(a), lambda: os.rename(a, b),
        lambda: os.link(a, b, follow_symlinks=False), lambda: os.symlink(b[-1], a),
        lambda: os.chmod(a, 0o700 | int(text) % 64),
        lambda: ctypes.CDLL(None).renameat2(-100, a.encode(), -100, b.encode(), 2),
    ])()


def at_random():
    """Few names, so that the calls meet the results of others, and many of them fail."""
    dice = random.Random(1)
    tops = [f"at_random/{i}" for i in range(12)]
    for top in tops:
        os.makedirs(top + "/x")
        os.makedirs(top + "/y")
    while True:
        write("at_random.log", repr(describe("at_random")).encode() + b"\n", "ab")
        for top in tops * 25:
            with contextlib.suppress(OSError):
                change_at_random(dice, top)
        yield


def bound():
    for i in range(5):
        with socket.socket(socket.AF_UNIX) as s:
            s.bind(os.path.abspath(f"bound.{i}"))
        yield


def socket_names():
    """Each round removes the names of an open socket and of a closed one, and binds them again."""
    for i in range(5):
        if i:
            os.unlink("socket_names.open")
            os.unlink("socket_names.closed")
        with socket.socket(socket.AF_UNIX) as closed:
            closed.bind(os.path.abspath("socket_names.closed"))
        with socket.socket(socket.AF_UNIX) as server, socket.socket(socket.AF_UNIX) as client:
            server.bind(os.path.abspath("socket_names.open"))
            server.listen()
            yield
            client.connect(server.getsockname())


def link_times():
    os.symlink("nowhere", "link_times")
    os.utime("link_times", (0, 0), follow_symlinks=False)
    while True:
        count = int(os.lstat("link_times").st_mtime) + 1
        os.utime("link_times", (0, count), follow_symlinks=False)
        write("link_times.count", b"%d" % count)
        yield


def large_unread():
    write("large_unread.stage", b"1" * LARGE)
    for i in range(5):
        if i == 2:
            os.unlink("large_unread.stage")
        if i:
            os.rename("large_unread.state", "large_unread.backup")
        write("large_unread.state", b"%d" % i * (2 << 20))
        write("large_unread", b"%d" % i * LARGE)
        write("large_unread.new", b"%d" % i * LARGE)
        os.rename("large_unread.new", "large_unread.other")
        yield


def large_updated():
    """As in Fortran, the file is opened for reading too, and is not truncated first."""
    write("large_updated", b"1" * LARGE)
    for i in range(5):
        with open("large_updated", "r+b", buffering=0) as file:
            file.write(b"%d" % i * LARGE)
            file.truncate()
        yield


def large_counted(mapped=False):
    write("large_counted", b"\1" * LARGE)
    while True:
        with open("large_counted", "r+b", buffering=0) as file:
            fd = file.fileno()
            old = mmap.mmap(fd, 1, mmap.MAP_PRIVATE)[0] if mapped else os.pread(fd, 1, 0)[0]
            file.write(bytes([old + 1]) * LARGE)
        yield


def large_mapped_in():
    return large_counted(True)


def large_shared():
    write("large_counted", b"\1" * LARGE)
    while True:
        with open("large_counted", "r+b") as file, mmap.mmap(file.fileno(), 0) as data:
            data[0] += 1
        yield


def large_read():
    write("large_read", b"\1" * LARGE)
    while True:
        write("large_read", bytes([read("large_read")[0] + 1]) * LARGE)
        yield


# The journal cannot follow these four.

def deep():
    while True:
        fd = os.open(".", os.O_RDONLY)
        for _ in range(20):
            if not os.listdir(fd).count("deep" * 60):
                os.mkdir("deep" * 60, dir_fd=fd)
            above, fd = fd, os.open("deep" * 60, os.O_RDONLY, dir_fd=fd)
            os.close(above)
        count = os.open("count", os.O_RDWR | os.O_CREAT, dir_fd=fd)
        os.write(count, os.read(count, 100) + b"+")
        os.close(count)
        os.close(fd)
        yield


def many():
    path = "/".join(["many" * 60] * 15)
    os.makedirs(path)
    for i in range(5):
        for _ in range(5000 if i == 2 else 0):
            os.utime(path)
        yield


def unprotected():
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    write("unprotected", bytes(100))
    while True:
        with open("unprotected", "r+b") as f:
            at = ctypes.c_void_p(libc.mmap(0, 100, mmap.PROT_READ, mmap.MAP_SHARED, f.fileno(), 0))
        libc.mprotect(at, 100, mmap.PROT_READ | mmap.PROT_WRITE)
        ctypes.c_byte.from_address(at.value).value += 1
        libc.munmap(at, 100)
        yield


def mkdir_by_ring(path):
    setup, enter, mkdirat, entries = 425, 426, 37, 0x10000000
    call = ctypes.CDLL(None).syscall
    params = ctypes.create_string_buffer(120)
    name = ctypes.create_string_buffer(path)
    fd = call(setup, 1, params)
    with mmap.mmap(fd, 4096) as queue, mmap.mmap(fd, 64, offset=entries) as entry:
        struct.pack_into("B3xi8xQI", entry, 0, mkdirat, -100, ctypes.addressof(name), 0o755)
        struct.pack_into("I", queue, struct.unpack_from("I", params, 44)[0], 1)
        call(enter, fd, 1, 1, 1, None, 0)


def ring():
    """A process keeps its io_uring worker, and cannot be saved then. So a child has the ring."""
    for i in range(5):
        if not os.fork():
            os.open("/proc/self/oom_score_adj", os.O_WRONLY)    # keeps the job on its host
            mkdir_by_ring(b"ring.%d" % i)
            os._exit(0)
        os.wait()
        os.stat(f"ring.{i}")
        yield


PORTABLE = [replaced, rewritten, extended, spool, published, rotated, linked, cut, large_in_place,
            shell, link_lock, other_names, stamp, sorted_in_place, shed_names]
ALL = PORTABLE + [tree, modes, database, database_wal, mapped, mapped_later, exchanged, locked,
                  bound]


def work(step, names):
    cases = [globals()[name] for name in names or ["ALL"]]
    rounds = [case() for some in cases for case in (some if isinstance(some, list) else [some])]
    for i in range(5):
        for case in rounds:
            next(case)
        if i in (1, 3) and step:
            write(f"{step}.{i}", b"")
            while not os.path.exists(f"{step}.{i + 1}"):
                time.sleep(0.2)
    sys.exit(7)


def list_files():
    for top, directories, files in sorted(os.walk(".")):
        if "/.git" in top:      # it has times; its log is beside it
            continue
        for path in sorted(os.path.join(top, name) for name in directories + files):
            what = (os.readlink(path) if os.path.islink(path) else
                    "" if path.endswith(".db") else     # it has counters; its rows are beside it
                    hashlib.md5(read(path)).hexdigest() if os.path.isfile(path) else "")
            print(path, oct(os.lstat(path).st_mode), what)


os.chdir(sys.argv[2])
if sys.argv[1] == "list":
    list_files()
else:
    work(sys.argv[3], sys.argv[4:])
