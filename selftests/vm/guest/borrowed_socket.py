#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""borrowed_socket UID: check that a netlink socket lists blocks only for the user who opened it.

UID must not be able to list through root's socket. Root, who sees all blocks, must not be able
to list through UID's socket.
"""
import errno
import os
import socket
import struct
import sys

GENL_ID_CTRL, CTRL_CMD_GETFAMILY, CTRL_ATTR_FAMILY_ID, CTRL_ATTR_FAMILY_NAME = 16, 3, 1, 2
NLM_F_REQUEST, NLM_F_ROOT_MATCH, NLMSG_ERROR, NLMSG_DONE = 1, 0x300, 2, 3
CTM_CMD_BLOCK_GET = 12


def ask(sock, family, command, flags=0, payload=b""):
    """Send a request. Return the type and payload of the first reply message."""
    body = struct.pack("BBH", command, 1, 0) + payload
    sock.send(struct.pack("=IHHII", 16 + len(body), family, NLM_F_REQUEST | flags, 1, 0) + body)
    answer = sock.recv(65536)
    return struct.unpack_from("=IH", answer)[1], answer[16:]


def family_of(sock):
    name = b"continuum\0"
    payload = (struct.pack("=HH", 4 + len(name), CTRL_ATTR_FAMILY_NAME) + name +
               b"\0" * (-len(name) % 4))
    _, body = ask(sock, GENL_ID_CTRL, CTRL_CMD_GETFAMILY, payload=payload)
    at = 4
    while at < len(body):
        length, kind = struct.unpack_from("=HH", body, at)
        if kind == CTRL_ATTR_FAMILY_ID:
            return struct.unpack_from("=H", body, at + 4)[0]
        at += (length + 3) & ~3
    sys.exit("no family continuum")


def listed(sock, family):
    """Request the block list. Return 0, or the errno of the refusal."""
    kind, body = ask(sock, family, CTM_CMD_BLOCK_GET, NLM_F_ROOT_MATCH)
    code = struct.unpack_from("=i", body)[0] if kind in (NLMSG_ERROR, NLMSG_DONE) else 0
    return -code


def opened():
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_GENERIC
                         if hasattr(socket, "NETLINK_GENERIC") else 16)
    sock.bind((0, 0))
    sock.settimeout(20)
    return sock


uid = int(sys.argv[1])
own = opened()
family = family_of(own)
assert listed(own, family) == 0, "root, with its own socket"
roots = opened()
os.setresuid(uid, uid, 0)
others = opened()
assert listed(roots, family) == errno.EPERM, "a socket of root, used by another"
assert listed(others, family) == 0, "his own"
others = opened()
os.setresuid(0, 0, 0)
assert listed(others, family) == errno.EPERM, "a socket of another, used by root"
