#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""Check that starting a job is like an exec.

    exec_state.py inherits|signals CONTINUUMCTL DIRECTORY

inherits: the job has the attributes that a plain command has.
signals: each signal to the starting command reaches the job once, also one that was ignored.
"""
import ctypes
import os
import resource
import select
import signal
import subprocess
import sys

PR_SET_TIMERSLACK, PR_SET_THP_DISABLE = 29, 41
ADDR_NO_RANDOMIZE, UNAME26 = 0x40000, 0x20000
SYS_IOPRIO_SET, BEST_EFFORT_6 = 251, 2 << 13 | 6

# sed changes none of these attributes, but a shell resets some signals.
SHOW = ["sed", "-nE", r"/^(Sig(Ign|Blk)|Umask|THP_enabled):|^Max|^[0-9a-f]+$/p;"
        r"/^(policy|prio) /p; $e ionice; ls /proc/self/fd"]
SHOW += ["/proc/self/" + name for name in
         "status limits sched personality timerslack_ns oom_score_adj coredump_filter".split()]

REPORT = """import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
print(0, flush=True)
while True:
    sig = signal.sigwaitinfo(signal.valid_signals()).si_signo
    print(sig, flush=True)
    if sig == signal.SIGRTMAX:
        break
"""

mode, ctl, directory = sys.argv[1:]
shell = os.path.join(directory, "continuum-sh")
batch = [ctl, "batch", "--state", os.path.join(directory, "state")]


def ignore_some():
    for sig in signal.SIGHUP, signal.SIGINT, signal.SIGPIPE, signal.SIGRTMIN + 3:
        signal.signal(sig, signal.SIG_IGN)


def change_everything():
    libc = ctypes.CDLL(None)
    ignore_some()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2, signal.SIGRTMIN + 1])
    os.umask(0o051)
    os.nice(3)
    resource.setrlimit(resource.RLIMIT_NOFILE, (99, 999))
    os.sched_setaffinity(0, [max(os.sched_getaffinity(0))])
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    libc.personality(ADDR_NO_RANDOMIZE | UNAME26)
    libc.prctl(PR_SET_TIMERSLACK, 123456, 0, 0, 0)
    libc.prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)
    libc.syscall(SYS_IOPRIO_SET, 1, 0, BEST_EFFORT_6)
    for name, value in ("oom_score_adj", "321"), ("coredump_filter", "7"):
        with open("/proc/self/" + name, "w") as file:
            file.write(value)
    os.dup2(0, 17)


def attributes(prefix):
    detached = "-d" in prefix
    got = subprocess.check_output(prefix + SHOW, preexec_fn=change_everything, close_fds=False,
                                  env=dict(os.environ, CONTINUUM_SHELL="/usr/bin/env"), text=True)
    if detached:
        subprocess.check_call([ctl, "wait", got.strip()])
        got = subprocess.check_output([ctl, "logs", got.strip()], text=True)
    return got.splitlines()


def inherits():
    plain = attributes([])
    assert "123456" in plain and "17" in plain and "best-effort: prio 6" in plain, plain
    for prefix in [ctl, "run"], [ctl, "run", "-d"], [ctl, "run", "--to", "n2"], [shell], batch:
        got = attributes(prefix)
        assert got == plain, (prefix, set(got) - set(plain), set(plain) - set(got))
    cpus = subprocess.check_output([ctl, "run", "nproc"], preexec_fn=change_everything)
    assert int(cpus) == len(os.sched_getaffinity(0)), cpus


def passes_signals(prefix, without):
    job = subprocess.Popen(prefix + [sys.executable, "-S", "-c", REPORT], preexec_fn=ignore_some,
                           stdout=subprocess.PIPE, bufsize=0)
    catchable = signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}
    try:
        for sig in [0] + sorted(catchable - without):
            os.kill(job.pid, sig)
            said = select.select([job.stdout], [], [], 60)[0] and job.stdout.readline()
            assert said == b"%d\n" % sig, (prefix, sig, said)
        assert job.wait() == 0
    finally:
        job.kill()


def signals():
    passes_signals([ctl, "run", "--to", "n2"], set())
    # batch acts on these itself.
    passes_signals(batch, {signal.SIGUSR1, signal.SIGTERM, signal.SIGCONT, signal.SIGTSTP,
                           signal.SIGTTIN, signal.SIGTTOU})


os.mkdir(directory)
os.symlink(ctl, shell)
{"inherits": inherits, "signals": signals}[mode]()
