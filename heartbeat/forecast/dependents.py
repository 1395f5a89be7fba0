"""What else Pacemaker stops, moves or restarts if one guest is stopped.

Called before a restore or a revert asks for consent. Changes nothing.
"""

from __future__ import annotations

from vmha.agents.cib import guest_nodes
from vmha.heartbeat.cluster import dialect
from vmha.heartbeat.forecast import changes, scheduler

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.protocol.deadline import Deadline


def dependents(cib: etree._Element, guest: str, deadline: Deadline) -> list[str]:
    """Return the other resources that run now and would be touched, sorted."""
    cibs = [dialect.written(one) for one in (cib, changes.disabled(cib, guest))]
    now, then = scheduler.decide_all(cibs, deadline)
    touched = {one.resource for one in then.actions if one not in now.actions}
    return sorted(touched.intersection(now.before) - {guest} - guest_nodes.of(cib))
