"""Tells the cluster that a guest does not execute, although Pacemaker shows it started.

Called by a monitor that leaves such a guest alone, by stop and by GuestWatch; never for
a guest that has only been running. The node gets a transient attribute with the guest's
state, which ``heartbeat.cluster.pauses`` reads. A mark is set before the attribute and
removed after it, so a monitor needs only the mark to know that there is work to do.
Nothing here fails an operation: the next monitor tries again.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress

from vmha.agents import attributes
from vmha.agents.hypervisor.state import State
from vmha.agents.pacemaker import PAUSE_ATTRIBUTE, Cluster
from vmha.agents.protocol import events, process
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.presence.record import HALTED, resource_of
from vmha.agents.vm.presence.states import PAUSED_BY_DISK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.vm.presence.record import RecordStore

ANSWERS_S = 2.0
ALERT_AGENT = "/usr/lib/vmha/alert"
ALERT_KIND = "paused"


class Pause:
    """The mark and the attribute of one guest on this node."""

    def __init__(
        self, instance: str, store: RecordStore, environ: Mapping[str, str]
    ) -> None:
        self._instance = instance
        self._store = store
        self._cluster = Cluster(environ)
        self._attribute = f"{PAUSE_ATTRIBUTE}{resource_of(instance)}"

    def report(self, state: State, deadline: Deadline) -> bool:
        """Publish the state, and return whether the pause is new.

        Each monitor repeats it, because a restart of Pacemaker loses the attribute.
        """
        is_new = not self._store.is_marked(self._instance, HALTED)
        try:
            self._store.mark(self._instance, HALTED)
        except OSError:  # without the mark nothing would remove the attribute
            return False
        with suppress(AgentError):
            limit = deadline.part(ANSWERS_S)
            attributes.publish(
                self._cluster, self._attribute, state.name.lower(), limit
            )
        return is_new

    def record(self, state: State, deadline: Deadline) -> None:
        """Log that a disk has paused the guest, or that it executes again.

        GuestWatch may be absent. If it is not, a change that it logs meanwhile must
        come after this record, which is dated to the beginning of the operation.
        """
        guest = resource_of(self._instance)
        at_s = round(time.time() - deadline.elapsed_s(), 6)
        if state in PAUSED_BY_DISK:
            events.add("paused", guest, at_s=at_s, result="io-error")
        elif state is State.RUNNING:
            events.add("executes", guest, at_s=at_s, result="ok")

    def alert(self, state: State, node: str, deadline: Deadline) -> None:
        """Call vmha's alert agent as Pacemaker would, if it is installed."""
        if not os.path.exists(ALERT_AGENT):
            return
        words = {
            "timestamp_epoch": f"{time.time() // 1:.0f}",
            "kind": ALERT_KIND,
            "node": node,
            "rsc": resource_of(self._instance),
            "desc": state.value,
        }
        environ = {f"CRM_alert_{name}": value for name, value in words.items()}
        argv = ("runuser", "--user", "hacluster", "--", ALERT_AGENT)
        with suppress(AgentError):
            process.run(argv, deadline.part(ANSWERS_S), environ)

    def end(self, deadline: Deadline) -> None:
        """Remove the attribute and the mark: the guest executes, or is gone."""
        with suppress(AgentError, OSError):
            attributes.withdraw(
                self._cluster, self._attribute, deadline.part(ANSWERS_S)
            )
            self._store.forget(self._instance, HALTED)
