# SPDX-License-Identifier: GPL-2.0
"""KTAP output for tests written in Python. Notes about a test come before its result line."""


def note(text):
    """Print text as diagnostic lines."""
    for line in str(text).splitlines():
        print("#", line, flush=True)


def skip_all(reason):
    """Report that no test can run here. Returns the exit status."""
    print(f"KTAP version 1\n1..0 # SKIP {reason}")
    return 4


class Report:
    """The results of a known number of tests."""

    def __init__(self, planned):
        self.count = self.failed = self.skipped = 0
        print(f"KTAP version 1\n1..{planned}", flush=True)

    def result(self, name, problems=()):
        """Report a test. It has passed if the list of problems is empty."""
        self.count += 1
        self.failed += bool(problems)
        for problem in problems:
            note(problem)
        print(f"{'not ok' if problems else 'ok'} {self.count} {name}", flush=True)

    def skip(self, name, reason):
        self.count += 1
        self.skipped += 1
        print(f"ok {self.count} {name} # SKIP {' '.join(reason.splitlines())}", flush=True)

    def status(self):
        """Return kselftest's exit status: 0 passed, 1 failed, 4 all skipped."""
        if self.failed:
            return 1
        return 4 if self.skipped == self.count else 0
