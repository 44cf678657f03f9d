# SPDX-License-Identifier: GPL-2.0
"""The demo's scene of a protected job whose node loses power."""
import hashlib
import json
import subprocess
import time

from lab import CTL, LabError
from programs import USER

STEPS = 40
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


def await_work(lab, gpid):
    """Waits until the job has a checkpoint and some output. Returns the number of lines."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        lines = lab.run("n1", CTL, "logs", gpid).stdout.count("\n")
        job = json.loads(lab.run("n1", CTL, "ps", "-j", gpid).stdout)[0]
        if lines >= STEPS // 5 and "checkpoint_age_ms" in job:
            return lines
        time.sleep(0.5)
    raise LabError(f"{gpid} has no checkpoint: {job['protect_problem']}")


def lose_power(lab, say, stamp):
    """Returns True if the job ends with the right output."""
    say()
    say("A job runs on n2 with `continuumctl run --protect 2s`, and n2 loses power:")
    gpid = lab.run("n1", CTL, "run", "-d", "--protect", "2s", "--to", "n2", "--",
                   "python3", "-c", JOB, user=USER).stdout.strip()
    stamp(f"{gpid} has printed {await_work(lab, gpid)} of its {STEPS} lines; n2 now loses power")
    subprocess.run(lab.command("crash", "n2"), check=True, stdout=subprocess.DEVNULL)
    subprocess.run(lab.command("boot", "n2"), check=True, stdout=subprocess.DEVNULL)
    stamp("n2 is back, and has lost all that it had in memory")
    status = lab.run("n1", CTL, "wait", gpid, check=False, timeout=300).returncode
    events = lab.run("n1", "timeout", "2", CTL, "events", "--since", "0", check=False).stdout
    restarts = [line for line in events.splitlines() if " restarted " in line]
    for line in restarts:
        say("          " + " ".join(line.split()[2:]))
    right = lab.run("n1", CTL, "logs", gpid).stdout == expected()
    problem = (f"exit {status}" if status else "the output differs" if not right else
               "it was not restarted" if not restarts else None)
    stamp(f"{gpid} has ended: " + (f"NOT OK: {problem}" if problem else "ok: each line once"))
    return not problem
