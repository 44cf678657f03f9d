# SPDX-License-Identifier: GPL-2.0
"""A rolling upgrade: each node reboots into another kernel while it is home to detached jobs.

The commands are those of the "console upgrade" block in docs/operating.md. Each job does a fixed
number of steps, slowly until a file appears, so its output does not depend on timing.
"""
import concurrent.futures
import re
import shutil
import subprocess
import time

from lab import TOP, LabError

USER = "1000"
NODE_MIB = 1024
SOURCES = TOP / "tools/demo/upgrade-jobs"
LOCAL = "/local/upgrade"
HURRY = "/shared/upgrade.hurry"
STEPS = 300

# name: (shell command, whether it writes to the file OUT instead of its log)
JOBS = {
    "python": ("exec python3 clocks.py {steps} {hurry}", False),
    "xz": ("./count.sh {steps} {hurry} 400 | xz -0 --flush-timeout=2000 >{out}", True),
    "bash": ("exec ./count.sh {steps} {hurry} 3", False),
    "java": ("exec java -Xmx32m -XX:TieredStopAtLevel=1 Sums {steps} {hurry}", False),
}


def guide_commands():
    """Returns (prompt, command) for each line of the guide's block."""
    block = re.search(r"^```console upgrade\n(.*?)^```", (TOP / "docs/operating.md").read_text(),
                      re.M | re.S)
    return re.findall(r"^(\w+[#$]) (.*)$", block[1], re.M)


def install(lab):
    """Copies the jobs to each node's own disk."""
    if not shutil.which("javac"):
        raise LabError("the rolling upgrade needs a JDK: run tools/setup upgrade")
    jobs = lab.log / "upgrade-jobs"
    shutil.copytree(SOURCES, jobs, dirs_exist_ok=True)
    subprocess.run(["javac", "--release", "11", jobs / "Sums.java"], check=True)
    for node in lab.nodes:
        subprocess.run(lab.command("put", node, jobs, LOCAL), check=True)
        lab.run(node, "sh", "-c", f"chown -R {USER} {LOCAL}; rm -f {HURRY}")


def script(name, hurry, out):
    return f"cd {LOCAL} && " + JOBS[name][0].format(steps=STEPS, hurry=hurry, out=out)


def undisturbed(lab, node, name):
    """Returns the status and the output of a run without Continuum."""
    done = lab.run(node, "sh", "-c", script(name, "/", "plain.xz"), user=USER, check=False)
    if JOBS[name][1]:
        return done.returncode, lab.run(node, "xz", "-dc", f"{LOCAL}/plain.xz").stdout
    return done.returncode, done.stdout + done.stderr


class Job:
    def __init__(self, lab, home, name):
        self.lab, self.home, self.name = lab, home, name
        self.gpid = self.ctl("run", "-d", "--", "sh", "-c", script(name, HURRY, "out.xz"),
                             check=True).stdout.strip()

    def ctl(self, *args, check=False):
        return self.lab.run(self.home, "continuumctl", *args, user=USER, check=check, timeout=900)

    def output(self):
        if JOBS[self.name][1]:
            return self.lab.run(self.home, "xz", "-dc", f"{LOCAL}/out.xz", check=False).stdout
        return self.ctl("logs", self.gpid).stdout

    def await_output(self):
        deadline = time.monotonic() + 600
        while not self.output():
            if time.monotonic() > deadline:
                raise LabError(f"{self.name} on {self.home} has printed nothing")
            time.sleep(2)

    def problem(self, expected):
        done = self.ctl("wait", self.gpid)
        output = self.output()
        (self.lab.log / f"upgrade.{self.home}.{self.name}.out").write_text(output)
        if done.returncode != expected[0]:
            return f"exit {done.returncode}, not {expected[0]} {done.stderr.strip()}"
        return None if output == expected[1] else "the output differs"


def upgrade_node(lab, node, kernel, stamp):
    other = next(n for n in lab.nodes if n != node)
    for prompt, command in guide_commands():
        command = command.replace("gamma", node).replace("alpha", other).replace("trixie", kernel)
        where = {"gamma": node, "alpha": other}.get(prompt[:-1], "lab")
        stamp(f"{where}{prompt[-1]} {command}")
        if where == "lab":
            done = subprocess.run(lab.command(*command.split()), text=True, check=False,
                                  capture_output=True)
        else:
            done = lab.run(where, "bash", "-c", command, check=False, timeout=900,
                           user=USER if prompt[-1] == "$" else None)
        if done.returncode:
            raise LabError(f"exit {done.returncode}: {done.stdout}{done.stderr}".strip())


def rolling_upgrade(lab, kernel, stamp, names=tuple(JOBS)):
    """Returns {job or node: problem or None}. The module must be built for `kernel`, which is a
    Debian release, or a version that the nodes have installed."""
    release = kernel if kernel[0].isdigit() else subprocess.run(
        [TOP / "tools/kernels/kernel", "version", kernel], text=True, stdout=subprocess.PIPE,
        check=True).stdout.strip()
    install(lab)
    with concurrent.futures.ThreadPoolExecutor(len(lab.nodes)) as pool:
        expected = dict(zip(names, pool.map(
            lambda i: undisturbed(lab, lab.nodes[i % len(lab.nodes)], names[i]),
            range(len(names)))))
    for name, (_, output) in expected.items():
        if len(output.splitlines()) != STEPS:
            raise LabError(f"{name} fails without Continuum: {output[-500:]}")
    jobs = [Job(lab, node, name) for node in lab.nodes for name in names]
    for job in jobs:
        job.await_output()
    stamp(f"each node is home to {len(names)} detached jobs: {', '.join(names)}")
    results = {}
    for node in lab.nodes:
        before = lab.complaints(node)
        upgrade_node(lab, node, kernel, stamp)
        runs = lab.run(node, "uname", "-r").stdout.strip()
        results[node] = "; ".join(before) if runs == release else f"it runs {runs}"
    lab.run(lab.nodes[0], "touch", HURRY)
    for job in jobs:
        results[f"{job.name} of {job.home}"] = job.problem(expected[job.name])
    for node in lab.nodes:
        results[node] = results[node] or "; ".join(lab.complaints(node)) or None
    return results
