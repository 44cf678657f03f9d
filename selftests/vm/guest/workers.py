#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Sum ten squares with multiprocessing: by a queue, by a manager and in shared memory.

    workers.py START_METHOD
"""

import multiprocessing
import sys
import time
from multiprocessing import shared_memory


def work(numbers, queue, squares, name):
    memory = shared_memory.SharedMemory(name)
    for n in numbers:
        queue.put(n * n)
        squares[n] = memory.buf[n] = n * n
        time.sleep(1)
    memory.close()


if __name__ == "__main__":
    context = multiprocessing.get_context(sys.argv[1])
    memory, queue = shared_memory.SharedMemory(create=True, size=10), context.Queue()
    with context.Manager() as manager:
        squares = manager.dict()
        workers = [context.Process(target=work, args=(range(i, 10, 2), queue, squares, memory.name))
                   for i in range(2)]
        for worker in workers:
            worker.start()
        queued = sum(queue.get() for _ in range(10))
        for worker in workers:
            worker.join()
        print(queued, sum(squares.values()), sum(memory.buf))
    memory.close()
    memory.unlink()
