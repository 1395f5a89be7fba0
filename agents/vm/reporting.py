"""Has Pacemaker recover a failed guest now, not at its next monitor.

Called by GuestWatch and StorageGuard. A member reports the failure. Pacemaker refuses
such a report from a remote host, and ``crm_resource --fail`` returns 0 all the same
(controld_execd.c, fail_lrm_resource). So a remote host has the guest's monitor run at
once, and that monitor fails.
"""

from __future__ import annotations

from vmha.agents import pacemaker
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence.record import LOST

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.vm.presence.record import RecordStore


def report_failed_monitor(
    cluster: pacemaker.Cluster, resource: str, node: str, deadline: Deadline
) -> None:
    """Report a failure that the guest's monitor has found; raises AgentError."""
    if pacemaker.is_remote_host():
        cluster.repeat_monitor(resource, node, deadline)
    else:
        cluster.report_failure(resource, node, deadline)


def report_lost_storage(
    cluster: pacemaker.Cluster,
    store: RecordStore,
    resource: str,
    node: str,
    deadline: Deadline,
) -> None:
    """Report a guest whose storage only this node has lost; raises AgentError.

    A monitor asks about the storage only if it finds the mark.
    """
    if not pacemaker.is_remote_host():
        cluster.report_failure(resource, node, deadline)
        return
    try:
        store.mark(resource, LOST)
    except OSError as error:
        raise Refused(f"{resource} cannot be marked as failed: {error}") from error
    cluster.repeat_monitor(resource, node, deadline)
