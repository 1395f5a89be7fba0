"""A guest that was started although another node did not say whether it runs there.

The start writes an event for ``vmha history``, and sets a transient attribute with
those nodes, which ``vmha status`` shows on every node. Both the attribute and its mark
end with a stop here, and with a probe: Pacemaker then probes the other nodes too.
"""

from __future__ import annotations

from contextlib import suppress

from vmha.agents import attributes
from vmha.agents.pacemaker import UNCHECKED_ATTRIBUTE, Cluster
from vmha.agents.protocol import events
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.peers import EVERY_NODE
from vmha.agents.vm.presence.record import UNCHECKED, resource_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.record import RecordStore

ANSWERS_S = 2.0


def report(operation: Operation, store: RecordStore, nodes: str) -> None:
    """Tell the cluster which nodes did not answer; never fails the start."""
    events.add(UNCHECKED, operation.instance, text=nodes)
    if nodes == EVERY_NODE:  # Pacemaker does not answer
        return
    with suppress(AgentError, OSError):
        store.mark(operation.instance, UNCHECKED)
        limit = operation.deadline.part(ANSWERS_S)
        attributes.publish(
            Cluster(operation.environ), _attribute(operation), nodes, limit
        )


def end(operation: Operation, store: RecordStore) -> None:
    """Remove the attribute, then the mark; never fails the operation."""
    with suppress(AgentError, OSError):
        limit = operation.deadline.part(ANSWERS_S)
        attributes.withdraw(Cluster(operation.environ), _attribute(operation), limit)
        store.forget(operation.instance, UNCHECKED)


def _attribute(operation: Operation) -> str:
    return f"{UNCHECKED_ATTRIBUTE}{resource_of(operation.instance)}"
