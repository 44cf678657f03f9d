#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""slew.py MS: move this node's clocks against CLOCK_MONOTONIC_RAW, as NTP does."""
import ctypes
import struct
import sys
import time

ADJ_TICK = 0x4000


def set_tick(us):
    timex = ctypes.create_string_buffer(struct.pack("I84xq", ADJ_TICK, us), 208)
    assert ctypes.CDLL(None).adjtimex(timex) >= 0


ms = int(sys.argv[1])
set_tick(11000 if ms > 0 else 9000)
time.sleep(abs(ms) / 100)
set_tick(10000)
