"""``vmha backup create``, by hand or by its timer."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from vmha.agents.cib import LOCKSTEP
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup.create import node
from vmha.heartbeat.backup.create.dispatch import back_up, copying_node
from vmha.heartbeat.backup.selection import configuration, named_stores
from vmha.heartbeat.domain.errors import GaveWay, NotHere
from vmha.heartbeat.domain.freeze import thaw_marked
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import require_root
from vmha.heartbeat.records.copies import Copy

UNNAMED = "it does not run; to copy it all the same: vmha backup create {}"
"""Or a nightly command would copy all data of each stopped guest again and again."""


class BackupAttempt(NamedTuple):
    """The new backup of a guest, or the ``reason`` why there is none."""

    guest: str
    copy: Copy | None
    is_failed: bool
    reason: str = ""


def create(
    context: Context,
    guests: Sequence[str],
    only_due: bool = False,
    is_full: bool = False,
) -> Iterator[BackupAttempt]:
    """Back up guests one after the other, and yield each result at once."""
    if only_due:
        thaw_marked(context.notice)
    elif not guests:
        _name_omitted(context)
    if not (stores := named_stores(context, guests, only_due)):
        return
    require_root(context, "backup create")
    for guest in node.due_here(stores, context.notice) if only_due else stores:
        try:
            if only_due or not guests:
                _require_running(context, guest)
            copy = back_up(context, stores[guest], is_full)
        except AgentError as error:
            # The timer tries again what gave way: its service has not failed.
            is_postponed = only_due and isinstance(error, (GaveWay, NotHere))
            yield BackupAttempt(guest, None, not is_postponed, str(error))
        else:
            yield BackupAttempt(guest, copy, bool(copy.damage))


def announce(
    context: Context, guests: Sequence[str], is_full: bool = False
) -> dict[str, str | None]:
    """Report what ``create`` would do; return each copying node, None if refused."""
    if not guests:
        _name_omitted(context)
    stores = named_stores(context, guests)
    state = context.state(context.deadline())
    nodes = {guest: state.where(guest) for guest in stores}
    what = "all its data" if is_full else "its changes, or all if that is necessary,"
    for guest, store in stores.items():
        if nodes[guest]:
            first = f"{guest} keeps running. {nodes[guest]} copies {what}"
        elif not guests:
            context.stage(f"{guest}: {UNNAMED.format(guest)}")
            continue
        else:
            try:
                StopProof(context, guest)
            except AgentError as error:
                context.stage(f"{guest} cannot be copied now: {error}")
                continue
            nodes[guest] = copying_node(context, guest)
            first = f"{guest} is stopped. {nodes[guest]} copies all its data"
        context.stage(
            f"{first} to {store.settings.folder}, verifies the copy, and deletes the "
            "backups that have expired."
        )
    return nodes


def _require_running(context: Context, guest: str) -> None:
    if not (node.runs_here(guest) or context.state(context.deadline()).where(guest)):
        raise NotHere(UNNAMED.format(guest))


def _name_omitted(context: Context) -> None:
    for guest in configuration(context).of_agents((LOCKSTEP,)):
        context.notice(
            f"warning: {guest} is not backed up, because it is a lockstep guest: "
            "back it up from inside"
        )
