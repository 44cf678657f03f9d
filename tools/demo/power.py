# SPDX-License-Identifier: GPL-2.0
"""The demo's scene of a protected job whose node loses power."""
import hashlib
import json
import shutil
import subprocess
import time

from lab import CTL, LabError
from programs import USER

STEPS = 40
HAS_ETCD = all(shutil.which(program) for program in ("etcd", "etcdctl", "openssl"))
JOB = f"""
import hashlib, time
digest = b""
for step in range({STEPS}):
    digest = hashlib.sha256(digest).digest()
    print(step, digest.hex(), flush=True)
    time.sleep(0.5)
"""


def expected():
    digest, lines = b"", []
    for step in range(STEPS):
        digest = hashlib.sha256(digest).digest()
        lines.append(f"{step} {digest.hex()}\n")
    return "".join(lines)


def await_work(lab, home, gpid):
    """Waits until the job has a checkpoint and some output. Returns the number of lines."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        lines = lab.run(home, CTL, "logs", gpid).stdout.count("\n")
        job = json.loads(lab.run(home, CTL, "ps", "-j", gpid).stdout)[0]
        if lines >= STEPS // 5 and "checkpoint_age_ms" in job:
            return lines
        time.sleep(0.5)
    raise LabError(f"{gpid} has no checkpoint: {job['protect_problem']}")


def boot(lab):
    subprocess.run(lab.command("boot", "n2"), check=True, stdout=subprocess.DEVNULL)


def lose_power(lab, say, stamp):
    """Returns True if the job ends with the right output."""
    say()
    say("A job runs on n2 with `continuumctl run --protect 2s`, and n2 loses power:")
    # Without an arbiter, the job needs a home that survives, and proof that n2 has lost it.
    home, options = ("n2", []) if HAS_ETCD else ("n1", ["--to", "n2"])
    gpid = lab.run(home, CTL, "run", "-d", "--protect", "2s", *options, "--",
                   "python3", "-IBc", JOB, user=USER).stdout.strip()
    lines = await_work(lab, home, gpid)
    stamp(f"{gpid} has printed {lines} of its {STEPS} lines; n2 now loses power")
    subprocess.run(lab.command("crash", "n2"), check=True, stdout=subprocess.DEVNULL)
    if not HAS_ETCD:
        boot(lab)
        stamp("n2 is back, and has lost all that it had in memory")
        say("          (with etcd-server and etcd-client installed, n2 could stay off)")
    status = lab.run("n1", CTL, "wait", gpid, check=False, timeout=300).returncode
    events = "".join(
        lab.run(node, "timeout", "2", CTL, "events", "--since", "0", check=False).stdout
        for node in (("n1", "n3") if HAS_ETCD else ("n1",)))
    restarts = [line for line in events.splitlines() if " restarted " in line]
    for line in restarts:
        say("          " + " ".join(line.split()[2:]))
    right = lab.run("n1", CTL, "logs", gpid).stdout == expected()
    problem = (f"exit {status}" if status else "the output differs" if not right else
               "it was not restarted" if not restarts else None)
    stamp(f"{gpid} has ended: " + (f"NOT OK: {problem}" if problem else "ok: each line once"))
    if HAS_ETCD:
        boot(lab)
        stamp("only now is n2 switched on again")
    return not problem
