"""The agent's part in ``vmha move --storage`` (docs/decisions/0065).

Called by start and by migrate_to. While a guest has the mark SWITCHES, its emulator may
have other disks than its resource. It must then neither execute nor leave this node.
"""

from __future__ import annotations

from vmha.agents.cib.storage_moves import STORAGE_MOVE, may_switch
from vmha.agents.hypervisor.uri import QEMU
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import SWITCHES, RecordStore

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.claims import Claims
    from vmha.agents.vm.presence.observation import Observation


def before_start(operation: Operation, ours: Claims) -> None:
    """Make sure that the copy on which the guest starts stays the current one.

    A lost node may have stored a switch that no other node has received. When it
    returns, Pacemaker takes the CIB with the higher version, which must be this one.
    """
    cib = ours.configuration()
    meta = cib.meta(ours.resource)
    if not meta.get(STORAGE_MOVE):
        return
    config = operation.values.text("config")
    if config not in cib.every_value(ours.resource, "config"):
        raise Refused(f"{config} is outdated: the disks of {ours.resource} have moved")
    if may_switch(meta):
        Cluster(operation.environ).raise_admin_epoch(operation.deadline)


def require_no_switch(operation: Operation, store: RecordStore) -> None:
    """Refuse a migration. Pacemaker then restarts the guest on its current copy."""
    if store.is_marked(operation.instance, SWITCHES):
        raise Refused("vmha move was killed while it switched the guest's disks")


def end_block_jobs(operation: Operation, seen: Observation) -> None:
    """End a move's copy or a live restore's: libvirt would refuse the migration."""
    if seen.connection is None or seen.identity.driver != QEMU:
        return
    from vmha.agents.hypervisor.blockjobs import BlockJobs  # a start does not need it

    limit = operation.deadline.part(operation.deadline.remaining_s() / 4)
    try:
        BlockJobs(seen.connection, seen.sight.domain, limit).end_all(limit)
    except AgentError as error:  # the migration shows whether one is in its way
        operation.log.warning(f"{seen.identity}: {error}")
