"""Sends the UUID of the migrating guest from the source to the target.

It is a private node attribute of the source: Pacemaker's attribute manager has it on
all nodes, but not in the CIB, so it triggers no transition. ``migrate_to`` sets it
before the migration begins. ``migrate_from`` reads it if the expected guest did not
arrive. migrate_to removes it if the guest stayed on the source, else the stop that
follows there. It also says whether the guest may be frozen (``frozen``).
"""

from __future__ import annotations

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.presence.record import resource_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.agent import Operation

ANSWERS_S = 2.0
FROZEN = "-frozen"  # after the UUID


def make(operation: Operation, uuid: str, is_frozen: bool) -> None:
    """Set the attribute before the migration begins.

    A failure is logged and does not stop the migration: the target needs it only if its
    own definition describes another guest, or to thaw the guest.
    """
    said = f"{uuid}{FROZEN}" if is_frozen else uuid
    try:
        bound = operation.deadline.part(ANSWERS_S)
        Cluster(operation.environ).set_private_attribute(_name(operation), said, bound)
    except AgentError as error:
        operation.log.warning(f"the guest's UUID cannot be sent to the target: {error}")


def read(operation: Operation) -> str:
    """Return the UUID of the guest that the source sent, "" if it did not set it.

    Raises AgentError if Pacemaker does not answer.
    """
    return canonical_uuid(_said(operation).removesuffix(FROZEN))


def is_frozen(operation: Operation) -> bool:
    """Return whether the source has said that the guest may be frozen."""
    try:
        return _said(operation).endswith(FROZEN)
    except AgentError:  # also if the source has set nothing
        return False


def _said(operation: Operation) -> str:
    if not operation.migrate_source:
        return ""
    bound = operation.deadline.part(ANSWERS_S)
    cluster = Cluster(operation.environ)
    name = _name(operation)
    node = operation.migrate_source
    return cluster.private_attribute(name, node, bound)


def withdraw(operation: Operation) -> None:
    """Remove the attribute after the guest has stayed, or is proven gone."""
    try:
        bound = operation.deadline.part(ANSWERS_S)
        Cluster(operation.environ).remove_attribute(_name(operation), bound)
    except AgentError as error:
        operation.log.warning(
            f"an attribute of the migration cannot be removed: {error}"
        )


def _name(operation: Operation) -> str:
    return f"vmha-sends-{resource_of(operation.instance)}"
