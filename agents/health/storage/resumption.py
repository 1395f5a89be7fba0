"""Resumes guests that a disk error has paused, when their storage works again.

Called by the guard each second while there are such guests. A copy of the guest may
have been started on another node meanwhile. So a guest is resumed only if this node has
had quorum for SETTLED_S, while Pacemaker showed the guest as running here and nowhere
else, and no operation was in progress. While it is resumed, no migration can begin.
"""

from __future__ import annotations

import enum
import os
import time

from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.state import State
from vmha.agents.pending import MONITORING
from vmha.agents.vm import storage
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.emulator import ProcessTable
from vmha.agents.vm.presence.observation import Observer
from vmha.agents.vm.presence.record import BROKEN, LEFT, MOVES, PAUSED, STARTS, STOPS
from vmha.agents.vm.presence.states import PAUSED_BY_DISK
from vmha.agents.vm.storage import Condition
from vmha.agents.watch.verdict import is_expected

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.pacemaker import Cluster, ResourceStatus
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.log import Log
    from vmha.agents.vm.presence.observation import Observation
    from vmha.agents.vm.presence.record import Claim, RecordStore

AT_ONCE = 4  # guests in one second: all their disks are read again
# After a partition, Pacemaker's status is complete by then. Before that a node has
# quorum again, but does not know yet what was started elsewhere.
SETTLED_S = 15.0
MOST_GAP_S = 3.0  # between two answers of Pacemaker, so that both belong together
STAYS_S = 10.0  # a guest that runs for so long is not paused again by the same error
FULL_AGAIN_S = 60.0  # between the attempts, if the storage was full
MOST_TRIES = 3


class Step(enum.Enum):
    """What happens to a guest that was paused by a disk error."""

    RESUME = "resume it"
    WAIT = "look again"
    FORGET = "it runs"
    GIVE_UP = "leave it to its monitor"


def next_step(state: State, tries: int, since_s: float) -> Step:
    """Decide by the guest's state; ``since_s``: since it was last resumed."""
    if state is State.SILENT:
        return Step.WAIT
    if state not in PAUSED_BY_DISK:
        return Step.FORGET if not tries or since_s >= STAYS_S else Step.WAIT
    pause_s = FULL_AGAIN_S if state is State.NO_SPACE else STAYS_S
    if tries and since_s < pause_s:
        return Step.WAIT
    is_error = state is State.IO_ERROR
    return Step.GIVE_UP if is_error and tries >= MOST_TRIES else Step.RESUME


class Resumption:
    """The paused guests of one storage; ``node`` is this node.

    ``_since_s``: when Pacemaker's unbroken confirmation of each guest began;
    ``_confirmed_s``: its last answer.
    """

    def __init__(
        self,
        name: str,
        node: str,
        cluster: Cluster,
        store: RecordStore,
        log: Log,
        observer: Observer | None = None,
        table: ProcessTable | None = None,
    ) -> None:
        self._name = name
        self._node = node
        self._cluster = cluster
        self._store = store
        self._log = log
        self._table = table or ProcessTable()
        self._observer = observer or Observer(self._table)
        self._tries: dict[str, tuple[int, float]] = {}
        self._since_s: dict[str, float] = {}
        self._confirmed_s = 0.0

    def run(self, deadline: Deadline) -> None:
        """Resume up to AT_ONCE guests; raises AgentError."""
        due = [
            claim
            for claim, is_full in self._paused()
            if self._is_due(claim, is_full, deadline)
        ]
        self._confirm([claim.resource for claim in due], deadline)
        now_s = time.monotonic()
        ready = [
            claim
            for claim in due
            if now_s - self._since_s.get(claim.resource, now_s) >= SETTLED_S
        ]
        for claim in ready[:AT_ONCE]:
            self._resume(claim, deadline)

    def _paused(self) -> list[tuple[Claim, bool]]:
        """Return the marked guests whose storage works, and whether some of it is full.

        If a guest uses several guarded storages, only the first guard resumes it.
        """
        marked = [
            claim
            for claim in self._store.claims()
            if self._store.is_marked(claim.resource, PAUSED)
            and not self._store.is_marked(claim.resource, BROKEN)
        ]
        pids = {one.uuid: one.pid for one in self._table.identified()}
        found = []
        for claim in marked:
            pid = pids.get(claim.record.uuid, 0)
            used = storage.of_process(pid, self._table) if pid else []
            is_ours = bool(used) and used[0].name == self._name
            conditions = {one.condition for one in used}
            if is_ours and conditions.issubset(storage.WORKING):
                found.append((claim, Condition.FULL in conditions))
        return found

    def _is_due(self, claim: Claim, is_full: bool, deadline: Deadline) -> bool:
        """Return whether the guest is to be resumed; handle it if it is settled.

        On full storage, only a guest that needs space waits. Preallocated disks may
        have filled a file system, and their guests need no more.
        """
        resource = claim.resource
        tries, at_s = self._tries.get(resource, (0, 0.0))
        state = self._look(claim, deadline).state
        step = next_step(state, tries, time.monotonic() - at_s)
        if step is Step.FORGET:
            self._tries.pop(resource, None)
            self._store.forget(resource, PAUSED)
        elif step is Step.GIVE_UP:
            self._tries.pop(resource, None)
            self._store.mark(resource, BROKEN)
            self._log.error(
                f"{resource} was resumed {tries} times, and each time the disk error "
                "came back: check its disks"
            )
        return step is Step.RESUME and not (is_full and state is State.NO_SPACE)

    def _confirm(self, resources: list[str], deadline: Deadline) -> None:
        """Ask Pacemaker about these guests; drop the times of all others."""
        if not resources:
            return
        seen = self._cluster.overview(deadline)
        now_s = time.monotonic()
        is_gap = now_s - self._confirmed_s > MOST_GAP_S
        before = {} if is_gap else self._since_s
        self._confirmed_s = now_s
        self._since_s = {
            resource: before.get(resource, now_s)
            for resource in resources
            if seen.has_quorum and self._belongs_here(seen.resources.get(resource))
        }

    def _belongs_here(self, status: ResourceStatus | None) -> bool:
        if status is None or status.pending not in ("", MONITORING):
            return False
        return is_expected(status, self._node)

    def _resume(self, claim: Claim, deadline: Deadline) -> None:
        """Resume a guest, unless an operation has begun or it has changed.

        Not covered: a stop that begins now. It finds a running guest and stops that.
        """
        resource = claim.resource
        lock = self._store.hold(resource, MOVES)
        if lock is None:
            return
        try:
            is_busy = any(self._store.is_held(resource, a) for a in (STARTS, STOPS))
            if is_busy or self._store.is_marked(resource, LEFT):
                return
            seen = self._look(claim, deadline)
            if seen.state not in PAUSED_BY_DISK or seen.connection is None:
                return
            tries, _ = self._tries.get(resource, (0, 0.0))
            self._tries[resource] = (tries + 1, time.monotonic())
            domains.resume(seen.connection, deadline, seen.sight.domain)
            self._log.info(f"{resource} continues: its storage works again")
        finally:
            os.close(lock)

    def _look(self, claim: Claim, deadline: Deadline) -> Observation:
        guest = identities.from_record(claim.record)
        return self._observer.look(guest, deadline, with_processes=False)
