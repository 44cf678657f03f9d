#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Tests that a job on another node uses its home's devices, settings and network. See ipc.py."""

import ctypes
import errno
import json
import os
import select
import socket
import stat
import struct
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from ipc import AWAY, HOME, OTHER, Job, bound, error_of, libc, must, run_test  # noqa: E402

ADD_KEY, KEYCTL, KEYCTL_READ, KEYCTL_INVALIDATE, USER_KEYRING = 248, 250, 11, 21, -4


def is_as_at_home(job, *expressions):
    for code in expressions:
        job.move(HOME)
        expected = job.value(code)
        job.move(AWAY)
        job(code, expected)


def restored(job, code, expected, *options):
    said = job.ctl("checkpoint", "--kill", job.gpid, "image")
    assert os.path.exists("image"), said
    job.run.wait()
    said = subprocess.run([sys.argv[2], "restore", *options, "image"], stdout=subprocess.PIPE,
                          text=True, input=json.dumps(code) + "\n").stdout
    assert said == repr(expected) + "\n", said


def test_devices(job):
    """The job sees home's /dev, and goes home for all devices but the standard ones."""
    name = f"/dev/only-at-home.{os.getpid()}"
    os.mknod(name, stat.S_IFCHR | 0o600, os.stat("/dev/kmsg").st_rdev)
    job.move(AWAY)
    job("sorted(os.listdir('/dev'))", sorted(os.listdir("/dev")))
    job(f"os.stat('{name}').st_rdev", os.stat(name).st_rdev)
    job("zero = os.open('/dev/zero', 0); master, slave = os.openpty()")
    job("os.system('echo >/dev/null 2>/dev/stderr </dev/fd/0')", 0)
    job.is_on(AWAY)
    job.move(OTHER)
    job("os.read(zero, 1), os.ttyname(slave)", (b"\0", "/dev/pts/0"))
    for path in name, "/dev/kmsg":
        job.move(AWAY)
        job(f"os.system('echo {name} by {path} >{path}')", 0)
        assert f"{name} by {path}" in subprocess.getoutput("dmesg")
    os.unlink(name)


def test_settings(job):
    """Root's job changes its home, and not its host."""
    sysctl = "/proc/sys/fs/lease-break-time"
    for path, command in ((sysctl, "echo {} >" + sysctl),
                          ("/proc/sys/kernel/domainname", "domainname {}")):
        old = open(path).read()
        job.move(AWAY)
        job(f"os.system('{command.format(44)}')", 0)
        assert open(path).read() == "44\n"
        with open(path, "w") as f:
            f.write(old)
    for path in "/dev/full", "/sys/kernel/uevent_seqnum":
        old = os.stat(path).st_mode
        job.move(AWAY)
        job(f"os.chmod('{path}', 0o440)")
        assert stat.S_IMODE(os.stat(path).st_mode) == 0o440, path
        os.chmod(path, old)
    job.move(AWAY)
    job("fd = must(libc.fanotify_init(0, 0))")
    job("libc.fanotify_mark(fd, 1, ctypes.c_long(0x20), -100, b'.')", 0)


def test_mounts(job):
    """A job that has mounted a file system stays at home until it unmounts that."""
    os.mkdir("point")
    job("os.system('unshare -m mount -t tmpfs none point')", 0)
    job.move(AWAY)
    job("os.system('mount -t tmpfs none point && touch point/result')", 0)
    assert "has mounted" in job.ctl("migrate", job.gpid, OTHER)
    job.is_on(HOME)
    job("os.listdir('point')", ["result"])
    job("os.system('umount point && ! mount -t nothing none point 2>/dev/null')", 0)
    job.move(AWAY, HOME, AWAY)
    job("os.system('exec 3</proc/self/ns/net; unshare -n true')", 0)


def test_locked_paths(job):
    """A locked directory or O_TMPFILE file works in paths back at home, and stays locked."""
    def is_locked(path):
        return subprocess.call(["flock", "-n", path, "true"])

    os.mkdir("dir")
    job("import fcntl; d = os.open('dir', 0); fcntl.flock(d, fcntl.LOCK_EX)")
    job.move(AWAY)
    job("t = os.open('.', os.O_TMPFILE | os.O_RDWR); fcntl.flock(t, fcntl.LOCK_EX)")
    job.move(HOME, AWAY, HOME)
    job("os.link(f'/proc/self/fd/{t}', 'new', dst_dir_fd=d); os.rename('new', 'out', src_dir_fd=d)")
    job("os.fchdir(d) or os.getcwd()", os.path.abspath("dir"))
    job("open(f'/proc/self/fdinfo/{d}').read().count(f'WRITE {os.getpid()} ')", 1)
    assert is_locked("dir") and is_locked("out")
    job("fcntl.flock(d, fcntl.LOCK_UN); os.close(t)")
    assert not is_locked("dir") and not is_locked("out")


def test_owned_listener(job):
    """A listening socket with F_SETOWN, as in GNU screen, keeps its owner."""
    job("import fcntl, signal; signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])")
    job("s = socket.socket(socket.AF_UNIX); s.bind(os.path.abspath('name')); s.listen()")
    job("fcntl.fcntl(s, fcntl.F_SETOWN, os.getpid())", 0)
    job.move(AWAY, OTHER)
    job("fcntl.fcntl(s, fcntl.F_GETOWN) - os.getpid()", 0)
    job("fcntl.fcntl(s, fcntl.F_SETFL, os.O_ASYNC)", 0)
    socket.socket(socket.AF_UNIX).connect("name")
    job("signal.SIGIO in signal.sigpending()", True)


def test_listed_paths(job):
    """A job moves files out of a tmpfs directory that it reads, and that another has locked."""
    top = f"/dev/shm/listed.{os.getpid()}"
    os.makedirs(top + "/in")
    for number in range(400):
        os.mknod(f"{top}/in/{number:0200}")
    must(libc.flock(os.open(top + "/in", 0), 2))
    job(f"os.chdir('{top}'); d = os.open('in', 0); names = os.scandir(d)")
    for _ in range(2):
        job("for _, e in zip(range(200), names): os.rename(e.name, e.name, src_dir_fd=d)")
        job.move(AWAY, HOME)
    job("list(names), os.listdir('in')", ([], []))
    subprocess.check_call(["rm", "-r", top])


def test_reopened_unnamed(job):
    """A file of O_TMPFILE gets a name through a second descriptor. A removed file does not."""
    job("d = os.open('.', 0); gone = os.open('gone', os.O_CREAT); os.unlink('gone')")
    job("def link(fd, name): os.link(f'/proc/self/fd/{fd}', name, dst_dir_fd=d)")
    for node in AWAY, OTHER, HOME:
        job("t = os.open('.', os.O_TMPFILE | os.O_RDWR); os.write(t, b'data')")
        job("again = os.open(f'/proc/self/fd/{t}', 0); os.close(t)")
        job.move(node)
        job("link(again, 'name')")
        assert open("name").read() == "data" and job.value("error_of(link, gone, 'back')")
        os.unlink("name")


def test_replaced_parent(job):
    """An open directory keeps its parent when another one has taken its name."""
    job("os.mkdir('dir'); d = os.open('dir', 0); os.rmdir('dir'); os.mkdir('dir')")
    for node in AWAY, OTHER, HOME:
        job.move(node)
        job("os.listdir(f'/proc/self/fd/{d}/..')", ["dir"])


def test_remount(job):
    """A job that comes home has the options that root has set meanwhile."""
    os.mkdir("point")
    subprocess.check_call(["mount", "-t", "tmpfs", "none", "point"])
    job.move(AWAY)
    subprocess.check_call(["mount", "-o", "remount,bind,ro", "point"])
    job.move(HOME)
    error = job.value("error_of(os.mkdir, 'point/new')")
    subprocess.check_call(["umount", "-l", "point"])
    assert error == "EROFS", error


def test_session(job):
    """The first process leads no group, because "run" does not. Its group and session move."""
    ids = "os.getpid(), os.getpgrp(), os.getsid(0), error_of(os.waitpid, -1, 0x40000001)"
    pid, group, _, _ = before = job.value(ids)
    assert group not in (1, pid), before
    job.move(AWAY, HOME, AWAY)
    job(ids, before)
    job("os.setsid()")
    job.move(HOME, AWAY)
    restored(job, ids, (pid, pid, pid, "ECHILD"))


def test_session_terminal(job):
    """On a script's terminal, a shell can return to its first group."""
    import pty
    pid, master = pty.fork()
    if not pid:
        os._exit(subprocess.call([sys.argv[2], "run", "--to", AWAY, "sh", "-i"]))
    os.write(master, b"exit 3\n")
    assert os.waitpid(pid, 0)[1] == 3 << 8, os.read(master, 4096)


def test_session_left(job):
    """The first process leaves the session, while its child stays in the foreground."""
    import pty
    program = """import os, sys
child = os.fork()
if not child:
    input(); os._exit(3 if os.tcgetpgrp(0) == os.getpgrp() else 4)
os.setsid(); print("ready", flush=True); sys.exit(os.waitpid(child, 0)[1] >> 8)"""
    pid, master = pty.fork()
    if not pid:
        os.execv(sys.argv[2], [sys.argv[2], "run", "python3", "-Sc", program, "setsid"])
    assert b"ready" in os.read(master, 4096)
    name, number = job.gpid.split(".")
    subprocess.check_call([sys.argv[2], "migrate", f"{name}.{int(number) + 1}", AWAY])
    os.write(master, b"\n")
    assert os.waitpid(pid, 0)[1] == 3 << 8


def test_keys(job):
    """The user's keyring is home's."""
    key = must(libc.syscall(ADD_KEY, b"user", b"ticket", b"secret", ctypes.c_long(6), USER_KEYRING))
    job.move(AWAY)
    job("value = ctypes.create_string_buffer(9)")
    job(f"libc.syscall({KEYCTL}, {KEYCTL_READ}, {key}, value, ctypes.c_long(9)), value.value",
        (6, b"secret"))
    must(libc.syscall(KEYCTL, KEYCTL_INVALIDATE, key))


def test_network(job):
    """Raw sockets, rare ioctls and rare options are home's."""
    job("import fcntl; s = socket.socket()")
    is_as_at_home(job, "fcntl.ioctl(s, 0x894b, bytes(4))",      # SIOCOUTQNSD
                  "s.setsockopt(socket.SOL_TCP, 37, 1) or s.getsockopt(socket.SOL_TCP, 37)")
    door = socket.create_server(("127.0.0.1", 0))
    job.move(AWAY)
    job(f"s.sendto(b'early', socket.MSG_FASTOPEN, {door.getsockname()})", 5)
    assert door.accept()[0].recv(9) == b"early"
    raw = socket.socket(type=socket.SOCK_RAW, proto=253)
    raw.settimeout(60)
    job.move(AWAY)
    job("socket.socket(type=socket.SOCK_RAW, proto=253).sendto(b'raw', ('127.0.0.1', 0))", 3)
    assert raw.recv(99).endswith(b"raw")


def test_datagrams(job):
    """A long message arrives whole, in both directions. A short one needs no move."""
    top = os.getcwd()
    s = bound(top + "/home", socket.SOCK_DGRAM)
    job(f"s = bound('{top}/job', socket.SOCK_DGRAM)")
    job.move(AWAY)
    for size, node in (0, AWAY), (100000, AWAY), (200000, HOME):
        s.sendto(bytes(size), top + "/job")
        job("len(s.recv(1 << 20))", size)
        job.is_on(node)
    job.move(AWAY)
    job(f"s.sendto(bytes(200000), '{top}/home')", 200000)
    assert len(s.recv(1 << 20)) == 200000
    job("b = ctypes.create_string_buffer(1 << 20); words = ctypes.c_long * 16")
    job("iov = words(ctypes.addressof(b), len(b))")
    job("heads = words(*[0, 0, ctypes.addressof(iov), 1, 0, 0, 0, 0] * 2)")
    job.move(AWAY)
    for size in 1, 150000:
        s.sendto(bytes(size), top + "/job")
    job("libc.recvmmsg(s.fileno(), heads, 2, 0, None), heads[7::8]", (2, [1, 150000]))


def test_inherited(job):
    """A pipe and a file that the job shares with a program at home."""
    door = bound(os.getcwd() + "/door")
    job(f"import fcntl; s = connected('{door.getsockname()}')")
    r, w = os.pipe()
    os.write(w, bytes(99))
    shared = os.open("shared", os.O_RDWR | os.O_CREAT)
    socket.send_fds(door.accept()[0], [b"x"], [r, w, shared])
    job("r, w, shared = socket.recv_fds(s, 1, 3)[1]; own = os.pipe(); s.close()")
    is_as_at_home(job, "fcntl.fcntl(r, fcntl.F_GETPIPE_SZ)", "os.splice(r, shared, 1)",
                  "os.splice(shared, w, 1, 0)", "libc.tee(r, own[1], 1, 0)",
                  "libc.vmsplice(w, struct.pack('PN', id(s), 1), 1, 0)",
                  "os.readlink(f'/proc/self/fd/{shared}')", "os.fstatvfs(shared).f_blocks",
                  "error_of(os.setxattr, shared, 'user.name', b'1')",
                  "error_of(os.getxattr, shared, 'user.name')", "os.listxattr(shared)")
    job("empty = lambda: os.splice(0, own[1], 1, flags=os.SPLICE_F_NONBLOCK)")
    is_as_at_home(job, "error_of(empty)", "os.readlink(f'/proc/self/fd/{r}')")
    os.write(w, b"match\n")
    job("os.close(w)")
    os.close(w)
    job("subprocess.call(['grep', 'match'], stdin=r, stdout=subprocess.DEVNULL)", 0)
    job.is_on(AWAY)


def test_birth(job):
    """statx(2) has the birth time."""
    is_as_at_home(job, "subprocess.getoutput('stat -c %w . /dev/shm')")
    job.is_on(AWAY)


def test_boot_id(job):
    """MPI libraries take processes with the same boot id for neighbours."""
    is_as_at_home(job, "open('/proc/sys/kernel/random/boot_id').read()")
    job.is_on(AWAY)


def test_noatime(job):
    """F_SETFL turns the update of the access time off and on."""
    job("import fcntl")
    job.move(AWAY)
    for name, flags in ("quiet", os.O_NOATIME), ("plain", 0):
        with open(name, "w") as f:
            f.write("x")
        os.utime(name, (1, 2))
        job(f"fd = os.open('{name}', {os.O_NOATIME - flags})")
        job(f"fcntl.fcntl(fd, fcntl.F_SETFL, {flags})", 0)
        job("os.read(fd, 1)", b"x")
        assert (os.stat(name).st_atime == 1) == bool(flags), name
    job.is_on(AWAY)


def test_closed(job):
    """No path leads through a directory that the job may not search."""
    job("os.makedirs('top/closed/cwd'); os.chdir('top/closed/cwd'); closed = os.open('..', 0)")
    job("os.symlink('../..', 'link')")
    job.move(AWAY)
    job("os.fchmod(closed, 0o600)")
    for path in "../..", "../.", "link", "/proc/self/cwd/../..", os.getcwd() + "/top/closed/..":
        job(f"error_of(os.listdir, '{path}')", "EACCES")
    os.chmod("top/closed", 0o700)
    job("os.listdir('../..')", ["closed"])
    os.chmod("top/closed/cwd", 0o600)
    job("error_of(os.listdir, '..')", "EACCES")
    os.chmod("top/closed/cwd", 0o700)
    job("error_of(os.open, '/dev/kmsg', os.O_WRONLY)", "EACCES")
    job.is_on(AWAY)


def test_refused(job):
    """What a restore could not open again is named when the image is made."""
    job("fd = os.open('/proc/self/ns/net', 0)")
    assert "a namespace" in job.ctl("migrate", job.gpid, AWAY)
    job("os.close(fd); r, w = os.pipe()")
    job("child = os.fork()\nif not child:\n os.open('log', os.O_CREAT | 1, 0o600); os.chdir('/')\n"
        " os.setuid(1); os.write(w, b'.'); libc.pause()")
    job("os.read(r, 1)", b".")
    said = job.ctl("checkpoint", job.gpid, "image")
    assert "may not open again" in said, said
    job("os.kill(child, 9) or os.wait()[1]", 9)


def test_kernel_files(job):
    """A checkpoint with open files of /proc and /sys can be restored."""
    job("files = [os.open(path, 0) for path in ('/proc/sys/fs/nr_open', '/proc/meminfo', "
        "'/sys/devices/system/cpu/online', '/sys/fs/cgroup/cgroup.stat')]")
    restored(job, "[len(os.read(fd, 1)) for fd in files]", [1, 1, 1, 1])


def test_close(job):
    """The last close of a locked file or of a new program waits for a slow file server."""
    job.move(AWAY)
    job("import fcntl; lock = os.open('lock', os.O_CREAT); fcntl.flock(lock, fcntl.LOCK_EX)")
    job("page = ctypes.c_long(1 << 32); libc.mmap(page, 4096, 1, 0x12, lock, None); os.close(lock)")
    job("script = open('script', 'w'); print('#!/bin/sh', file=script, flush=True)")
    job("os.chmod('script', 0o755)")
    for close, check in (("assert not libc.munmap(page, 4096)", "flock -n lock true"),
                         ("script.close()", "./script")):
        subprocess.check_call(["pkill", "-STOP", "continuum-files"])
        try:
            job.begin(close)
            early = select.select([job.run.stdout], [], [], 1)[0] and os.system(check)
        finally:
            subprocess.check_call(["pkill", "-CONT", "continuum-files"])
        assert job.result() == "None" and not early and not os.system(check), close
    job.is_on(AWAY)


def test_place(job):
    """An O_PATH descriptor keeps its file, and lets go of it when it is closed."""
    os.system("echo 1 >early; echo 22 >late; echo 333 >other")
    job("fds = [os.open('early', os.O_PATH)]")
    job.move(AWAY)
    job("fds += [os.open('late', os.O_PATH)]")
    os.system("mv early first; mv late second; mv other late; touch spare")
    read = "[open(f'/proc/self/fd/{fd}').read() for fd in fds]", ["1\n", "22\n"]
    job("os.unlink('spare')")
    job(*read)
    job.move(HOME, AWAY)
    job("os.unlink('first'); os.unlink('second')")
    job(*read)
    job.is_on(AWAY)
    job("for fd in fds: os.close(fd)")
    while "first (deleted)" in subprocess.getoutput("ls -l /proc/[0-9]*/fd"):
        pass


def test_disk(job):
    """The type, id, flags and ioctls of a file system are home's."""
    job("import fcntl; fd = os.open('file', os.O_CREAT | 2); os.write(fd, b'1'); os.fsync(fd)")
    is_as_at_home(job, "subprocess.getoutput('stat -f -c %T,%i . /dev/shm missing')",
                  "os.fstatvfs(fd).f_flag")
    job.is_on(AWAY)
    job("def fiemap(): return fcntl.ioctl(fd, 0xc020660b, struct.pack('4Q', 0, 9, 0, 0))")
    is_as_at_home(job, "error_of(fiemap) or fiemap()")


def test_proc(job):
    """/proc has the job's locks, and the settings that apply to its sockets."""
    sysctl = "/proc/sys/net/core/somaxconn"
    old = open(sysctl).read().strip()
    job("import fcntl; f = open('file', 'w'); info = f'/proc/self/fdinfo/{f.fileno()}'")
    job.move(AWAY)
    os.system(f"echo 4321 >{sysctl}")
    seen = job.value(f"open('{sysctl}').read()")
    os.system(f"echo {old} >{sysctl}")
    assert seen == "4321\n", seen
    job("'lock' in open(info).read()", False)
    job.is_on(AWAY)
    job("fcntl.flock(f, fcntl.LOCK_EX); fcntl.lockf(f, fcntl.LOCK_EX)")
    for path in "info", "'/proc/locks'":
        job.move(AWAY)
        job(f"open({path}).read().count('WRITE %d ' % os.getpid())", 2)
    job("table = open('/proc/net/unix'); locks = open('/proc/locks')")
    assert "lists locks" in job.ctl("migrate", job.gpid, AWAY)
    job("locks.close(); mounts = open('/proc/self/mounts')")
    job.move(AWAY)
    job("' /local ' in mounts.read()", True)
    with bound("only-at-home"):
        job("'only-at-home' in table.read()", True)


def test_half_read(job):
    """A job that has read a part of a text in /proc gets the rest of the same lines."""
    job("texts = [os.open('/proc/self/' + name, 0) for name in ('status', 'mountinfo', '../stat')]")
    job("def read_all(fd): return b''.join(iter(lambda: os.read(fd, 1000), b''))")
    for node in AWAY, HOME:
        job("libc.prctl(15, b'x'); old = [os.pread(fd, 999, 0) for fd in texts]")
        job("for fd in texts: os.lseek(fd, 30, os.SEEK_SET)")
        job("libc.prctl(15, b'a longer name')", 0)
        job.move(node)
        job("status, mounts, stat = (text[:30] + read_all(fd) for text, fd in zip(old, texts))")
        job("status.splitlines()[:3]", job.value("old[0].splitlines()[:3]"))
        job("mounts.splitlines()[0]", job.value("old[1].splitlines()[0]"))
        job("stat.splitlines()[0]", job.value("old[2].splitlines()[0]"))
        job("b'longer' in os.pread(texts[0], 30, 0)", True)


def test_stranding(job):
    """A job goes home before it gets what would keep it on a remote host, if it still can."""
    ring = "libc.syscall(425, 1, ctypes.create_string_buffer(120))"
    ruleset = "libc.syscall(444, struct.pack('Q', 1), ctypes.c_long(8), 0)"
    for call in ring, ruleset, "libc.syscall(323, 1)":      # userfaultfd
        job.move(AWAY)
        job(f"fd = must({call})")
        job.is_on(HOME)
        job("os.close(fd)")
    job("child = subprocess.Popen(['sleep', '600'])")
    job.move(AWAY)
    job("libc.ptrace(0x4206, child.pid, None, None)", 0)    # PTRACE_SEIZE
    job.is_on(HOME)
    job("child.kill() or child.wait()", -9)
    job.move(AWAY)
    job(f"unmovable = open('/proc/self/oom_score_adj', 'w'); os.close(must({ring}))")
    job.is_on(AWAY)
    orphan = ("import ctypes, os; libc = ctypes.CDLL(None); os.fork() and os._exit(0)\n"
              f"while os.getppid() > 1: pass\nprint({ring} > 0)")
    assert job.ctl("run", "--to", AWAY, sys.executable, "-c", orphan) == "True\n"


def test_i386(job):
    """A 32-bit program finds home's System V objects."""
    key = os.getpid()
    queue = must(libc.msgget(key, 0o1600))
    with open("find.s", "w") as f:      # exit(msgget(key, 0) < 0)
        print(f"mov $399, %eax; mov ${key}, %ebx; xor %ecx, %ecx; int $0x80;"
              "shr $31, %eax; mov %eax, %ebx; mov $1, %eax; int $0x80", file=f)
    assert not os.system("as --32 find.s && ld -m elf_i386 -e .text -o find a.out 2>/dev/null")
    is_as_at_home(job, "subprocess.call('./find')")
    must(libc.msgctl(queue, 0, None))


def test_binfmt(job):
    """A format that only home has registered runs, and a script without #! still does."""
    assert not os.system("modprobe binfmt_misc; cd /proc/sys/fs; mount -t binfmt_misc x binfmt_misc"
                         " && echo :test:M::TEST::/bin/true: >binfmt_misc/register"
                         " && echo :name:E::test::/bin/true: >binfmt_misc/register")
    try:
        for name, text in (("binary", "TEST\0\0\0\0"), ("script", "exit 7"),
                           ("text", "TEST=1; exit 7"), ("text.test", "exit 7")):
            with open(name, "w") as f:
                f.write(text)
            os.chmod(name, 0o755)
        job.move(AWAY)
        job("os.system('./script; exit $?')", 7 << 8)
        job.is_on(AWAY)
        for name in "binary", "text", "text.test":
            job.move(AWAY)
            job(f"os.system('./{name}; exit $?')", 0)
    finally:
        os.system("cd /proc/sys/fs; echo -1 >binfmt_misc/status; umount binfmt_misc")


def test_no_format(job):
    """Programs without a handler at home fail with ENOEXEC, also in a child of vfork(2)."""
    with open("/bin/true", "rb") as f:
        elf = f.read()
    programs = {"binary": b"\1\0\2\3", "arm": elf[:18] + b"\xb7" + elf[19:],
                "magic": b"HOST=1", "text.host": b"exit"}
    for name, contents in programs.items():
        with open(name, "wb") as f:
            f.write(contents)
        os.chmod(name, 0o755)
    job.move(AWAY)
    for name in programs:
        job(f"error_of(os.posix_spawn, './{name}', ['x'], {{}})", "ENOEXEC")
    job.is_on(AWAY)


def test_removed_fifo(job):
    """A removed named pipe that has never had a writer reports no hangup."""
    job("os.mkfifo('fifo'); p = select.poll(); p.register(os.open('fifo', os.O_NONBLOCK))")
    job("os.unlink('fifo')")
    for node in AWAY, HOME:
        job.move(node)
        job("p.poll(0)", [])


def test_statmount(job):
    """Since Linux 6.8, statmount(2) and listmount(2) describe home's mounts."""
    job("import ctypes, struct; got = ctypes.create_string_buffer(8192)")
    job("ask = lambda call, mount, what: libc.syscall(call, struct.pack('QQQ', 24, mount, what),"
        " got, ctypes.c_long(1024), 0)")
    job("magic = lambda mount: ask(457, mount, 1) or struct.unpack_from('24xQ', got)[0]")
    is_as_at_home(job, "libc.statx(-100, b'.', 0, 0x4000, got)"
                  " or magic(*struct.unpack_from('144xQ', got))",
                  "sorted(set(map(magic, struct.unpack_from("
                  "f'{max(ask(458, 2 ** 64 - 1, 0), 0)}Q', got))))")


def test_mount_root(job):
    """statx(2) tells home's mount points."""
    job("import ctypes; got = ctypes.create_string_buffer(256)")
    is_as_at_home(job, "[(ctypes.CDLL(None).statx(-100, path, 0, 0, got), got.raw[9] & 0x20,"
                       " os.stat(path).st_blocks) for path in (b'/local', b'.')]")


def test_reset(job):
    """The error of a connection comes in its place, and options are those of the real socket."""
    door = socket.create_server(("127.0.0.1", 0))
    job("from socket import *")
    job.move(AWAY)
    job(f"a, b, c = (create_connection({door.getsockname()}) for _ in 'abc')")
    for _ in "ab":
        with door.accept()[0] as s:
            s.send(b"last words")
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    job("select.select([a], [], []) and a.recv(99)", b"last words")
    job("error_of(a.recv, 1)", "ECONNRESET")
    job("[b.getsockopt(SOL_SOCKET, SO_ERROR) for _ in '12']", [errno.ECONNRESET, 0])
    job("c.setsockopt(SOL_SOCKET, SO_KEEPALIVE, 1)")
    assert "keepalive" in subprocess.getoutput(f"ss -tno dport = {door.getsockname()[1]}")
    day = struct.pack("ll", 86400, 0)
    job(f"c.setsockopt(SOL_SOCKET, SO_RCVTIMEO, {day})")
    job.is_on(AWAY)
    s = door.accept()[0]
    s.send(b"dropped")
    job("kept = bytearray(b'kept'); c.recv_into(kept, 4, MSG_TRUNC)")
    job("bytes(kept), c.getsockopt(SOL_SOCKET, SO_RCVTIMEO, 16)", (b"kept", day))


def test_ready(job):
    """A socket is ready as soon as the job's own send or close has returned."""
    job.move(AWAY)
    job("door = bound(os.path.abspath('door'))")    # TCP may leave its packets to ksoftirqd
    job("def ready(s): return len(select.select([s], [], [], 0)[0])")
    job("def talk():\n a = connected(door.getsockname()); b = door.accept()[0]\n"
        " return ready(b), a.send(b'.'), ready(b), b.recv(1), ready(b), a.close(), ready(b)")
    job("{talk() for _ in range(50)}", {(0, 1, 1, b".", 0, None, 1)})
    job("def hang_up():\n a = connected(door.getsockname()); b = door.accept()[0]\n"
        " e = select.epoll(); e.register(b, select.EPOLLIN)\n"
        " return len(e.poll(0)), a.close(), len(e.poll(0))")
    job("{hang_up() for _ in range(20)}", {(0, None, 1)})
    job.is_on(AWAY)


def test_epoll_inotify(job):
    """epoll_wait() without a timeout reports each change of the job at once, and only once."""
    job("fd = libc.inotify_init(); must(libc.inotify_add_watch(fd, b'.', IN_CREATE | 8))")
    job("e = select.epoll(); e.register(fd, select.EPOLLIN | select.EPOLLET)")
    job("def seen():\n found = len(e.poll(0)), len(e.poll(0)); os.read(fd, 99); return found")
    job("def make(name):\n f = os.open(name, os.O_WRONLY | os.O_CREAT, 0o600)\n"
        " return seen(), os.close(f) or seen()")
    job.move(AWAY)
    job("{make(str(i)) for i in range(100)}", {((1, 0), (1, 0))})
    job("must(libc.epoll_pwait(e.fileno(), bytes(12), 1, 0, b'\\1' * 128))", 0)
    job.is_on(AWAY)


def test_epoll_fifo(job):
    """The same for the close of a named pipe."""
    job("def ends(name):\n os.mkfifo(name)\n"
        " return os.open(name, os.O_NONBLOCK), os.open(name, os.O_WRONLY)")
    job("pipes = [ends(str(i)) for i in range(100)]")
    job.move(AWAY)
    job("def hang_up(r, w):\n e = select.epoll(); e.register(r, select.EPOLLIN)\n"
        " return len(e.poll(0)), os.close(w), len(e.poll(0))")
    job("{hang_up(*pipe) for pipe in pipes}", {(0, None, 1)})
    job.is_on(AWAY)


def test_room_again(job):
    """Socket pairs are full of small messages. epoll and SIGIO report when they have room."""
    job("import fcntl, signal; signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])")
    job("def fill(s):\n s.setblocking(False); n = 0\n"
        " while not error_of(s.send, bytes(16)): n += 16\n return n")
    job("a, b = socket.socketpair(); queued = fill(a); b.send(b'.'); e = select.epoll()")
    job("e.register(a, select.EPOLLIN | select.EPOLLOUT | select.EPOLLET); e.poll(0)")
    job("c, d = socket.socketpair(); fcntl.fcntl(c, fcntl.F_SETOWN, os.getpid())")
    job("fcntl.fcntl(c, fcntl.F_SETFL, os.O_ASYNC); signalled = fill(c)")
    job.move(AWAY)
    job("len(b.recv(queued - 16)) > 0, [events for _, events in e.poll(0)]", (True, [5]))
    job("len(d.recv(signalled)) > 0, bool(signal.sigtimedwait([signal.SIGIO], 0))", (True, True))


def test_cancelled_timer(job):
    """A step of the clock has cancelled a timerfd. That must not turn into an expiry."""
    job("import time; fd = libc.timerfd_create(time.CLOCK_REALTIME, 0)")
    for period, delay in (0, 3600), (60, 3600), (0, -1):
        job.move(HOME)
        job(f"times = struct.pack('4q', {period}, 0, int(time.time()) + {delay}, 0)")
        job("libc.timerfd_settime(fd, 3, times, None)", 0)
        for step in 10**7, -10**7:
            time.clock_settime_ns(time.CLOCK_REALTIME, time.time_ns() + step)
        assert "cancelled" in job.ctl("migrate", job.gpid, AWAY), (period, delay)
        job("error_of(os.read, fd, 8)", "ECANCELED")
        job.move(AWAY)


def test_robust_mutex(job):
    """A job that checkpoint --kill has stopped keeps its robust mutex in a mapped file."""
    with open("mutex", "wb") as f:
        f.write(bytes(64))
    job("import mmap; page = mmap.mmap(os.open('mutex', os.O_RDWR), 64)")
    job("mutex, kind = (ctypes.c_char * 64).from_buffer(page), ctypes.byref(ctypes.c_long())")
    job("libc.pthread_mutexattr_setpshared(kind, 1)", 0)
    job("libc.pthread_mutexattr_setrobust(kind, 1)", 0)
    job("libc.pthread_mutex_init(mutex, kind), libc.pthread_mutex_lock(mutex)", (0, 0))
    restored(job, "libc.pthread_mutex_unlock(mutex)", 0, "--keep-output")


def test_quiet_restore(job):
    """A watch does not report what the restore does to a named pipe and to files without names."""
    os.mkdir("watched")
    os.mkfifo("watched/fifo")
    job("fds = [os.open('watched/fifo', os.O_RDWR)]")
    job("fds += [os.open('watched', os.O_TMPFILE | os.O_WRONLY, mode) for mode in (0o600, 0o644)]")
    job("watcher = libc.inotify_init1(os.O_NONBLOCK)")
    job("libc.inotify_add_watch(watcher, b'watched', 0xfff)", 1)
    for length in range(1, 33):
        os.mkdir("x" * length)
        job(f"libc.inotify_add_watch(watcher, b'x' * {length}, 0x100)", length + 1)
    restored(job, "error_of(os.read, watcher, 999), os.mkdir('watched/new'), "
             "os.read(watcher, 999)[16:19]", ("EAGAIN", None, b"new"))


def test_late_hangup(job):
    """The foreground group of a closed terminal gets SIGHUP when the session's leader exits."""
    job("import signal, time; go, ready = os.pipe(), os.pipe()")
    job("""pid, master = os.forkpty()
if not pid:
    if not os.fork(): signal.pause()
    signal.signal(signal.SIGHUP, lambda *_: os.write(ready[1], b'h'))
    os.write(ready[1], b'r'); os.read(go[0], 1); os._exit(0)""")
    job("os.read(ready[0], 1), os.close(master), os.read(ready[0], 1)", (b"r", None, b"h"))
    assert "has hung up" in job.ctl("migrate", job.gpid, AWAY)
    job("os.close(ready[1]), os.write(go[1], b'x'), os.waitpid(pid, 0)[1], os.read(ready[0], 1)",
        (None, 1, 0, b""))
    job.move(AWAY)


def test_ended_foreground(job):
    """Keys signal nobody while the foreground group of a terminal is empty."""
    job("import signal; go, ready = os.pipe(), os.pipe()")
    job("""pid, master = os.forkpty()
if not pid:
    child = os.fork()
    if not child: signal.pause()
    os.setpgid(child, child); os.tcsetpgrp(0, child); os.kill(child, 9); os.wait()
    os.write(ready[1], b'r'); os.read(go[0], 1); os._exit(0)""")
    job("os.read(ready[0], 1)", b"r")
    assert "group has ended" in job.ctl("migrate", job.gpid, AWAY)
    job("os.write(master, b'\\3'), os.write(go[1], b'x'), os.waitpid(pid, 0)[1]", (1, 1, 0))
    job.move(AWAY)


def test_unread_credentials(job):
    """The receiver asks for credentials only after their sender has gone."""
    job("a, b = socket.socketpair(); pid = os.fork()\nif not pid:\n"
        "    ids = struct.pack('3i', os.getpid(), os.getuid(), os.getgid())\n"
        "    os._exit(b.sendmsg([b'x'], [(socket.SOL_SOCKET, socket.SCM_CREDENTIALS, ids)]))")
    job("os.wait()[0] == pid", True)
    assert "unread credentials" in job.ctl("migrate", job.gpid, AWAY)
    job("a.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)")
    job("struct.unpack('3i', a.recvmsg(1, 64)[1][0][2])[0] == pid", True)
    job.move(AWAY)


def test_netlink(job):
    """A netlink socket gets the caller's pid as its port."""
    job.move(AWAY)
    for call in "bind((0, 0))", "connect((0, 0))", "send(struct.pack('IHH8x', 16, 1, 1))":
        job(f"s = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW); s.{call}")
        job("s.getsockname()[0] - os.getpid(), s.close()", (0, None))
    job.is_on(AWAY)


def test_socket_owner(job):
    """A restored server has its socket file with the owner and group that it had set."""
    job("door = bound(os.path.abspath('door')); os.chown('door', 1, 2)")
    job.ctl("checkpoint", "--kill", job.gpid, "image")
    job.run.wait()
    for _ in "with the old file", "without it":
        said = subprocess.run([sys.argv[2], "restore", "image"], stdout=subprocess.PIPE,
                              input=b'"os.stat(door.getsockname())[4:6]"\n').stdout
        assert said == b"(1, 2)\n", said
        os.unlink("door")


def test_blocking(job):
    """The next program finds a shared pipe or socket in the mode that the job has left it in."""
    door = bound(os.getcwd() + "/door")
    job(f"import fcntl; s = connected('{door.getsockname()}')")
    pair = socket.socketpair()
    shared = [os.pipe()[0], pair[0].fileno()]
    socket.send_fds(door.accept()[0], [b"x"], shared)
    theirs = job.value("socket.recv_fds(s, 1, 2)[1]")
    job.move(AWAY)
    for own, fd in zip(shared, theirs):
        job(f"os.set_blocking({fd}, False) or error_of(os.read, {fd}, 1)", "EAGAIN")
        assert not os.get_blocking(own)
        job(f"fcntl.fcntl({fd}, fcntl.F_SETFL, 0)", 0)
        assert os.get_blocking(own)
    job.is_on(AWAY)


def test_linger(job):
    """A lingering socket in one that the job closes holds up nobody's pipe."""
    door, server = bound(os.getcwd() + "/door"), socket.create_server(("127.0.0.1", 0))
    job.move(AWAY)
    job(f"s = connected('{door.getsockname()}')")
    carrier = door.accept()[0]
    with socket.create_connection(server.getsockname()) as full:
        while not error_of(full.send, bytes(1 << 20), socket.MSG_DONTWAIT):
            pass
        full.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 600))
        socket.send_fds(carrier, [b"x"], [full.fileno()])
    job("s.close()")
    said = subprocess.check_output([sys.argv[2], "run", "--to", AWAY, "echo"], timeout=60)
    assert said == b"\n", said


def test_interrupted(job):
    """A signal does not interrupt a call that need not wait."""
    job("import signal; signal.signal(signal.SIGALRM, lambda *_: None)")
    job("s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('127.0.0.1', 0))")
    job("s.connect(s.getsockname()); fd = s.fileno(); b = ctypes.create_string_buffer(1)")
    job.move(AWAY)
    job("s.getsockname(); signal.setitimer(signal.ITIMER_REAL, .005, .005)")
    job("{(libc.write(fd, b, 1), libc.read(fd, b, 1)) for _ in range(300)}", {(1, 1)})
    job("{libc.close(libc.socket(2, 1, 0)) for _ in range(100)}", {0})
    job("libc.read(fd, b, 1), ctypes.get_errno()", (-1, errno.EINTR))
    job("os.mknod('lock'); mine, other = os.open('lock', os.O_RDWR), os.open('lock', os.O_RDWR)")
    job("{libc.flock(mine, how) for how in (2, 8) * 100}", {0})
    job("{libc.lockf(mine, how, 0) for how in (1, 0) * 100}", {0})
    job("libc.flock(mine, 2), libc.flock(other, 2), ctypes.get_errno()", (0, -1, errno.EINTR))
    job("left = signal.setitimer(signal.ITIMER_REAL, 0)")
    job.is_on(AWAY)


def test_short_message(job):
    """sendmmsg() on a stream ends with a message that was sent in part."""
    job("from socket import *; door = create_server(('127.0.0.1', 0)); import struct")
    job("door.setsockopt(SOL_SOCKET, SO_RCVBUF, 4096)")
    job("s = create_connection(door.getsockname()); s.setsockopt(SOL_SOCKET, SO_SNDBUF, 4096)")
    job("data = ctypes.create_string_buffer(100000); at = ctypes.addressof")
    job("iov = ctypes.create_string_buffer(struct.pack('QQ', at(data), len(data)))")
    job("two = ctypes.create_string_buffer(struct.pack('16xQQ32x64x', at(iov), 1))")
    job.move(AWAY)
    job("libc.sendmmsg(s.fileno(), two, 2, int(MSG_DONTWAIT))", 1)
    job.is_on(AWAY)


def test_foreign_group(job):
    """A signal to a process group crosses the job's border, in both directions."""
    for node in AWAY, HOME:
        job.move(node)
        server = subprocess.Popen(["sleep", "600"], start_new_session=True)
        job(f"os.killpg({server.pid}, 15)")
        assert server.wait(60) == -15
        job(f"libc.kill(-{server.pid}, 0), ctypes.get_errno()", (-1, errno.ESRCH))
    job("import subprocess; child = subprocess.Popen(['sleep', '600'], start_new_session=True)")
    group = job.value("child.pid")
    job.move(AWAY)
    os.killpg(group, 0)
    os.killpg(group, 15)
    job("child.wait()", -15)
    assert subprocess.run(["kill", "-0", "--", f"-{group}"], stderr=subprocess.DEVNULL).returncode
    job.is_on(AWAY)


def test_own_member(job):
    """A user can signal their own member of root's job, and no other."""
    def kill(user, pid, sig):
        return subprocess.call(["perl", "-e", f"exit(kill({sig}, {pid}) ? 0 : $!)"], user=user)

    for node in HOME, AWAY:
        job("child = subprocess.Popen(['sleep', '600'], user=1000, cwd='/', process_group=0)")
        first, child = job.value("os.getpid(), child.pid")
        job.move(node)
        for sig in 0, 9:
            got = kill(1000, first, sig), kill(1001, child, sig), kill(1001, -child, sig)
            assert got == (errno.EPERM,) * 3, (node, sig, got)
        got = kill(1000, child, 0), kill(1000, -child, 0), kill(1000, child, 15)
        assert got == (0, 0, 0), (node, got)
        job("child.wait()", -15)
        job.is_on(node)


def test_foreign_pidfd(job):
    """pidfd_open() does not call a live process dead."""
    gone = subprocess.Popen(["true"])
    gone.wait()
    for node in HOME, AWAY:
        job.move(node)
        job(f"libc.syscall(434, {os.getpid()}, 0), ctypes.get_errno()", (-1, errno.ENOSYS))
        job(f"libc.syscall(434, {gone.pid}, 0), ctypes.get_errno()", (-1, errno.ESRCH))
        job("os.close(os.pidfd_open(os.getpid()))")
    job.is_on(AWAY)


def test_reaped_pidfd(job):
    """Since Linux 6.15, a pidfd tells the status of a child that has been reaped."""
    job("import fcntl, signal, struct; signal.signal(15, lambda *_: None)")
    job("def reaped(command):\n"
        "    pid = os.spawnlp(os.P_NOWAIT, 'sh', 'sh', '-c', command); fd = os.pidfd_open(pid)\n"
        "    return os.waitpid(pid, 0) and fd")
    job("def status(fd):\n"                 # PIDFD_GET_INFO with PIDFD_INFO_EXIT
        "    try: info = fcntl.ioctl(fd, 0xc040ff0b, b'\\10' + bytes(63))\n"
        "    except OSError: return None\n"
        "    return struct.unpack('60xi', info)[0]")
    job("fds = [reaped(c) for c in ('exit 7', 'kill $$', 'kill -9 $$', ':')]")
    release = tuple(map(int, os.uname().release.split(".")[:2]))
    expected = [7 << 8, 15, 9, 0] if release >= (6, 15) else [None] * 4
    for node in HOME, AWAY, HOME:
        job.move(node)
        job("list(map(status, fds))", expected)
    restored(job, "list(map(status, fds))", expected)


def test_mapped_time(job):
    """A store through a mapping changes the file's time at once."""
    job("import mmap; fd = os.open('file', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 4096)")
    job("os.utime(fd, (7, 7))")
    job.move(AWAY)
    job("m = mmap.mmap(fd, 4096); m[0] = 1")
    job("os.stat('file').st_mtime > 7", True)
    job.is_on(AWAY)


def test_event_loop(job):
    """A short read means an empty socket, and an error is reported once."""
    job("from socket import *; door = create_server(('127.0.0.1', 0))")
    job("door.setsockopt(SOL_SOCKET, SO_RCVBUF, 1 << 20)")
    job.move(AWAY)
    job("a = create_connection(door.getsockname()); b = door.accept()[0]; a.send(bytes(200000))")
    job("import fcntl\nwhile fcntl.ioctl(b, 0x541b, bytes(4)) != struct.pack('i', 200000): pass")
    job("len(b.recv(1 << 20))", 200000)
    job("a = create_connection(door.getsockname()); name = a.getsockname()")
    job("a.setsockopt(SOL_SOCKET, SO_LINGER, struct.pack('ii', 1, 0)); a.close()")
    job("door.accept()[1] == name", True)
    job("u = socket(type=SOCK_DGRAM); u.setsockopt(SOL_IP, 11, 1)")     # IP_RECVERR
    job("u.sendto(b'.', ('127.0.0.1', 1)); select.select([u], [], [])")
    job("u.recv(1, MSG_ERRQUEUE), select.select([u], [], [], 0)[0]", (b".", []))
    job.is_on(AWAY)


def check_travelled_files(job, *route):
    """A checkpoint with files of /proc that have stayed at home can be restored."""
    job("files = [os.open('/proc/' + name, 0) for name in ('net/dev', 'sys/net/core/somaxconn')]")
    job.move(route[0])
    job("files += [os.open('/proc/net/snmp', 0)]")
    job.move(*route)
    job("files += [os.open('/proc/sys/kernel/shmmax', 0)]")
    said = job.ctl("checkpoint", "--kill", job.gpid, "image")
    assert os.path.exists("image"), said
    job.run.wait()
    said = subprocess.run([sys.argv[2], "restore", "image"], stdout=subprocess.PIPE,
                          input=b'"[len(os.read(fd, 1)) for fd in files]"\n').stdout
    assert said == b"[1, 1, 1, 1]\n", said


def test_proc_returned(job):
    check_travelled_files(job, AWAY, HOME)


def test_proc_abroad(job):
    check_travelled_files(job, AWAY)


def test_magic_link(job):
    """The journal looks for the target of a new name, in the middle of the kernel's path walk."""
    said = job.ctl("checkpoint", job.gpid, "image")
    assert os.path.exists("image"), said
    job("os.mkdir('d'); gone = os.open('d', 0); os.rmdir('d'); os.mkdir('d (deleted)')")
    job("os.mkdir('other'); os.symlink('/proc/self/fd/%d' % os.open('other', 0), 'd (deleted)/x')")
    job("error_of(lambda: os.open('x', os.O_CREAT, dir_fd=gone))", "ENOENT")
    assert not os.listdir("other")


def test_fork_appends(job):
    """The children of a fork share a table of files at home, which belongs to no process."""
    job(f"""import array, fcntl
node, child = array.array('B', b'{AWAY}'.ljust(64, bytes(1))), array.array('Q', (0, 0))
call = struct.pack('4I2Q', 296, 0, 1, 1, node.buffer_info()[0], child.buffer_info()[0])
device = os.open('/dev/continuum', os.O_RDWR)
if not fcntl.ioctl(device, 0x4312, bytearray(call.ljust(296, bytes(1)))):     # DIST_FORK
    os._exit(os.write(os.open('log', os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), b'x'))""")
    subprocess.run("until test -s log; do sleep .1; done", shell=True, timeout=60)


def ids_of_sender(job, become):
    service = bound(os.getcwd() + "/service", socket.SOCK_DGRAM)
    service.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    job(f"s = unix(socket.SOCK_DGRAM); s.connect('{service.getsockname()}')")
    job.move(AWAY)
    job(f"if not os.fork(): {become}; os._exit(s.send(b'x'))")
    return struct.unpack("3i", service.recvmsg(1, 64)[1][0][2])[1:]


def test_sender(job):
    """A service at home learns who has sent a message. The deputy is root's."""
    ids = ids_of_sender(job, "os.setgid(4001); os.setuid(4000)")
    assert ids == (4000, 4001), ids


def test_real_sender(job):
    """It learns the real uid of a sender that has root's effective one."""
    ids = ids_of_sender(job, "os.setresuid(4000, 0, 0)")
    assert ids == (4000, 0), ids


def test_bind_mount(job):
    """A file without a name keeps its mount, wherever the path of its directory leads."""
    job.end()
    subprocess.check_call("mkdir -p a/d && mount -o bind,noexec a a", shell=True)
    job = Job()
    job("fd = os.open('a/d', os.O_TMPFILE | os.O_RDWR)")
    job.move(AWAY)
    os.rmdir("a/d")
    os.symlink("..", "a/d")
    job.move(HOME)
    job("os.fstatvfs(fd).f_flag & os.ST_NOEXEC", os.ST_NOEXEC)
    job.end()
    subprocess.check_call(["umount", "-l", "a"])


def test_locked_pipe(job):
    """The job closes a pipe whose mutex splice(2) holds. That holds up nobody else's pipe."""
    os.mkfifo("fifo")
    pipe, (idle, peer) = os.open("fifo", os.O_RDWR), socket.socketpair()
    job("fd = os.open('fifo', os.O_RDONLY)")
    job.move(AWAY)
    locker = os.fork() or os._exit(os.splice(idle.fileno(), pipe, 1))
    try:
        while not open(f"/proc/{locker}/syscall").read().startswith("275 "):
            os.sched_yield()
        job("os.close(fd)")
        said = subprocess.check_output([sys.argv[2], "run", "--to", AWAY, "echo"], timeout=60)
    finally:
        peer.send(b"x")
    assert said == b"\n", said


def test_own_proc(job):
    """The module looks at a pidfd through /proc. It must not open what the job has put there."""
    os.mkdir("proc")
    open("proc/version", "w").close()
    watcher = must(libc.inotify_init())
    must(libc.inotify_add_watch(watcher, b"proc/version", 0x30))    # IN_OPEN, IN_CLOSE_NOWRITE
    job("fd = os.pidfd_open(os.getpid()); must(libc.unshare(0x10000000)); os.chroot('.')")
    assert "downtime_us" not in job.ctl("migrate", job.gpid, AWAY)
    assert not select.select([watcher], [], [], 0)[0], "root has opened it"


def test_sparse_huge(job):
    """Nobody reads the holes of a memfd with huge pages."""
    job("import mmap; fd = os.memfd_create('huge', os.MFD_HUGETLB); os.ftruncate(fd, 1 << 46)")
    job("m = mmap.mmap(fd, 4 << 20, offset=6 << 20); m[0], m[3 << 20], m[-1] = 1, 2, 3")
    said = job.ctl("migrate", job.gpid, AWAY)
    assert "downtime_us" in said or "nr_hugepages" in said, said
    job("os.ftruncate(fd, 12 << 20)")
    job.move(AWAY, HOME)
    job("m[0], m[3 << 20], m[-1]", (1, 2, 3))


def test_replaced_segment(job):
    """During a restore, the id of the user's segment passes to a secret of root."""
    os.chmod(".", 0o777)
    job("os.setgroups([]); os.setgid(4000); os.setuid(4000); libc.prctl(4, 1)")     # dumpable
    segment = job.value("libc.shmget(0, 4096, 0o600)")
    job(f"memory = libc.shmat({segment}, ctypes.c_long(1 << 33), 0)")
    job("fd = os.open('gate', os.O_CREAT, 0o600); libc.mmap(None, 1, 1, 2, fd, 0); os.close(fd)")
    assert "bytes=" in job.ctl("checkpoint", "--kill", job.gpid, "image")
    job.run.wait()
    libc.shmctl(segment, 0, None)       # IPC_RMID
    gate, replaced = must(libc.fanotify_init(4, 0)), False
    must(libc.fanotify_mark(gate, 1, ctypes.c_long(0x10000), -100, b"gate"))    # FAN_OPEN_PERM
    restore = subprocess.Popen([sys.argv[2], "restore", "image"], stdin=subprocess.DEVNULL,
                               stderr=subprocess.PIPE, text=True)
    while restore.poll() is None:
        if not select.select([gate], [], [], .1)[0]:
            continue
        (fd,) = struct.unpack_from("i", os.read(gate, 24), 16)
        if not replaced and not libc.shmctl(segment, 0, None):
            os.system(f"echo {segment} >/proc/sys/kernel/shm_next_id")
            replaced = libc.shmget(0, 4096, 0o600) == segment
        os.write(gate, struct.pack("ii", fd, 1))
    libc.shmctl(segment, 0, None)
    said = restore.stderr.read()
    assert replaced and "it has been replaced" in said, (replaced, restore.returncode, said)


def sleeping_member(job, then):
    """Start a member that sleeps in select(2) until it is thawed. Return its pid on this node."""
    job("import signal")
    job(f"""if not os.fork():
    signal.signal(signal.SIGUSR1, lambda *_: ({then}, libc.prctl(15, b'thawed')))
    libc.prctl(15, b'sleeper')
    select.select([], [], [], 900)""")
    return await_call("sleeper", 270)


def await_call(name, number):
    subprocess.run(f"until grep -qs '^{number} ' /proc/$(pgrep -x {name})/syscall; do :; done",
                   shell=True, timeout=60)
    return int(subprocess.getoutput(f"pgrep -x {name}"))


def thaw(pid):
    """Root can do this. So can a user with a delegated cgroup, on a kernel without kprobes."""
    os.system(f"kill -USR1 {pid}; echo {pid} >/sys/fs/cgroup/cgroup.procs")


def test_thawed_exec(job):
    """The resume must not store the old call's timeout in the member's next program."""
    pid = sleeping_member(job, "os.execlp('sleep', 'sleep', '900')")
    job.ctl("suspend", job.gpid)
    thaw(pid)
    await_call("sleep", 230)
    registers = open(f"/proc/{pid}/syscall").read()
    job.ctl("resume", job.gpid)
    assert open(f"/proc/{pid}/syscall").read() == registers, registers
    os.kill(pid, 9)


def test_thawed_dump(job):
    """A member enters a user namespace while the dump waits to read a mapped file."""
    job("import mmap; f = open('gate', 'wb+', 0); f.write(b'x'); m = mmap.mmap(f.fileno(), 1)")
    pid = sleeping_member(job, "must(libc.unshare(0x10000000))")
    gate = must(libc.fanotify_init(5, 0))
    must(libc.fanotify_mark(gate, 1, ctypes.c_long(0x10000), -100, b"gate"))    # FAN_OPEN_PERM
    dump = subprocess.Popen([sys.argv[2], "checkpoint", job.gpid, "image"], stderr=subprocess.PIPE)
    os.read(gate, 24)
    thaw(pid)
    await_call("thawed", 270)
    os.close(gate)
    said = dump.stderr.read()
    os.kill(pid, 9)
    assert b"has run although" in said, said


def test_stays_frozen(job):
    """The right to write cgroup.procs is not enough to thaw a member."""
    pid = sleeping_member(job, "0")
    move = f"echo {pid} | setpriv --bounding-set -sys_admin tee /sys/fs/cgroup/cgroup.procs"
    job.ctl("suspend", job.gpid)
    assert "busy" in subprocess.getoutput(move)
    job.ctl("resume", job.gpid)
    subprocess.check_call(move, shell=True)
    os.kill(pid, 9)


def test_same_name(job):
    """A server has bound its name anew, and still has the old socket."""
    job("path = os.path.abspath('name'); new, old, client = [socket.socket(1) for _ in 'abc']")
    job("old.bind(path); os.unlink(path); new.bind(path); new.listen()")
    restored(job, "client.connect(path), old.getsockname() == path", (None, True))


def test_same_port(job):
    """Sockets share a port, and no longer have the option that allowed it."""
    job("all = [socket.socket(type=t) for t in (1, 1, 2, 2)]; reuse = 1, socket.SO_REUSEPORT")
    job("for s in all: s.setsockopt(*reuse, 1); s.bind(('', 7411)); s.type == 1 and s.listen()")
    job("for s in all: s.setsockopt(*reuse, 0)")
    restored(job, "[(s.getsockname()[1], s.getsockopt(*reuse)) for s in all]", [(7411, 0)] * 4)


def test_emptied(job):
    """The job removes each entry of a directory on tmpfs as it reads it."""
    top = f"/dev/shm/emptied.{os.getpid()}"
    os.mkdir(top)
    for i in range(400):
        os.mknod(f"{top}/{i:04}")
    job.move(AWAY)
    job(f"len([os.unlink(entry) for entry in os.scandir('{top}')])", 400)
    os.rmdir(top)


def test_emptied_moving(job):
    """The same, but the job moves while it has entries that it has read and not yet removed."""
    top = f"/dev/shm/emptied.{os.getpid()}"
    os.mkdir(top)
    for i in range(900):
        os.mknod(f"{top}/{i:0100}")
    job(f"entries = os.scandir('{top}')")
    for node in AWAY, HOME, OTHER, HOME:
        job("removed = [os.unlink(next(entries)) for _ in range(150)]")
        job.move(node)
    job("len([os.unlink(entry) for entry in entries])", 300)
    os.rmdir(top)


def test_torn(job):
    """A program at home overwrites a record as soon as the job's write of it begins to show."""
    fd = os.open("records", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, 10 * 4096)     # the other records extend the file
    job("fd = os.open('records', os.O_RDWR)")
    job.move(AWAY)
    for at in range(4000, 20 * 4096, 8192):
        job.begin(f"os.pwrite(fd, b'j' * 200, {at})")
        while os.pread(fd, 1, at) != b"j":
            os.sched_yield()
        os.pwrite(fd, b"h" * 200, at)
        assert job.result() == "200" and os.pread(fd, 200, at) == b"h" * 200, at
        job(f"os.pread(fd, 200, {at})", b"h" * 200)
    job.is_on(AWAY)


def test_failed_write(job):
    """A write that finds the disk full removes nothing that a program at home has written."""
    os.mkdir("disk")
    subprocess.check_call("modprobe loop && mkfs.ext4 -q -b 4096 -O ^has_journal small 1M && "
                          "mount -o loop small disk", shell=True)     # tmpfs may lack O_DIRECT
    try:
        with open("disk/file", "wb", 0) as f:
            f.write(b"h" * 16384)
            subprocess.call("dd if=/dev/zero of=disk/filler bs=4k oflag=sync 2>&-", shell=True)
            job.move(AWAY)
            job("import mmap; fd = os.open('disk/file', os.O_RDWR); page = mmap.mmap(-1, 4096)")
            job("import fcntl; direct = os.open('disk/file', os.O_RDWR)")
            job("fcntl.fcntl(direct, fcntl.F_SETFL, os.O_DIRECT)", 0)
            for size, write in enumerate(("fd, b'j' * 200, 40900", "direct, page, 40960"), 16384):
                f.truncate(size)
                job(f"error_of(os.pwrite, {write})", "ENOSPC")
                assert os.fstat(f.fileno()).st_size == size
            job.is_on(AWAY)
    finally:
        subprocess.check_call("umount -l disk", shell=True)


def test_replaced(job):
    """A file that threads replace atomically always exists."""
    job("import threading; os.mknod('status'); done = False")
    job("def write(name):\n while not done: os.mknod(name); os.replace(name, 'status')")
    job.move(AWAY)
    job("for name in 'abcd': threading.Thread(target=write, args=name, daemon=True).start()")
    job("for _ in range(150): os.stat('status'); open('status').close()")
    job("done = True")


def test_published(job):
    """A program at home reads a mapped file that had no name at first."""
    job.move(AWAY)
    job("import mmap; fd = os.open('.', os.O_TMPFILE | os.O_RDWR); os.ftruncate(fd, 2)")
    job("m = mmap.mmap(fd, 2)")
    job("libc.linkat(-100, b'/proc/self/fd/%d' % fd, -100, b'name', 0x400)", 0)
    job("import time; time.sleep(2); m[:] = b'ok'")
    assert open("name").read() == "ok"


def test_crosswise(job):
    """Two jobs each open the file that the other has open. Each deadlock would last ten seconds."""
    code = """import os, sys, time
mine, other = sys.argv[1:]
f = open(mine, 'w+')
while not os.path.exists(other): pass
while not (os.path.getsize(mine) > 50 < os.path.getsize(other)):
    began = time.time(); open(other).close(); f.write('x'); f.flush()
    assert time.time() - began < 9.9, f.write('x' * 50)"""
    jobs = [subprocess.Popen([sys.argv[2], "run", "--to", AWAY, sys.executable, "-c", code, *names],
                             stdin=subprocess.DEVNULL) for names in ("ab", "ba")]
    assert [each.wait() for each in jobs] == [0, 0]


def test_listing(job):
    """The job is in the middle of a directory. In local_paths, that keeps it from moving."""
    for i in range(300):
        os.mknod(f"{i:0200}")
    subprocess.check_call([sys.argv[2], "run", "--fs", "host", "--to", AWAY, "sh", "-c",
                           'mkdir -p "$0" 2>&-; :', os.getcwd()], cwd="/", stdin=subprocess.DEVNULL)
    job("entries = os.scandir(); next(entries)")
    for node in AWAY, OTHER:
        said = job.ctl("migrate", job.gpid, node)
        assert ("read in part" if os.getcwd().startswith("/local") else "downtime") in said, said
        if OTHER == AWAY or "part" in said:
            break
    job("len(list(entries))", 299)


def test_stack_room(job):
    """New mappings stay out of the stack's way."""
    job("import resource; resource.setrlimit(resource.RLIMIT_STACK, (500 << 30, -1))")
    job.move(AWAY)
    job("libc.mmap.restype = ctypes.c_long; at = libc.mmap(None, 1 << 20, 3, 0x22, -1, None)")
    job("int(open('/proc/self/stat').read().split()[27]) - at > 500 << 30", True)


def test_tcdrain(job):
    """A freeze does not make tcdrain(3) fail."""
    job("import termios, threading; master, slave = os.openpty()")
    job("def drain():\n while True: termios.tcdrain(slave)")
    job("thread = threading.Thread(target=drain, daemon=True); thread.start()")
    for _ in range(40):
        job.ctl("suspend", job.gpid)
        job.ctl("resume", job.gpid)
    job("thread.is_alive()", True)


def test_reused(job):
    """A thread waits for a closed socket. It must not get the data of the next one."""
    job("import threading; a, b = socket.socketpair()")
    job("old = threading.Thread(target=a.recv, args=(9,), daemon=True); old.start()")
    job("while open(f'/proc/self/task/{old.native_id}/syscall').read()[:3] != '45 ': pass")
    job("a.close(); c, d = socket.socketpair(); d.send(b'one')")
    said = job.ctl("migrate", job.gpid, AWAY)
    job("d.send(b'two') and c.recv(9)", b"onetwo")
    assert "waits for a closed file" in said, said
    job.explains("waits for a closed file")
    job("b.close(); old.join()")
    job.move(AWAY)


def test_former_child(job):
    """A monitor has kept the files of a child that it has reaped, and of a thread."""
    job("import subprocess; child = subprocess.Popen(['sleep', '100'])")
    job("stat = os.open(f'/proc/{child.pid}/stat', 0); os.read(stat, 4096)")
    job("place = os.open(f'/proc/{child.pid}', 0); child.kill(); child.wait()")
    job("import threading; done = threading.Event(); thread = threading.Thread(target=done.wait)")
    job("thread.start(); task = f'/proc/self/task/{thread.native_id}'")
    job("own, own_place = os.open(task + '/stat', 0), os.open(task, 0); done.set(); thread.join()")
    job("while os.path.exists(task): pass")
    code = ("[error_of(os.pread, fd, 4096, 0) for fd in (stat, own)], "
            "[error_of(os.listdir, fd) for fd in (place, own_place)]")
    expected = job.value(code)
    job.move(AWAY)
    job(code, expected)
    job.move(HOME)
    restored(job, code, expected)


def test_local_inodes(job):
    """On the host, the second library has the inode number that the first has at home."""
    job("first = ctypes.CDLL('/media/libblkid.so.1'); fd = os.open('/media/libblkid.so.1', 0)")
    job("os.chdir('/media'); place = os.open('.', 0)")
    job.move(AWAY)
    job("hasattr(ctypes.CDLL('/media/libuuid.so.1'), 'uuid_generate')", True)
    job("os.path.samefile(os.open('libuuid.so.1', 0, dir_fd=place), 'libuuid.so.1')", True)
    job.move(HOME, AWAY)
    job("os.read(fd, 4)", b"\x7fELF")


def test_removed_library(job):
    """The job loads and removes libraries. After a restore, a new one gets a freed number."""
    job("import shutil; shutil.copy('/lib/x86_64-linux-gnu/libuuid.so.1', 'first.so')")
    job("first = ctypes.CDLL('./first.so'); os.unlink('first.so')")
    names = "[open(f'{i}.so', 'w').name for i in range(8)]"
    restored(job, "[hasattr(ctypes.CDLL(shutil.copy('/lib/x86_64-linux-gnu/libblkid.so.1', "
             f"'./' + name)), 'blkid_probe_all') for name in {names}]", [True] * 8)


def test_unused_objects(job):
    """A restore takes back the first use of System V objects that existed at the checkpoint."""
    job("sem, shm = must(libc.semget(0, 1, 0o600)), must(libc.shmget(0, 4096, 0o600))")
    job("def use():\n"
        "    word = ctypes.c_int.from_address(libc.shmat(shm, None, 0)); word.value += 1\n"
        "    add(sem, 1); return word.value, libc.semctl(sem, 0, GETVAL)")
    sem, shm = job.value("sem, shm")
    assert "bytes=" in job.ctl("checkpoint", job.gpid, "image")
    job("use()", (1, 1))
    job.end()
    said = subprocess.run([sys.argv[2], "restore", "image"], stdout=subprocess.PIPE, text=True,
                          input='"use()"\n').stdout
    assert libc.semctl(sem, 0, 0) == libc.shmctl(shm, 0, 0) == 0 and said == "(1, 1)\n", said


def test_next_pid(job):
    """After a restore, new children do not get the pids of earlier ones."""
    job("def child(): return os.waitpid(os.fork() or os._exit(0), 0)[0]")
    job("seen = {child() for _ in range(20)}")
    restored(job, "seen & {child() for _ in range(20)}", set())


def test_peak(job):
    """A small member does not get the peak memory of two that share much."""
    job("import resource; r, w = os.pipe(); peak = lambda: resource.getrusage(0).ru_maxrss >> 10")
    job("if not os.fork(): big = b'x' * (64 << 20); os.fork() or os.write(w, b'.'); "
        "__import__('signal').pause()")
    job("os.read(r, 1)", b".")
    before = job.value("peak()")
    job.move(AWAY)
    after = job.value("peak()")
    job.ctl("kill", "-s", "KILL", job.gpid)
    job.run.wait()
    assert after < before + 16, (before, after)


def test_watched_pidfd(job):
    """A child watches a pidfd with an epoll that its parent also has."""
    job("import select; watch = select.epoll(); go, ready = os.pipe(), os.pipe()")
    job("def child():\n"
        "    pid = os.fork() or os.read(go[0], 1) and os._exit(0)\n"
        "    watch.register(os.pidfd_open(pid), select.EPOLLIN); os.write(ready[1], b'.')\n"
        "    os._exit(6 + len(watch.poll(60)))")
    job("pid = os.fork() or child(); os.read(ready[0], 1)")
    job.move(AWAY, HOME)
    job("os.write(go[1], b'.') and os.waitpid(pid, 0)[1] >> 8", 7)


def test_fixed_addresses(job):
    """Under setarch -R, a new mapping has the same address after a migration."""
    code = ("import ctypes, mmap, sys; print(flush=True); input(); "
            "print(ctypes.addressof(ctypes.c_char.from_buffer(mmap.mmap(-1, 32 << 20))))")
    job(f"import subprocess; argv = ['setarch', '-R', 'python3', '-c', {code!r}]")
    job("start = lambda: subprocess.Popen(argv, stdin=-1, stdout=-1)")
    job("one, two = start(), start(); one.stdout.readline(); two.stdout.readline()")
    address = job.value("one.communicate(b'\\n')[0]")
    job.move(AWAY)
    job("two.communicate(b'\\n')[0]", address)


def test_listed_objects(job):
    """Neither ipcs nor the restore of another job counts as a use of the job's semaphores."""
    job("sem = must(libc.semget(0, 1, 0o600)); add(sem, 1)")
    job.move(AWAY)
    subprocess.run(["sh", "-ec", """ipcs -u
        other=$("$0" run -d sleep 1000); "$0" checkpoint $other image; "$0" kill $other
        "$0" wait $other || "$0" restore -d image; "$0" kill $other; "$0" wait $other || :""",
                    sys.argv[2]], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    job.is_on(AWAY)
    job("libc.semctl(sem, 0, IPC_RMID)", 0)


def test_copied_objects(job):
    """A copy does not set the semaphores of its original back."""
    job("sem = must(libc.semget(0, 1, 0o600)); add(sem, 1)")
    assert "bytes=" in job.ctl("checkpoint", job.gpid, "image")
    job("add(sem, 6)")
    for options in [], ["--keep-output"]:
        said = job.ctl("restore", "--as-new", *options, "image")
        job("libc.semctl(sem, 0, GETVAL)", 7)
        assert "has the same System V semaphores" in said, said
    job.move(AWAY)
    job("libc.semctl(sem, 0, IPC_RMID)", 0)


def test_many_queues(job):
    """A queue prevents a checkpoint, whichever others the job has used and removed."""
    for kept in 0, 19:
        job("queues = [must(libc.msgget(0, 0o600)) for _ in range(20)]")
        job("for queue in queues: must(libc.msgsnd(queue, struct.pack('qq', 1, 1), 8, 0))")
        job(f"kept = queues.pop({kept}); [libc.msgctl(queue, IPC_RMID, 0) for queue in queues]")
        said = job.ctl("checkpoint", job.gpid, "image")
        job("libc.msgctl(kept, IPC_RMID, 0)", 0)
        assert "message queue" in said, said
    job.move(AWAY)


def test_restored_objects(job):
    """Semaphores that the job has not touched since its restore migrate with it."""
    job("sem = must(libc.semget(0, 1, 0o600)); add(sem, 5)")
    assert "bytes=" in job.ctl("checkpoint", "--kill", job.gpid, "image")
    job.run.wait()
    job.run = subprocess.Popen([sys.argv[2], "restore", "image"], stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, text=True)
    job("1", 1)
    job.move(AWAY)
    job("libc.semctl(sem, 0, GETVAL)", 5)
    job.is_on(AWAY)
    job("libc.semctl(sem, 0, IPC_RMID)", 0)


def test_odd_segments(job):
    """A sparse segment moves. One that the home would destroy on its return does not leave."""
    job("shm = must(libc.shmget(0, ctypes.c_long(8 << 30), 0o10600)); words = attach(shm)")
    job("words[0] = 7; libc.shmctl(shm, IPC_RMID, 0)")
    job.move(AWAY, HOME)
    job("words[0]", 7)
    subprocess.run(["sysctl", "kernel.shm_rmid_forced=1"], check=True)
    said = job.ctl("migrate", job.gpid, AWAY)
    subprocess.run(["sysctl", "kernel.shm_rmid_forced=0"], check=True)
    assert "shm_rmid_forced" in said, said


def test_timer_in_dump(job):
    """A child's timer expires while its parent's memory is saved. It is not early afterwards."""
    job("import signal, time; signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])")
    job("def watch():\n"
        "    while not os.path.exists('image'):\n"
        "        due = time.monotonic() + .5; signal.setitimer(signal.ITIMER_REAL, .5)\n"
        "        if signal.sigtimedwait([signal.SIGALRM], .05) and time.monotonic() < due:\n"
        "            os._exit(1)\n"
        "    os._exit(0)")
    job("child = os.fork() or watch(); big = b'x' * (150 << 20)")
    restored(job, "os.waitpid(child, 0)[1]", 0)


def test_timerfd_in_dump(job):
    """Timers expire while a large memfd is saved. They are not early afterwards."""
    job("import struct, time; big = os.memfd_create('big'); os.write(big, b'x' * (150 << 20))")
    job("def watch(interval):\n"
        "    fd, ticks, start = libc.timerfd_create(1, os.O_NONBLOCK), 0, time.monotonic()\n"
        "    while not os.path.exists('image'):\n"
        "        if not interval or not ticks:\n"
        "            ticks, start = 0, time.monotonic()\n"
        "            libc.timerfd_settime(fd, 0, struct.pack('4q', 0, interval, 0, 10**8), None)\n"
        "        time.sleep(.15 if interval else .02)\n"
        "        try: ticks += struct.unpack('Q', os.read(fd, 8))[0]\n"
        "        except BlockingIOError: pass\n"
        "        if ticks > (time.monotonic() - start) * 10: os._exit(1)\n"
        "    os._exit(0)")
    job("children = [os.fork() or watch(interval) for interval in (0, 10**8)]")
    restored(job, "[os.waitpid(child, 0)[1] for child in children]", [0, 0])


def test_mapped_tmpfile(job):
    """A mapped O_TMPFILE file of a tmpfs can still get its name after a migration."""
    name = f"linked.{os.getpid()}"
    job("import mmap; d = os.open('/dev/shm', 0)")
    job("t = os.open('/dev/shm', os.O_TMPFILE | os.O_RDWR)")
    job("os.ftruncate(t, 2); m = mmap.mmap(t, 2); m[0] = 65")
    job.move(AWAY)
    job("m[1] = 66")
    job.move(HOME)
    job(f"os.link(f'/proc/self/fd/{{t}}', '{name}', dst_dir_fd=d)")
    assert open("/dev/shm/" + name).read() == "AB"
    os.unlink("/dev/shm/" + name)


def test_closed_clients(job):
    """Clients have closed their connections before the job accepts them."""
    job("from socket import *")
    job("servers = [create_server(('127.0.0.1', 0)), create_server('server', family=AF_UNIX)]")
    peers = [("127.0.0.1",), ""]
    if os.path.exists("/proc/net/if_inet6"):
        job("servers += [create_server(('', 0), family=AF_INET6, dualstack_ipv6=True)]")
        peers += [("::ffff:127.0.0.1",)]
    job("def send(server, data):\n"
        "    name = server.getsockname()\n"
        "    c = socket(AF_UNIX if name == 'server' else AF_INET)\n"
        "    c.connect(name if name == 'server' else ('127.0.0.1', name[1])); c.sendall(data)\n"
        "    return c")
    job("def take(server):\n"
        "    c, peer = server.accept(); c.settimeout(9); data = c.makefile('rb').read()\n"
        "    return data[:2], len(data), peer[:1]")
    job("first = [send(server, b'open') for server in servers]")
    job("for c in first: c.shutdown(SHUT_WR)")
    job("for server in servers: send(server, b'').close(); send(server, b'ab' * 9999).close()")
    if sys.argv[1].endswith("away"):
        job.move(AWAY)
    restored(job, "[take(server) for server in servers for _ in range(3)]",
             [(*data, peer) for peer in peers
              for data in ((b"op", 4), (b"", 0), (b"ab", 19998))])


test_closed_clients_away = test_closed_clients


def test_stranger_has_left(job):
    """Another user cannot keep root's job from being saved."""
    job("from socket import *; server = socket(AF_UNIX); server.bind('\\0open'); server.listen()")
    knock = "import socket; socket.socket(socket.AF_UNIX).connect('\\0open')"
    subprocess.check_call([sys.executable, "-c", knock], user=4242, cwd="/")
    restored(job, "server.setblocking(False) or error_of(server.accept)", "EAGAIN")


def test_shared_unread(job):
    """A checkpoint cannot keep the data of a socket that the caller has too."""
    ours, other = socket.socketpair()
    other.send(b"unread")
    other.close()
    gpid = subprocess.check_output([sys.argv[2], "run", "-d", "sleep", "999"],
                                   pass_fds=[ours.fileno()], text=True).strip()
    said = job.ctl("checkpoint", gpid, "image")
    job.ctl("kill", "-s", "KILL", gpid)
    assert "unread data that it shares" in said, said


def test_mptcp(job):
    """Go makes its listeners with this protocol."""
    job("from socket import *")
    job("def serve(): s = socket(AF_INET, SOCK_STREAM, 262); s.listen(); return s")
    job("servers = [serve()]")
    job.move(AWAY)
    job("servers += [serve()]")
    job.is_on(AWAY)
    restored(job, "len([(create_connection(s.getsockname()), s.accept()) for s in servers])", 2)


def test_optional_ring(job):
    """The ring of libuv does not tie the job to its node. Any other program gets its ring."""
    job("import select; epoll = select.epoll()")
    job("def ring(size): return must(libc.syscall(425, size, ctypes.create_string_buffer(120)))")
    for node in HOME, AWAY:
        job.move(node)
        job("error_of(lambda: ring(256))", "ENOSYS")
        job.is_on(node)
    job("os.close(ring(128)); epoll.register(os.eventfd(0)); os.close(ring(256))")


def test_waiting_open(job):
    """As in .NET, a thread waits for a debugger to open a named pipe."""
    job("import threading; os.mkfifo('pipe'); got = []")
    job("thread = threading.Thread(target=lambda: got.append(open('pipe').read())); thread.start()")
    for node in AWAY, OTHER:
        job.move(node)
        time.sleep(3)
        job.is_on(node)
    with open("pipe", "w") as pipe:
        pipe.write("attached")
    job("thread.join() or got", ["attached"])


def test_common_opens(job):
    """What make, a JVM and Julia open does not bring the job home."""
    os.mkfifo("GMfifo1")
    tokens = os.open("GMfifo1", os.O_RDWR)
    os.write(tokens, b"+")
    job.move(AWAY)
    job("os.read(os.open('GMfifo1', os.O_RDONLY), 1)", b"+")
    job("open('/proc/net/fib_trie').read()", open("/proc/net/fib_trie").read())
    job("error_of(lambda: os.open('/proc/self/mem', os.O_RDWR | os.O_SYNC))", "EACCES")
    job.is_on(AWAY)
    job("os.closerange(3, 99); memory = os.open('/proc/self/mem', os.O_RDWR)")
    assert "changes a process" in job.ctl("checkpoint", "--kill", job.gpid, "image")


def test_jvm_counters(job):
    """Each new JVM opens the counters of the others, and jstat reads them."""
    os.mkdir("hsperfdata_user")
    job("import mmap; fd = os.open('hsperfdata_user/1', os.O_CREAT | os.O_RDWR, 0o600)")
    job("os.ftruncate(fd, 4096); counters = mmap.mmap(fd, 4096)")
    job.move(AWAY)
    job("counters[0] = 7")
    with open("hsperfdata_user/1", "rb", buffering=0) as reader:
        until = time.monotonic() + 30
        while os.pread(reader.fileno(), 1, 0) != b"\7":
            assert time.monotonic() < until
            time.sleep(.2)
        time.sleep(3)
    job("counters[0]", 7)
    job.is_on(AWAY)


def test_many_waiting_opens(job):
    """More threads wait for a named pipe than the deputy has."""
    job("import threading; os.mkfifo('pipe')")
    job.move(AWAY)
    job("threads = [threading.Thread(target=os.open, args=('pipe', 0)) for _ in range(70)]")
    job("for thread in threads: thread.start()")
    job("writer = threading.Thread(target=os.open, args=('pipe', os.O_WRONLY)); writer.start()")
    job("for thread in threads: thread.join()")


def test_signal_in_recall(job):
    """The timer expires while the job is on its way home, where the open would block."""
    job("import signal; os.mkfifo('pipe'); big = b'x' * (60 << 20)")
    job("def expire(*_): raise OSError(errno.ETIME, '')")
    job("import errno; signal.signal(signal.SIGALRM, expire)")
    job.move(AWAY)
    job("signal.setitimer(signal.ITIMER_REAL, .1) and error_of(lambda: open('pipe'))", "ETIME")


def test_busy_program(job):
    """A program at home keeps its memory map locked most of the time."""
    program = subprocess.Popen(["nice", "-n", "3", sys.executable, "-c", """
import mmap, threading, time
def fill():
    while 1: mmap.mmap(-1, 100 << 20, mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()
threading.Thread(target=fill).start(); print(flush=True)
while 1: mmap.mmap(-1, 4096).close(); time.sleep(.005)"""], stdout=subprocess.PIPE)
    try:
        program.stdout.readline()
        job.move(AWAY)
        job(f"all(open('/proc/{program.pid}/cmdline').read() for _ in range(15))", True)
        job(f"os.getpriority(os.PRIO_PROCESS, {program.pid})", os.nice(0) + 3)
        job(f"error_of(lambda: os.sched_getaffinity({program.pid}))", "EPERM")
    finally:
        program.kill()


def test_polled_input(job):
    """As in Node.js, the input does not block, and is in an epoll."""
    program = ("import os, select, time; e = select.epoll(); e.register(0)\n"
               "os.set_blocking(0, False); print(flush=True); e.poll()\n"
               "os._exit(1 if os.get_blocking(0) else 7)")
    run = subprocess.Popen([sys.argv[2], "run", sys.executable, "-c", program],
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    run.stdout.readline()
    (gpid,) = (p["gpid"] for p in json.loads(job.ctl("ps", "-j")) if p["gpid"] != job.gpid)
    assert "bytes=" in job.ctl("checkpoint", "--kill", gpid, "image")
    run.wait()
    assert subprocess.call([sys.argv[2], "restore", "image"], stdin=subprocess.DEVNULL) == 7


def test_not_again(job):
    """A checkpoint is refused for descriptors that its restore could not open."""
    job("import subprocess; child = subprocess.Popen(['sleep', '999'])")
    job("fd = os.open(f'/proc/{child.pid}/smaps_rollup', 0)")
    assert "private file of another" in job.ctl("checkpoint", "--kill", job.gpid, "image")
    job("os.close(fd); child.kill(); os.makedirs('a/b'); fd = os.open('a/b', 0); os.chmod('a', 0)")
    assert "open again" in job.ctl("checkpoint", "--kill", job.gpid, "image")
    job("os.chmod('a', 0o700)")


def test_large_pipe(job):
    """The administrator allows such a pipe."""
    job("import fcntl; ends = os.pipe(); fcntl.fcntl(ends[0], 1031, 4 << 20)")
    restored(job, "fcntl.fcntl(ends[0], 1032)", 4 << 20)


def test_socket_group(job):
    """Root's job has become a user who reaches a socket through a supplementary group."""
    server = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    server.bind(path := f"/tmp/group.{os.getpid()}")
    os.chown(path, 0, 4242)
    os.chmod(path, 0o660)
    job("from socket import *; os.chdir('/')")
    job("os.setgroups([4242]); os.setgid(4243); os.setuid(4243)")
    job.move(AWAY)
    job(f"socket(AF_UNIX, SOCK_DGRAM).sendto(b'x', '{path}')", 1)
    os.unlink(path)


def test_saved_objects(job):
    """The job could remove them on another node, and must not find them when it returns."""
    key = os.getpid()
    job(f"shm = must(libc.shmget({key}, 4096, 0o1600)); words = attach(shm); words[0] = 7")
    sem = job.value("(sem := must(libc.semget(0, 1, 0o600)))")
    others = int(job.ctl("run", "ipcmk", "-M", "4096").split()[-1])
    job(f"add(sem, 5); foreign = attach({others})")
    assert "to itself" in job.ctl("checkpoint", "--kill", job.gpid, "image")
    job(f"libc.shmdt(foreign), libc.shmctl({others}, IPC_RMID, 0)", (0, 0))
    assert "bytes=" in job.ctl("checkpoint", "--kill", job.gpid, "image")
    job.run.wait()
    assert libc.shmget(key, 0, 0) == -1 and f" {sem} " not in open("/proc/sysvipc/sem").read()
    job.run = subprocess.Popen([sys.argv[2], "restore", "image"], stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, text=True)
    job("words[0], libc.semctl(sem, 0, GETVAL)", (7, 5))
    job("libc.shmctl(shm, IPC_RMID, 0), libc.semctl(sem, 0, IPC_RMID)", (0, 0))


def test_undone(job):
    """SEM_UNDO keeps a job at home only while its exit would change the semaphore."""
    job("sem = must(libc.semget(0, 2, 0o600))")
    job("def change(n, by): must(libc.semop(sem, (ctypes.c_short * 3)(n, by, 0x1000), 1))")
    for number in 0, 1:
        job(f"change({number}, 1)")
        assert "to undo" in job.ctl("migrate", job.gpid, AWAY)
        job(f"change({number}, -1)")
        job.move(AWAY)
    job("libc.semctl(sem, 1, GETVAL), libc.semctl(sem, 0, IPC_RMID)", (0, 0))


def test_unused_queue(job):
    """A queue goes into a checkpoint while it is empty, and no other program has used it."""
    job("message = ctypes.pointer(ctypes.c_long(1))")
    shared = job.value("must(libc.msgget(0, 0o600))")
    libc.msgrcv(shared, None, 0, 0, 0o4000)
    assert "message queue" in job.ctl("checkpoint", job.gpid, "image")
    must(libc.msgctl(shared, 0, 0))
    unused = job.value("must(libc.msgget(0, 0o640))")
    job("used = must(libc.msgget(0, 0o600)); must(libc.msgsnd(used, message, 0, 0))")
    assert "message queue" in job.ctl("checkpoint", job.gpid, "image")
    job("libc.msgrcv(used, message, 0, 0, 0)", 0)
    for _ in range(2):
        said = job.ctl("checkpoint", "--kill", job.gpid, "image")
        assert "bytes=" in said, said
        job.run.wait()
        assert f" {unused} " not in open("/proc/sysvipc/msg").read()
        job.run = subprocess.Popen([sys.argv[2], "restore", "image"], stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, text=True)
        job("used > 0", True)
        assert "message queue" in job.ctl("migrate", job.gpid, AWAY)
        job("error_of(lambda: must(libc.msgrcv(used, message, 0, 0, 0o4000)))", "ENOMSG")
    assert [str(unused), "640"] in [line.split()[1:3] for line in open("/proc/sysvipc/msg")]
    job(f"libc.msgctl({unused}, IPC_RMID, 0), libc.msgctl(used, IPC_RMID, 0)", (0, 0))


def test_narrowed_sockets(job):
    """Connections through a device, and queues that exceed their present limits."""
    job("from socket import *")
    job("probe = socket(AF_INET6, SOCK_DGRAM); probe.connect(('fe80::99', 9, 0, 2))")
    job("local = create_server(probe.getsockname(), family=AF_INET6); a = socket(AF_INET6)")
    job("a.connect(local.getsockname()); b, _ = local.accept(); a.send(b'1')")
    job("bound = create_server(('10.77.0.1', 0))")
    job("bound.setsockopt(SOL_SOCKET, SO_BINDTODEVICE, b'eth0')")
    job("c = create_connection(bound.getsockname()); d, _ = bound.accept(); c.send(b'2')")
    job("full = create_server(('127.0.0.1', 0))")
    job("clients = [create_connection(full.getsockname()) for _ in range(4)]; full.listen(1)")
    job("u = socket(AF_INET, SOCK_DGRAM); u.bind(('127.0.0.1', 0))")
    job("for _ in range(100): u.sendto(b'x', u.getsockname())")
    job("u.setsockopt(SOL_SOCKET, SO_RCVBUF, 4096); u.settimeout(5)")
    restored(job, "b.recv(1) + d.recv(1), len([full.accept() for _ in clients]), "
             "len([u.recv(1) for _ in range(100)])", (b"12", 4, 100))


def test_append_cleared(job):
    """A removed file was opened for appending, and is mapped after F_SETFL."""
    job.move(AWAY)
    job("import fcntl, mmap; fd = os.open('.', os.O_TMPFILE | os.O_RDWR | os.O_APPEND)")
    job("os.write(fd, b'x'), fcntl.fcntl(fd, fcntl.F_SETFL, 0), mmap.mmap(fd, 0)[:]", (1, 0, b"x"))


def test_anonymous_numbers(job):
    """Node.js makes its output blocking again only if the pipe has the same number as before."""
    make = "[*os.pipe(), os.memfd_create('m'), *(s.detach() for s in socket.socketpair())]"
    job(f"fds = {make}")
    numbers = "[(os.fstat(fd).st_dev, os.fstat(fd).st_ino) for fd in fds]"
    for node in AWAY, OTHER, HOME:
        job(f"fds += {make}")
        expected = job.value(numbers)
        job.move(node)
        job(numbers, expected)
    assert len(set(expected)) == 16, expected
    assert f" {expected[-1][1]}\n" in open("/proc/net/unix").read()
    restored(job, numbers, expected)


FORKER = """import concurrent.futures, signal, subprocess
pool = concurrent.futures.ThreadPoolExecutor(1)
def in_thread(call, *args): return pool.submit(call, *args).result()
def fork(death=0):
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD})
    return subprocess.Popen(['cat'], stdin=subprocess.PIPE, preexec_fn=lambda: libc.prctl(1, death))
def hears_end(child):
    child.stdin.close()
    return signal.sigtimedwait({signal.SIGCHLD}, 30).si_pid == child.pid"""


def test_thread_awaits_child(job):
    """A child stays with the thread that has forked it. The main thread would discard SIGCHLD."""
    job(FORKER)
    job("a, b, doomed = in_thread(fork), in_thread(fork), in_thread(fork, 9)")
    job.move(AWAY, OTHER, HOME, AWAY)
    job("in_thread(hears_end, a)", True)
    job("in_thread(os.waitpid, a.pid, 0x20000000)[1]", 0)       # __WNOTHREAD
    restored(job, "in_thread(hears_end, b), doomed.poll(), pool.shutdown(), doomed.wait(30)",
             (True, None, None, -9))


def test_other_users_thread(job):
    """The thread exists before its process gets its own ids."""
    job(FORKER)
    job("""ask, answer = os.pipe(), os.pipe()
if not os.fork():
    os.setresgid(7, 7, 7); os.setresuid(7, 7, 7)
    child = in_thread(fork)
    os.write(answer[1], b'1'); os.read(ask[0], 1)
    os.write(answer[1], repr((in_thread(os.getresuid), in_thread(hears_end, child))).encode())
    os._exit(0)
os.read(answer[0], 1)""")
    job.move(AWAY, HOME)
    job("os.write(ask[1], b'1') and os.read(answer[0], 99)", b"((7, 7, 7), True)")


def test_confined_forker(job):
    """Such a thread cannot be created before the others."""
    job(FORKER)
    job("""allow = ctypes.create_string_buffer(struct.pack('HBBI', 6, 0, 0, 0x7fff0000))
in_thread(libc.prctl, 38, 1, 0, 0, 0)
must(in_thread(libc.prctl, 22, 2, struct.pack('HP', 1, ctypes.addressof(allow))))
child = in_thread(fork)""")
    assert "parent thread with a seccomp filter" in job.ctl("migrate", job.gpid, AWAY)
    job("in_thread(hears_end, child), child.wait()", (True, 0))
    job.move(AWAY)


def test_forged_forker(job):
    """An image names a parent thread that it does not describe. That one would stay privileged."""
    job(FORKER)
    job("child = in_thread(fork)")
    job.ctl("checkpoint", "--kill", job.gpid, "image")
    job.run.wait()
    editor = os.path.join(os.path.dirname(__file__), "../hostile_image.py")
    subprocess.check_call([sys.executable, editor, "image", "forged", "forker"])
    said = job.ctl("restore", "forged")
    assert "thread 77 as a parent" in said, said


def test_saved_mounts(job):
    """GLib keeps this file open. On a remote host, the deputy has opened it."""
    job.move(AWAY)
    job("fd = os.open('/proc/self/mountinfo', 0)")
    job.move(HOME, AWAY)
    restored(job, "b' /proc ' in os.pread(fd, 1 << 16, 0)", True)


def test_ptracer(job):
    """Under Yama, a process can read the memory of a sibling only if that has allowed it."""
    job("""def child(tracer):
    pid = os.fork()
    while not pid: libc.prctl(0x59616d61, ctypes.c_long(tracer)); os.write(w, b'.'); libc.pause()
    return os.read(r, 1) and pid""")
    job("""def reads(pid):
    if not os.fork(): os._exit(libc.open(b'/proc/%d/mem' % pid, 0) >= 0)
    return os.wait()[1] >> 8""")
    job("r, w = os.pipe(); children = child(-1), child(os.getpid()), child(0)")
    for node in HOME, AWAY, OTHER, HOME:
        job.move(node)
        job(f"[reads(pid) for pid in children]  # on {node}", [1, 1, 0])
    job("for pid in children: os.kill(pid, 9)")


run_test(globals()["test_" + sys.argv[1]])
