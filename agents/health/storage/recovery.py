"""Has Pacemaker recover the guests of a storage that only this node has lost.

Called by the guard each second until they have left. It reports each guest as failed.
Pacemaker then stops it and starts it elsewhere: the agent's start refuses to run it
here. If the storage hangs, the agent's stop fails, and Pacemaker fences the node.
"""

from __future__ import annotations

import time

from vmha.agents.protocol import exitcodes
from vmha.agents.vm import reporting, storage
from vmha.agents.vm.presence.emulator import ProcessTable
from vmha.agents.watch.verdict import Verdict, judge

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.pacemaker import Cluster
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.log import Log
    from vmha.agents.vm.presence.record import Claim, RecordStore

AGAIN_S = 10.0  # Pacemaker shows a reported failure by then


class Recovery:
    """The guests of one storage that were reported; ``node`` is this node."""

    def __init__(
        self, name: str, node: str, cluster: Cluster, store: RecordStore, log: Log
    ) -> None:
        self._name = name
        self._node = node
        self._cluster = cluster
        self._store = store
        self._log = log
        self._reported_s: dict[str, float] = {}

    def run(self, deadline: Deadline, table: ProcessTable | None = None) -> None:
        """Report the guests that still use the storage; raises AgentError.

        A guest whose monitor has an ``on-fail`` of its own is left to it.
        """
        due = [
            one for one in self._guests(table or ProcessTable()) if self._is_due(one)
        ]
        if not due:
            return
        seen = self._cluster.overview(deadline)
        configuration = self._cluster.read(deadline)
        for claim in due:
            resource = claim.resource
            if configuration.has_on_fail(resource):
                continue
            status = seen.resources.get(resource)
            if judge(exitcodes.GENERIC, True, status, self._node) is Verdict.REPORT:
                self._log.error(f"{resource} has lost its storage on this node")
                self._reported_s[resource] = time.monotonic()
                reporting.report_lost_storage(
                    self._cluster, self._store, resource, self._node, deadline
                )

    def _is_due(self, claim: Claim) -> bool:
        reported_s = self._reported_s.get(claim.resource)
        is_fresh = reported_s is not None and time.monotonic() - reported_s < AGAIN_S
        return not is_fresh and not self._store.is_in_operation(claim.resource)

    def _guests(self, table: ProcessTable) -> list[Claim]:
        """Return the resources whose guests have open files on the storage."""
        users = {
            emulator.uuid
            for emulator in table.identified()
            for one in storage.of_process(emulator.pid, table)
            if one.name == self._name
        }
        return [one for one in self._store.claims() if one.record.uuid in users]
