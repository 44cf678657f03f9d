# SPDX-License-Identifier: GPL-2.0
"""The part of the listings benchmark that runs on the node.

    listings_node.py PEERS PROCESSES SLEEPERS RUNS COMMANDS CTL

COMMANDS is a JSON object that maps names to command lines. The output is a JSON object that maps
each name to its CPU seconds in each run. For "top" the values are per refresh.
"""
import fcntl
import json
import os
import pty
import select
import signal
import struct
import subprocess
import sys
import termios
import time

PARAMETER = "/sys/module/continuum/parameters/crowd"
TOP_SECONDS = 20
REFRESH = 1.0  # seconds of rest between two refreshes
NULL = os.open("/dev/null", os.O_RDWR)


def cpu_of(argv):
    """Return the CPU seconds of one run of the command, which must succeed."""
    pid = os.posix_spawn(argv[0], argv, os.environ, file_actions=[
        (os.POSIX_SPAWN_DUP2, NULL, 0), (os.POSIX_SPAWN_DUP2, NULL, 1)])
    _, status, used = os.wait4(pid, 0)
    if status:
        sys.exit(f"{' '.join(argv)}: wait status {status}")
    return used.ru_utime + used.ru_stime


def ran(pid):
    """Return the seconds that the task has run for."""
    with open(f"/proc/{pid}/schedstat", encoding="ascii") as file:
        return int(file.read().split()[0]) / 1e9


def take(fd, seconds):
    """Read from the terminal for that long, or until it is closed."""
    end, got = time.monotonic() + seconds, b""
    while (left := end - time.monotonic()) > 0:
        if select.select([fd], [], [], left)[0]:
            try:
                got += os.read(fd, 65536)
            except OSError:
                break
    return got


def refresh_of_top(ctl, processes):
    """Return one sample of the CPU time per refresh.

    top sleeps for a second after each refresh. If a refresh takes c seconds, there are T / (1 +
    c) refreshes in T seconds.
    """
    pid, fd = pty.fork()
    if not pid:
        os.environ.update(TERM="xterm", LANG="C.UTF-8")
        os.execv(ctl, [ctl, "top"])
    fcntl.ioctl(fd, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
    screen = take(fd, 5)  # skip the startup
    if f"{processes} processes".encode() not in screen:
        sys.exit(f"top does not show {processes} processes: {screen[:2000]!r}")
    cpu, begin = ran(pid), time.monotonic()
    take(fd, TOP_SECONDS)
    cpu, wall = ran(pid) - cpu, time.monotonic() - begin
    os.kill(pid, signal.SIGTERM)
    take(fd, 0.2)
    os.close(fd)
    os.waitpid(pid, 0)
    return cpu / ((wall - cpu) / REFRESH)


def counted(argv):
    return len(json.loads(subprocess.run(argv, check=True, stdout=subprocess.PIPE).stdout))


def main():
    peers, processes, sleepers, runs = map(int, sys.argv[1:5])
    commands, ctl = json.loads(sys.argv[5]), sys.argv[6]
    with open(PARAMETER, "w", encoding="ascii") as file:
        file.write(f"{peers} {processes}\n")
    for what, n in (("peers", peers), ("ps", processes)):
        if (have := counted([ctl, what, "-j"])) != n:
            sys.exit(f"{what} -j lists {have}, not {n}")
    asleep = [os.posix_spawn("/bin/sleep", ["sleep", "100000"], os.environ)
              for _ in range(sleepers)]
    found = {name: [] for name in [*commands, "top"]}
    for name, argv in commands.items():
        cpu_of(argv)  # warm-up: load it into the page cache
    for run in range(runs):
        for name, argv in commands.items():
            found[name].append(cpu_of(argv))
        if run % 3 == 0:
            found["top"].append(refresh_of_top(ctl, processes))
    for pid in asleep:
        os.kill(pid, signal.SIGKILL)
    print(json.dumps(found))


if __name__ == "__main__":
    main()
