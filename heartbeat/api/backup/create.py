"""``vmha backup create``, by hand or by its timer."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from vmha.agents.cib import LOCKSTEP
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup.create import node
from vmha.heartbeat.backup.create.dispatch import back_up
from vmha.heartbeat.backup.selection import configuration, named_stores
from vmha.heartbeat.domain.errors import GaveWay, NotHere
from vmha.heartbeat.domain.freeze import thaw_marked
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import require_root
from vmha.heartbeat.records.copies import Copy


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
    """Report what ``create`` would do; return each guest's node, None if it is down."""
    if not guests:
        _name_omitted(context)
    stores = named_stores(context, guests)
    state = context.state(context.deadline())
    nodes = {guest: state.where(guest) for guest in stores}
    what = "all its data" if is_full else "its changes, or all if that is necessary,"
    for guest, where in nodes.items():
        folder = stores[guest].settings.folder
        context.stage(
            f"{guest} keeps running. {where} copies {what} to {folder}, verifies the "
            "copy, and deletes the backups that have expired."
            if where
            else f"{guest} does not run, so there is nothing new to copy."
        )
    return nodes


def _name_omitted(context: Context) -> None:
    for guest in configuration(context).of_agents((LOCKSTEP,)):
        context.notice(
            f"warning: {guest} is not backed up, because it is a lockstep guest: "
            "back it up from inside"
        )
