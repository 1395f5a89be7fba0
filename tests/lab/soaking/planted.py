"""Defects that are put into the nodes' copy of vmha, each with a round that shows it.

The same round must pass without the defect.
"""

from __future__ import annotations

import shlex
from typing import NamedTuple

from .judge import DOWN, LOST, TWICE
from .schedule import Step

CODE = "/usr/lib/vmha/live"
LIAR = """
import os, sys
_asked = sys.stdin.read() if len(sys.argv) == 1 else ""
if "action=reboot" in _asked or "action=off" in _asked:
    raise SystemExit(0)
_read, _write = os.pipe()
os.write(_write, _asked.encode())
os.close(_write)
os.dup2(_read, 0)
"""


class Defect(NamedTuple):
    """``code`` is appended to ``module``; the judge must then name ``rule``."""

    shape: str
    module: str
    code: str
    rule: str
    steps: tuple[Step, ...]

    def plant(self, cluster):
        for host in cluster.hosts:
            path = f"{CODE}/{self.module}"
            host.shell(
                f"test -f {path} && echo {shlex.quote(self.code)} >>{path}"
            ).checked()


DEFECTS = {
    "forgotten-host": Defect(
        "one-member",
        "agents/vm/forgotten.py",
        "def require_proof(*_): pass",
        TWICE,
        (
            Step(0, "controller", "db1", for_s=180),
            Step(1, "blackout", "node1", for_s=10),
            Step(6, "cable", "db1", for_s=174),
        ),
    ),
    "no-retries": Defect(
        "three",
        "heartbeat/api/node_recover.py",
        "def node_recover(_): return []",
        DOWN,
        (Step(0, "absent-disk", "db1", for_s=60),),
    ),
    "lying-fence-agent": Defect(
        "three",
        "fence/ipmi/main.py",
        LIAR,
        TWICE,
        (Step(0, "cable", "db1", for_s=60), Step(0, "kill-corosync", "db1", for_s=60)),
    ),
    "no-fsync": Defect(
        "three",
        "heartbeat/__init__.py",
        "import os; os.fsync = os.fdatasync = lambda _: None",
        LOST,
        (Step(5, "backup", "db1"), Step(45, "blackout", "node1", for_s=5)),
    ),
}
