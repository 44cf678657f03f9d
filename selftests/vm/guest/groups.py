#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""Check that each netlink multicast group delivers only its own kind of event.

    groups.py OUT SECONDS

The test uses only uapi/continuum.yaml. It writes "listening" to OUT, and passes once it has seen
a process exit and a peer leave. It exits with 0, or with 1 and the cause on standard output.
"""
import pathlib
import select
import socket
import struct
import sys
import time

sys.dont_write_bytecode = True
from genetlink import GENERIC, SPEC, attributes, group_ids  # noqa: E402

SOL_NETLINK, ADD_MEMBERSHIP = 270, 1


def main():
    event = next(a for a in SPEC["attribute-sets"] if a["name"] == "event")["attributes"]
    kind = next(a["value"] for a in event if a["name"] == "type")
    kinds = {e["value"]: e["name"] for d in SPEC["definitions"] if d["name"] == "nl-event"
             for e in d["entries"]}
    ids, sockets, seen = group_ids(), {}, {"events-proc": [], "events-nodes": []}
    for name in seen:
        s = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, GENERIC)
        s.bind((0, 0))  # unbound, it would have the kernel's port ID and get no events
        s.setsockopt(SOL_NETLINK, ADD_MEMBERSHIP, ids[name])
        sockets[s] = name
    pathlib.Path(sys.argv[1]).write_text("listening\n")
    end = time.monotonic() + int(sys.argv[2])
    while "process-ended" not in seen["events-proc"] or "peer-left" not in seen["events-nodes"]:
        if time.monotonic() > end:
            print("not all that was to come:", seen)
            return 1
        for s in select.select(list(sockets), [], [], 1)[0]:
            value = struct.unpack("I", attributes(s.recv(65536)[20:])[kind])[0]
            seen[sockets[s]].append(kinds[value])
    wrong = [k for k in seen["events-proc"] if not k.startswith("process-")]
    wrong += [k for k in seen["events-nodes"] if not k.startswith("peer-")]
    if wrong:
        print("in the wrong group:", wrong)
    return bool(wrong)


sys.exit(main())
