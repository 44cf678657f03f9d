#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Tests of a job's unix sockets, named pipes, inotify and System V IPC. Runs at its home.

    ipc.py TEST CONTINUUMCTL NODE OTHER_NODE [ARGUMENT]

This program stays outside the job, and plays the other programs of the home node. The job is an
interpreter that executes the statements that it is sent, with the same helpers.
"""

import ctypes
import errno
import itertools
import json
import os
import select
import shutil
import socket
import struct
import subprocess
import sys
import tempfile

libc = ctypes.CDLL(None, use_errno=True)
libc.shmat.restype = ctypes.c_void_p
IPC_CREAT, IPC_RMID, GETVAL, SETVAL, IN_CREATE = 0o1000, 0, 12, 16, 0x100
HOME = socket.gethostname()


def must(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def unix(kind=socket.SOCK_STREAM):
    return socket.socket(socket.AF_UNIX, kind)


def bound(name, kind=socket.SOCK_STREAM):
    s = unix(kind)
    s.bind(name)
    if kind != socket.SOCK_DGRAM:
        s.listen()
    return s


def connected(name, kind=socket.SOCK_STREAM):
    s = unix(kind)
    s.connect(name)
    return s


def send_text_in_pipe(s, text):
    r, w = os.pipe()
    os.write(w, text)
    socket.send_fds(s, [b"x"], [r])
    os.close(r)
    os.close(w)


def receive_text_in_pipe(s):
    with open(socket.recv_fds(s, 1, 1)[1][0], "rb") as f:
        return f.read()


def ask_for_senders(s):
    s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)


def sender(s):
    return struct.unpack("3i", s.recvmsg(1, 64)[1][0][2])


def peer(s):
    return struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return errno.errorcode[e.errno]
    return None


def attach(segment):
    return (ctypes.c_int * 1024).from_address(libc.shmat(segment, None, 0))


def add(semaphores, n):
    must(libc.semop(semaphores, struct.pack("Hhh", 0, n, 0), 1))


def interpret():
    print("ready", flush=True)
    for line in sys.stdin:
        try:
            code = compile(json.loads(line), "job", "eval")
        except SyntaxError:
            code = compile(json.loads(line), "job", "exec")
        print(repr(eval(code, globals())), flush=True)


class Job:
    def __init__(self):
        self.run = subprocess.Popen([CTL, "run", sys.executable, __file__, "job"],
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.run.stdout.readline() == "ready\n"
        (self.gpid,) = (p["gpid"] for p in json.loads(self.ctl("ps", "-j")))

    @staticmethod
    def ctl(*args):
        return subprocess.run([CTL, *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True).stdout

    def begin(self, code):
        print(json.dumps(code), file=self.run.stdin, flush=True)

    def result(self):
        return self.run.stdout.readline().strip()

    def __call__(self, code, expected=None):
        self.begin(code)
        got = self.result()
        assert got == repr(expected), f"{code}: {got}, expected {expected!r}"

    def value(self, code):
        self.begin(code)
        return eval(self.result())

    def move(self, *nodes):
        for node in nodes:
            if self.host() != node:
                said = self.ctl("migrate", self.gpid, node)
                assert "downtime_us" in said, said

    def host(self):
        return json.loads(self.ctl("ps", "-j", self.gpid))[0]["host"]

    def is_on(self, node):
        assert self.host() == node, f"it is on {self.host()}, not on {node}"

    def explains(self, words):
        said = self.ctl("explain", self.gpid)
        assert words in said, said

    def end(self, status=0):
        self.run.stdin.close()
        assert self.run.wait() == status


def test_names(job):
    """Sockets that are bound and connected abroad are home's, and keep the job nowhere."""
    log, service = bound("log", socket.SOCK_DGRAM), bound("service")
    job.move(AWAY)
    job("os.umask(0o027); assert not os.path.exists('door')")
    job("doors = [bound(os.path.abspath('door')), bound('\\0' + os.getcwd())]")
    job("os.stat('door').st_mode", 0o140750)
    job("own = [(connected(d.getsockname()), d.accept()[0]) for d in doors]")
    job("[a.send(b'own') for a, b in own]", [3, 3])
    job("unix(socket.SOCK_DGRAM).sendto(b'logged', 'log')", 6)
    job("client = connected('service'); client.send(b'query')")
    job("error_of(connected, 'missing')", "ENOENT")
    job("error_of(bound, os.path.abspath('service'))", "EADDRINUSE")
    job.is_on(AWAY)
    served = service.accept()[0]
    assert (log.recv(9), served.recv(9)) == (b"logged", b"query")
    for node in OTHER, HOME, AWAY:
        job.move(node)
        for i, name in enumerate(["door", "\0" + os.getcwd()]):
            with connected(name) as visitor:
                job(f"doors[{i}].accept()[0].send(b'welcome')", 7)
                assert visitor.recv(9) == b"welcome"
        served.send(b"row")
        job("client.recv(9)", b"row")
        job.is_on(node)
    job("[b.recv(9) for a, b in own]", [b"own", b"own"])
    job("[a.getpeername() == b.getsockname() == d.getsockname() "
        "for (a, b), d in zip(own, doors)]", [True, True])
    job("{peer(s)[0] for ends in own for s in ends} == {os.getpid()}", True)
    job("socket.socketpair(type=socket.SOCK_DGRAM)[0].sendto(b'paired', 'log')", 6)
    assert log.recv(9) == b"paired"


def test_descriptors(job):
    """Descriptors and relative names bring the job home. Its own connection then moves with it."""
    service = bound("service")
    job.move(AWAY)
    job("door = bound('door')")
    job.is_on(HOME)
    job.explains("relative name")
    job.move(AWAY)
    job("a = connected('door'); b = door.accept()[0]; send_text_in_pipe(a, b'one')")
    job.move(OTHER)
    job("receive_text_in_pipe(b), b.getsockname()", (b"one", "door"))
    job("send_text_in_pipe(b, b'two') or receive_text_in_pipe(a)", b"two")
    job("client = connected('service')")
    job.is_on(OTHER)
    served = service.accept()[0]
    send_text_in_pipe(served, b"three")
    job("receive_text_in_pipe(client)", b"three")
    job.move(AWAY)
    job("peer(client)[1:]", (os.getuid(), os.getgid()))
    job.move(AWAY)
    job("a.send(b'last'); b.send(b'unread'); a.close()")
    job.move(OTHER, HOME)
    job("b.recv(9), error_of(b.recv, 9), b.recv(9)", (b"last", "ECONNRESET", b""))


def test_credentials(job):
    """SO_PASSCRED and SO_PEERCRED name the member, also for data that is queued during a move."""
    job("door = bound(os.path.abspath('door')); ask_for_senders(door); r, w = os.pipe()")
    job("child = os.fork()\nif not child:\n c = connected('door'); c.send(b'x')\n"
        " os.read(r, 1); c.send(b'y'); os.read(r, 1); os._exit(0)")
    job("end = door.accept()[0]; end.recv(1, socket.MSG_PEEK)")
    child = (job.value("child"), os.getuid(), os.getgid())
    job.move(AWAY)
    job("sender(end), peer(end)", (child, child))
    job("os.write(w, b'.') and sender(end)", child)
    job.is_on(AWAY)
    job("own = connected('door'); own.send(b'z')")
    job("sender(door.accept()[0])[0] == peer(own)[0] == os.getpid()", True)
    job("os.write(w, b'.') and os.waitpid(child, 0)[1]", 0)


def test_fifo(job):
    """A named pipe that is opened abroad is home's."""
    job.move(AWAY)
    job("os.mkfifo('fifo')")
    job.begin("f = open('fifo', 'rb', 0)")
    with open("fifo", "wb", 0) as f:
        assert job.result() == "None"
        job.explains("opens a named pipe")
        job.move(AWAY, OTHER)
        f.write(b"data")
    job("f.read()", b"data")


def test_inotify(job):
    """A watch that is added abroad sees changes at home, and the job's own."""
    job.move(AWAY)
    job("fd = must(libc.inotify_init())")
    for wd, name in enumerate(["a", "b"], 1):
        os.mkdir(name)
        job(f"must(libc.inotify_add_watch(fd, b'{name}', IN_CREATE))", wd)
        job.move(AWAY, OTHER)
        os.mkdir(name + "/home")
        job(f"os.mkdir('{name}/job')")
        for made in b"home", b"job":
            job("os.read(fd, 32)",
                struct.pack("4I16s", wd, IN_CREATE | 1 << 30, 0, 16, made))
        job.is_on(OTHER)


def test_sysv(job):
    """The job's own objects move with it, until a program at home uses them too."""
    key = os.getpid() + 0x43540000
    job.move(AWAY)
    job(f"shm = must(libc.shmget({key}, 4096, IPC_CREAT | 0o600)); words = attach(shm)")
    job(f"sem = must(libc.semget({key}, 1, IPC_CREAT | 0o600)); add(sem, 1); words[0] = 1")
    shm, sem = job.value("shm, sem")
    job.move(AWAY)
    job(f"libc.shmget({key}, 0, 0), libc.semget({key}, 0, 0)", (shm, sem))
    job("words[0] = 0; words[1] = 2; add(sem, 2)")
    job.is_on(AWAY)
    job.move(OTHER)
    listed = subprocess.check_output(["ipcs", "-m", "-i", str(shm)], text=True)
    assert "nattch=1" in listed.split(), listed
    job.is_on(OTHER)
    assert (libc.shmget(key, 0, 0), libc.semget(key, 0, 0)) == (shm, sem)
    words = attach(shm)
    assert (words[:2], libc.semctl(sem, 0, GETVAL)) == ([0, 2], 3)
    words[2] = 7
    job("words[2]", 7)
    job.explains("stop: uses the node's System V")
    assert libc.shmdt(words) == libc.shmctl(shm, IPC_RMID, 0) == libc.semctl(sem, 0, IPC_RMID) == 0

    queue = must(libc.msgget(key, IPC_CREAT | 0o600))
    must(libc.msgsnd(queue, struct.pack("q4s", 1, b"mail"), 4, 0))
    job("libc.shmdt(words)", 0)
    job.move(AWAY)
    job("got = ctypes.create_string_buffer(12)")
    job(f"libc.msgrcv(libc.msgget({key}, 0), got, 4, 0, 0), got.raw[8:]", (4, b"mail"))
    job.explains("stop: uses the node's System V message queue")
    must(libc.msgctl(queue, IPC_RMID, 0))

    job("sem = must(libc.semget(0, 1, 0o600)); add(sem, 1)")
    sem = job.value("sem")
    job.move(AWAY)
    job("add(sem, 4)")
    job.end()
    assert libc.semctl(sem, 0, GETVAL) == 5 and libc.semctl(sem, 0, IPC_RMID) == 0


def always_moving(job, command, expected):
    """The job is moved before it starts the command, and then again and again."""
    moves = 0
    job.move(AWAY)
    job.begin(f"sorted(subprocess.check_output({command!r}, text=True).splitlines())")
    for node in itertools.cycle([OTHER, HOME, AWAY]):
        if select.select([job.run.stdout], [], [], 1)[0]:
            break
        said = job.ctl("migrate", job.gpid, node)
        print(said, end="")
        moves += "downtime_us" in said
    got = job.result()
    assert got == repr(expected) and moves >= 3, f"{got} after {moves} moves"


def test_multiprocessing(job):
    workers = os.path.join(os.path.dirname(__file__), "workers.py")
    always_moving(job, [sys.executable, workers, ARGUMENTS[0]], ["285 285 285"])


def test_mpi(job):
    always_moving(job, ["mpirun", "--oversubscribe", "-n", "2", ARGUMENTS[0]], ["0: 300", "1: 300"])


def test_stranded(job):
    """A call that needs home fails if the job cannot go there."""
    job.move(AWAY)
    job("unmovable = open('/proc/self/oom_score_adj', 'w')")
    job("error_of(lambda: must(libc.msgget(0, 0o600)))", "EREMOTE")
    job.end(135)


def test_delayed(job):
    """A call that needs home waits while another member is in the way."""
    job.move(AWAY)
    job("other = subprocess.Popen('exec 3>/proc/self/oom_score_adj; echo; sleep 6', shell=True,"
        " stdout=subprocess.PIPE); other.stdout.readline()")
    job("libc.msgctl(must(libc.msgget(0, 0o600)), 0, None)", 0)


def run_test(test):
    directory = tempfile.mkdtemp()
    os.chdir(directory)
    job = Job()
    test(job)
    if job.run.returncode is None:
        job.end()
    shutil.rmtree(directory)


if sys.argv[1] == "job":
    interpret()
else:
    CTL, AWAY, OTHER, *ARGUMENTS = sys.argv[2:]
    if __name__ == "__main__":
        run_test(globals()["test_" + sys.argv[1]])
