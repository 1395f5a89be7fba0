"""The agent's part in ``vmha move --storage`` (docs/decisions/0065).

Called by start and by migrate_to. While a guest has the mark SWITCHES, its emulator may
have other disks than its resource. It must then neither execute nor leave this node.
"""

from __future__ import annotations

from vmha.agents.cib import Configuration, parse
from vmha.agents.cib.storage_moves import STORAGE_MOVE, is_unsettled, why_held
from vmha.agents.protocol.errors import AgentError, BadConfiguration, Refused
from vmha.agents.vm import ownership
from vmha.agents.vm.presence.record import COPIED, SWITCHES, RecordStore

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.claims import Claims
    from vmha.agents.vm.presence.observation import Observation


def before_start(operation: Operation, ours: Claims) -> None:
    """Make sure that the copy on which the guest starts stays the current one.

    A lost node may have stored a switch that no other node has received. When it
    returns, Pacemaker takes the CIB with the higher version, which must be this one.
    And a switch that the members have only in memory would not survive a power cut.
    """
    guest = ours.resource
    # A remote host has no CIB on disk, and does not get here without having read one.
    if not ours.has_read() and _is_settled_on_disk(guest):
        return
    cib = ours.configuration()
    if not cib.meta(guest).get(STORAGE_MOVE):
        return
    _require_current(operation, cib, guest)
    if not is_unsettled(cib.meta(guest)):
        return
    from vmha.agents.vm import outranking

    try:
        cib = outranking.outrank(operation)
    except AgentError as error:
        raise Refused(
            f"a power cut could give {guest} its other disks ({error}): repair that, "
            f"or run vmha move {guest} --abort"
        ) from error
    _require_current(operation, cib, guest)  # the lost node may have been faster


def _is_settled_on_disk(guest: str) -> bool:
    try:
        with open(ownership.STORED_CIB, encoding="utf-8", errors="replace") as file:
            return not is_unsettled(parse(file.read()).meta(guest))
    except FileNotFoundError:  # no move switches unless each member has this file
        return True
    except (OSError, AgentError):
        return False


def _require_current(operation: Operation, cib: Configuration, guest: str) -> None:
    if why := why_held(cib.meta(guest), guest):
        raise BadConfiguration(why)  # Pacemaker is not to try the other nodes
    config = operation.values.text("config")
    if config not in cib.every_value(guest, "config"):
        raise Refused(f"{config} is outdated: the disks of {guest} have moved")


def require_no_switch(operation: Operation, store: RecordStore) -> None:
    """Refuse a migration. Pacemaker then restarts the guest on its current copy."""
    if store.is_marked(operation.instance, SWITCHES):
        raise Refused("vmha move was killed while it switched the guest's disks")


def end_copies(operation: Operation, store: RecordStore, seen: Observation) -> None:
    """End a move's jobs, for which libvirt would refuse the migration; no others."""
    if seen.connection is None or not store.is_marked(operation.instance, COPIED):
        return
    from vmha.agents.hypervisor.blockjobs import BlockJobs  # a start does not need it

    limit = operation.deadline.part(operation.deadline.remaining_s() / 4)
    try:
        jobs = BlockJobs(seen.connection, seen.sight.domain, limit)
        jobs.end(jobs.copies(), limit)
    except AgentError as error:  # the migration shows whether one is in its way
        operation.log.warning(f"{seen.identity}: {error}")
