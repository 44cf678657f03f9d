#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""idioms.py STOP: once STOP.go exists, run common patterns of sockets and threads.

Prints PASS if they all behave as they do on the home node.
"""
import os
import signal
import socket
import sys
import threading
import time

MANY = 300
failed = []


def await_file(name):
    while not os.path.exists(name):
        time.sleep(.1)


def udp():
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.bind(("127.0.0.1", 0))
    return s


def in_thread(what, *args):
    def run():
        try:
            what(*args)
        except Exception as e:  # otherwise the thread would only print it
            failed.append(f"{what.__name__}: {e!r}")
    t = threading.Thread(target=run, daemon=True)
    t.start()
    return t


def end(name, threads):
    for t in threads:
        t.join(60)
    if any(t.is_alive() for t in threads):
        failed.append(f"{name}: {sum(t.is_alive() for t in threads)} threads wait still")
    print(name, flush=True)


def receive(s, want):
    got = s.recv(100)
    assert got == want, got


def signals_wake_receivers():
    """A process-directed signal may reach any thread. Blocked calls must keep waiting."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    sockets = [udp() for _ in range(4)]
    threads = [in_thread(receive, s, b"late") for s in sockets]
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    signal.setitimer(signal.ITIMER_REAL, .02, .02)
    time.sleep(4)
    signal.setitimer(signal.ITIMER_REAL, 0)
    for s in sockets:
        s.sendto(b"late", s.getsockname())
    end("signals", threads)


def shutdown_wakes():
    s = udp()
    t = in_thread(receive, s, b"")
    time.sleep(1)
    try:
        s.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass  # not connected, but shut down anyway
    end("shutdown", [t])


def port_is_free_again():
    for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
        at = ("127.0.0.1", 0)
        for _ in range(20):
            with socket.socket(socket.AF_INET, kind) as s:
                s.bind(at)
                at = s.getsockname()
                if kind == socket.SOCK_STREAM:
                    s.listen()
    print("ports", flush=True)


def many_wait():
    """More threads block than there are slots for data operations. Other sockets must still work.
    """
    s, other = udp(), udp()
    threads = [in_thread(receive, s, b"one") for _ in range(MANY)]
    time.sleep(2)
    other.sendto(b"at once", other.getsockname())
    receive(other, b"at once")
    for _ in threads:
        s.sendto(b"one", s.getsockname())
        time.sleep(.002)  # the buffer cannot hold them all at once
    end("many", threads)


print("ready", flush=True)
await_file(sys.argv[1] + ".go")
for step in signals_wake_receivers, shutdown_wakes, port_is_free_again, many_wait:
    try:
        step()
    except Exception as e:
        failed.append(f"{step.__name__}: {e!r}")
print("done", flush=True)
await_file(sys.argv[1])
print("FAIL: " + "; ".join(failed) if failed else "PASS", flush=True)
os._exit(bool(failed))
