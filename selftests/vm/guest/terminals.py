#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""terminals.py CTL CASE [ARGUMENT...]: jobs on terminals that are stopped, lost or no pty."""
import fcntl
import os
import pty
import re
import select
import subprocess
import sys
import termios
import time
import tty

CTL = sys.argv[1]
SH = os.path.dirname(CTL) + "/continuum-sh"
MARK = f"/tmp/terminals.{os.getpid()}"
PATIENCE = int(os.environ["SECONDS_MAX"])
LINES = 50000
# It writes numbered lines. When the terminal first takes no more, it puts their number into a file.
WRITER = r"""
$SIG{ALRM} = sub { $told = symlink($i, "%s") };
for ($i = 0; $i < %d; $i += 100) {
    alarm 3 unless $told;
    $text = sprintf("%%07d\n" x 100, $i .. $i + 99);
    while ($text) {
        $done = syswrite(STDOUT, $text) or $! == 4 or die "write: $!";
        substr($text, 0, $done) = "";
    }
}
""" % (MARK, LINES)


def await_mark():
    end = time.monotonic() + PATIENCE
    while not os.path.lexists(MARK):
        assert time.monotonic() < end, "the job has left no mark"
        time.sleep(0.2)
    return os.readlink(MARK)


def ctl(*words):
    subprocess.run([CTL, *words], check=True, timeout=PATIENCE)


def start_writer(command, keys=b""):
    """Return the master, the command's process, the job, and the lines that it has written."""
    master, slave = pty.openpty()
    run = subprocess.Popen([*command, "perl", "-e", "<STDIN>;" + WRITER], stdin=slave, stdout=slave)
    os.close(slave)
    end = time.monotonic() + PATIENCE
    while command[0] == CTL and termios.tcgetattr(master)[tty.LFLAG] & termios.ICANON:
        assert time.monotonic() < end, "run does not take the terminal"
        time.sleep(0.2)
    os.write(master, keys + b"\4")
    written = int(await_mark())
    jobs = subprocess.check_output([CTL, "ps"], text=True).splitlines()
    gpid, = (line.split()[0] for line in jobs if "perl" in line)
    return master, run, gpid, written


def count_lines(master):
    """Read all output, and check it."""
    got = b""
    try:
        while select.select([master], [], [], PATIENCE)[0]:
            got += os.read(master, 1 << 16)
    except OSError:
        pass
    want = b"".join(b"%07d\r\n" % i for i in range(LINES))
    at = len(os.path.commonprefix([got, want]))
    assert at == len(got), f"wrong output at byte {at}: {got[max(at - 20, 0):at + 40]}"
    return at // 9


def unread():
    """Each move or checkpoint empties the job's pty, but the backlog must not keep growing."""
    master, run, gpid, _ = start_writer([CTL, "run"])
    for node in ["n2", "n3", "n1"] * 3 + ["n2"]:
        ctl("migrate", gpid, node)
        ctl("checkpoint", gpid, MARK + ".image")
    assert count_lines(master) == LINES and run.wait(PATIENCE) == 0


def unread_plain():
    master, run, gpid, _ = start_writer([SH, "--to", "n2", "-c", 'exec "$@"', "-"])
    for node in "n3", "n1", "n2":
        ctl("migrate", gpid, node)
    assert count_lines(master) == LINES and run.wait(PATIENCE) == 0


def unread_ends():
    """A job that has ended cannot be moved, so it must not stay on its host."""
    master, run, gpid, written = start_writer([CTL, "run", "--to", "n2"])
    ctl("kill", gpid)
    assert subprocess.run([CTL, "wait", gpid], timeout=PATIENCE).returncode == 143
    assert count_lines(master) >= written and run.wait(PATIENCE) == -15


def ctrl_s():
    master, run, gpid, _ = start_writer([CTL, "run"], b"\x13")
    for step in ("checkpoint", MARK + ".image"), ("migrate", "n2"), ("migrate", "n1"):
        ctl(step[0], gpid, step[1])
        assert not select.select([master], [], [], 2)[0], f"the output goes on after {step}"
    os.write(master, b"\x11")
    assert count_lines(master) == LINES and run.wait(PATIENCE) == 0


def lead_session():
    if os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
    os.setsid()


def console(path, request):
    """@request is an ioctl that only this kind of terminal has."""
    if path != "/dev/ttyS0":    # the end of a session would hang up the lab's console
        lead_session()
    fd = os.open(path, os.O_RDWR | os.O_NOCTTY)
    if path != "/dev/ttyS0":
        fcntl.ioctl(fd, termios.TIOCSCTTY, 0)
    script = f"""test -t 0 && stty -g >&2 && echo on a console && {CTL} whereami >&2 &&
        perl -e 'ioctl(STDIN, {request}, $answer = "") or die "ioctl: $!"'"""
    run = subprocess.run([SH, "--to", "n2", "-c", script], stdin=fd, stdout=fd,
                         stderr=subprocess.PIPE, timeout=PATIENCE)
    settings = subprocess.check_output(["stty", "-g"], stdin=fd)
    assert run.returncode == 0 and run.stderr.startswith(settings), run
    assert re.search(rb"\bn2\b", run.stderr), run
    if path != "/dev/ttyS0":
        assert b"on a console" in open(path.replace("tty", "vcs"), "rb").read()


def orphaned():
    """The parent of a command in the background exits. The command reads, and opens its output."""
    lead_session()
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSCTTY, 0)
    reads = ["perl", "-e", """$said = defined(sysread(STDIN, $x, 1)) ? "read" : $! + 0;
             open(OUT, ">/dev/stderr") or $said = "closed" for 1 .. 50;
             symlink($said, "%s")""" % MARK]
    failed = []
    for way in ([], *([CTL, "run", "--to", node] for node in ("home", "n2")),
                *([SH, "--to", node, "-c", 'exec "$@"', "-"] for node in ("home", "n2"))):
        if not os.fork():
            os.setpgrp()
            subprocess.Popen(["sh", "-c", 'sleep 1; exec "$@"', "-", *way, *reads],
                             stdin=slave, stdout=slave, stderr=slave)
            os._exit(0)
        os.wait()
        try:
            assert await_mark() == "5", "no EIO"
            os.unlink(MARK)
        except AssertionError as error:
            failed.append(f"{way}: {error}")
    if failed:
        print(*failed, sep="\n", flush=True)
    os._exit(bool(failed))      # closing the master would hang this process up


def drains():
    """A serial line is stopped, so tcdrain(3) waits. The command can move and go on."""
    line = os.open("/dev/ttyS0", os.O_RDWR | os.O_NOCTTY)
    code = f'syswrite(STDOUT, "\\n"); symlink("x", "{MARK}"); tcdrain(1) or die'
    termios.tcflow(line, termios.TCOOFF)
    try:
        run = subprocess.Popen([SH, "--to", "n2", "-c", f"exec perl -MPOSIX -e '{code}'"],
                               stdin=subprocess.DEVNULL, stdout=line)
        await_mark()
        time.sleep(3)
        assert run.poll() is None, "it has not waited"
        jobs = subprocess.check_output([CTL, "ps"], text=True).splitlines()
        gpid, = (row.split()[0] for row in jobs if "perl" in row)
        ctl("migrate", gpid, "n3")
    finally:
        termios.tcflow(line, termios.TCOON)
    assert run.wait(PATIENCE) == 0


globals()[sys.argv[2]](*sys.argv[3:])
