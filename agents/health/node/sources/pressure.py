"""Time in which work waited for memory, disks or processors.

A busy node is not a sick one: it only gets no new guests. Source:
Documentation/accounting/psi.rst; the averages of five minutes.
"""

from __future__ import annotations

from vmha.agents.health.node.findings import (
    NO_NEW_GUESTS,
    PRESSURE,
    Finding,
    Report,
    Source,
)
from vmha.agents.protocol.parameters import INTEGER, Parameter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

AVERAGE = "avg300="
# For the processors the kernel counts only "some": one of many tasks waited.
LINES = {"memory": "full", "io": "full", "cpu": "some"}
WAITS = {
    "memory": ("all work waited for memory", "10"),
    "io": ("all work waited for disks", "40"),
    "cpu": ("some work waited for a processor", "80"),
}

PARAMETERS = tuple(
    Parameter(
        f"pressure_{resource}",
        INTEGER,
        f"Pressure ({resource}) in percent above which the node gets no new guests",
        f"If {waits} for more than this percentage of the last five minutes, the node "
        "gets no new guests. 0: it is not checked.",
        default=percent,
        minimum=0,
        maximum=100,
        reloadable=True,
    )
    for resource, (waits, percent) in WAITS.items()
)


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Report pressure above its limit."""
    del notes
    findings = []
    for resource, (waits, _) in WAITS.items():
        limit = values.number(f"pressure_{resource}")
        percent = _average(machine.text(f"proc/pressure/{resource}"), LINES[resource])
        if limit and percent > limit:
            text = f"{waits} for {percent:.0f} % of five minutes (limit {limit} %)"
            findings.append(Finding(PRESSURE, resource, NO_NEW_GUESTS, text))
    is_known = machine.exists("proc/pressure/memory")
    reason = "the kernel reports no pressure; boot it with psi=1"
    return Report(findings, "" if is_known else reason)


def _average(text: str, kind: str) -> float:
    """Return the percentage in a line: ``full avg10=0.00 ... avg300=1.50 ...``."""
    for line in text.splitlines():
        first, *words = line.split()
        if first != kind:
            continue
        for word in words:
            if word.startswith(AVERAGE):
                return float(word[len(AVERAGE) :])
    return 0.0


SOURCE = Source("pressure", look, PARAMETERS)
