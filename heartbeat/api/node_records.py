"""``vmha node-facts``, ``node-events``, ``node-ledger``, ``node-clock``: this node.

The caller waits, so each imports only what it needs.
"""

from __future__ import annotations

from collections.abc import Sequence

from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.durations import DAY

FACTS_S = 9.0


def node_facts(context: Context, definition: str | None = None) -> dict[str, object]:
    """Return this node's facts, or what a guest with a definition would miss here."""
    from vmha.heartbeat.doctor import facts

    if definition is not None:
        return facts.of_definition(definition, context.deadline(FACTS_S))
    return facts.gather(context.deadline(FACTS_S))


def node_events(
    context: Context, since_s: float | None, limit_s: float, began_s: float
) -> dict[str, object]:
    """Return the events since a time, by default those of a day.

    ``began_s`` is when the request arrived: the caller compares the clocks by it.
    """
    from vmha.heartbeat.records import node

    deadline = context.deadline(limit_s)
    place = node.here(deadline)
    events = node.tell(began_s - DAY if since_s is None else since_s, place, deadline)
    return node.as_json(events, place, began_s)


def node_clock(context: Context) -> None:
    """Record whether this node's clock has been set."""
    from vmha.heartbeat.records import clock_steps

    if context.is_saved or not context.is_root:
        raise CannotDo("vmha node-clock needs root, and takes no saved CIB")
    try:
        clock_steps.note()
    except OSError as error:
        raise CannotDo(f"{clock_steps.PATH} cannot be written: {error}") from error


def node_ledger(context: Context, lines: Sequence[str]) -> list[str]:
    """Add another node's lines to the ledger, and return all that this node has."""
    from vmha.heartbeat.history.ledger import Ledger
    from vmha.heartbeat.history.recorder import exchanged

    try:
        return list(exchanged(Ledger(), lines, context.now_s()))
    except OSError as error:
        raise CannotDo(f"the ledger cannot be written: {error}") from error
