"""Gets a report of ``vmha check`` that does not depend on the host's speed.

The command gives the nodes 10 s, and rightly calls unknown what comes later. Several
labs on two processors sometimes need longer. A test would then miss a finding, or
pass because there is none.
"""

import re

from lab.errors import TimedOut

TRIES = 10
LATE = re.compile(r"\bwithin \d|the time was over|timed out during banner exchange")


def punctual(check):
    """Call ``check`` until no node is late, and return its JSON report."""
    for _ in range(TRIES):
        report = check()
        reasons = [gap["reason"] for gap in report["unknown"]]
        late = sorted(set(filter(LATE.search, [*reasons, *report["unasked"].values()])))
        if not late:
            return report
        print(f"vmha check was answered too late: {late}")
    raise TimedOut(f"vmha check was answered too late {TRIES} times: {late}")
