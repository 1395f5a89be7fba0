"""Compares both copies of a mirror block by block, while its guest runs.

DRBD does the work, and keeps what differs in its bitmap. It does not say whether a
verification was complete, so the reads from the logical volumes are counted.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.mirror import steps
from vmha.heartbeat.mirror.repair import Copies
from vmha.heartbeat.mirror.steps import Request
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage.mirror_status import VERIFY_EVERY_S
from vmha.heartbeat.text.durations import duration

PAUSE_S = 2.0
STALLED_S = 600.0


def is_due(copies: Copies, now_s: float) -> bool:
    """Return whether the timer verifies it; a new mirror is equal from the start."""
    since_s = copies.verified_s or max(s.defined_s for s in copies.sides.values())
    return copies.judged.is_in_sync and abs(now_s - since_s) >= VERIFY_EVERY_S


def verify(context: Context, copies: Copies) -> None:
    """Verify a mirror and record that; raises Refused unless its copies are equal."""
    _await_end(context, copies)  # one whose command was killed has no proof
    before = _in_sync(context, copies)
    steps.take(context, context.nodes.own, Request(steps.VERIFY, copies.name))
    _await_end(context, copies)
    for node, side in _in_sync(context, copies).sides.items():
        if not 0 < side.size_bytes <= side.read_bytes - before.sides[node].read_bytes:
            raise Refused(f"the verification of {copies.guest} was interrupted")
    for node in copies.sides:
        steps.take(context, node, Request(steps.VERIFIED, copies.name))


def _in_sync(context: Context, copies: Copies) -> Copies:
    now = copies._replace(sides=steps.sides_of(context, copies.sides, copies.name))
    if not now.judged.is_in_sync:
        raise Refused(now.judged.text)
    return now


def _await_end(context: Context, copies: Copies) -> None:
    patience = context.deadline(STALLED_S)
    read_bytes = -1
    while not patience.expired():
        (side,) = steps.sides_of(context, [context.nodes.own], copies.name).values()
        if not (side.state.is_verifying and side.report):
            return
        if side.read_bytes != read_bytes:
            patience = context.deadline(STALLED_S)
            read_bytes = side.read_bytes
        done = side.report.percent or 0
        left = duration(side.report.remaining_s or 1)
        text = f"verifying {copies.guest}: {done}%, about {left} left"
        context.progress(text, done=done, count=100)
        patience.sleep(PAUSE_S)
    raise Refused(f"the verification of {copies.guest} does not advance: see dmesg")
