# SPDX-License-Identifier: GPL-2.0
"""Make calls that a freeze would cut short, and check their counts: whole_calls.py TEST STOP"""
import os
import select
import signal
import socket as so
import struct
import sys
import tempfile
import threading
import time
import tty

DATA = bytes(range(251)) * 2400
PIECES = [DATA[:10], b"", DATA[10:300000], DATA[300000:]]
results, finishers, threads = {}, [], []


def until(condition):
    while not condition():
        time.sleep(0.1)


def await_stop():
    print("ready", flush=True)
    until(lambda: os.path.exists(sys.argv[2]))


def spawn(name, call):
    threads.append(threading.Thread(target=lambda: results.update({name: call()}), daemon=True))
    threads[-1].start()


def drain(fd):
    got = b""
    while len(got) < len(DATA) and select.select([fd], [], [], 20)[0]:
        got += os.read(fd, 1 << 16)
    return got


def sends(name, ends, call):
    reader, writer = (end if isinstance(end, int) else end.fileno() for end in ends)
    spawn(name, lambda: call(ends[1]) == len(DATA))
    until(lambda: select.select([reader], [writer], [], 0)[:2] == ([reader], []))
    finishers.append(lambda: results.update({name + " data": ends and drain(reader) == DATA}))


def receives(name, ends, call):
    ends[1].sendall(DATA[:100])
    spawn(name, lambda: call(ends[0]) == DATA[:999])
    until(lambda: not select.select([ends[0]], [], [], 0)[0])
    finishers.append(lambda: ends[1].sendall(DATA[100:999]))


def tcp():
    with so.socket() as server:
        server.setsockopt(so.SOL_SOCKET, so.SO_RCVBUF, 30000)
        server.bind(("127.0.0.1", 0))
        server.listen()
        client = so.create_connection(server.getsockname())
        client.setsockopt(so.SOL_SOCKET, so.SO_SNDBUF, 30000)
        return server.accept()[0], client


def terminal():
    ends = os.openpty()
    tty.setraw(ends[1])
    return ends


def source():
    file = tempfile.TemporaryFile(buffering=0)
    file.write(DATA)
    return file


def scattered(s):
    parts = bytearray(40), bytearray(959)
    count = s.recvmsg_into(parts, 0, so.MSG_WAITALL)[0]
    return b"".join(parts)[:count]


def blocked():
    file = source()
    sends("write", os.pipe(), lambda fd: os.write(fd, DATA))
    sends("writev", os.pipe(), lambda fd: os.writev(fd, PIECES))
    sends("terminal", terminal(), lambda fd: os.write(fd, DATA))
    for kind, make in ("unix", so.socketpair), ("tcp", tcp):
        sends(kind + " send", make(), lambda s: s.send(DATA))
        sends(kind + " sendmsg", make(), lambda s: s.sendmsg(PIECES))
        sends(kind + " sendfile", make(),
              lambda s: os.sendfile(s.fileno(), file.fileno(), 0, len(DATA)))
        receives(kind + " recv", make(), lambda s: s.recv(999, so.MSG_WAITALL))
        receives(kind + " recvmsg", make(), scattered)
    await_stop()
    for finish in finishers:
        finish()
    for thread in threads:
        thread.join()


def peeks():
    reader, writer = tcp()
    writer.sendall(DATA[:100])
    await_stop()
    spawn("peek", lambda: reader.recv(999, so.MSG_PEEK | so.MSG_WAITALL) == DATA[:999])
    threads[0].join(2)
    writer.sendall(DATA[100:999])
    threads[0].join()


def outside():
    """Descriptor 3 is a pipe that another program reads."""
    spawn("write", lambda: os.write(3, DATA) == len(DATA))
    until(lambda: not select.select([], [3], [], 0)[1])
    await_stop()
    threads[0].join()


def busy():
    size = 8 << 20
    zero, random = os.open("/dev/zero", os.O_RDONLY), os.open("/dev/urandom", os.O_RDONLY)
    buffer, file, copy = bytearray(size), source(), source()
    file.write(buffer)

    def repeat(call):
        while not os.path.exists(sys.argv[2]):
            if call() != size:
                return False
        return True

    spawn("zero", lambda: repeat(lambda: os.readv(zero, [buffer])))
    spawn("urandom", lambda: repeat(lambda: len(os.read(random, size))))
    spawn("getrandom", lambda: repeat(lambda: len(os.getrandom(size))))
    spawn("copy", lambda: repeat(
        lambda: os.copy_file_range(file.fileno(), copy.fileno(), size, 0, 0)))
    await_stop()
    for thread in threads:
        thread.join()


def handler():
    """A handler ends the call with what it has written, as at home."""
    signal.signal(signal.SIGUSR1, lambda *_: None)
    reader, writer = os.pipe()
    spawn("ready", lambda: until(lambda: not select.select([], [writer], [], 0)[1]) or
          not print("ready", flush=True))
    count = os.write(writer, DATA)
    results["count"] = os.read(reader, len(DATA)) == DATA[:count]


def timeout():
    a, b = so.socketpair()
    a.setsockopt(so.SOL_SOCKET, so.SO_RCVTIMEO, struct.pack("ll", 8, 0))
    print("ready", flush=True)
    begin = time.monotonic()
    try:
        a.recv(1)
    except BlockingIOError:
        results["not early"] = time.monotonic() - begin > 7.9


def spawned():
    """The children of posix_spawn(3) share this memory until they execute their program."""
    def cat(path):
        actions = [(os.POSIX_SPAWN_OPEN, 0, path, os.O_RDONLY, 0), (os.POSIX_SPAWN_DUP2, writer, 1)]
        return os.waitpid(os.posix_spawn("/bin/cat", ["cat"], {}, file_actions=actions), 0)[1] == 0

    reader, writer = os.pipe()
    os.chdir(sys.argv[3])
    await_stop()
    results["pipe"] = cat("fifo") and os.read(reader, 99) == b"through\n"
    results["network"] = cat("/proc/net/dev") and b"Inter-" in os.read(reader, 9999)
    try:
        results["missing"] = cat("/proc/net/none") and False
    except FileNotFoundError:
        pass


globals()[sys.argv[1]]()
wrong = [name for name, right in results.items() if not right]
print("FAIL" if wrong or not results else "PASS", *wrong)
