"""A guest with ``lockstep: true`` as a promotable clone. Pure.

Only the clone has the guest's priority. Pacemaker would add 1 to that of a promoted
instance, which can cancel what ``tiebreak`` adds: both nodes would then be fenced.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from vmha.agents.cib import LOCKSTEP
from vmha.agents.lockstep import main, parameters
from vmha.heartbeat.render import recovery
from vmha.heartbeat.render.configuration import (
    Constraint,
    Location,
    Operation,
    Order,
    Primitive,
)

AGENT = f"ocf:vmha:{LOCKSTEP}"
META = {"priority": "0", "migration-threshold": "3", "failure-timeout": "600s"}
"""Without a threshold, a failed promote is repeated on the same node for ever."""


def resource(plain: Primitive) -> Primitive:
    """Return the clone that takes the place of a guest's ordinary resource."""
    known = {parameter.name for parameter in parameters.PARAMETERS}
    given = {key: text for key, text in plain.parameters.items() if key in known}
    given |= recovery.route(given)
    meta = {key: text for key, text in plain.meta.items() if key != "allow-migrate"}
    return replace(
        plain,
        agent=AGENT,
        parameters=given,
        meta={**meta, **META},
        operations=tuple(_operations(plain)),
        clone={**parameters.CLONE_META, "priority": meta["priority"]},
    )


def _operations(plain: Primitive) -> Iterator[Operation]:
    ordinary = {operation.name: operation for operation in plain.operations}
    yield from (ordinary["start"], ordinary["stop"])
    yield replace(ordinary["stop"], name="demote")  # which shuts the guest down
    for action in main.AGENT.actions:
        if action.name in ("monitor", "notify", "promote"):
            role = {"role": action.role} if action.role else {}
            yield Operation(action.name, action.interval_s or 0, action.timeout_s, role)


def on_clones(
    constraints: Iterable[Constraint], guests: Iterable[Primitive]
) -> Iterator[Constraint]:
    """Yield the constraints, with its clone in the place of each cloned guest."""
    clones = {guest.id: guest.clone_id for guest in guests if guest.clone}
    for constraint in constraints:
        if isinstance(constraint, Location) and constraint.resource in clones:
            yield replace(constraint, resource=clones[constraint.resource])
        elif isinstance(constraint, Order) and constraint.then in clones:
            yield replace(constraint, then=clones[constraint.then])
        else:
            yield constraint
