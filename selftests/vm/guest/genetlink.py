# SPDX-License-Identifier: GPL-2.0
"""Generic netlink helpers for tests that use only uapi/continuum.yaml to talk to the module."""
import pathlib
import socket
import struct

import yaml

SPEC = yaml.safe_load(
    (pathlib.Path(__file__).resolve().parents[3] / "uapi/continuum.yaml").read_text())
GENERIC, CTRL, GETFAMILY = 16, 16, 3  # NETLINK_GENERIC, GENL_ID_CTRL, CTRL_CMD_GETFAMILY
FAMILY_ID, FAMILY_NAME, GROUPS, GROUP_NAME, GROUP_ID = 1, 2, 7, 1, 2


def attributes(data):
    """Return the payload of each attribute, by type."""
    found = {}
    while len(data) >= 4:
        size, kind = struct.unpack_from("HH", data)
        found[kind & 0x3fff] = data[4:size]
        data = data[size + 3 & ~3:]
    return found


def message(family, command, payload=b"", flags=1):
    """Build a request for that family."""
    return struct.pack("IHHIIBBH", 20 + len(payload), family, flags, 1, 0, command, 1, 0) + payload


def family():
    """Ask the kernel for the family's attributes."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, GENERIC) as s:
        name = SPEC["name"].encode() + b"\0"
        attribute = struct.pack("HH", 4 + len(name), FAMILY_NAME) + name
        s.send(message(CTRL, GETFAMILY, attribute + b"\0" * (-len(attribute) % 4)))
        return attributes(s.recv(65536)[20:])


def family_id():
    return struct.unpack("H", family()[FAMILY_ID])[0]


def group_ids():
    groups = [attributes(g) for g in attributes(family()[GROUPS]).values()]
    return {g[GROUP_NAME].rstrip(b"\0").decode(): struct.unpack("I", g[GROUP_ID])[0]
            for g in groups}
