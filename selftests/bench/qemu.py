# SPDX-License-Identifier: GPL-2.0
"""QEMU's own live migration of a guest whose only program is touch."""
import contextlib
import json
import pathlib
import socket
import subprocess
import tempfile
import time

from common import OUT
from lab import LabError

KERNEL_MIB = 128


def cpio(name, mode, data):
    """Return one entry of an archive in the "newc" format."""
    fields = (1, mode, 0, 0, 1, 0, len(data), 0, 0, 0, 0, len(name) + 1, 0)
    head = b"070701" + b"".join(b"%08x" % f for f in fields) + name + b"\0"
    return head + bytes(-len(head) % 4) + data + bytes(-len(data) % 4)


@contextlib.contextmanager
def guest(argv, *more):
    """Yield the console, and a function that runs a QMP command."""
    ours, theirs = socket.socketpair()
    with ours, subprocess.Popen(
            [*argv, "-chardev", f"socket,id=qmp,fd={theirs.fileno()}", "-mon", "qmp,mode=control",
             *more], pass_fds=[theirs.fileno()], stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE) as qemu:
        theirs.close()
        answers = ours.makefile()

        def qmp(command, **arguments):
            ours.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
            for answer in map(json.loads, answers):
                if "return" in answer:
                    return answer["return"]
                if "error" in answer:
                    break
            raise LabError(f"qemu: {command} has failed")

        try:
            qmp("qmp_capabilities")
            yield qemu.stdout, qmp
        finally:
            qemu.kill()


def migrate(qmp, uri):
    qmp("migrate", uri=uri)
    while (state := qmp("query-migrate"))["status"] != "completed":
        if state["status"] in ("failed", "cancelled"):
            raise LabError(f"qemu: the migration has {state['status']}")
        time.sleep(0.1)
    return state["downtime"] / 1e3


def downtimes(kernel, accel, mib, runs):
    """Return the downtimes that QEMU reports for a chain of migrations on this computer."""
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as guests:
        initrd = pathlib.Path(work, "initrd")
        initrd.write_bytes(cpio(b"init", 0o100755, (OUT / "touch").read_bytes())
                           + cpio(b"TRAILER!!!", 0, b""))
        argv = ["qemu-system-x86_64", "-accel", accel, "-nodefaults", "-no-user-config",
                "-no-reboot", "-display", "none", "-serial", "stdio", "-m", str(mib + KERNEL_MIB),
                "-kernel", kernel, "-initrd", initrd,
                "-append", f"console=ttyS0 quiet panic=-1 -- {mib} out warm"]
        console, qmp = guests.enter_context(guest(argv))
        if not any(line.startswith(b"ready") for line in console):
            raise LabError("qemu: the guest did not start")
        times = []
        for run in range(runs):
            uri = f"unix:{work}/{run}"
            before = guests.pop_all()
            _, to = guests.enter_context(guest(argv, "-incoming", uri))
            with before:
                times.append(migrate(qmp, uri))
            while to("query-status")["status"] != "running":
                time.sleep(0.1)
            qmp = to
        return times
