"""Decides whether a migration stands still because its target is lost.

Called by ``migrate_to`` with each reading of the job's statistics. QEMU and libvirt
notice late that the target has died or is cut off: TCP repeats what it sent for a
quarter of an hour. Until migrate_to has ended Pacemaker fences nobody and recovers
nothing, not even the other guests of the dead node.

Nothing is asked while the guest's data is sent. If none is, and Pacemaker has the
target offline, the target is lost. The migration network may also fail alone: then the
target is lost if its libvirt has not answered either, for longer than a short
interruption takes. libvirt's own keepalive is no help: if it closes the connection
while the target begins to execute the guest, libvirt resumes it at the source as well.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from vmha.agents.hypervisor.progress import Progress
    from vmha.agents.protocol.agent import Operation

ASKED_AFTER_S = 3.0
# Without an answer for this long, the target is lost. TCP repeats after 0.2 s, then
# doubles its pauses: a stream that was interrupted for 5 s continues after 6.2 s.
UNANSWERED_S = 4.0


def mirror_test(operation: Operation) -> Callable[[], bool]:
    """Return the test whether the guest's mirror is frozen."""
    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        return lambda: role.is_frozen(operation)
    return lambda: False


class Standstill:
    """The signs of life of one job's target.

    ``is_offline`` tells whether Pacemaker has it offline; ``answers`` whether its
    libvirt has accepted a connection since it was last asked, without waiting for it.
    A mirror that ``is_frozen`` between two primaries thaws only after the job.
    """

    def __init__(
        self,
        is_offline: Callable[[], bool],
        answers: Callable[[], bool],
        is_frozen: Callable[[], bool] = lambda: False,
    ) -> None:
        self._is_frozen = is_frozen
        self._is_offline = is_offline
        self._answers = answers
        self._sent = 0
        self._alive_s = 0.0
        self._asked_s: float | None = None  # first question since the last sign of life

    def loss(
        self, progress: Progress | None, elapsed_s: float, in_postcopy: bool
    ) -> str:
        """Return what makes the target lost, as a predicate; "" while it may be there.

        ``elapsed_s`` counts from the job's begin; ``progress`` None means that there
        are no figures. Only Pacemaker's answer counts before anything is sent, while
        the target may prepare itself for minutes, and in post-copy, which would destroy
        the guest if it ended before a network that recovers.
        """
        if not in_postcopy and self._is_frozen():
            return "has lost the connection of the mirror"
        if progress is not None and progress.sent != self._sent:
            self._sent = progress.sent
            self._alive(elapsed_s)
            return ""
        if self._is_offline():
            return "is offline"
        silent_s = elapsed_s - self._alive_s
        if in_postcopy or not self._sent or silent_s < ASKED_AFTER_S:
            return ""
        if self._answers():
            self._alive(elapsed_s)
            return ""
        if self._asked_s is None:
            self._asked_s = elapsed_s
        if elapsed_s - self._asked_s < UNANSWERED_S:
            return ""
        return f"took no data and gave no answer for {silent_s:.0f} s"

    def _alive(self, elapsed_s: float) -> None:
        self._alive_s = elapsed_s
        self._asked_s = None
