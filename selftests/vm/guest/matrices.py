#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Multiply and solve with numpy on two threads of OpenBLAS, and keep the results in a mapped file.

The numbers are small integers, so each product is exact. Prints the number of right results.
"""

import ctypes
import tempfile
import time

import numpy

ROUNDS, SIZE = 8, 72

assert "libopenblas" in open("/proc/self/maps").read(), "numpy does not use OpenBLAS"
ctypes.CDLL("libopenblas.so.0").openblas_set_num_threads(2)
cells = numpy.arange(SIZE * SIZE).reshape(SIZE, SIZE)
a = cells % 7 + 999 * numpy.identity(SIZE, int)
with tempfile.NamedTemporaryFile(dir=".") as file:
    products = numpy.memmap(file, float, "w+", shape=(ROUNDS, SIZE, SIZE))
    for i in range(ROUNDS):
        products[i] = a.astype(float) @ (cells % (i + 2)).astype(float)
        time.sleep(.5)
    saved = numpy.fromfile(file.name).reshape(products.shape)
print(sum((saved[i] == a @ (cells % (i + 2))).all() and
          numpy.allclose(numpy.linalg.solve(a, saved[i]), cells % (i + 2)) for i in range(ROUNDS)))
