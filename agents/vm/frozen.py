"""A guest whose file systems a backup or a snapshot may have left frozen.

It looks alive and serves nobody. Its node has a mark of it from the freeze to the thaw.
After a thaw has failed, the node also has a transient attribute with the guest's UUID,
which ``vmha status`` and ``vmha check`` report on every node. A migration takes the
mark along (``announcement``), and a stop removes both.
"""

from __future__ import annotations

from contextlib import suppress

from vmha.agents import attributes
from vmha.agents.hypervisor import backups
from vmha.agents.hypervisor.errors import Unsupported
from vmha.agents.pacemaker import FROZEN_ATTRIBUTE, Cluster
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.presence.record import FROZEN, RecordStore, resource_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from vmha.agents.hypervisor.connection import Connection
    from vmha.agents.protocol.deadline import Deadline

ANSWERS_S = 2.0
POLL_S = 1.0


class Frozen:
    """The mark and the attribute of one guest on this node."""

    def __init__(
        self, instance: str, store: RecordStore, environ: Mapping[str, str]
    ) -> None:
        self._instance = instance
        self._store = store
        self._cluster = Cluster(environ)
        self.attribute = f"{FROZEN_ATTRIBUTE}{resource_of(instance)}"

    def thaw(self, connection: Connection, domain: Any, deadline: Deadline) -> str:
        """Try to thaw the guest for half of the time; return why that has failed."""
        limit = deadline.part(deadline.remaining_s() / 2)
        while True:
            try:
                with suppress(Unsupported):  # without an agent it was never frozen
                    backups.thaw(connection, domain, limit)
            except AgentError as error:
                limit.sleep(POLL_S)
                if limit.expired():
                    return str(error)
            else:
                self.forget(deadline)
                return ""

    def report(self, uuid: str, deadline: Deadline) -> None:
        """Say that a thaw has failed; the timer repeats that if Pacemaker is silent."""
        with suppress(AgentError):
            attributes.publish(
                self._cluster, self.attribute, uuid, deadline.part(ANSWERS_S)
            )
        if not self._store.is_marked(self._instance, FROZEN):  # it has just stopped
            self.forget(deadline)

    def forget(self, deadline: Deadline) -> None:
        """Remove the mark and the attribute: the guest is thawed, or gone."""
        with suppress(OSError):
            self._store.forget(self._instance, FROZEN)
        with suppress(AgentError, OSError):
            attributes.withdraw(self._cluster, self.attribute, deadline.part(ANSWERS_S))
