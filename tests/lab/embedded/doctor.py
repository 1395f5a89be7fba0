"""Gets a report of ``vmha check`` that does not depend on the host's speed.

The command gives the nodes 10 s, and rightly calls unknown what comes later. Several
labs on two processors sometimes need longer. A test would then miss a finding, or
pass because there is none.
"""

import re

TRIES = 6
LATE = re.compile(r"\bwithin \d")


def in_time(check):
    """Call ``check`` again while a node was late; return its last JSON report."""
    for _ in range(TRIES):
        report = check()
        reasons = [gap["reason"] for gap in report["unknown"]]
        late = set(filter(LATE.search, [*reasons, *report["unasked"].values()]))
        if not late:
            break
        print(f"vmha check was answered too late: {sorted(late)}")
    return report
