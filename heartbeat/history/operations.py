"""Who has run which operation, from the events that the commands have written. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from vmha.heartbeat.records.event import OPERATION, Event


class RecordedOperation(NamedTuple):
    """``user`` has begun the subcommand ``command`` on ``node``, for ``names``."""

    at_s: float
    user: str
    node: str
    command: str
    names: list[str]
    sentence: str


def among(events: Iterable[Event], name: str = "") -> list[RecordedOperation]:
    """Return all operations, or those that name a guest or a node."""
    operations = []
    for event in sorted(event for event in events if event.kind == OPERATION):
        command, _, rest = event.text.partition(":")
        names = rest.split()
        if name and name not in names:
            continue
        user = event.result
        sentence = f"{user}@{event.node} ran vmha {' '.join([command, *names])}"
        operations.append(
            RecordedOperation(event.at_s, user, event.node, command, names, sentence)
        )
    return operations


def made_s(events: Iterable[Event]) -> dict[str, float]:
    """Return when a command first began to make each new guest."""
    times: dict[str, float] = {}
    for operation in among(events):
        if operation.command not in ("create", "clone"):
            continue
        has_original = operation.command == "clone"  # which is named first
        for name in operation.names[1:] if has_original else operation.names:
            times.setdefault(name, operation.at_s)
    return times
