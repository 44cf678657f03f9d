#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""Check that every admin-perm command in uapi/continuum.yaml fails with EPERM for other users.

The error must also have an explanatory message. Only failures are printed.
"""
import errno
import socket
import struct
import sys

sys.dont_write_bytecode = True
from genetlink import GENERIC, SPEC, attributes, family_id, message  # noqa: E402

REQUEST_ACK = 5  # NLM_F_REQUEST | NLM_F_ACK
CAPPED, TLVS = 0x100, 0x200  # NLM_F_CAPPED, NLM_F_ACK_TLVS
ERROR = 2  # NLMSG_ERROR
NETLINK, EXT_ACK = 270, 11  # SOL_NETLINK, NETLINK_EXT_ACK
TEXT = 1  # NLMSGERR_ATTR_MSG


def answer(family, command):
    """Return the errno (0 on success) and the error message."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, GENERIC) as s:
        s.setsockopt(NETLINK, EXT_ACK, 1)
        s.send(message(family, command, flags=REQUEST_ACK))
        data = s.recv(65536)
    size, kind, flags = struct.unpack_from("IHH", data)
    if kind != ERROR:
        return 0, ""
    # The error number is followed by the request, or just its header, and then by attributes.
    behind = 20 + (16 if flags & CAPPED else struct.unpack_from("I", data, 20)[0])
    found = attributes(data[behind:size]) if flags & TLVS else {}
    return -struct.unpack_from("i", data, 16)[0], found.get(TEXT, b"").rstrip(b"\0").decode()


ours, tried = family_id(), 0
for op in SPEC["operations"]["list"]:
    if "admin-perm" in op.get("flags", []):
        tried += 1
        error, text = answer(ours, op["value"])
        if error != errno.EPERM or not text:
            print(f"{op['name']}: errno {error}, not EPERM, or no text: \"{text}\"")
if tried < 5:
    print("only", tried, "commands are for root")
