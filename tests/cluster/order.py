"""Which files share a lab, and in which order: the same in every run.

A scenario inherits Pacemaker's history from those before it. With a fixed order, a
failure that comes from there can be repeated. The rows take about equally long.
"""

from __future__ import annotations

import zlib
from pathlib import Path

from xdist.scheduler import LoadScopeScheduling

# Files that bring their own labs come first: the shared one need not run beside them.
# A lab takes processor time even while it waits. With a third one on two slow
# processors, commands miss their real timeouts.
ROWS = (
    "apply two_nodes lab demo mixed_versions forgotten_host recovery "
    "drill failover bad_input switch capacity health backup balance containers "
    "remedies busy strain reported container_life "
    "migration timing claims controllers maintenance resize clone "
    "web web_work",
    "first_day soak site_moves remote_hosts "
    "doctor watch upgrade disasters hands storage_guard copied forgotten topology "
    "forecast ledger stock no_systemd restore verbs turns create templates alerts "
    "faults history",
)


def place(stem: str) -> tuple[int, int]:
    """Return a file's row and position; a file that is not named comes last in one."""
    name = stem.removeprefix("test_")
    rows = [row.split() for row in ROWS]
    for number, row in enumerate(rows):
        if name in row:
            return number, row.index(name)
    number = zlib.crc32(name.encode()) % len(rows)
    return number, len(rows[number])


class ByRow(LoadScopeScheduling):  # type: ignore[misc]  # xdist has no types
    """Keeps a row together; xdist 3.8 ignores its own groups with pytest 9.2."""

    def _split_scope(self, nodeid: str) -> str:
        row, _ = place(Path(nodeid.partition("::")[0]).stem)
        return str(row)
