"""Reads and writes the journal of a move. Functions raise AgentError.

Each write names the journal that it replaces. So a move cannot switch after another
node has abandoned it, and the other way round.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from contextlib import suppress

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.storage_moves import STORAGE_MOVE, is_unsettled, why_held
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import transition
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.operation import stored_cib
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.storage_moves import JOURNAL, Phase, StorageMove

CHANGES_S = 60.0

Edit = Callable[[etree._Element], etree._Element]


def configuration(context: Context) -> Configuration:
    """Return the CIB as it is now."""
    return Configuration(context.cluster.read(context.deadline()))


def read(context: Context, guest: str) -> StorageMove | None:
    """Return a guest's journal."""
    return storage_moves.read(configuration(context).meta(guest))


def begin(context: Context, move: StorageMove, check: Edit) -> StorageMove:
    """Write the journal of a new move, before anything is made for it."""
    begun = move._replace(stamp=os.urandom(12).hex())
    _replace(context, move.guest, None, begun, check)
    await_stored(context, begun)
    return begun


def advance(
    context: Context, move: StorageMove, phase: Phase, edit: Edit | None = None
) -> StorageMove:
    """Record a phase, and make another change of the CIB in the same patch."""
    advanced = move._replace(phase=phase, stamp=os.urandom(12).hex())
    _replace(context, move.guest, move, advanced, edit)
    return advanced


def announce(context: Context, move: StorageMove) -> StorageMove:
    """Have every member store that a switch may follow; none may be absent."""
    announced = move._replace(may_switch=True, stamp=os.urandom(12).hex())
    _replace(context, move.guest, move, announced, None)
    members = configuration(context).members
    if absent := members.keys() - await_stored(context, announced):
        raise Refused(
            f"{min(absent)} must learn where {move.guest} has its disks: bring it back "
            "online"
        )
    return announced


def outrank(context: Context, move: StorageMove, phase: Phase) -> StorageMove:
    """Record a phase that holds, whatever a lost node has stored of the switch.

    When that node returns, Pacemaker takes the CIB with the higher version.
    """

    def outranking(live: etree._Element) -> etree._Element:
        after = with_meta(live, move.guest, {})
        after.set("admin_epoch", str(int(live.get("admin_epoch", "0")) + 1))
        return after

    if not move.may_switch:
        return advance(context, move, phase)
    move = advance(context, move, phase, outranking)
    await_stored(context, move)
    return move


def unsettled(cib: Configuration) -> list[str]:
    """Return the guests of whose current copy an absent member may know better."""
    return [guest for guest in cib.primitives if is_unsettled(cib.meta(guest))]


def hold(context: Context) -> list[str]:
    """Forbid their starts, before a minority gets quorum; return a sentence for each.

    If the CIB of the absent members wins at their return, the hold goes with this one.
    """

    def held(live: etree._Element) -> etree._Element:
        cib = Configuration(live)
        for guest in unsettled(cib):
            live = with_meta(live, guest, _holding(cib.meta(guest)))
        return live

    if not unsettled(configuration(context)):
        return []
    with transition.at_once(transition.Urgent.UNBLOCK):
        context.cluster.amend(held, context.deadline(CHANGES_S))
    cib = configuration(context)
    return [
        why_held(cib.meta(guest), guest)
        or f"{guest} stays stopped: the record of its move is unreadable, so its disks "
        "may be outdated. See docs/how-to/moving-disks.md before you start it"
        for guest in unsettled(cib)
    ]


def _holding(meta: Mapping[str, str]) -> dict[str, str]:
    """Return the attributes that hold a guest. An unreadable journal stays as it is."""
    with suppress(BadRecord):
        if move := storage_moves.read(meta):
            return {STORAGE_MOVE: JOURNAL.text(move._replace(is_held=True))}
    return {"target-role": "Stopped"}


def end(context: Context, move: StorageMove, edit: Edit | None = None) -> None:
    """Delete the journal."""
    _replace(context, move.guest, move, None, edit)


def await_stored(context: Context, move: StorageMove) -> set[str]:
    """Wait until the members have this journal on their disks, and return them."""
    return stored_cib.await_text(context, move.stamp, "the move")


def _replace(
    context: Context,
    guest: str,
    old: StorageMove | None,
    new: StorageMove | None,
    edit: Edit | None,
) -> None:
    def replaced(live: etree._Element) -> etree._Element:
        present = storage_moves.read(Configuration(live).meta(guest))
        if present == new:  # only the answer to the patch was lost
            return live
        if present != old:
            raise Refused(f"another command has begun or ended a move of {guest}")
        if live.get("have-quorum") == "0":
            raise Refused("the cluster has no quorum: vmha check says why")
        after = edit(live) if edit else live
        return with_meta(after, guest, {STORAGE_MOVE: JOURNAL.text(new) if new else ""})

    context.cluster.amend(replaced, context.deadline(CHANGES_S))
