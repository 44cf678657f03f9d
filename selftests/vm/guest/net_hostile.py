#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Test how a node handles hostile frames.

    tools/lab/lab up -n 1
    tools/lab/lab exec n1 -- python3 selftests/vm/guest/net_hostile.py

Run this as root on a node that is up. It speaks the wire format (module/core/wire.h) to the
node's own address: first as an outsider without the cluster key, then as a member whose old
frames are replayed. Each attack must increase one counter of `continuumctl status` and have no
other effect. Prints KTAP. The exit status is 0 on success, 1 on failure, and 4 if the tests did
not run.
"""
import base64
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import socket
import struct
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "lib"))
import ktap  # noqa: E402

WIRE = pathlib.Path(__file__).resolve().parents[3] / "module/core/wire.h"
MAGIC, VERSION = 0x314D5443, int(re.search(r"CTM_WIRE_VERSION\s+(\d+)", WIRE.read_text())[1])
HELLO, ANSWER, PROOF, WELCOME, DGRAM = range(1, 6)
OK, BAD_KEY, CLUSTER, SELF, SAME_ID, SAME_NAME, CHANNEL = 0, 1, 3, 4, 5, 6, 11
NO_VERSION = 2
ENCRYPT, SESSION = 1, 2
CALL = 1            # channel
MEMBER = 8          # datagram
PING, PUSH = 1, 5   # kinds of membership datagram
LEAVING = 2         # flag in the node status

BUILT = pathlib.Path(__file__).resolve().parents[3] / "build/tools/continuumctl"
CTL = str(BUILT) if BUILT.exists() else shutil.which("continuumctl") or "continuumctl"

HEAD = struct.Struct("<IHHII")
CARD = struct.Struct("<64s8I20sHHQIHH4Q")
HELLO_BODY = struct.Struct("<IIQQ32s16s64sHHHH")
HELLO_LEN = HEAD.size + HELLO_BODY.size + CARD.size + 32
PROOF_LEN = HEAD.size + 32
DGRAM_BODY = struct.Struct("<IHHQQQ")
GOSSIP = struct.Struct("<5B3x4I")
UPDATE = struct.Struct("<QIIIB3x")
assert (HEAD.size, CARD.size, HELLO_LEN, PROOF_LEN) == (16, 168, 360, 48)
assert (GOSSIP.size, UPDATE.size) == (24, 24)


def mac(key, label, *parts, size=32):
    h = hashlib.blake2s(key=key, digest_size=size)
    h.update(label.encode() + b"\0")
    for part in parts:
        h.update(part)
    return h.digest()


class Victim:
    """The node under attack, as continuumctl shows it."""

    def __init__(self):
        s = self.status()
        self.cluster = s["cluster"].encode()
        conf = dict(re.findall(r"^\s*(\w+)\s*=\s*(.*?)\s*$",
                               open("/etc/continuum/continuum.conf").read(), re.M))
        self.address = (conf.get("address", "127.0.0.1"), int(conf.get("port", 7117)))
        self.encrypt = conf.get("encrypt", "yes") not in ("no", "off", "0", "false")
        self.name = s["name"].encode()
        self.key = base64.b64decode(open("/etc/continuum/cluster.key").read())

    @staticmethod
    def ctl(*args):
        done = subprocess.run([CTL, *args], capture_output=True, text=True)
        if done.returncode:
            raise OSError(done.stderr.strip())
        return json.loads(done.stdout)

    def status(self):
        return self.ctl("status", "-j")

    def counters(self):
        return self.status()["counters"]

    def peer(self, name):
        return next((p for p in self.ctl("peers", "-j") if p["name"] == name), None)

    def sees(self, mallory, state, load=None, flags=1):
        """Repeat the status until the victim shows it. Mallory does not answer probes."""
        for _ in range(20):
            mallory.send(mallory.says(load=load or 0, flags=flags))
            time.sleep(0.2)
            p = self.peer(mallory.name.decode())
            if p and p["state"] == state and load in (None, round(p["load"] * 1000)):
                return []
        return ["the peer is %r" % p]


class Mallory:
    """A fake node. With the right key it is a cluster member."""

    def __init__(self, victim, key=None, cluster=None, ident=0x0BAD0001, name=b"mallory",
                 flags=SESSION):
        self.victim, self.key = victim, key or victim.key
        self.cluster = victim.cluster if cluster is None else cluster
        self.ident, self.name = ident, name
        self.boot = struct.unpack("<Q", os.urandom(8))[0] | 1
        self.flags = flags | (ENCRYPT if victim.encrypt else 0)
        self.channel = CALL
        self.counter = 0
        self.incarnation = 1
        self.versions = VERSION, VERSION
        self.abi = (b"",) + (0,) * 10      # the ABI that it offers to processes

    def card(self, load=0, flags=1, pressure=300000):
        return CARD.pack(self.name, flags, 0, 1000, load, pressure,
                         pressure // 3, pressure // 3, 0, *self.abi)

    def hello(self, tag=None):
        m = HEAD.pack(MAGIC, self.versions[1], HELLO, HELLO_LEN, 0)
        m += HELLO_BODY.pack(self.ident, 0, self.boot, 0, os.urandom(32), b"m" * 16,
                             self.cluster, self.channel, self.flags, 7999, self.versions[0])
        m += self.card()
        return m + (mac(self.key, "hello", m) if tag is None else tag)

    def connect(self):
        s = socket.create_connection(self.victim.address, timeout=10)
        s.settimeout(10)
        return s

    @staticmethod
    def receive(sock, size):
        """Read a whole frame, or as much as arrives before the peer closes."""
        data = b""
        while len(data) < size:
            try:
                more = sock.recv(size - len(data))
            except ConnectionResetError:
                more = b""
            if not more:
                break
            data += more
        return data

    def ask(self, hello):
        """Send a HELLO. Return (socket, answer, status); status is None without an answer."""
        s = self.connect()
        s.sendall(hello)
        answer = self.receive(s, HELLO_LEN)
        status = HEAD.unpack_from(answer)[4] if len(answer) == HELLO_LEN else None
        return s, answer, status

    def proof(self, hello, answer):
        head = HEAD.pack(MAGIC, VERSION, PROOF, PROOF_LEN, 0)
        digest = hashlib.blake2s(hello + answer).digest()
        return head + mac(self.key, "proof", head, digest), digest

    def join(self):
        """Complete a handshake, and keep its frames and the datagram keys."""
        self.said = self.hello()
        s, answer, status = self.ask(self.said)
        if status != OK:
            s.close()
            return status
        self.theirs = CARD.unpack_from(answer, HEAD.size + HELLO_BODY.size)[9:]
        self.proved, digest = self.proof(self.said, answer)
        s.sendall(self.proved)
        welcome = self.receive(s, PROOF_LEN)
        s.close()
        if len(welcome) != PROOF_LEN:
            return None
        root = mac(self.key, "root", digest)
        self.session = mac(root, "session id")[:8]
        self.tx = mac(root, "datagrams, from the one who connected")
        return HEAD.unpack_from(welcome)[4]

    def datagram(self, payload, counter=None, key=None, length=None, session=None):
        if counter is None:
            self.counter += 1
            counter = self.counter
        body = DGRAM_BODY.pack(self.ident, MEMBER, 0, self.boot,
                               struct.unpack("<Q", session or self.session)[0], counter)
        size = HEAD.size + len(body) + 16 + len(payload)
        m = HEAD.pack(MAGIC, VERSION, DGRAM, size if length is None else length, 0) + body
        return m + mac(key or self.tx, "datagram", m, payload, size=16) + payload

    def gossip(self, kind=PUSH, updates=(), **card):
        """Build a gossip message with this node's status.

        Each has a new incarnation, which refutes any suspicion caused by unanswered probes.
        """
        self.incarnation += 1
        return GOSSIP.pack(kind, 0, len(updates), 0, 0, self.incarnation, 1, 0,
                           self.incarnation) + self.card(**card) + b"".join(updates)

    def says(self, **card):
        return self.datagram(self.gossip(**card))

    def send(self, *datagrams):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            for d in datagrams:
                s.sendto(d, self.victim.address)

    @contextlib.contextmanager
    def alive(self):
        """This member answers no probe, so it is a suspect a second after its last message."""
        def speak():
            while not over.wait(0.1):
                self.send(self.says())

        over, speaker = threading.Event(), threading.Thread(target=speak)
        self.send(self.says())
        speaker.start()
        try:
            yield
        finally:
            over.set()
            speaker.join()

    def flood(self, datagrams):
        """They must have one size. With a call for each, a busy emulator stays below the limit."""
        udp_segment, most = 103, 64
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.setsockopt(socket.SOL_UDP, udp_segment, len(datagrams[0]))
            for at in range(0, len(datagrams), most):
                s.sendto(b"".join(datagrams[at:at + most]), self.victim.address)


class Suite:
    def __init__(self, victim):
        self.victim, self.tests = victim, []

    def test(self, name, **marks):
        """Decorator: the test must increase each counter by its mark, and no other counter."""
        def add(fn):
            self.tests.append((name, fn, marks))
            return fn
        return add

    @staticmethod
    def matches(grown, marks):
        """A mark is a number, or a range."""
        return grown.keys() == marks.keys() and \
            all(n in marks[k] if isinstance(marks[k], range) else n == marks[k]
                for k, n in grown.items())

    def settle(self, before, marks):
        """Wait briefly for the counters, which another thread updates."""
        deadline = time.monotonic() + 8
        while True:
            now = self.victim.counters()
            # The victim may lose a fake peer at any time.
            grown = {k: now[k] - before[k] for k in now
                     if now[k] != before[k] and k != "peers_lost"}
            if self.matches(grown, marks) or time.monotonic() > deadline:
                return grown
            time.sleep(0.2)

    def run(self):
        report = ktap.Report(len(self.tests))
        for name, fn, marks in self.tests:
            before = self.victim.counters()
            try:
                wrong = fn() or []
            except Exception as e:
                wrong = ["%s: %s" % (type(e).__name__, e)]
            grown = self.settle(before, marks)
            if not self.matches(grown, marks):
                wrong = [*wrong, "counters grew by %s, not by %s" % (grown, marks)]
            report.result(name, wrong)
        return report.status()


def expect(got, wanted, what):
    return [] if got == wanted else ["%s: %r, not %r" % (what, got, wanted)]


def stranger(t, victim):
    """Attacks without the cluster key."""
    wrong = Mallory(victim, key=b"\x22" * 32)

    @t.test("a hello with a wrong key is refused", bad_hello=1)
    def _():
        s, _, status = wrong.ask(wrong.hello())
        s.close()
        return expect(status, BAD_KEY, "status")

    @t.test("a hello with no key is refused", bad_hello=1)
    def _():
        s, _, status = wrong.ask(wrong.hello(tag=bytes(32)))
        s.close()
        return expect(status, BAD_KEY, "status")

    @t.test("a hello with one bit changed is refused", bad_hello=1)
    def _():
        good = Mallory(victim)
        hello = bytearray(good.hello())
        hello[100] ^= 1
        s, _, status = good.ask(bytes(hello))
        s.close()
        return expect(status, BAD_KEY, "status")

    @t.test("garbage is no hello", garbage=1)
    def _():
        s = wrong.connect()
        s.sendall(b"GET / HTTP/1.1\r\nHost: continuum\r\n\r\n")
        got = wrong.receive(s, 1)
        s.close()
        return expect(got, b"", "answer")

    @t.test("another magic number is no hello", garbage=1)
    def _():
        s = wrong.connect()
        s.sendall(HEAD.pack(MAGIC + 1, VERSION, HELLO, HELLO_LEN, 0))
        got = wrong.receive(s, 1)
        s.close()
        return expect(got, b"", "answer")

    @t.test("a truncated hello", truncated=1)
    def _():
        s = wrong.connect()
        s.sendall(Mallory(victim).hello()[:200])
        s.close()

    @t.test("a truncated head", truncated=1)
    def _():
        s = wrong.connect()
        s.sendall(Mallory(victim).hello()[:7])
        s.close()

    @t.test("a hello that says it is shorter", truncated=1)
    def _():
        s = wrong.connect()
        s.sendall(HEAD.pack(MAGIC, VERSION, HELLO, HEAD.size, 0))
        wrong.receive(s, 1)
        s.close()

    @t.test("a hello that says it is 4 GiB long", oversized=1)
    def _():
        s = wrong.connect()
        s.sendall(HEAD.pack(MAGIC, VERSION, HELLO, 0xFFFFFFFF, 0))
        got = wrong.receive(s, 1)
        s.close()
        return expect(got, b"", "answer")

    @t.test("datagrams of a stranger", unknown_sender=3)
    def _():
        wrong.session, wrong.tx = bytes(8), bytes(32)
        wrong.send(*(wrong.datagram(wrong.card()) for _ in range(3)))

    @t.test("datagrams of garbage", garbage=2, truncated=1)
    def _():
        wrong.send(os.urandom(100), b"\0" * 1400, b"CTM")

    @t.test("two hundred connections that say nothing keep no member out")
    def _():
        crowd = [wrong.connect() for _ in range(200)]
        m = Mallory(victim, ident=0x0BAD0002, name=b"latecomer")
        status = m.join()
        m.send(m.says(flags=LEAVING))
        for s in crowd:
            s.close()
        return expect(status, OK, "status")


def member(t, victim):
    """Attacks by a member that has the cluster key."""
    m = Mallory(victim)

    @t.test("a right hello is answered, and the peer is listed")
    def _():
        return expect(m.join(), OK, "status") + victim.sees(m, "alive", load=12345)

    @t.test("an old hello and its proof prove nothing", bad_hello=1)
    def _():
        s, answer, status = m.ask(m.said)
        s.sendall(m.proved)
        got = m.receive(s, PROOF_LEN)
        s.close()
        return expect(status, OK, "status of the answer") + expect(got, b"", "welcome")

    @t.test("an old hello alone changes nothing")
    def _():
        old = Mallory(victim)
        wrong = victim.sees(m, "alive")         # still there, even on a slow machine
        s, _, status = old.ask(old.hello())     # another boot id, and no proof
        s.close()
        return wrong + victim.sees(m, "alive", load=222)    # the old session still counts

    @t.test("a datagram comes once", replayed=2)
    def _():
        d = m.says(load=333)
        m.send(d, d, d)

    @t.test("an old datagram is stale", replayed=1)
    def _():
        m.counter = 100000
        m.send(m.says(), m.datagram(m.gossip(load=999999), counter=50))

    @t.test("datagrams may come in another order")
    def _():
        ds = [m.says() for _ in range(50)]
        m.send(*reversed(ds))

    @t.test("a datagram with one bit changed", bad_tag=2)
    def _():
        for at in (41, -1):      # the counter; the last byte
            d = bytearray(m.says())
            d[at] ^= 0x10
            m.send(bytes(d))

    @t.test("a datagram of another session", unknown_sender=1)
    def _():
        m.send(m.datagram(m.gossip(), session=os.urandom(8)))

    @t.test("a truncated datagram", truncated=2)
    def _():
        d = m.says()
        m.send(d[:-5], d[:40])

    @t.test("an oversized datagram", oversized=2)
    def _():
        d = m.says()
        m.send(d + b"more", m.datagram(bytes(1201)))

    @t.test("gossip that no node would write", bad_gossip=6)
    def _():
        head, card = m.gossip()[:GOSSIP.size], m.card()
        m.send(*map(m.datagram, (
            b"", head + card + b"x", head + b"\xff" * 168, b"\0" + head[1:] + card,
            m.gossip(updates=[UPDATE.pack(1, 2, 3, 4, 9)]),     # an invalid state
            head[:2] + b"\7" + head[3:] + card)))               # claims seven missing updates
        return expect(victim.peer("mallory")["name"], "mallory", "name")

    @t.test("loads that cannot be", bad_gossip=2)
    def _():
        m.send(m.says(load=300001), m.says(pressure=300001))

    @t.test("who floods is heard less, others are not", flooded=range(1, 100000))
    def _():
        other = Mallory(victim, ident=0x0BAD0003, name=b"patience")
        wrong = expect(other.join(), OK, "status")
        deadline = time.monotonic() + 60
        while not victim.counters()["flooded"] and time.monotonic() < deadline:
            m.flood([m.says() for _ in range(4000)])
        wrong += victim.sees(other, "alive", load=777)
        other.send(other.says(flags=LEAVING))
        # The victim ignores mallory until a second has passed with little traffic.
        before = None
        while before != victim.counters()["flooded"] and time.monotonic() < deadline:
            before = victim.counters()["flooded"]
            time.sleep(1.5)
        return wrong

    @t.test("who is said to be dead says that it is not")
    def _():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.bind((victim.address[0], 7999))
            s.settimeout(1)
            said, status = [None] * 6, victim.status()
            dead = UPDATE.pack(int(status["boot"], 16) if isinstance(status["boot"], str)
                               else status["boot"], status["id"], 1 << 20, 0, 3)
            for _ in range(20):
                m.send(m.datagram(m.gossip(kind=PING, updates=[dead])))
                try:
                    d = s.recv(2000)
                except TimeoutError:
                    continue
                said = GOSSIP.unpack_from(d, HEAD.size + DGRAM_BODY.size + 16)
                if said[5] > 1 << 20:
                    return []
        return ["it does not: its incarnation is %r" % said[5]]

    @t.test("a member of another cluster is told so")
    def _():
        return expect(Mallory(victim, cluster=b"elsewhere", ident=3, name=b"x").join(), CLUSTER,
                      "status")

    @t.test("nobody takes the node's name", names_refused=1)
    def _():
        return expect(Mallory(victim, ident=4, name=victim.name).join(), SAME_NAME, "status")

    @t.test("nobody takes a living peer's name", names_refused=1)
    def _():
        with m.alive():
            return expect(Mallory(victim, ident=5).join(), SAME_NAME, "status")

    @t.test("a clone with another name is refused", names_refused=1)
    def _():
        with m.alive():
            return expect(Mallory(victim, name=b"clone").join(), SAME_ID, "status")

    @t.test("a channel that nobody serves")
    def _():
        odd = Mallory(victim, ident=6, name=b"odd")
        odd.channel = 77
        return expect(odd.join(), CHANNEL, "status")

    @t.test("a node without a common version is refused")
    def _():
        odd = Mallory(victim, ident=6, name=b"odd")
        odd.versions = VERSION + 1, VERSION + 2
        return expect(odd.join(), NO_VERSION, "status")

    @t.test("a node of the next release joins, and both use this version")
    def _():
        newer = Mallory(victim, ident=9, name=b"newer")
        newer.versions = VERSION, VERSION + 1
        status = newer.join()
        if status == OK:
            newer.send(newer.says(flags=LEAVING))
        return expect(status, OK, "status")

    @t.test("nothing is sent to an older kernel", signals=1, handoff_aborted=1)
    def _():
        other = Mallory(victim, ident=8, name=b"otherbuild")
        other.abi = (b"another vDSO", 5 << 8, *m.theirs[2:])
        if other.join() != OK:
            return ["it may not join"]
        why = (victim.peer("otherbuild") or {}).get("why", "")
        gpid = subprocess.run([CTL, "run", "-d", "sleep", "600"], capture_output=True,
                              text=True).stdout.strip()
        done = subprocess.run([CTL, "migrate", gpid, "otherbuild"], capture_output=True, text=True)
        state = [p["state"] for p in victim.ctl("ps", "-j") if p["gpid"] == gpid]
        subprocess.run([CTL, "kill", "-s", "KILL", gpid], check=False)
        other.send(other.says(flags=LEAVING))   # or other requests would wait for this peer
        return [] if "older kernel" in why and "older kernel" in done.stderr \
            and done.returncode == 1 and state == ["running"] else [why, done.stderr, state]

    @t.test("a member that leaves is gone")
    def _():
        return victim.sees(m, "left", flags=LEAVING)


def complaints():
    log = subprocess.run(["dmesg"], capture_output=True, text=True).stdout
    return [line for line in log.splitlines()
            if re.search(r"BUG|WARNING|Oops|Call Trace|field-spanning|hung task", line)]


def aftermath(t, victim):
    earlier = complaints()      # this runs before the first test

    @t.test("the kernel log is clean")
    def _():
        return [line for line in complaints() if line not in earlier]


def main():
    try:
        victim = Victim()
    except OSError as e:
        return ktap.skip_all("the node is not up: %s" % e)
    t = Suite(victim)
    stranger(t, victim)
    member(t, victim)
    aftermath(t, victim)
    return t.run()


if __name__ == "__main__":
    sys.exit(main())
