"""This node's instance of the clone: its record, its relay and its node attributes.

The record exists from start to a proven stop, and the mark PROMOTED from promote to a
proven demote. Both are apart from VirtualMachine's records, so that neither GuestWatch
nor a StorageGuard resumes or reports a guest that pauses at each checkpoint.
"""

from __future__ import annotations

import os

from vmha.agents.hypervisor import uri as uris
from vmha.agents.lockstep import control, parameters, published
from vmha.agents.pacemaker import PAUSE_ATTRIBUTE, Cluster
from vmha.agents.protocol.agent import PREFIX, Operation
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.notes import Notes
from vmha.agents.vm.policies import chosen, number
from vmha.agents.vm.presence.record import LOCKSTEP, Record, RecordStore, resource_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline

PROMOTED, TOOK_OVER = "promoted", "took-over"  # marks
NODES = "nodes"  # a note: the cluster's members
ANSWERS_S = 5.0


class Instance:
    """The instance that an operation is for; ``name`` is the resource's id."""

    def __init__(self, operation: Operation) -> None:
        self.operation = operation
        self.name = resource_of(operation.instance)
        self.node = operation.node or os.uname().nodename
        self.cluster = Cluster(operation.environ)
        self.store = RecordStore(LOCKSTEP)
        self._notes = Notes("notes", LOCKSTEP)

    @property
    def is_started(self) -> bool:
        """Return whether start has recorded a guest."""
        return self.store.read(self.name) is not None

    @property
    def is_promoted(self) -> bool:
        """Return whether a promote has begun, and no demote has succeeded since."""
        return self.store.is_marked(self.name, PROMOTED)

    @property
    def record(self) -> Record:
        """Return the recorded guest; raises Refused if there is none."""
        record = self.store.read(self.name)
        if record is None:
            raise Refused(f"{self.name} is not started on {self.node}")
        return record

    @property
    def folder(self) -> str:
        """Return the relay's folder. A resource's id may be too long for a socket."""
        return os.path.join(LOCKSTEP, self.record.uuid)

    def notified(self, key: str) -> list[str]:
        """Return the words of a variable that Pacemaker sets with notify=true."""
        return self.operation.environ.get(f"{PREFIX}CRM_meta_notify_{key}", "").split()

    def share(self, share: float) -> Deadline:
        """Return a deadline after a share of the operation's remaining time."""
        deadline = self.operation.deadline
        return deadline.part(deadline.remaining_s() * share)

    def relay(self, deadline: Deadline) -> control.State:
        """Return the relay's state; a missing or frozen one is replaced first."""
        operation = self.operation
        guest = self.record
        suffix = chosen(operation, "migration_network_suffix", "")
        others = [node for node in self._noted(NODES).split() if node != self.node]
        settings = control.Settings(
            guest.uri,
            guest.name,
            guest.uuid,
            self.node,
            [uris.with_suffix(node, suffix) for node in others],
            int(chosen(operation, "port", "") or parameters.default_port(self.name)),
            detection_s=number(operation, "detection_time", parameters.DETECTION_S),
            settle_s=number(operation, "settle_time", parameters.SETTLE_S),
        )
        return control.start(self.folder, settings, deadline)

    def add_nodes(self, nodes: list[str]) -> None:
        """Note nodes that may hold the secondary; the relay tries these first."""
        every = dict.fromkeys([*nodes, *self._noted(NODES).split()])
        self._note(NODES, " ".join(every))

    def has_score(self, score: int) -> bool:
        """Return whether this promotion score is published."""
        return self._noted(published.SCORE) == str(score)

    def publish(
        self, score: int | None, state: control.State | None = None, pause: str = ""
    ) -> None:
        """Set the score, and with a primary's ``state`` its protection; None removes.

        ``pause`` is the state of a guest that does not execute, as in ``vm.pause``.
        A failure is only logged: the next monitor tries again.
        """
        protection = ""
        if state is not None:
            took_over = self.store.is_marked(self.name, TOOK_OVER)
            origin = published.TAKEOVER if took_over else published.START
            is_paired = state.phase == control.LOCKSTEP
            detail = state.peer if is_paired else state.reason
            protection = str(
                published.Protection(is_paired, state.since, origin, detail)
            )
        self._set(published.SCORE, str(score or ""))
        self._set(published.ATTRIBUTE, protection)
        if pause or self._noted(PAUSE_ATTRIBUTE):
            self._set(PAUSE_ATTRIBUTE, pause)

    def forget(self) -> None:
        """Remove record and notes; call it only after the guest is proven gone."""
        self.store.forget(self.name, PROMOTED)
        self._notes.forget(self.name)
        self.store.remove(self.name)

    def _set(self, prefix: str, value: str) -> None:
        """Pacemaker probes again whenever it has erased a node's attributes."""
        if self._noted(prefix) == value and not self.operation.is_probe:
            return
        name = prefix + self.name
        limit = self.share(0.25).part(ANSWERS_S)
        self._note(prefix, "?")  # a request that times out may still arrive
        try:
            if value:
                self.cluster.set_attribute(name, value, limit)
            else:
                self.cluster.remove_attribute(name, limit)
        except AgentError as error:
            self.operation.log.warning(f"the attribute {name} is not updated: {error}")
        else:
            self._note(prefix, value)

    def _noted(self, key: str) -> str:
        return (self._notes.read(self.name) or {}).get(key, "")

    def _note(self, key: str, value: str) -> None:
        pairs = {**(self._notes.read(self.name) or {}), key: value}
        try:
            self._notes.write(self.name, pairs)
        except OSError as error:
            self.operation.log.warning(f"a note cannot be written: {error}")
