"""``vmha site send``: by hand, by its timer, or as the last cycle of a move."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Callable, NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import require_root
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import departure, sender, turns
from vmha.heartbeat.site.assignment import (
    REPORT,
    Assignment,
    SendReport,
    assignments,
    send_now,
)
from vmha.heartbeat.site.cycle import Sent
from vmha.heartbeat.site.sender import Outgoing

__all__ = ["REPORT", "Assignment", "SendReport", "assignments", "send", "send_due"]


class SendAttempt(NamedTuple):
    """A guest's cycle, or the ``reason`` why there was none."""

    guest: str
    sent: Sent | None
    is_failed: bool = False
    reason: str = ""


def send(
    context: Context, guests: Sequence[str], verify: bool = False
) -> Iterator[SendAttempt]:
    """Send guests one after the other; none means all."""
    if not (chosen := assignments(context, guests)):
        raise Refused("this site has no guest to send: see vmha site status")
    require_root(context, "site send")
    for guest in chosen:
        try:
            yield SendAttempt(guest, send_now(context, guest, verify))
        except AgentError as error:
            yield SendAttempt(guest, None, True, str(error))


def due_here(context: Context) -> dict[str, Assignment]:
    """Return the guests whose time has come on this node, the most overdue first."""
    known = assignments(context) if replicas.pairings() else {}
    late_s = {
        guest: turns.overdue_s(guest, outgoing.how.every_s)
        for guest, (outgoing, node) in known.items()
        if not node
    }
    order = sorted(late_s, key=lambda guest: -late_s[guest])
    return {guest: known[guest] for guest in order if late_s[guest] >= 0}


def send_due(context: Context) -> Iterator[SendAttempt]:
    """Do the timer's work. A cycle that gave way is no failure: another follows."""
    require_root(context, "site send")

    def attempt(outgoing: Outgoing) -> SendAttempt:
        guest = outgoing.guest
        try:
            return SendAttempt(guest, sender.send_here(context, outgoing, True))
        except AgentError as error:
            return SendAttempt(guest, None, not isinstance(error, GaveWay), str(error))

    def returned(paired: replicas.Pairing, guest: str) -> SendAttempt:
        return SendAttempt(guest, None, *departure.by_timer(context, paired, guest))

    def due() -> dict[str, Callable[[], SendAttempt]]:
        try:
            chosen = due_here(context)
        except AgentError as error:  # the cycles that are under way go on
            context.notice(f"no cycle begins: {error}")
            return {}
        tasks: dict[str, Callable[[], SendAttempt]] = {
            guest: partial(attempt, own.outgoing) for guest, own in chosen.items()
        }
        for paired in replicas.pairings().values():
            with suppress(AgentError):  # status names a folder that cannot be read
                left = departure.due(context, paired)
                tasks |= {guest: partial(returned, paired, guest) for guest in left}
        return tasks

    return turns.side_by_side(due)
