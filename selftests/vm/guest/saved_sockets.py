#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""Sockets for a checkpoint.

saved_sockets.py job DIR STOP    makes them, prints "ready", and verifies them once STOP exists.
                                 STOP has the word "same", "restored" or "elsewhere".
saved_sockets.py outside DIR     is the process outside the job that it is connected to
"""
import errno
import os
import select
import socket as so
import struct
import sys
import time
from socket import AF_INET, AF_INET6, AF_UNIX, SOCK_DGRAM, SOCK_SEQPACKET, SOL_SOCKET

PATTERN = bytes(range(251)) * 1024
OPTIONS = [(SOL_SOCKET, name) for name in (
    so.SO_TYPE, so.SO_ACCEPTCONN, so.SO_REUSEADDR, so.SO_REUSEPORT, so.SO_KEEPALIVE,
    so.SO_BROADCAST, so.SO_LINGER, so.SO_RCVTIMEO, so.SO_PRIORITY, so.SO_RCVLOWAT)]
OPTIONS += [(so.IPPROTO_TCP, so.TCP_NODELAY), (so.IPPROTO_TCP, so.TCP_KEEPIDLE),
            (so.IPPROTO_IP, so.IP_TOS), (so.IPPROTO_IP, so.IP_TTL)]
GROUP = so.inet_aton("239.1.2.3") + so.inet_aton("127.0.0.1")
watched = []


def equal(got, wanted):
    assert got == wanted, f"{got!r:.300} is not {wanted!r:.300}"


def attempt(call, *arguments):
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def look(s):
    return [attempt(s.getsockname), attempt(s.getpeername),
            *(attempt(s.getsockopt, level, name, 16) for level, name in OPTIONS)]


def watch(*sockets):
    watched.extend((s, look(s)) for s in sockets)


def bound(name, family=AF_INET, kind=so.SOCK_STREAM):
    s = so.socket(family, kind)
    s.bind(name)
    return s


def listener(*arguments):
    s = bound(*arguments)
    s.listen(7)
    return s


def client(name, family=AF_INET, kind=so.SOCK_STREAM):
    s = so.socket(family, kind)
    s.connect(name)
    return s


def fill(s):
    """Send until the buffers are full. Return the number of bytes."""
    sent = 0
    while select.select([], [s], [], 0.3)[1]:
        sent += s.send(PATTERN[sent % 251:], so.MSG_DONTWAIT)
    return sent


def drain(s, count):
    got = 0
    while got < count:
        data = s.recv(min(100000, count - got))
        assert data and data == PATTERN[got % 251:][:len(data)], f"wrong at {got} of {count}"
        got += len(data)


def talk(a, b):
    for one, other in (a, b), (b, a):
        one.sendall(b"ping")
        equal(other.recv(4), b"ping")


# Each of these makes sockets, yields, and verifies them with the word from STOP.

def unconnected():
    fresh, idle = so.socket(), bound(("127.0.0.1", 0))
    fresh.setsockopt(so.IPPROTO_TCP, so.TCP_NODELAY, 1)
    fresh.setsockopt(so.IPPROTO_IP, so.IP_TOS, 32)
    fresh.setsockopt(SOL_SOCKET, so.SO_RCVBUF, 20000)
    only6 = so.socket(AF_INET6)
    only6.setsockopt(so.IPPROTO_IPV6, so.IPV6_V6ONLY, 1)
    only6.setsockopt(SOL_SOCKET, so.SO_REUSEPORT, 1)
    only6.bind(("::", 0))
    only6.listen()
    local = so.socket(AF_UNIX)
    watch(fresh, idle, only6, local)
    yield
    equal(fresh.getsockopt(SOL_SOCKET, so.SO_RCVBUF), 40000)
    equal(attempt(client, ("127.0.0.1", only6.getsockname()[1])), "ECONNREFUSED")
    talk(client(("::1", only6.getsockname()[1]), AF_INET6), only6.accept()[0])
    idle.listen()
    fresh.connect(idle.getsockname())
    talk(fresh, idle.accept()[0])


def connections():
    server = listener(("::", 0), AF_INET6)
    port = server.getsockname()[1]
    a, b = client(("127.0.0.1", port)), server.accept()[0]
    a.setsockopt(SOL_SOCKET, so.SO_KEEPALIVE, 1)
    a.setsockopt(so.IPPROTO_TCP, so.TCP_KEEPIDLE, 77)
    b.setsockopt(SOL_SOCKET, so.SO_RCVTIMEO, struct.pack("ll", 50, 0))
    b.setsockopt(SOL_SOCKET, so.SO_RCVLOWAT, 1 << 30)    # makes the buffer grow
    b.setsockopt(SOL_SOCKET, so.SO_RCVLOWAT, 1)
    a.sendall(b"skip")
    equal(b.recv(4), b"skip")
    full = fill(a)
    b.sendall(b"back")
    half, its_peer = client(("::1", port), AF_INET6), server.accept()[0]
    half.sendall(b"request")
    half.shutdown(so.SHUT_WR)
    gone, left = client(("127.0.0.1", port)), server.accept()[0]
    unsent = fill(gone)
    gone.close()
    quiet = client(("127.0.0.1", port)), server.accept()[0]
    waiting = [so.socket(), so.socket()]
    for s, word in zip(reversed(waiting), (b"first", b"other")):
        s.connect(("127.0.0.1", port))
        s.sendall(word)
    watch(server, a, b, half, its_peer, left, *quiet, *waiting)
    print("queued", full, unsent)
    yield
    drain(b, full)
    equal(a.recv(9), b"back")
    talk(a, b)
    talk(*quiet)
    equal((its_peer.recv(9), its_peer.recv(9)), (b"request", b""))
    equal(attempt(half.send, b"more"), "EPIPE")
    its_peer.sendall(b"reply")
    equal(half.recv(9), b"reply")
    drain(left, unsent)
    equal(left.recv(9), b"")
    for s, word in zip(reversed(waiting), (b"first", b"other")):
        accepted = server.accept()[0]
        equal(accepted.recv(9), word)
        talk(s, accepted)
    talk(client(("127.0.0.1", port)), server.accept()[0])


def datagrams():
    a, b = bound(("", 0), AF_INET, SOCK_DGRAM), bound(("::1", 0), AF_INET6, SOCK_DGRAM)
    a.setsockopt(SOL_SOCKET, so.SO_BROADCAST, 1)
    a.setsockopt(so.IPPROTO_IP, so.IP_MULTICAST_TTL, 9)
    a.setsockopt(so.IPPROTO_IP, so.IP_ADD_MEMBERSHIP, GROUP)
    to_a = client(("127.0.0.1", a.getsockname()[1]), AF_INET, SOCK_DGRAM)
    messages = [b"read", b"one", b"", PATTERN[:60000]]
    for message in messages:
        to_a.send(message)
    equal(a.recv(9), messages.pop(0))
    with so.socket(AF_INET6, SOCK_DGRAM) as closed:
        closed.sendto(b"six", b.getsockname())
        port = closed.getsockname()[1]
    fresh = so.socket(AF_INET, SOCK_DGRAM)
    watch(a, b, to_a, fresh)
    yield
    to_a.send(b"new")
    for message in messages + [b"new"]:
        equal(a.recvfrom(70000), (message, to_a.getsockname()))
    equal(b.recvfrom(9), (b"six", ("::1", port, 0, 0)))
    equal(a.getsockopt(so.IPPROTO_IP, so.IP_MULTICAST_TTL), 9)
    a.setsockopt(so.IPPROTO_IP, so.IP_DROP_MEMBERSHIP, GROUP)


def own_address():
    server = listener((so.gethostbyname(so.gethostname()), 0))
    name = server.getsockname()
    a, b = client(name), server.accept()[0]
    a.sendall(b"data")
    word = yield
    equal(server.getsockname()[1], name[1])
    equal(server.getsockname()[0] == name[0], word != "elsewhere")
    equal(b.recv(9), b"data")
    talk(a, b)
    talk(client(server.getsockname()), server.accept()[0])


def unix():
    os.mkdir(f"{directory}/own")
    path = f"{directory}/own/listener"
    server = listener(path, AF_UNIX)
    a, b = client(path, AF_UNIX), server.accept()[0]
    a.sendall(b"skip")
    full = fill(a)
    equal(b.recv(4), b"skip")
    a.shutdown(so.SHUT_WR)
    waiting = client(path, AF_UNIX)
    waiting.sendall(b"early")
    packets = listener(f"\0{path}", AF_UNIX, SOCK_SEQPACKET)
    c, d = client(f"\0{path}", AF_UNIX, SOCK_SEQPACKET), packets.accept()[0]
    box, sender = (bound(f"{path}.{i}", AF_UNIX, SOCK_DGRAM) for i in (1, 2))
    sender.connect(box.getsockname())
    for s in c, c, sender:
        s.send(b"message")
    watch(server, a, b, waiting, packets, c, d, box, sender)
    yield
    drain(b, full)
    equal(b.recv(9), b"")
    accepted = server.accept()[0]
    equal(accepted.recv(9), b"early")
    talk(waiting, accepted)
    talk(client(path, AF_UNIX), server.accept()[0])
    equal((d.recv(99), d.recv(99)), (b"message", b"message"))
    sender.send(b"new")
    equal((box.recvfrom(9), box.recv(9)), ((b"message", sender.getsockname()), b"new"))


def to_outside():
    with open(f"{directory}/port") as file:
        streams = client(("127.0.0.1", int(file.read()))), client(f"{directory}/stream", AF_UNIX)
    log = client(f"{directory}/log", AF_UNIX, SOCK_DGRAM)
    for s in streams:
        select.select([s], [], [])
    word = yield
    for s in streams:
        equal(s.recv(9), b"hello")
        if word == "same":
            s.sendall(b"echo")
            equal(s.recv(9), b"echo")
        else:
            equal((attempt(s.recv, 9), attempt(s.send, b"more")), ("ECONNRESET", "EPIPE"))
    equal(attempt(log.send, b"line"), "ECONNREFUSED" if word == "elsewhere" else 4)


def job(stop):
    parts = [unconnected(), connections(), datagrams(), own_address(), unix(), to_outside()]
    for part in parts:
        next(part)
    print("ready", flush=True)
    while not os.path.exists(stop):
        time.sleep(0.3)
    with open(stop) as file:
        word = file.read().strip()
    for s, before in watched:
        equal([(s, now, old) for now, old in zip(look(s), before) if now != old], [])
    for part in parts:
        try:
            part.send(word)
        except StopIteration:
            pass
    print("PASS")


def outside():
    servers = [listener(("127.0.0.1", 0)), listener(f"{directory}/stream", AF_UNIX)]
    sockets = [bound(f"{directory}/log", AF_UNIX, SOCK_DGRAM), *servers]
    with open(f"{directory}/port", "w") as file:
        print(servers[0].getsockname()[1], file=file)
    while os.path.exists(directory):
        for s in select.select(sockets, [], [], 1)[0]:
            if s in servers:
                sockets.append(s.accept()[0])
                sockets[-1].sendall(b"hello")
            elif attempt(s.recv, 9) == b"echo":
                s.sendall(b"echo")
            else:
                sockets.remove(s)
                servers.append(s)      # keeps it open


directory = sys.argv[2]
if sys.argv[1] == "job":
    job(sys.argv[3])
else:
    outside()
