#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
#
# ask_log.py NODE_ID SEQUENCE: ask continuumd for the log of that GPID, and print the errno.

import socket
import struct
import sys

DAEMON_VERSION, DAEMON_LOG = 3, 4
daemon = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
daemon.connect("/run/continuum/continuumd.sock")
gpid = int(sys.argv[1]) << 32 | int(sys.argv[2])
daemon.send(struct.pack("<4I2Q24x", DAEMON_VERSION, DAEMON_LOG, 0, 0, 0, gpid))
print(struct.unpack_from("<I", daemon.recv(4096))[0])
