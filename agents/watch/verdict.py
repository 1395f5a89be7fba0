"""Decides what the listener does after it has repeated a guest's monitor.

Pure; tested cell by cell. Pacemaker restarts a reported guest. So a failure is reported
only if Pacemaker expects the guest to run here and no operation of it is pending.
"""

from __future__ import annotations

import enum

from vmha.agents.protocol import exitcodes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.pacemaker import ResourceStatus

LIVES = (exitcodes.OK, exitcodes.DEGRADED)


class Verdict(enum.Enum):
    """What the listener does after an event."""

    REPORT = "report a failure to Pacemaker"
    LATER = "check again in a moment"
    LEAVE = "leave it to Pacemaker and the next monitor"


def judge(
    exit_code: int, is_certain: bool, status: ResourceStatus | None, node: str
) -> Verdict:
    """Decide by the monitor's exit code and by Pacemaker's status of the resource.

    ``is_certain`` is False if libvirt and the process table contradict each other, or
    do not show whether the guest runs. ``status`` is None if Pacemaker did not answer.
    """
    if exit_code in LIVES:
        return Verdict.LEAVE if is_certain else Verdict.LATER
    if status is None or not is_certain or status.pending:
        return Verdict.LATER
    return Verdict.REPORT if is_expected(status, node) else Verdict.LEAVE


def is_expected(status: ResourceStatus, node: str) -> bool:
    """Return whether Pacemaker expects a resource to run on this node alone."""
    is_started = status.is_managed and status.role == "Started"
    return is_started and not status.has_failed and status.nodes == [node]
