#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Tests of what a job on another node sees when programs at home act. See ipc.py, for usage too."""

import ctypes
import errno
import fcntl
import json
import mmap
import os
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import termios
import threading
import time

sys.dont_write_bytecode = True
from ipc import ARGUMENTS, AWAY, GETVAL, HOME, IPC_RMID, OTHER, libc, must, run_test  # noqa: E402
from ipc import CTL, bound, error_of  # noqa: E402

AT_FDCWD, RENAME_EXCHANGE = -100, 2


def test_killed(job):
    """The System V objects of a job that dies on another node keep their last contents."""
    job("shm = must(libc.shmget(0, 3 << 20, 0o600)); at = libc.shmat(shm, None, 0)")
    job("words = (ctypes.c_int * (3 << 18)).from_address(at); words[0] = words[5000] = 1")
    job("sem = must(libc.semget(0, 1, 0o600)); add(sem, 1)")
    shm, sem = job.value("shm, sem")
    job.move(AWAY)
    job("words[0] = 2; words[5000] = 0; words[-1] = 3; add(sem, 4)")
    job.is_on(AWAY)
    job.ctl("kill", "-s", ARGUMENTS[0], job.gpid)
    assert job.run.wait() != 0
    assert must(libc.semctl(sem, 0, GETVAL)) == 5
    words = (ctypes.c_int * (3 << 18)).from_address(libc.shmat(shm, None, 0))
    assert (words[0], words[5000], words[-1]) == (2, 0, 3)
    assert libc.shmctl(shm, IPC_RMID, 0) == libc.semctl(sem, 0, IPC_RMID) == 0


def test_created(job):
    """A job that is migrated between shmget and shmat has the segment to itself all the same."""
    job("shm = must(libc.shmget(0, 4096, 0o600))")
    job.move(AWAY, HOME, AWAY)
    job("word = ctypes.c_int.from_address(libc.shmat(shm, None, 0)); word.value = 7")
    job.is_on(HOME)
    job.move(AWAY)
    job("word.value", 7)
    job(f"libc.shmctl(shm, {IPC_RMID}, 0)", 0)


def test_privileged(job):
    """A program gets its privileges, however it is started. It is given a file of root's."""
    for program in ARGUMENTS[1:]:
        argv = [program, ARGUMENTS[0], "/proc/self/cmdline"]
        expected = b"secret\n" + "\0".join(argv).encode() + b"\0"
        job(f"argv = {argv}; r, w = os.pipe()")
        for start in ("os.posix_spawn(argv[0], argv, {'A': 'b'}, "
                      "file_actions=[(os.POSIX_SPAWN_DUP2, w, 1)])",
                      "os.fork() or os.dup2(w, 1) and os.execve(argv[0], argv, {'A': 'b'})"):
            job.move(AWAY)
            job(f"os.waitpid({start}, 0)[1]", 0)
            job("os.read(r, 999)", expected)


def test_renamed(job):
    """The names of the working directory and of open files follow a rename at home."""
    top = os.getcwd()
    names = "os.getcwd(), os.readlink('/proc/self/cwd'), os.readlink(f'/proc/self/fd/{fd}')"
    os.mkdir("other")
    job("os.mkdir('a'); os.chdir('a'); fd = os.open('f', os.O_RDWR | os.O_CREAT)")
    job("place = os.open('.', os.O_PATH)")
    job.move(AWAY)
    os.rename("a", "other/b")
    os.rename("other/b/f", "g")
    job(names, (top + "/other/b", top + "/other/b", top + "/g"))
    job("os.listdir('..')", ["b"])
    os.rename("other/b", "c")
    job(f"os.path.exists('{top}/other/b')", False)     # the host now takes it for removed
    job.move(HOME, AWAY)
    job(names, (top + "/c", top + "/c", top + "/g"))
    job("os.path.samestat(os.fstat(place), os.stat('.'))", True)
    os.rmdir("c")
    os.unlink("g")
    job("error_of(os.getcwd), os.readlink(f'/proc/self/fd/{fd}')", ("ENOENT", top + "/g (deleted)"))
    job.is_on(AWAY)


def test_queue(job):
    """The job claims a directory by renaming it, after another worker has moved that."""
    job.move(AWAY)
    job("for name in 'in', 'out', 'done', 'in/a', 'in/a/part', 'in/b': os.mkdir(name)")
    os.rename("in/a", "out/a")
    os.rename("in/b", "out/b")
    job("os.rename('out/a', 'done/a'), os.rename('out/b', 'in/c')", (None, None))
    assert os.listdir("done/a") == ["part"] and os.listdir("in") == ["c"]
    job.is_on(AWAY)


def test_open_queue(job):
    """The same while the job has the directory open."""
    job.move(AWAY)
    job("for name in 'in', 'out', 'done', 'in/a', 'in/b': os.mkdir(name)")
    job("a, b, out = (os.open(name, 0) for name in ('in/a', 'in/b', 'out'))")
    os.rename("in/a", "out/a")
    os.rename("in/b", "out/b")
    job("os.rename('out/a', 'done/a')")
    job("os.rename('done/a', 'b', dst_dir_fd=out)")
    job("os.mkdir('../b/part', dir_fd=a)")
    assert os.listdir("out/b") == ["part"]
    job.is_on(AWAY)


def test_parallel_readers(job):
    """Several threads read the end of a cached file that was rewritten in place."""
    size = 24 << 20
    job("from concurrent.futures import ThreadPoolExecutor; pool = ThreadPoolExecutor(4)")
    job("def last(_):\n"
        f"    with open('f', 'rb', 0) as f: return os.pread(f.fileno(), 1, {size - 1})")
    with open("f", "wb", 0) as f:
        f.truncate(size)
    job.move(AWAY)
    for byte in b"a", b"b", b"c", b"d":
        time.sleep(1)       # the server trusts no time that is recent
        job("len(open('f', 'rb').read())", size)
        before = os.stat("f")
        with open("f", "r+b", 0) as f:
            os.pwrite(f.fileno(), byte, size - 1)
        os.utime("f", ns=(before.st_atime_ns, before.st_mtime_ns))
        job("list(pool.map(last, range(4)))", [byte] * 4)
    job.is_on(AWAY)


def test_rewritten(job):
    """Threads read a file that a program at home keeps emptying and writing. None gets NULs."""
    texts = [b"long" * 1500, b"short", b"a little longer"]
    done = threading.Event()

    def rewrite():
        while not done.is_set():
            for text in texts:
                with open("f", "wb", 0) as f:
                    time.sleep(0.002)
                    f.write(text)
                time.sleep(0.004)

    open("f", "w").close()
    job("from concurrent.futures import ThreadPoolExecutor; pool = ThreadPoolExecutor(6)")
    job("def look(_):\n"
        "    with open('f', 'rb', 0) as f: return [os.pread(f.fileno(), 9999, 0) for _ in 'abc']")
    job.move(AWAY)
    threading.Thread(target=rewrite, daemon=True).start()
    job("seen = [text for some in pool.map(look, range(400)) for text in some]")
    done.set()
    job("sum(0 in text for text in seen)", 0)
    job("len(set(seen)) > 2", True)
    job.is_on(AWAY)


def test_shrunk(job):
    """A file that has just become shorter can be read in all ways, also through a mapping."""
    job.move(AWAY)
    job("import mmap; r, w = os.pipe()")
    job("piece = lambda: (n := os.sendfile(w, fd, None, 9999)) and os.read(r, n)")
    for read in ("os.read(fd, 9 << 20)", "mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ)[:]",
                 "b''.join(iter(piece, 0))"):
        with open("f", "wb") as f:
            f.truncate(4 << 20)
        job("fd = os.open('f', os.O_RDONLY)")
        job("len(os.read(fd, 1 << 16)), os.lseek(fd, 0, 0)", (1 << 16, 0))
        with open("f", "wb") as f:
            f.write(b"new" * 500000)
        job(f"{read} == b'new' * 500000", True)
        job("os.close(fd)")
    job.is_on(AWAY)


def test_lock_at_end(job):
    """A lock whose range counts from the end of a file sees what a program at home has appended."""
    with open("f", "w+b", buffering=0) as f:
        f.write(b"12345")
        job.move(AWAY)
        job("import fcntl; fd = os.open('f', os.O_RDWR)")
        job("def lock(start, length):\n"
            "    try: fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, length, start, os.SEEK_END)\n"
            "    except OSError as e: return e.errno")
        f.write(b"678")
        fcntl.lockf(f, fcntl.LOCK_EX, 1, 8)
        job("lock(0, 1)", errno.EAGAIN)
        f.write(b"9" * 12)
        job("lock(-1, -2), lock(5, 0)", (None, None))
        held = [at for at in range(30)
                if error_of(fcntl.lockf, f, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, at)]
        assert held == [17, 18, *range(25, 30)], held
        f.truncate(2)
        job("lock(-3, 1), lock(0, -3)", (errno.EINVAL, errno.EINVAL))
    job.is_on(AWAY)


def test_long_scan(job):
    """The working directory is renamed after a scan. To home, access() looks like chdir()."""
    for name in "work/part", "new", *(f"{i}/a" for i in range(4200)):
        os.makedirs(name)
    job("top = os.open('.', 0); os.chdir('work')")
    job.move(AWAY)
    job("if not os.fork():\n"
        " for i in range(4200): os.access(f'{i}/a', os.X_OK, dir_fd=top)\n os._exit(0)")
    job("os.wait()[1]", 0)
    os.rename("work", "new/moved")
    job("os.listdir('.'), os.listdir('..')", (["part"], ["moved"]))
    job.is_on(AWAY)


def test_parent(job):
    """The parent of the working directory and of an open one follows a rename at home."""
    for name in "abcd":
        os.mkdir(name)
        with open(name + "/name", "w") as f:
            f.write(name)
    job("os.mkdir('a/cwd'); os.mkdir('a/open'); fd = os.open('a/open', 0); os.chdir('a/cwd')")
    job.move(AWAY)
    job("open('../name').read()", "a")
    os.rename("a/cwd", "b/cwd")
    job("open('../name').read()", "b")
    os.rename("b/cwd", "c/cwd")
    job("os.mkdir('./../made')")
    assert os.path.isdir("c/made")
    os.rename("a/open", "d/open")
    job("os.read(os.open('../name', 0, dir_fd=fd), 9)", b"d")
    job("os.symlink('../name', 'link') or open('link').read()", "c")
    for path in "link", "./" * 99 + "../name", "/proc/self/cwd/../name":
        for old, new in "ca", "ac":
            os.rename(old + "/cwd", new + "/cwd")
            job(f"open('{path}').read()", new)
    os.rename("d/open", "b/open")
    job("open(f'/dev/fd/{fd}/../name').read()", "b")
    os.rename("c", "d/c")
    job("os.chdir('../..')")
    job("open('name').read()", "d")
    job.is_on(AWAY)


def test_inverted(job):
    """Home moves the parent of the working directory into that directory."""
    job("os.makedirs('x/y'); os.chdir('x/y')")
    job.move(AWAY)
    os.rename("x/y", "y")
    os.rename("x", "y/x")
    job("open('x/made', 'w').close(); os.chdir('x')")
    job("os.listdir('..'), os.getcwd()", (["x"], os.path.abspath("y/x")))
    job("os.listdir(os.getcwd()), os.listdir('../x'), os.listdir()", (["made"],) * 3)
    job.is_on(AWAY)
    job.move(OTHER, HOME)
    job("os.listdir()", ["made"])


def test_replaced_directory(job):
    """A directory that the restore has just looked up is replaced."""
    os.mkdir("out")
    job("fd = os.open('out/keep', os.O_RDWR | os.O_CREAT)")
    job.move(AWAY)
    os.rename("out", "old")
    os.mkdir("out")
    job("open('out/result', 'w').close()")
    assert os.path.exists("out/result")


def test_grown_mapping(job, first=200):
    """The job maps a file that has grown at home, and does not ask for its size."""
    with open("f", "wb") as f:
        f.write(b"a" * 100)
    job.move(AWAY)
    job("libc.mmap.restype = ctypes.c_void_p; fd = os.open('f', os.O_RDWR)")
    os.truncate("f", 200)
    time.sleep(3)       # home no longer counts the writer
    job(f"libc.mremap.restype = ctypes.c_void_p; at = libc.mmap(None, {first}, 3, 1, fd, 0)")
    if first < 200:
        job(f"at = libc.mremap(ctypes.c_void_p(at), {first}, 200, 1)")
    job("_ = ctypes.memset(at + 150, 88, 1)")
    job("libc.msync(ctypes.c_void_p(at), 200, 4)", 0)
    with open("f", "rb") as f:
        assert f.read()[150] == 88


def test_grown_remapping(job):
    """The same if it maps the old part first, and then extends the mapping."""
    test_grown_mapping(job, 100)


def test_generated_text(job):
    """A text of /proc that was read to its end, or by whole lines, does not go on in a line."""
    job("fds = [os.open('/proc/self/' + name, 0) for name in ('maps', 'stat', 'status')]")
    job("_ = [list(iter(lambda: os.read(fd, 4096), b'')) for fd in fds]")
    job("maps = os.open('/proc/self/maps', 0)")
    job("os.read(maps, 8192)[-1:]", b"\n")
    job("mounts = open('/proc/self/mounts', 'rb', 0); _ = mounts.readline()")
    job.move(AWAY)
    job("len(mounts.read().splitlines()) > 1", True)
    job("[os.read(fd, 4096) for fd in fds]", [b""] * 3)
    job("import re; line = os.read(maps, 4096).split(b'\\n')[0]")
    job("bool(re.match(rb'[0-9a-f]{8,}-[0-9a-f]{8,} [-r][-w][-x][ps] ', line))", True)


def test_dead_timer(job):
    """A periodic timer whose signal was ignored does not start again."""
    job("import signal; _ = signal.signal(signal.SIGALRM, signal.SIG_IGN)")
    job("_ = signal.setitimer(signal.ITIMER_REAL, .02, .02)")
    time.sleep(.5)
    job("_ = signal.signal(signal.SIGALRM, signal.SIG_DFL)")
    job.move(AWAY)
    job("signal.getitimer(signal.ITIMER_REAL)[0]", 0.0)


def test_no_terminal(job):
    """A member that has given up the terminal of its session does not get it back."""
    member = """if 1:
        import fcntl, os, sys, termios
        if os.fork(): sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
        fcntl.ioctl(0, termios.TIOCNOTTY); print(flush=True); os.read(int(sys.argv[1]), 1)
        try: os.open('/dev/tty', 0)
        except OSError: sys.exit(7)"""
    job("import pty, sys; r, w = os.pipe(); os.set_inheritable(r, True)")
    job(f"argv = [sys.executable, '-c', {member!r}, str(r)]")
    job("pid, master = pty.fork(); pid or os.execv(argv[0], argv)")
    job("os.read(master, 9)", b"\r\n")
    job.move(AWAY)
    job("os.write(w, b'x'), os.waitpid(pid, 0)[1] >> 8", (1, 7))


def test_swapped(job):
    """Two directories swap their names all the time. A move fails, or the job keeps its own."""
    def swap():
        while not done:
            must(libc.renameat2(AT_FDCWD, b"a", AT_FDCWD, b"b", RENAME_EXCHANGE))
            time.sleep(.003)

    os.mkdir("a")
    os.mkdir("b")
    job("os.chdir('a')")
    own, done, outcomes = os.stat("a").st_ino, False, set()
    threading.Thread(target=swap, daemon=True).start()
    while len(outcomes) < 4:
        target = AWAY if job.host() == HOME else HOME
        said = job.ctl("migrate", job.gpid, target)
        assert "downtime_us" in said or "renamed during the move" in said, said
        outcomes.add((target, "downtime_us" in said))
        job("os.stat('.').st_ino", own)
    done = True


def test_mapped(job):
    """A read-only mapping shows a write as soon as the writer says that it has made one."""
    def write(name, word):
        with open(name, "r+b", 0) as f:
            f.write(word)

    def mapping(name):
        return f"m = mmap.mmap(os.open('{name}', os.O_RDONLY), 0, prot=mmap.PROT_READ)"

    for name in "abcd":
        with open(name, "wb") as f:
            f.write(b"old")
    job("import mmap; " + mapping("a"))
    for name in "ab":                   # mapped at home, and mapped on the host
        job.move(AWAY)
        if name == "b":
            job(mapping(name))
        job("m[:]", b"old")
        open(name).close()
        job.is_on(AWAY)
        write(name, b"new")
        job("m[:]", b"new")
        job("m.close()")
        while job.host() != HOME:
            time.sleep(.1)
    job.move(AWAY)
    job("fd = os.open('c', os.O_RDONLY); os.read(fd, 3)")
    write("c", b"new")
    job("mmap.mmap(fd, 0, prot=mmap.PROT_READ)[:]", b"new")
    with open("d", "r+b", 0) as f:      # the writer is there first
        job(mapping("d") + "; assert m[:] == b'old'")
        f.write(b"new")
        job("m[:]", b"new")


def test_changed(job):
    """A mapping shows a change at once: if it is private, and if the file is truncated by name."""
    def overwrite():
        with open("file", "r+b", 0) as f:
            f.write(b"newer")

    job("import mmap")
    for mapped_on, flags, kind, change in ((AWAY, "RDONLY", "PRIVATE", overwrite),
                                           (HOME, "RDONLY", "PRIVATE", overwrite),
                                           (AWAY, "RDWR", "PRIVATE", overwrite),
                                           (AWAY, "RDONLY", "SHARED", None)):
        print(mapped_on, flags, kind)
        with open("file", "wb") as f:
            f.write(b"older")
        job.move(mapped_on)
        job(f"fd = os.open('file', os.O_{flags})")
        job(f"m = mmap.mmap(fd, 0, mmap.MAP_{kind}, mmap.PROT_READ); os.close(fd)")
        job.move(AWAY)
        job("m[:]", b"older")
        job.is_on(AWAY)
        change() if change else os.truncate("file", 2)
        job("m[:]", b"newer" if change else b"ol\0\0\0")
        job("m.close()")
        while job.host() != HOME:
            time.sleep(.1)


def test_foreign(job):
    """A job stays at home while it maps a file that another user may write."""
    job.move(AWAY)
    job(f"import mmap; fd = os.open('{ARGUMENTS[0]}', os.O_RDONLY)")
    job("m = mmap.mmap(fd, 0, prot=mmap.PROT_READ)")
    job.is_on(HOME)
    job.explains("another user may change")
    job("m.close()")
    job.move(AWAY)


def test_linked(job):
    """/proc names the link by which a file was opened, also after a rename at home."""
    top, name = os.getcwd(), "os.readlink(f'/proc/self/fd/{fd}')"
    open("a", "w").close()
    os.link("a", "b")
    job.move(AWAY)
    job("os.stat('a'); fd = os.open('b', os.O_RDONLY); os.stat('a')")
    job(name, top + "/b")
    job.is_on(AWAY)
    os.rename("b", "c")
    job(name, top + "/c")


def test_position(job):
    """FIONREAD and sendfile use the position of a file that a program at home shares."""
    with open("file", "w+b", 0) as f:
        f.write(b"0123456789")
        job("import fcntl, termios; out = os.open('out', os.O_CREAT | 1)")
        share(job, f.fileno())
        job("fd = fds[0]")
        f.seek(3)
        job("fcntl.ioctl(fd, termios.FIONREAD, bytes(4))[0]", 7)
        job.move(AWAY)
        job("os.sendfile(out, fd, None, 4)", 4)
        assert (open("out").read(), f.tell()) == ("3456", 7)


def share(job, *fds):
    """Give the job these descriptors as the list fds, and migrate it."""
    with bound("door") as door:
        job("s = connected('door')")
        socket.send_fds(door.accept()[0], [b"x"], fds)
        job(f"fds = socket.recv_fds(s, 1, {len(fds)})[1]")
    job.move(AWAY)


def test_exclusive_hangup(job):
    """A hangup wakes all waiters, even with EPOLLEXCLUSIVE."""
    reader, writer = os.pipe()
    share(job, reader)
    job("import threading; polls = [select.epoll() for _ in range(3)]")
    job("for e in polls: e.register(fds[0], select.EPOLLIN | select.EPOLLEXCLUSIVE)")
    job("waiters = [threading.Thread(target=e.poll, daemon=True) for e in polls]")
    job("for t in waiters: t.start()")
    time.sleep(3)
    os.close(writer)
    job("[t.join(10) or t.is_alive() for t in waiters]", [False] * 3)
    job.is_on(AWAY)


def test_long_timeout(job):
    """A timeout of a multiple of 2^32 ms does not expire."""
    ours, theirs = socket.socketpair()
    theirs.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 1 << 29, 0))
    share(job, theirs.fileno())
    job.begin("error_of(os.read, fds[0], 1)")
    time.sleep(3)
    ours.send(b"x")
    assert job.result() == "None"
    job.is_on(AWAY)


def test_whole_message(job):
    """MSG_WAITALL goes on to a part that has a descriptor."""
    ours, theirs = socket.socketpair()
    share(job, theirs.fileno())
    job("s = socket.socket(fileno=fds[0])")
    job.begin("(m := s.recvmsg(8, 64, socket.MSG_WAITALL))[0], len(m[1])")
    ours.send(b"head")
    time.sleep(3)
    socket.send_fds(ours, [b"body"], [os.open("/dev/null", os.O_RDONLY)])
    result = job.result()
    assert result == "(b'headbody', 1)", result


def test_interface_under_signal(job):
    """A signal does not interrupt SIOCGIFINDEX while the deputy is slow."""
    job.move(AWAY)
    job("import signal, time; s = socket.socket(); _ = signal.signal(14, lambda *a: None)")
    job.begin("time.sleep(3) or signal.alarm(1) or "
              "libc.ioctl(s.fileno(), 0x8933, ctypes.create_string_buffer(b'lo', 40))")
    time.sleep(1)
    job.run.send_signal(signal.SIGSTOP)
    time.sleep(6)
    job.run.send_signal(signal.SIGCONT)
    assert job.result() == "0"


def test_late_reset(job):
    """A reset that has ended a partial transfer is still reported after a move."""
    door = socket.create_server(("127.0.0.1", 0))
    job(f"s = socket.create_connection({door.getsockname()})")
    connection = door.accept()[0]
    job.move(AWAY)
    job.begin("s.recv(9, socket.MSG_WAITALL)")
    connection.send(b"part")
    time.sleep(2)
    job.move(OTHER)
    time.sleep(2)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()
    assert job.result() == "b'part'"
    job.move(HOME)
    job("error_of(s.recv, 1)", "ECONNRESET")


def test_cut_send(job):
    """A send that has made progress returns its count if the peer closes, without SIGPIPE."""
    ours, theirs = socket.socketpair()
    share(job, theirs.fileno())
    job("import signal; _ = signal.signal(signal.SIGPIPE, signal.SIG_DFL)")
    job.begin("0 < os.write(fds[0], bytes(4 << 20)) < 4 << 20")
    select.select([ours], [], [])
    time.sleep(2)
    ours.close()
    assert job.result() == "True"


def test_no_writer(job):
    """A blocking read of a named pipe returns at once while that has had no writer."""
    os.mkfifo("p")
    job("fd = os.open('p', os.O_RDONLY | os.O_NONBLOCK); os.set_blocking(fd, True)")
    job.move(AWAY)
    job("import signal; _ = signal.alarm(30)")
    job("os.read(fd, 1)", b"")


def test_whole_writes(job):
    """No program at home comes between the bytes of one write, however large that is."""
    fd = os.open("log", os.O_RDWR | os.O_CREAT)
    share(job, fd)
    other = subprocess.Popen(["sh", "-c", "while :; do echo; sleep 0.01; done"], stdout=fd)
    for size, host in (1 << 20, AWAY), (5 << 20, HOME):
        job(f"os.write(fds[0], b'x' * {size})", size)
        job.is_on(host)
    other.kill()
    other.wait()
    assert [len(word) for word in open("log").read().split()] == [1 << 20, 5 << 20]


def test_opened_again(job):
    """A pipe or terminal that is opened through /dev/fd has its own O_NONBLOCK."""
    (r, w), (master, slave) = os.pipe(), os.openpty()
    share(job, w, slave)
    job("again = [os.open(f'/dev/fd/{fd}', os.O_WRONLY) for fd in fds]")
    job("for fd in again: os.set_blocking(fd, False); os.write(fd, b'x')")
    job.is_on(AWAY)
    assert (os.read(r, 9), os.read(master, 9)) == (b"x", b"x")
    for node in AWAY, HOME:
        job.move(node)
        job("[os.get_blocking(fd) for fd in fds + again]", [True, True, False, False])
        assert os.get_blocking(w) and os.get_blocking(slave)


def test_pipe_room(job):
    """A pipe at home takes small writes until it is full."""
    r, w = os.pipe()
    room = fcntl.fcntl(w, fcntl.F_GETPIPE_SZ)
    share(job, w)
    job(f"import signal; signal.alarm(100); os.write(fds[0], bytes({room - 4000}))")
    job("[os.write(fds[0], bytes(1000)) for _ in range(4)]", [1000] * 4)
    job.begin("os.write(fds[0], b'last')")
    job.move(OTHER)
    assert not select.select([job.run.stdout], [], [], 0)[0]
    assert len(os.read(r, room)) == room and job.result() == "4" and os.read(r, 9) == b"last"


def test_no_input(job):
    """With VMIN=0, a read of a terminal at home ends without input."""
    master, slave = os.openpty()
    share(job, slave)
    job("import signal; signal.alarm(100); pass")
    for tenths in 0, 2:
        mode = termios.tcgetattr(slave)
        mode[3] &= ~termios.ICANON
        mode[6][termios.VMIN], mode[6][termios.VTIME] = 0, tenths
        termios.tcsetattr(slave, termios.TCSANOW, mode)
        job("os.read(fds[0], 9)", b"")
    job.is_on(AWAY)


def test_spool(job):
    """Making a name succeeds although a program at home takes it away at once."""
    os.mkdir("spool")
    other = subprocess.Popen([sys.executable, "-Sc", """import ctypes, os
libc = ctypes.CDLL(None)
events = libc.inotify_init()
libc.inotify_add_watch(events, b"spool", 0x100)
print(flush=True)
while os.read(events, 4096):
    for name in os.listdir("spool"): os.rename("spool/" + name, name)"""], stdout=subprocess.PIPE)
    other.stdout.readline()
    job.move(AWAY)
    job("makers = os.mkdir, os.mkfifo, lambda name: os.symlink('target', name)")
    job("{error_of(makers[i % 3], f'spool/{i}') for i in range(300)}", {None})
    other.kill()
    other.wait()


def test_appends(job):
    """An append lands in one piece behind those of a program at home, and sets the position."""
    home = open("log", "ab", 0)
    job("import resource; f = open('log', 'a+b', 0); plain = os.open('log', os.O_WRONLY)")
    job.move(AWAY)
    for i in range(1, 4):
        home.write(b"home")
        job("f.write(b'job'), f.tell(), f.read()", (3, 7 * i, b""))
    home.write(b"home")
    job("resource.setrlimit(resource.RLIMIT_FSIZE, (30, -1)), f.write(bytes(9))", (None, 5))
    job("resource.setrlimit(resource.RLIMIT_FSIZE, (-1, -1))")
    job.is_on(AWAY)
    home.write(b"home")
    job("os.pwritev(plain, [b'job'], 0, os.RWF_APPEND)", 3)
    assert open("log", "rb").read() == b"homejob" * 3 + b"home" + bytes(5) + b"homejob"
    other = subprocess.Popen(["sh", "-c", "while echo; do :; done"], stdout=home)
    for call in "os.writev(f.fileno(), [b'abc'] * 900)", "f.write(b'd' * (2 << 20))":
        job.move(AWAY)
        job(f"assert {call}")
    other.kill()
    other.wait()
    assert open("log", "rb").read().split()[-2:] == [b"abc" * 900, b"d" * (2 << 20)]


def test_large_append(job):
    """An append of 1 MiB is one piece on a remote host too, wherever its bytes lie in memory."""
    job.move(AWAY)
    job("f = open('log', 'ab', 0)")
    other = subprocess.Popen(["sh", "-c", "while echo; do :; done >>log"])
    job("f.write(b'x' * (1 << 20)), os.write(f.fileno(), b'\\n')", (1 << 20, 1))
    job("os.writev(f.fileno(), [b'abc'] * 900)", 2700)
    end = job.value("f.tell()")
    other.kill()
    other.wait()
    job.is_on(AWAY)
    data = open("log", "rb").read()
    assert data.split() == [b"x" * (1 << 20), b"abc" * 900] and data[:end].endswith(b"abc" * 900)


def test_pages_stay(job):
    """The job's own stores do not cost it the pages of its mapping."""
    job.move(AWAY)
    job("import mmap, resource; fd = os.open('f', os.O_RDWR | os.O_CREAT)")
    job("os.ftruncate(fd, 1 << 20); m = mmap.mmap(fd, 0)")
    job("def faults(): m[::4096] = bytes(256); m.flush(); return resource.getrusage(0).ru_majflt")
    counts = []
    for _ in range(8):
        counts.append(job.value("faults()"))
        time.sleep(1)
    assert counts[-1] == counts[-4], counts
    job("m[0] = 7")
    assert open("f", "rb").read(1) == b"\7"


def test_mere_reader(job):
    """A reader at home leaves a job alone that has a file open for writing, and maps it to read."""
    with open("f", "wb") as f:
        f.write(b"old")
    job.move(AWAY)
    job("import mmap; w = os.open('f', os.O_WRONLY)")
    job("m = mmap.mmap(os.open('f', os.O_RDONLY), 0, prot=mmap.PROT_READ); assert m[:] == b'old'")
    assert open("f").read() == "old"
    time.sleep(3)
    job.is_on(AWAY)
    with open("f", "r+b", 0) as f:
        f.write(b"new")
        job("m[:]", b"new")


def test_killed_opener(job):
    """A member is killed while its open waits for a lease. The file keeps its contents."""
    with open("f", "w") as f:
        f.write("precious")
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    job.move(AWAY)
    with open("f") as f:
        fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        job("child = subprocess.Popen(['sh', '-c', ': >f'])")
        while fcntl.fcntl(f, fcntl.F_GETLEASE) == fcntl.F_RDLCK:
            time.sleep(.1)
        job("child.kill(), child.wait()", (None, -signal.SIGKILL))
        job("os.path.exists('g')", False)
        time.sleep(1)
    time.sleep(2)
    assert open("f").read() == "precious"


def test_grown(job):
    """Calls that do not go through read(2) see what a program at home has just written."""
    home = open("file", "wb", 0)
    home.write(b"old")
    job("import fcntl, termios; fd = os.open('file', 0); r, w = os.pipe(); os.read(fd, 9)", None)
    job("out = os.open('out', os.O_WRONLY | os.O_CREAT)")
    job.move(AWAY)
    job("os.pread(fd, 9, 0)", b"old")
    os.pwrite(home.fileno(), b"new1", 0)
    job("os.sendfile(w, fd, 0, 99), os.read(r, 99)", (4, b"new1"))
    os.pwrite(home.fileno(), b"NEW12", 0)
    job("os.splice(fd, w, 99, 0), os.read(r, 99)", (5, b"NEW12"))
    os.pwrite(home.fileno(), b"3", 5)
    job("os.copy_file_range(fd, out, 99, 0)", 6)
    os.pwrite(home.fileno(), b"4", 6)
    job("fcntl.ioctl(fd, termios.FIONREAD, bytes(4))[0]", 4)
    job("error_of(select.epoll().register, fd)", "EPERM")
    job.is_on(AWAY)


def test_unwritten(job):
    """A change through a mapping fills a hole, and does not undo a later utime."""
    job("import mmap; fd = os.open('file', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 8192)")
    job.move(AWAY)
    job("m = mmap.mmap(fd, 8192); m[5000] = 1")
    job("os.lseek(fd, 4096, os.SEEK_DATA)", 4096)
    job("m[0] = 1; os.utime(fd, (7, 7)); m.flush(); m.close(); os.close(fd)")
    job.is_on(AWAY)
    assert os.stat("file").st_mtime == 7


SCATTER = """import mmap; fd = os.open('file', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 600 << 13)
def scatter(first):
    at = libc.mmap(None, 600 << 13, 3, mmap.MAP_SHARED, fd, 0)
    for i in range(first, first + 300):
        ctypes.memset(at + (i << 13), 1, 1)
    return libc.munmap(ctypes.c_void_p(at), 600 << 13)
libc.mmap.restype = ctypes.c_void_p"""


def test_scattered(job):
    """munmap leaves more writes than the kernel gives out at once. Nothing overtakes them."""
    job(SCATTER)
    job.move(AWAY)
    job("scatter(0), os.lseek(fd, 299 << 13, os.SEEK_DATA)", (0, 299 << 13))
    job("scatter(0), os.utime(fd, (7, 7)), os.fsync(fd)", (0, None, None))
    assert os.stat("file").st_mtime == 7
    job.is_on(AWAY)


def test_scattered_time(job):
    """Those writes do not change the time after the job has read it."""
    job(SCATTER)
    job.move(AWAY)
    for call in ("os.fstat(fd)", "os.stat('file')"):
        job(f"scatter(0); seen = {call}.st_mtime_ns; os.fsync(fd)")
        job("os.fstat(fd).st_mtime_ns == seen", True)


def test_unmapped_moving(job):
    """The job is to move after munmap of a file that it has closed, while its writes are stuck."""
    path = os.path.abspath("file")
    # No other request may wait for the server. The last close of an executable file would.
    job(f"os.chdir('/usr'); libc.mmap.restype = ctypes.c_void_p; path, size = '{path}', 4 << 12")
    for value, node in enumerate((HOME, OTHER), 1):
        count = f"open(path, 'rb').read().count({value}) == size"
        job.move(AWAY)
        job("fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o600); os.ftruncate(fd, size)")
        job("at = libc.mmap(None, size, 3, 1, fd, 0); os.close(fd); _ = ctypes.string_at(at, size)")
        subprocess.check_call(["pkill", "-STOP", "-x", "continuum-files"])
        try:
            job(f"ctypes.memset(at, {value}, size) and libc.munmap(ctypes.c_void_p(at), size)", 0)
            said = job.ctl("migrate", job.gpid, node)
            if "downtime_us" in said:
                job(count, True)
            assert "lacks changes to files" in said, said
        finally:
            subprocess.call(["pkill", "-CONT", "-x", "continuum-files"])
        job("os.stat(path).st_size == size", True)
        job.move(node)
        job(count, True)


def test_suspended_mapper(job):
    """A program at home maps the file while the job is suspended. Neither loses a store."""
    with open("file", "wb") as f:
        f.write(bytes(4096))
    job("import mmap, time; m = mmap.mmap(os.open('file', os.O_RDWR), 0)")
    job.move(AWAY)
    job.ctl("suspend", job.gpid)
    m = mmap.mmap(os.open("file", os.O_RDWR), 0)
    job.begin("for _ in range(3000): m[0] = 1; time.sleep(.001)")
    for _ in range(60):
        if job.host() != AWAY:
            break
        time.sleep(.5)
    job.is_on(HOME)
    job.ctl("resume", job.gpid)
    for i in range(1, 3000):
        m[i] = 1
    assert job.result() == "None" and m[:3000] == b"\1" * 3000


def detain_mapper(job, code="m[0]"):
    """Open a file that the job maps, and for which it cannot come home."""
    with open("file", "wb") as f:
        f.write(bytes(4096))
    job("import mmap; m = mmap.mmap(os.open('file', os.O_RDWR), 0)")
    job.move(AWAY)
    job("unmovable = open('/proc/self/oom_score_adj', 'w')")
    fd = os.open("file", os.O_RDWR)
    job.begin(code)
    return fd


def test_resumed_mapper(job):
    """The job does not run while the file is open at home, whatever its user does."""
    fd = detain_mapper(job)
    for command in ["kill", "-s", "CONT"], ["resume"], ["suspend"], ["resume"]:
        job.ctl(*command, job.gpid)
        assert not select.select([job.run.stdout], [], [], 2)[0], f"it has run after {command}"
    os.write(fd, b"\7")
    os.close(fd)
    assert job.result() == "7"
    job.is_on(AWAY)


def test_detained_suspended(job):
    """A suspension in that time outlasts it."""
    fd = detain_mapper(job)
    job.ctl("suspend", job.gpid)
    os.close(fd)
    assert not select.select([job.run.stdout], [], [], 10)[0], "it has run"
    job.ctl("resume", job.gpid)
    assert job.result() == "0"


def test_detained_silent(job):
    """A file server that says nothing has not said that the file is closed."""
    fd = detain_mapper(job, "1")
    subprocess.run(["pkill", "-STOP", "-x", "continuum-files"], check=True)
    has_run = select.select([job.run.stdout], [], [], 8)[0]
    subprocess.run(["pkill", "-CONT", "-x", "continuum-files"], check=True)
    assert not has_run
    os.close(fd)
    assert job.result() == "1"


def test_suspended_borrower(job):
    """A program at home uses a semaphore that a suspended job has taken along."""
    job("sem = must(libc.semget(0, 1, 0o600)); add(sem, 3)")
    sem = job.value("sem")
    job.move(AWAY)
    job.ctl("suspend", job.gpid)
    assert must(libc.semctl(sem, 0, GETVAL)) == 3
    job.ctl("resume", job.gpid)
    libc.semctl(sem, 0, IPC_RMID)


def test_direct(job):
    """O_DIRECT on a tmpfs works as at home, which depends on the kernel. The job can come home."""
    os.mknod("file")
    call = "error_of(os.open, 'file', os.O_RDWR | os.O_DIRECT) == 'EINVAL'"
    at_home = job.value(call)
    job.move(AWAY)
    job(call, at_home)
    job.move(HOME)


def test_late_direct(job):
    """So does F_SETFL, and the flag is the same after the return."""
    os.mknod("file")
    job("import fcntl")
    call = ("error_of(fcntl.fcntl, fd := os.open('file', os.O_RDWR), fcntl.F_SETFL, os.O_DIRECT), "
            "fcntl.fcntl(fd, fcntl.F_GETFL)")
    at_home = job.value(call)
    job.move(AWAY)
    job(call, at_home)
    job.is_on(AWAY)
    job.move(OTHER, HOME)
    job("fcntl.fcntl(fd, fcntl.F_GETFL)", at_home[1])


def test_published(job):
    """A program at home opens a file as soon as the job has unmapped and renamed it."""
    job(SCATTER)
    job.move(AWAY)
    job.begin("scatter(300), os.rename('file', 'done')")
    while not os.path.exists("done"):
        time.sleep(.001)
    assert os.pread(os.open("done", os.O_RDONLY), 1, 599 << 13) == b"\1"
    assert job.result() == "(0, None)"


def test_timeless(job):
    """A store after a load changes no time stamp on a tmpfs. The job sees it all the same."""
    def increment():
        with open("file", "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
            m[0] += 1

    with open("file", "wb") as f:
        f.write(b"1")
    job.move(AWAY)
    job("open('file').read()", "1")
    increment()
    job("open('file').read()", "2")
    job("fd = os.open('file', 0)")
    for value in b"2", b"3", b"4":
        job("os.pread(fd, 1, 0)", value)
        increment()
    job.is_on(AWAY)


def test_busy_log(job):
    """The job reads to the end of a log, to which it appends without pause itself."""
    home = open("log", "ab", 0)
    job.move(AWAY)
    job("child = subprocess.Popen(['sh', '-c', 'while echo; do :; done >>log'])")
    job("fd = os.open('log', 0)")
    for i in range(10):
        home.write(b"." * 50000 + b"done")
        job(f"os.lseek(fd, 0, os.SEEK_END) >= {home.tell()}" if i % 2 else
            f"os.pread(fd, 9, {home.tell() - 4})[:4] == b'done'", True)
    job("child.kill(), child.wait()", (None, -9))
    job.is_on(AWAY)


def test_late_append(job):
    """fdopen(3) sets O_APPEND on a file that is open. A line across two pages stays whole."""
    job.move(AWAY)
    job("import fcntl; fd = os.open('log', os.O_RDWR | os.O_CREAT)")
    job("fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)", 0)
    job.move(AWAY)
    other = subprocess.Popen(["sh", "-c", "while echo; do :; done >>log"])
    job("sum(os.write(fd, b'x' * 3000 + b'\\n') for _ in range(50))", 50 * 3001)
    other.kill()
    other.wait()
    assert open("log", "rb").read().split() == [b"x" * 3000] * 50


def test_queued(job):
    """A flock waits in the kernel's queue at home, where it gets its turn."""
    lock = open("lock", "w")
    fcntl.flock(lock, fcntl.LOCK_EX)
    job.move(AWAY)
    job.begin("import fcntl; f = open('lock'); fcntl.flock(f, fcntl.LOCK_EX)")
    until = time.monotonic() + 30
    while "-> FLOCK" not in open("/proc/locks").read():
        assert time.monotonic() < until, "the job is not in the queue"
    job.move(HOME, AWAY)
    lock.close()
    assert job.result() == "None"
    assert error_of(fcntl.flock, open("lock"), fcntl.LOCK_EX | fcntl.LOCK_NB) == "EAGAIN"


def test_small_listing(job):
    """With a small buffer, as musl has, a job that removes what it lists still gets all names."""
    for i in range(400):
        os.mknod(f"file{i:03}")
    job("fd, buffer, names = os.open('.', 0), ctypes.create_string_buffer(2048), []")
    job.move(AWAY)
    job("while (size := libc.syscall(217, fd, buffer, 2048)) > 0:\n"
        " for rest in buffer.raw[:size].split(b'file')[1:]:\n"
        "  names.append(rest[:3]); os.unlink(b'file' + rest[:3])")
    job("len(names)", 400)
    job.is_on(AWAY)


LIST_AND_REMOVE = """def step(room):
    size = libc.syscall(217, fd, buffer, room)
    for rest in buffer.raw[:size].split(b'file')[1:]:
        names.append(rest[:3]); os.unlink(b'file' + rest[:3])
    return size > 0
fd, buffer, names = os.open('.', 0), ctypes.create_string_buffer(4096), []"""


def list_across_move(job, first, rest):
    for i in range(400):
        os.mknod(f"file{i:03}")
    job(LIST_AND_REMOVE)
    job.move(AWAY)
    job(first)
    job.move(HOME)
    job(f"while step({rest}): pass")
    job("len(names)", 400)


def test_small_listing_moving(job):
    """The same if the job moves between two calls."""
    list_across_move(job, "_ = step(2048)", 2048)


def test_signalled_listing(job):
    """The same with a larger buffer, if a signal arrives during the call, as in a freeze."""
    job("import signal; signal.signal(signal.SIGALRM, lambda *_: None)")
    # A signal lets one entry through. Only after removals does a seek back skip entries.
    calls = "step(4096); signal.setitimer(0, .0005, .0005); step(4096); _ = signal.setitimer(0, 0)"
    list_across_move(job, calls, 4096)


def test_second_name(job):
    """A file that is opened by its second name has that name, although the first is still open."""
    job.move(AWAY)
    job("first = open('tmp', 'w'); os.link('tmp', 'final'); os.unlink('tmp'); f = open('final')")
    job.move(HOME)
    job("os.readlink(f'/proc/self/fd/{f.fileno()}')", os.getcwd() + "/final")


def test_sleeping(job):
    """A terminal at home polls readable, but its read waits 25 s for more. The job can move."""
    master, slave = os.openpty()
    subprocess.run(["stty", "-icanon", "min", "9", "time", "250"], stdin=slave, check=True)
    job("box = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); box.bind('box')")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
        sender.connect("box")
        socket.send_fds(sender, [b"."], [slave])
    job("(fd,) = socket.recv_fds(box, 1, 1)[1]; box.close()")
    job.move(AWAY)
    job.begin("os.read(fd, 9)")
    os.write(master, b"x")
    assert os.read(master, 9) == b"x"
    while fcntl.ioctl(slave, termios.FIONREAD, bytes(4)) != bytes(4):
        time.sleep(.01)
    job.is_on(AWAY)
    job.move(HOME)
    assert job.result() == "b'x'"


def test_left_socket(job):
    """The peer of a member that is killed in a receive sees the end of the stream."""
    server = socket.create_server(("127.0.0.1", 0))
    job.move(AWAY)
    job(f"child = subprocess.Popen(['bash', '-c', 'exec cat 3<>/dev/tcp/127.0.0.1/"
        f"{server.getsockname()[1]} <&3 >&3'], stdin=subprocess.DEVNULL)")
    peer = server.accept()[0]
    peer.settimeout(30)
    peer.send(b"echo")
    assert peer.recv(9) == b"echo"
    time.sleep(1)       # for the next receive to reach home
    job.begin("child.kill(), child.wait(), select.select([], [], [], 1000)")
    assert peer.recv(9) == b""
    job.run.terminate()
    job.run.wait()


def test_uncached(job):
    """Descriptors that bypass the cache agree with the job's own mapping."""
    job("import mmap; fd = os.open('file', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 4096)")
    job.move(AWAY)
    job("m = mmap.mmap(fd, 4096); w = os.open('file', os.O_WRONLY); a = open('file', 'a+b', 0)")
    job("m[0] = 1; os.pwrite(w, b'X', 100)")
    job("m[0], m[100]", (1, ord("X")))
    job("m[0] = 2")
    job("os.pread(a.fileno(), 1, 0)", b"\2")
    job.is_on(AWAY)


def test_busy_mapping(job):
    """A child keeps changing a mapped page, while the job changes the file in other ways."""
    job("import mmap; fd = os.open('file', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 200)")
    job.move(AWAY)
    job("m = mmap.mmap(fd, 200); w = os.open('file', os.O_WRONLY); a = open('file', 'ab', 0)")
    job("source = open('source', 'w+b', 0); source.write(bytes(range(20)))")
    job("if not os.fork():\n n = 0\n while not m[8]: n += 1; m[:4] = struct.pack('I', n);"
        " m[4:8] = struct.pack('I', struct.unpack('I', m[4:8])[0] + 1)\n os._exit(0)")
    job("[os.pwrite(w, bytes([i]), 100 + i) + a.write(bytes([i])) +"
        " os.copy_file_range(source.fileno(), w, 1, i, 150 + i) for i in range(20)]", [3] * 20)
    job("m[8] = 1; os.wait(); m.flush()")
    job.is_on(AWAY)
    data = open("file", "rb").read()
    assert data[100:120] == data[150:170] == data[200:] == bytes(range(20)), data
    assert data[:4] == data[4:8], data


def test_read_in_fork(job):
    """Another thread forks, and changes the page that an uncached read is about to fill."""
    with open("file", "wb") as f:
        f.write(b"x" * 100)
    job.move(AWAY)
    job("import threading; fd = os.open('file', os.O_RDWR | os.O_APPEND); b = bytearray(200)")
    job("reader = threading.Thread(target=os.preadv, args=(fd, [memoryview(b)[:100]], 0))")
    job("os.fstat(fd).st_size", 100)
    subprocess.check_call(["pkill", "-STOP", "-x", "continuum-files"])
    try:
        job("reader.start(); reader.join(1); child = os.fork() or os.read(os.pipe()[0], 1)")
        job("b[150] = 1; os.kill(child, 9); os.wait()")
    finally:
        subprocess.check_call(["pkill", "-CONT", "-x", "continuum-files"])
    job("reader.join(), bytes(b[:100])", (None, b"x" * 100))
    job.is_on(AWAY)


def test_two_readers(job):
    """The job reads what a program at home has just appended, while its child reads the start."""
    home = open("log", "ab", 0)
    job.move(AWAY)
    job("fd = os.open('log', 0); children = []")
    job("for _ in range(3):\n children += [os.fork()]; own = os.open('log', 0)\n"
        " while not children[-1]: os.pread(own, 1, 0); os.stat('log')")
    for i in range(150):
        home.write(b"rec")
        job(f"os.lseek(fd, 0, os.SEEK_END) == {3 * i + 3}" if i % 2 else
            f"os.pread(fd, 3, {3 * i}) == b'rec'", True)
    job("for pid in children: os.kill(pid, 9); os.wait()")
    job.is_on(AWAY)


def test_coarse_times(job):
    """On a file system with times in whole seconds, a file changes twice within one second."""
    subprocess.check_call("truncate -s 4M disk && mkfs.ext4 -qI 128 disk && modprobe loop && "
                          "mkdir mnt && mount -o loop disk mnt", shell=True)
    try:
        job.move(AWAY)
        for _ in range(3):
            time.sleep(1.1 - time.time() % 1)
            for text in "12":
                with open("mnt/status", "w") as f:
                    f.write(text)
                job("open('mnt/status').read()", text)
        job.is_on(AWAY)
    finally:
        subprocess.check_call("umount -l mnt", shell=True)


def test_generated(job):
    """A file has contents although its size is 0, as on many FUSE file systems."""
    os.mkdir("mnt")
    os.mknod("empty")
    subprocess.check_call("mount --bind /sys/fs/cgroup mnt", shell=True)
    try:
        job.move(AWAY)
        job("open('empty').read()", "")
        job.is_on(AWAY)
        job("open('mnt/cgroup.controllers').read()", open("mnt/cgroup.controllers").read())
    finally:
        subprocess.check_call("umount -l mnt", shell=True)


def test_lease(job):
    """A program at home has a lease. Only the call that opens its file waits for it."""
    os.mknod("file")
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    job.move(AWAY)
    job("import threading; opener = threading.Thread(target=os.open, args=('file', os.O_WRONLY))")
    with open("file") as f:
        fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        job("error_of(os.open, 'file', os.O_WRONLY | os.O_NONBLOCK)", "EAGAIN")
        job("opener.start(); opener.join(1); os.mknod('other')")
        job("opener.is_alive()", True)
    job("opener.join()")
    job.is_on(AWAY)


def test_renamed_under_lease(job):
    """The file is renamed while the job's open waits for a lease."""
    with open("file", "w") as f:
        f.write("old")
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    job.move(AWAY)
    job("import threading; fds = []")
    job("opener = threading.Thread(target=lambda: fds.append(os.open('file', os.O_RDONLY)))")
    with open("file") as f:
        fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        job("opener.start(); opener.join(3)")
        job("opener.is_alive()", True)
        os.rename("file", "other")
    job("opener.join()")
    job("os.read(fds[0], 9)", b"old")
    job.is_on(AWAY)


def test_synced_write(job):
    """After a write with RWF_DSYNC, home's file system has no blocks left to allocate."""
    fiemap, delayed = 0xC020660B, 4
    job.move(AWAY)
    for name, flags in ("plain", "os.O_WRONLY"), ("log", "os.O_RDWR | os.O_APPEND"):
        job(f"fd = os.open('{name}', {flags} | os.O_CREAT)")
        job("os.pwritev(fd, [b'x' * 4096], 0, os.RWF_DSYNC)", 4096)
        with open(name) as f:
            found = fcntl.ioctl(f, fiemap, struct.pack("QQIII60x", 0, 4096, 0, 0, 1))
        extents, state = struct.unpack("20xI48xI12x", found)
        assert extents == 1 and not state & delayed, (name, extents, state)
    job.is_on(AWAY)


def test_renames_listed(job):
    """A loop over a directory of moderate size does not meet the names that it has made."""
    for i in range(500):
        os.mknod(f"{i:04}")
    job.move(AWAY)
    job("len([os.rename(e.path, e.path + '.done') for e in os.scandir()])", 500)
    job.is_on(AWAY)


def test_fuse_link(job):
    """On a FUSE mount, a new symbolic link has the inode number of the one that it replaces."""
    subprocess.check_call("mkdir real mnt && bindfs real mnt", shell=True)
    try:
        job.move(AWAY)
        for target in "first", "other":
            os.symlink(target, "mnt/current")
            job("os.readlink('mnt/current')", target)
            os.unlink("mnt/current")
        job.is_on(AWAY)
    finally:
        subprocess.check_call("umount -l mnt", shell=True)


def test_fuse_hangs(job):
    """A mount whose server is stopped holds up only the tasks that use it."""
    subprocess.check_call("mkdir real mnt && echo text >real/file && bindfs real mnt", shell=True)
    try:
        job.move(AWAY)
        job("import concurrent.futures, subprocess; pool = concurrent.futures.ThreadPoolExecutor()")
        job("held = os.open('mnt/file', os.O_RDONLY)")
        time.sleep(1)
        subprocess.check_call(["pkill", "-STOP", "-x", "bindfs"])
        job("late = pool.submit(os.pread, held, 9, 0), pool.submit(os.listdir, 'mnt')")
        job("subprocess.call('timeout 2 mkdir $PWD/mnt/killed', shell=True)", 124)
        job("os.system('echo other >other'), open('other').read()", (0, "other\n"))
        job("[f.done() for f in late]", [False, False])
        subprocess.check_call(["pkill", "-CONT", "-x", "bindfs"])
        job("[f.result() for f in late]", [b"text\n", ["file"]])
        assert os.listdir("real") == ["file"]
        job.is_on(AWAY)
    finally:
        subprocess.call("pkill -CONT -x bindfs; umount -l mnt", shell=True)


def test_fuse_twins(job):
    """A FUSE mount joins two file systems, whose files have the same inode numbers."""
    subprocess.check_call("""mkdir real mnt; for fs in a b; do mkdir real/$fs
        mount -t tmpfs tmp real/$fs; mkdir real/$fs/dir; echo $fs >real/$fs/dir/file; done
        bindfs real mnt""", shell=True)
    try:
        assert os.path.samefile("mnt/a/dir/file", "mnt/b/dir/file")
        job("def both(mode): return [open(f'mnt/{fs}/dir/file', mode, 0) for fs in 'ab']")
        job("early = both('rb')")
        job.move(AWAY)
        job("late = both('r+b')")
        job("[f.read() for f in early + late]", [b"a\n", b"b\n"] * 2)
        job("[f.write(text) for f, text in zip(late, (b'first', b'other'))]", [5, 5])
        job("os.fchmod(late[0].fileno(), 0o600)")
        job("[os.stat(f.fileno()).st_mode & 0o777 for f in late]", [0o600, 0o644])
        job("os.rename('mnt/a/dir/file', 'mnt/a/dir/new')")
        job("open('mnt/b/dir/file').read(), open('mnt/a/dir/new').read()",
            ("b\nother", "a\nfirst"))
        job.is_on(AWAY)
        job.move(OTHER)
        job("[f.read() for f in early]", [b"first", b"other"])
    finally:
        subprocess.check_call("umount -l mnt real/a real/b", shell=True)


TWO_MOUNTS_RACE = """: >rw/log; until [ -e rw/end ]; do read line <ro/log; done &
    for i in $(seq 40); do echo >>rw/log; done; : >rw/end; wait"""


def test_two_mounts(job):
    """A file is open through one mount, and is opened through another with other rights."""
    subprocess.check_call("mkdir rw ro && touch rw/f rw/g && mount -o bind,ro rw ro", shell=True)
    try:
        job.move(AWAY)
        job("held = open('ro/f'), open('rw/g')")
        job("error_of(open, 'rw/f', 'a'), error_of(open, 'ro/g', 'w')", (None, "EROFS"))
        job.move(AWAY)
        job("own = os.open('rw/h', os.O_WRONLY | os.O_CREAT)")
        job("open('ro/h').close(); os.fchmod(own, 0o600)")
        job.move(AWAY)
        job("import subprocess")
        job(f"subprocess.call({TWO_MOUNTS_RACE!r}, shell=True)", 0)
    finally:
        subprocess.check_call("umount -l ro", shell=True)
    assert os.path.getsize("rw/log") == 40


def lose_directory(job, command):
    """The job is away, and works in dir, when home runs the command."""
    job.move(AWAY)
    subprocess.check_call(command, shell=True)
    assert "nothing stands" not in job.ctl("explain", job.gpid, OTHER)
    assert "unmounted or covered" in job.ctl("migrate", job.gpid, OTHER)
    job("os.listdir()", ["mine"])
    job.move(HOME)
    job("os.listdir()", ["mine"])


def test_unmounted_directory(job):
    """After "umount -l", the root of the file system has the path "/"."""
    subprocess.check_call("mkdir dir && mount -t tmpfs dir dir && touch dir/mine", shell=True)
    job("os.chdir('dir')")
    lose_directory(job, "umount -l dir")
    job("error_of(os.getcwd)", "ENOENT")
    job.explains("has been unmounted")
    assert "has been unmounted" in job.ctl("migrate", job.gpid, AWAY)


def test_unmounted_at_home(job):
    """A checkpoint would open the file of that path in the root."""
    subprocess.check_call("mkdir dir && mount -t tmpfs dir dir && mkdir dir/etc", shell=True)
    job("f = open('dir/etc/hostname', 'a'); os.chdir('dir')")
    subprocess.check_call("umount -l dir", shell=True)
    assert "has been unmounted" in job.ctl("migrate", job.gpid, AWAY)
    job("fd = os.open('.', os.O_RDONLY); os.chdir('/')")
    assert "has been unmounted" in job.ctl("migrate", job.gpid, AWAY)
    job("os.close(fd)")
    assert "has been unmounted" in job.ctl("checkpoint", job.gpid, "image")
    job.move(AWAY, HOME)


def test_covered_directory(job):
    subprocess.check_call("mkdir dir && touch dir/mine", shell=True)
    job("os.chdir('dir')")
    try:
        lose_directory(job, "mount -t tmpfs dir dir")
        job("os.getcwd()", os.path.abspath("dir"))
        assert "covered by a mount" in job.ctl("migrate", job.gpid, AWAY)
    finally:
        subprocess.check_call("umount -l dir", shell=True)
    job.move(AWAY)


def test_unsearchable_directory(job):
    job("os.mkdir('dir'); os.chdir('dir')")
    job.move(AWAY)
    os.chmod("dir", 0o644)
    job.move(HOME)
    job("error_of(open, 'file', 'w')", "EACCES")
    os.chmod("dir", 0o755)
    job("open('file', 'w').close()")
    assert os.path.exists("dir/file")


def test_mount_statistics(job):
    job.move(AWAY)
    job("[line.split()[-1] for line in open('/proc/self/mountstats') if ' on / ' in line][-1]",
        [line.split()[-1] for line in open("/proc/self/mountstats") if " on / " in line][-1])
    job.is_on(AWAY)


def test_large_reads(job):
    """Threads read whole records from a file whose position they share with a program at home."""
    with open("records", "wb") as f:
        f.write(b"".join(bytes([i]) * (1 << 19) for i in range(16)))
    share(job, os.open("records", os.O_RDONLY))
    job("from concurrent.futures import ThreadPoolExecutor")
    job("{len(set(b)) for b in ThreadPoolExecutor(4).map(os.read, fds * 16, [1 << 19] * 16)}", {1})
    job.is_on(AWAY)


def test_call_flags(job):
    """RWF_NOSIGNAL and RWF_NOAPPEND hold for inherited files, if the kernel has them."""
    no_append, no_signal = 0x20, 0x100
    closed, pipe = os.pipe()
    fd = os.open("file", os.O_RDWR | os.O_CREAT | os.O_APPEND)
    os.write(fd, b"aaaa")
    share(job, fd, pipe)
    os.close(closed)
    job("import signal; signal.signal(signal.SIGPIPE, signal.SIG_DFL)")
    job(f"error_of(os.pwritev, fds[1], [b'.'], -1, {no_signal})",
        error_of(os.pwritev, pipe, [b"."], -1, no_signal))
    error = error_of(os.pwritev, fd, [b"B"], 1, no_append)
    job(f"error_of(os.pwritev, fds[0], [b'B'], 0, {no_append})", error)
    assert os.pread(fd, 9, 0) == (b"aaaa" if error else b"BBaa")


def test_shared_mode(job):
    """A program at home changes O_NONBLOCK of a pipe that it shares with the job."""
    fd, _ = os.pipe()
    share(job, fd)
    for blocking in False, True:
        os.set_blocking(fd, blocking)
        job("os.get_blocking(fds[0])", blocking)
    job("import fcntl")
    for call in "os.set_blocking(fds[0], True)", "fcntl.fcntl(fds[0], fcntl.F_SETFL, 0) or None":
        os.set_blocking(fd, False)
        job(call)
        assert os.get_blocking(fd), call
    job.is_on(AWAY)


def test_shared_socket_mode(job):
    """The same for a socket, which the job uses without asking for its mode."""
    ours, shared = socket.socketpair()
    shared.setblocking(False)
    share(job, shared.fileno())
    job("error_of(os.read, fds[0], 1)", "EAGAIN")
    shared.setblocking(True)
    job.begin("os.read(fds[0], 1)")
    time.sleep(2)
    ours.send(b"x")
    assert job.result() == "b'x'"
    job.move(HOME, AWAY)
    shared.setblocking(False)
    job("error_of(os.read, fds[0], 1)", "EAGAIN")
    job.is_on(AWAY)


def test_sendfile_pushes(job):
    """The data of a sendfile(2) that meets the end of its file is sent at once."""
    door = socket.create_server(("127.0.0.1", 0))
    job(f"s = socket.create_connection({door.getsockname()})")
    connection = door.accept()[0]
    job("fd = os.open('in', os.O_RDWR | os.O_CREAT); os.write(fd, b'data')")
    job.move(AWAY)
    job("os.sendfile(s.fileno(), fd, 0, 1 << 20)", 4)
    assert connection.recv(9, socket.MSG_DONTWAIT) == b"data"
    job.is_on(AWAY)
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind(("127.0.0.1", 0))
    job(f"s = socket.socket(type=socket.SOCK_DGRAM); s.connect({datagrams.getsockname()})")
    job("os.sendfile(s.fileno(), fd, 0, 1 << 20)", 4)
    assert datagrams.recv(9, socket.MSG_DONTWAIT) == b"data"


def test_socket_details(job):
    """A control buffer has no padding, and the directory of a relative name is renamed."""
    os.mkdir("run")
    old = bound("run/door")
    job("os.chdir('run')")
    job.move(AWAY)
    job("s = socket.socket(type=socket.SOCK_DGRAM); s.setsockopt(0, 8, 1)")     # IP_PKTINFO
    job("s.bind(('127.0.0.1', 0)); s.sendto(b'x', s.getsockname())")
    job("_, control, flags, _ = s.recvmsg(9, socket.CMSG_LEN(12))")
    job("len(control[0][2]), flags", (12, 0))
    os.rename("run", "run.old")
    os.mkdir("run")
    new = bound("run/door")
    job("s = connected('door')")
    assert select.select([old, new], [], [], 0)[0] == [old]
    job.is_on(AWAY)


def test_append_cleared(job):
    """copy_file_range(2) works on a file whose O_APPEND has been cleared."""
    job.move(AWAY)
    job("import fcntl; out = os.open('out', os.O_WRONLY | os.O_CREAT | os.O_APPEND)")
    job("fd = os.open('in', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 10)")
    job("fcntl.fcntl(out, fcntl.F_SETFL, 0), os.copy_file_range(fd, out, 10)", (0, 10))
    job.is_on(AWAY)


def test_closed(job):
    """A lock ends with close, however many other files were closed just before."""
    job("import fcntl; os.mknod('lock'); other = open('lock')")
    job.move(AWAY)
    for _ in range(3):
        job("files = [open('lock', 'rb', 0) for _ in range(100)]; fcntl.flock(files[-1], 2)")
        job("[f.close() for f in files] and error_of(fcntl.flock, other, 2 | fcntl.LOCK_NB)")
        job("fcntl.flock(other, fcntl.LOCK_UN)")
    job.is_on(AWAY)


def test_mounts(job):
    """The mount table is home's."""
    ask = "subprocess.run(['sh', '-c', 'mountpoint /local; findmnt -no FSTYPE /local; " \
          "grep -c \" /local ext4\" /etc/mtab'], stdout=-1).stdout"
    job.move(AWAY)
    job(ask, b"/local is a mountpoint\next4\n1\n")
    job("table = open('/proc/mounts', 'rb', 0); first = table.read(10)")
    job.is_on(AWAY)
    job.move(OTHER, HOME)
    job("b' /local ext4 ' in first + table.read()", True)


def test_started(job):
    """Java and psutil signal a process only if its start time is the one that they remember."""
    job("import threading, time; child = subprocess.Popen(['cat'], stdin=-1)")
    job("thread = threading.Thread(target=time.sleep, args=[9999], daemon=True); thread.start()")
    times = "[open(f'/proc/{p}/task/{p}/stat').read().split()[21] " \
            "for p in (os.getpid(), child.pid, thread.native_id)]"
    before = job.value(times)
    for node in AWAY, HOME:
        job.move(node)
        job(times, before)
    job("child.stdin.close(); child.wait()")


def test_rare(job):
    """A lease, a collapsed range and a user namespace work as they do at home."""
    job("import fcntl, signal; fd = os.open('file', os.O_RDWR | os.O_CREAT, 0)")
    job("os.write(fd, b'a' * 4096 + b'b' * 4096)", 8192)
    job.move(AWAY)
    job("libc.fallocate(fd, 8, ctypes.c_long(0), ctypes.c_long(4096)), os.pread(fd, 1, 0)",
        (0, b"b"))
    job.move(AWAY)
    job("subprocess.run(['unshare', '-Ur', 'head', '-c', '2', 'file'], stdout=-1).stdout", b"bb")
    job.move(AWAY)
    job("os.fchmod(fd, 0o600); signal.signal(signal.SIGIO, signal.SIG_IGN)")
    job("fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_WRLCK)", 0)
    error = error_of(os.open, "file", os.O_NONBLOCK)
    assert error == "EAGAIN", error


def test_core(job):
    """A child dumps core on another node, and is reaped after a move."""
    job.move(AWAY)
    job("child = os.spawnlp(os.P_NOWAIT, 'sh', 'sh', '-c', 'ulimit -c unlimited; kill -ABRT $$')")
    job("os.waitid(os.P_PID, child, os.WEXITED | os.WNOWAIT).si_code", os.CLD_DUMPED)
    job.move(HOME)
    job("os.wait()[1]", 0x80 | signal.SIGABRT)


def test_signals(job):
    """A connection sends SIGURG and SIGIO."""
    door = socket.create_server(("127.0.0.1", 0))
    job("import fcntl, signal")
    job("assert not signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGURG, signal.SIGIO])")
    job.move(AWAY)
    job(f"s = socket.create_connection({door.getsockname()})")
    job("fcntl.fcntl(s, fcntl.F_SETOWN, os.getpid())", 0)
    other = door.accept()[0]
    other.send(b"!", socket.MSG_OOB)
    job("signal.sigwait([signal.SIGURG]).name", "SIGURG")
    job("fcntl.fcntl(s, fcntl.F_SETFL, os.O_ASYNC)", 0)
    other.send(b"data")
    job("signal.sigwait([signal.SIGIO]).name", "SIGIO")


def test_contended(job):
    """O_CREAT succeeds while a program at home keeps creating and removing the name."""
    other = subprocess.Popen([sys.executable, "-Sc", "import os\nwhile True:\n"
                              " os.close(os.open('lock', os.O_CREAT)); os.unlink('lock')"])
    job.move(AWAY)
    job("{error_of(lambda: os.close(os.open('lock', os.O_CREAT | 1))) for _ in range(300)}", {None})
    other.kill()
    other.wait()


def test_unreadable(job):
    """A program runs although its user may not read it."""
    shutil.copy("/bin/true", "program")
    os.chmod("program", 0o100)
    for start in ("os.posix_spawn('program', ['true'], {})",
                  "os.fork() or os.execv('program', ['true'])"):
        job.move(AWAY)
        job(f"os.waitpid({start}, 0)[1]", 0)
    job.move(AWAY)
    job("error_of(open, 'program')", "EACCES")


def test_private(job):
    """Files of /proc that only the owner may read move with the job, and describe it."""
    job("pages, memory = (os.open('/proc/' + n, 0) for n in ('self/pagemap', 'thread-self/mem'))")
    job("word = ctypes.c_char(7); at = ctypes.addressof(word)")
    for node in AWAY, HOME:
        job.move(node)
        job("os.pread(pages, 8, at // 4096 * 8)[7] >> 7, os.pread(memory, 1, at)", (1, b"\7"))


def await_waiter():
    while "->" not in open("/proc/locks").read():
        time.sleep(.05)


def test_deadlock(job):
    """The call that closes a cycle of waiting processes fails, on either node."""
    f = open("file", "w+")
    job("import fcntl, signal; f = open('file', 'r+'); r, w = os.pipe()")
    job("def lock(byte): fcntl.lockf(f, fcntl.LOCK_EX, 1, byte)")
    job("def unlock(byte): fcntl.lockf(f, fcntl.LOCK_UN, 1, byte)")
    job("lock(0)")
    job.move(AWAY)
    fcntl.lockf(f, fcntl.LOCK_EX, 1, 1)
    job.begin("lock(1)")
    await_waiter()
    job.move(HOME, OTHER)               # a freeze ends the wait
    await_waiter()
    try:
        fcntl.lockf(f, fcntl.LOCK_EX, 1, 0)
        raise AssertionError("two holders")
    except OSError as e:
        assert e.errno == errno.EDEADLK, e
    fcntl.lockf(f, fcntl.LOCK_UN, 1, 1)
    assert job.result() == "None"

    fcntl.lockf(f, fcntl.LOCK_EX, 1, 2)
    waiter = threading.Thread(target=fcntl.lockf, args=(f, fcntl.LOCK_EX, 1, 0))
    waiter.start()
    await_waiter()
    job("error_of(lock, 2) in ('EDEADLK', 'EDEADLOCK')", True)
    job("unlock(0)")
    waiter.join()

    job("child = os.fork()\nif not child:\n lock(3); lock(1); os._exit(0)")
    await_waiter()
    job("error_of(lock, 3) in ('EDEADLK', 'EDEADLOCK')", True)
    job("unlock(1) or os.waitpid(child, 0)[1]", 0)
    job.is_on(OTHER)


def test_holder(job):
    """F_GETLK and F_OFD_GETLK name the holder as they do at home."""
    def question(byte):
        return struct.pack("hhqqi", fcntl.F_WRLCK, 0, byte, 1, 0)

    f = open("file", "w+")
    fcntl.lockf(f, fcntl.LOCK_EX, 1, 0)
    fcntl.fcntl(f, fcntl.F_OFD_SETLK, question(1))
    job("import fcntl; f = open('file', 'r+'); r, w = os.pipe()")
    job("child = os.fork()\nif not child:\n fcntl.lockf(f, fcntl.LOCK_EX, 1, 2)\n"
        " os.write(w, b'.'); libc.pause()")
    job("os.read(r, 1)", b".")
    child = job.value("child")
    for node in HOME, AWAY:
        job.move(node)
        for command in fcntl.F_GETLK, fcntl.F_OFD_GETLK:
            job(f"[struct.unpack('hhqqi', fcntl.fcntl(f, {command}, q))[4] "
                f"for q in {[question(i) for i in range(3)]}]", [os.getpid(), -1, child])
    job("fcntl.lockf(f, fcntl.LOCK_EX, 1, 3)")
    os.kill(struct.unpack("hhqqi", fcntl.fcntl(f, fcntl.F_GETLK, question(3)))[4], signal.SIGTERM)
    assert job.run.wait() != 0


def test_other_holder(job):
    """F_GETLK names another job by the pid that it has for itself, wherever the two run."""
    question = struct.pack("hhqqi", fcntl.F_WRLCK, os.SEEK_END, -2, 0, 0)
    code = ("import fcntl, os, signal; f = open('file', 'w'); f.write('data'); f.flush()\n"
            "fcntl.lockf(f, fcntl.LOCK_EX, 2, 1); print(os.getpid(), flush=True); signal.pause()")
    other = subprocess.Popen([CTL, "run", sys.executable, "-c", code], stdout=subprocess.PIPE)
    pid = int(other.stdout.readline())
    (gpid,) = {p["gpid"] for p in json.loads(job.ctl("ps", "-j"))} - {job.gpid}
    job("import fcntl; f = open('file', 'r+')")
    ask = f"struct.unpack('hhqqi', fcntl.fcntl(f, fcntl.F_GETLK, {question}))"
    for holder in HOME, AWAY:
        assert holder == HOME or "downtime_us" in job.ctl("migrate", gpid, holder)
        for node in HOME, AWAY:
            job.move(node)
            job(ask, (fcntl.F_WRLCK, os.SEEK_SET, 1, 2, pid))
            job.is_on(node)
    job(f"os.kill({ask}[4], {int(signal.SIGTERM)})")
    assert other.wait() != 0


def test_device_lock(job):
    """A lock on /dev/null excludes the programs of the home, not those of the host."""
    ours = open("/dev/null", "w")
    job("import fcntl; null = open('/dev/null', 'w')")
    for name in "flock", "lockf":
        attempt = f"error_of(fcntl.{name}, null, fcntl.LOCK_EX | fcntl.LOCK_NB)"
        getattr(fcntl, name)(ours, fcntl.LOCK_EX)
        job.move(AWAY)
        job(attempt, "EAGAIN")
        getattr(fcntl, name)(ours, fcntl.LOCK_UN)
        job.move(AWAY)
        job(attempt, None)
        assert error_of(getattr(fcntl, name), ours, fcntl.LOCK_EX | fcntl.LOCK_NB) == "EAGAIN"
        job(f"fcntl.{name}(null, fcntl.LOCK_UN)")


def test_own_locks(job):
    """Locks that were taken abroad on a pipe, a socket, a terminal and a local copy move on."""
    job("import fcntl; r, w = os.pipe(); a, b = socket.socketpair(); master, slave = os.openpty()")
    job("def excludes(fd):\n"
        " child = os.fork() or os._exit(error_of(fcntl.lockf, fd, fcntl.LOCK_EX | fcntl.LOCK_NB)"
        " == 'EAGAIN')\n"
        " return os.waitpid(child, 0)[1] == 256")
    job.move(AWAY)
    job("own = w, a.fileno(), slave; copy = open('/usr/bin/true'); fcntl.flock(r, fcntl.LOCK_EX)")
    job("for fd in own: fcntl.lockf(fd, fcntl.LOCK_EX)")
    job("fcntl.lockf(copy, fcntl.LOCK_SH)")
    job.is_on(AWAY)
    for node in OTHER, HOME, AWAY, HOME:
        job.move(node)
        job("[excludes(fd) for fd in own]", [True] * 3)
        job("error_of(fcntl.flock, w, fcntl.LOCK_EX | fcntl.LOCK_NB)", "EAGAIN")
    with open("/usr/bin/true") as f:
        question = struct.pack("hhqqi", fcntl.F_WRLCK, 0, 0, 0, 0)
        assert struct.unpack("hhqqi", fcntl.fcntl(f, fcntl.F_GETLK, question))[0] == fcntl.F_RDLCK
    job("for fd in own: fcntl.lockf(fd, fcntl.LOCK_UN)")
    job("[excludes(fd) for fd in own]", [False] * 3)


def test_nested_poll(job):
    """Adding a socket to a nested epoll locks all others out, so it waits for no deputy."""
    def appears(name):
        end = time.monotonic() + 60
        while not os.path.exists(name) and time.monotonic() < end:
            time.sleep(.1)
        return os.path.exists(name)

    job("import time; s = socket.socket(type=socket.SOCK_DGRAM); s.connect(('127.0.0.1', 9))")
    job.move(AWAY)
    job("inner, outer = select.epoll(), select.epoll(); outer.register(inner)")
    job.begin("s.send(b'refused'); os.mkdir('sent')\n"
              "while not os.path.exists('stopped'): time.sleep(.1)\n"
              "inner.register(s, select.EPOLLIN); events = inner.poll(0); os.mkdir('added')")
    assert appears("sent")
    job.run.send_signal(signal.SIGSTOP)
    os.waitpid(job.run.pid, os.WUNTRACED)
    os.mkdir("stopped")
    added = appears("added")
    job.run.send_signal(signal.SIGCONT)
    assert job.result() == "None" and added
    job("events == [(s.fileno(), select.EPOLLERR)]", True)
    job("error_of(s.recv, 1), inner.poll(0)", ("ECONNREFUSED", []))
    job.is_on(AWAY)


def test_superblock(job):
    """ustat and quotactl_fd ask home's file system, and do not lock the view's."""
    job("here = os.open('.', os.O_RDONLY); out = ctypes.create_string_buffer(128)")
    for call in "136, os.stat('.').st_dev, out", "443, here, 0x80000700, os.getuid(), out":
        call = f"error_of(must, libc.syscall({call}))"
        at_home = job.value(call)
        job.move(AWAY)
        job(call, at_home)
        job.is_on(HOME)


DIST_FORK = """import array, fcntl
device = os.open('/dev/continuum', os.O_RDWR)
def dist_fork(name):
    node, child = array.array('B', name.encode().ljust(64, bytes(1))), array.array('Q', (0, 0))
    call = struct.pack('4I2Q', 296, 0, 1, 1, node.buffer_info()[0], child.buffer_info()[0])
    return fcntl.ioctl(device, 0x4312, bytearray(call.ljust(296, bytes(1))))
"""


def fork_to(job, node):
    """A child of a distributed fork takes the job's place. The parent ends with their input."""
    job(DIST_FORK + f"""if dist_fork('{node}'):
    hangup = select.poll(); hangup.register(0, 0); hangup.poll(); os._exit(0)""")
    (job.gpid,) = {p["gpid"] for p in json.loads(job.ctl("ps", "-j"))} - {job.gpid}
    job.is_on(node)


def is_free(name, lock):
    with open(name, "r+") as f:
        return not error_of(lock, f, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_child_moves(job):
    """The child of a fork leaves its first host with its locks, and with files without a name."""
    fork_to(job, AWAY)
    job("a, b, c, d = (open(name, 'w+') for name in 'abcd'); os.unlink('c')")
    job("fcntl.flock(a, fcntl.LOCK_EX); fcntl.lockf(b, fcntl.LOCK_EX)")
    job("os.write(c.fileno(), b'removed'), os.write(d.fileno(), b'renamed')", (7, 7))
    job.is_on(AWAY)
    os.rename("d", "e")
    for node in {"on": (OTHER, HOME), "home": (HOME,)}[ARGUMENTS[0]]:
        job.move(node)
        time.sleep(1)                   # the old copy closes its files meanwhile
        assert not is_free("a", fcntl.flock) and not is_free("b", fcntl.lockf), node
        job("fcntl.lockf(b, fcntl.LOCK_EX | fcntl.LOCK_NB)")
        job("os.pread(c.fileno(), 9, 0), os.pread(d.fileno(), 9, 0)", (b"removed", b"renamed"))
    job("a.close(); fcntl.lockf(b, fcntl.LOCK_UN)")
    assert is_free("a", fcntl.flock) and is_free("b", fcntl.lockf)


def test_child_stays(job):
    """After a trial of its migration, the child's locks still end when it closes the files."""
    fork_to(job, AWAY)
    job("a, b = open('a', 'w'), open('b', 'w')")
    job("fcntl.flock(a, fcntl.LOCK_EX); fcntl.lockf(b, fcntl.LOCK_EX)")
    assert "stop:" not in job.ctl("explain", job.gpid, OTHER)
    result = job.ctl("migrate", "--strict", "--max-downtime=1ms", job.gpid, OTHER)
    assert "downtime_us" not in result
    assert not is_free("a", fcntl.flock) and not is_free("b", fcntl.lockf)
    job("a.close(); b.close()")
    assert is_free("a", fcntl.flock) and is_free("b", fcntl.lockf)
    job.is_on(AWAY)


def test_child_mapping(job):
    """The child of a fork takes along a file that it has only mapped."""
    fork_to(job, AWAY)
    job("libc.mmap.restype = ctypes.c_void_p; fd = os.open('f', os.O_RDWR | os.O_CREAT, 0o600)")
    job("os.ftruncate(fd, 9); at = libc.mmap(None, 9, 3, 1, fd, 0); os.close(fd)")
    os.rename("f", "g")
    job.move(HOME)
    job("ctypes.memmove(at, b'mapped', 6) and None")
    assert open("g").read(6) == "mapped"


def test_fork_after_rename(job):
    """The child of a fork maps what its parent has, whatever has taken the files' names."""
    job.move(AWAY)
    job("libc.mmap.restype = ctypes.c_void_p; pages = []")
    for name in "renamed", "replaced":
        with open(name, "w") as f:
            f.write(name)
        job(f"fd = os.open('{name}', 0); pages.append(libc.mmap(None, 9, 1, 2, fd, 0))")
        job("os.close(fd)")
    os.rename("renamed", "elsewhere")
    open("new", "w").close()
    os.rename("new", "replaced")
    fork_to(job, OTHER)
    job("[ctypes.string_at(page) for page in pages]", [b"renamed", b"replaced"])


def test_child_server(job):
    """The POSIX lock of a fork's child outlasts its file server, and still ends with the file."""
    fork_to(job, AWAY)
    job("a = open('a', 'w'); fcntl.lockf(a, fcntl.LOCK_EX)")
    subprocess.run(["pkill", "-KILL", "-x", "continuum-files"], check=True)
    job("os.write(a.fileno(), b'x')", 1)
    assert not is_free("a", fcntl.lockf)
    job("a.close()")
    assert is_free("a", fcntl.lockf)


def test_child_inherits(job):
    """As after fork(2), the child is no subreaper, and an open file of /proc is the parent's."""
    job("libc.prctl(36, 1); stat = os.open('/proc/self/stat', 0)")     # PR_SET_CHILD_SUBREAPER
    parent = job.value("os.getpid()")
    fork_to(job, AWAY)
    job("flag = ctypes.c_int(9); libc.prctl(37, ctypes.byref(flag))")
    job("flag.value, int(os.pread(stat, 99, 0).split()[0])", (0, parent))


def test_child_priority(job):
    """The child of a fork loses what SCHED_RESET_ON_FORK takes from that of fork(2)."""
    job("os.setpriority(0, 0, -10); libc.prctl(1, 15)")       # PR_SET_PDEATHSIG
    job("os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(1))")
    fork_to(job, AWAY)
    job("os.sched_getscheduler(0), os.getpriority(0, 0)", (os.SCHED_OTHER, 0))
    job("death = ctypes.c_int(9); libc.prctl(2, ctypes.byref(death))")
    job("death.value", 0)


def test_child_count(job):
    """RLIMIT_NPROC holds for the children of a fork on each node."""
    job(DIST_FORK + "import resource, signal; resource.setrlimit(resource.RLIMIT_NPROC, (2, 2))")
    job(f"[error_of(lambda: dist_fork('{AWAY}') or signal.pause()) for _ in range(3)]",
        [None, None, "EAGAIN"])


def test_twin_links(job):
    """Two hard links of one program run, and two of one file are open. Each keeps its name."""
    top = os.getcwd()
    shutil.copy("/bin/cat", "a")
    os.link("a", "b")
    job("import subprocess")
    job.move(AWAY)
    job("cats = [subprocess.Popen('./' + name, stdin=subprocess.PIPE) for name in 'ab']")
    job("f = open('f', 'w'); os.link('f', 'g'); g = open('g'); os.unlink('g')")
    names = ("[os.readlink(f'/proc/{cat.pid}/exe') for cat in cats] + "
             "[os.readlink(f'/proc/self/fd/{file.fileno()}') for file in (f, g)]")
    for node in AWAY, HOME:
        job.is_on(AWAY)
        if node != AWAY:
            job.move(node)
        job(names, [f"{top}/{name}" for name in ("a", "b", "f", "g (deleted)")])
    job("[cat.communicate() for cat in cats]", [(None, None)] * 2)


def test_fork_needs_home(job):
    """A fork that would succeed at home does not fail because the job has been moved."""
    job(DIST_FORK + "removed = open('f', 'w'); os.unlink('f')")
    fork = f"error_of(lambda: dist_fork('{AWAY}') or os._exit(0))"
    job(fork)
    job.move(AWAY)
    job(fork)


def test_split_mapping(job):
    """A mapping that is in three parts during a move can become one again, and can then grow."""
    for call, split, join in (("mprotect", 0, 3), ("mprotect", 1, 3),
                              ("madvise", mmap.MADV_DONTDUMP, mmap.MADV_DODUMP),
                              ("madvise", mmap.MADV_DONTFORK, mmap.MADV_DOFORK)):
        job("import mmap; m = mmap.mmap(-1, 3 << 12, mmap.MAP_PRIVATE); m[0] = m[-1] = 7")
        job("at = ctypes.addressof(ctypes.c_char.from_buffer(m)) + 4096")
        job(f"libc.{call}(ctypes.c_void_p(at), 4096, {split})", 0)
        for node in AWAY, HOME:
            assert "downtime_us" in job.ctl("migrate", "--stop-and-copy", job.gpid, node)
        job("f'{at:x}-{at + 4096:x} ' in open('/proc/self/maps').read()", True)
        job(f"libc.{call}(ctypes.c_void_p(at), 4096, {join})", 0)
        job("error_of(m.resize, 1 << 20), m[0], m[3 * 4096 - 1]", (None, 7, 7))


def test_whole_path(job):
    """A path costs one round trip, and each call sees the changes that have preceded it."""
    def replies():
        server = subprocess.check_output(["pgrep", "-nx", "continuum-files"], text=True).strip()
        return int(open(f"/proc/{server}/io").read().split("syscw:")[1].split()[0])

    for i in range(50):
        os.makedirs(f"a/{i}/b")
        os.mknod(f"a/{i}/b/file")
    job.move(AWAY)
    before = replies()
    job("sum(os.path.exists(f'a/{i}/b/{n}') for n in ('file', 'no') for i in range(50))", 50)
    count = replies() - before
    assert 100 <= count < 200, count
    job("def size(path=b'a/0/b/new'): return error_of(os.stat, path) or os.stat(path).st_size")
    for i in range(20):
        job("size()", "ENOENT")
        os.mknod("a/0/b/new")
        job("size()", 0)
        os.truncate("a/0/b/new", i)
        job("size()", i)
        os.rename("a/0/b", f"old{i}")
        os.mkdir("a/0/b")
    job.is_on(AWAY)


def test_group_once(job):
    """A signal to the job's process group misses the child that its handler starts."""
    job("import signal; saved = []")
    job("for _ in range(20): os.posix_spawnp('sleep', ['sleep', '99'], {})")
    job("def save(*_): saved.append(os.posix_spawnp('sleep', ['sleep', '3'], {}))")
    job("old = signal.signal(signal.SIGUSR1, save)")
    group = job.value("os.getpgrp()")
    job.move(AWAY)
    os.killpg(group, signal.SIGUSR1)
    job("sorted(os.wait()[1] for _ in range(21))", [0] + 20 * [signal.SIGUSR1.value])
    job("old = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])")
    os.killpg(group, signal.SIGUSR2)
    job("(info := signal.sigwaitinfo([signal.SIGUSR2])).si_code, info.si_uid", (0, os.getuid()))
    job.is_on(AWAY)


def test_kill_under_timer(job):
    """The sender's own signals do not interrupt kill(2)."""
    pid = job.value("os.getpid()")
    job.move(AWAY)
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, .005, .005)
    errors = {error_of(os.kill, pid, signal.SIGWINCH) for _ in range(100)}
    signal.setitimer(signal.ITIMER_REAL, 0)
    assert errors == {None}, errors


def test_odd_timers(job):
    """The kernel accepts any signal number with SIGEV_NONE, and SIGEV_THREAD from a raw call."""
    for signo, notify in (0x55555555, 1), (signal.SIGUSR1, 2):
        event = struct.pack("qii48x", 0, signo, notify)
        job(f"libc.syscall(222, 1, {event}, ctypes.byref(ctypes.c_int()))", 0)
        job.move(AWAY, HOME)


def test_signal_in_freeze(job):
    """The main thread gets a signal that comes while the job is frozen, and leaves its wait."""
    job("import signal, threading; old = signal.signal(signal.SIGUSR1, lambda *_: None)")
    job("def rest():\n    while True: libc.pause()")
    job("for _ in range(8): threading.Thread(target=rest, daemon=True).start()")
    job("os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))")
    for _ in range(5):
        job("print(1, flush=True) or libc.poll(None, 0, 20000)", 1)
        time.sleep(.5)
        for command in ["suspend"], ["kill", "-s", "USR1"], ["resume"]:
            job.ctl(*command, job.gpid)
        assert job.result() == "-1"


def test_large_replaced(job):
    """A large file that threads replace atomically always exists."""
    os.makedirs("a/b")
    job("import threading, time; errors = set()")
    job("def put(name):\n with open(name, 'wb') as f: f.write(bytes(300000))\n"
        " os.rename(name, 'a/b/f')")
    job("def get(name): errors.add(error_of(lambda: open('a/b/f').close()))")
    job("def repeat(call, name):\n while time.time() < end: call(name)")
    job("put('first')")
    job.move(AWAY)
    job("end = time.time() + 20; threads = [threading.Thread(target=repeat, args=(call, name))"
        " for call in (put, get) for name in 'wxyz']")
    job("for t in threads: t.start()")
    job("for t in threads: t.join()")
    job("errors", {None})


def count_in_memory():
    """On a tmpfs, this changes no time of the file."""
    with open("file", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[0] += 1


def test_late_mapping(job):
    """A job maps a file that it has read, just after another program has changed that."""
    job("import mmap")
    job.move(AWAY)
    for _ in range(5):
        with open("file", "wb") as file:
            file.write(b"1")
        time.sleep(1)
        job("fd = os.open('file', 0); os.pread(fd, 1, 0); both = None")
        job("os.pread(fd, 1, 0)", b"1")
        count_in_memory()
        job("m = mmap.mmap(both := os.open('file', os.O_RDWR), 0); m[0] += 1; m.flush()")
        job("m[:]", b"3")
        job("m.close(); os.close(both); os.close(fd)")
        os.unlink("file")


def test_timeless_again(job):
    """A new file server still notices such a change to a file that was open before."""
    with open("file", "wb") as file:
        file.write(b"1")
    job.move(AWAY)
    job("fd = os.open('file', 0)")
    subprocess.run(["pkill", "-x", "continuum-files"], check=True)
    time.sleep(3)
    job("os.pread(fd, 1, 0)", b"1")
    count_in_memory()
    time.sleep(2)
    job("os.pread(fd, 1, 0)", b"2")


def test_refused_upload(job):
    """A server answers and closes while the job is sending. The answer comes before the reset."""
    def serve():
        while True:
            with server.accept()[0] as client:
                client.recv(1)
                client.send(b"413")

    server = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=serve, daemon=True).start()
    job("import socket, time")
    job.move(AWAY)
    for _ in range(10):
        job(f"s = socket.create_connection({server.getsockname()}); s.setblocking(False)")
        job("s.send(bytes(1000000)); time.sleep(.3)")
        job("s.recv(9), error_of(s.recv, 9)", (b"413", "ECONNRESET"))
    job.is_on(AWAY)


def test_forced_buffer(job):
    """Root gets a larger buffer than net.core.rmem_max. 33 is SO_RCVBUFFORCE."""
    job("import socket")
    job.move(AWAY)
    job("s = socket.socket(type=socket.SOCK_DGRAM); s.setsockopt(socket.SOL_SOCKET, 33, 32 << 20)")
    job("s.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)", 64 << 20)
    job.is_on(AWAY)


run_test(globals()["test_" + sys.argv[1]])
