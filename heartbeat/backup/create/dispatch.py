"""Has the right node copy a guest: the one where it runs, or where it ran last.

Called by ``vmha backup create``, and by ``vmha clone``.
"""

from __future__ import annotations

import os
from contextlib import AbstractContextManager
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.create import node, stopped
from vmha.heartbeat.backup.create.copying import Site
from vmha.heartbeat.backup.selection import configuration
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.relay import ANSWERS_S, Route
from vmha.heartbeat.domain.stopped import last_host
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import CREATED, Copy, Owner
from vmha.heartbeat.render.backup import NAMELESS


def copying_node(context: Context, guest: str) -> str:
    """Return the node that copies a guest.

    Volumes include the firmware's files, so each node can copy a stopped guest on them.
    """
    if where := context.state(context.deadline(ANSWERS_S)).where(guest):
        return where
    cib = configuration(context)
    if Guest.of(cib, guest).storage(context).volumes:
        return context.nodes.own
    return last_host(cib, guest) or context.nodes.own


def back_up(context: Context, store: Store, is_full: bool = False) -> Copy:
    """Back up a guest, running or stopped; raises AgentError."""
    guest = store.guest
    maker: AbstractContextManager[node.Maker]
    if node.runs_here(guest):
        reason = "it was asked for" if is_full else ""
        maker = node.of_running(context, guest, store.parameters, reason)
    elif (where := copying_node(context, guest)) == context.nodes.own:
        maker = node.of_stopped(context, guest)
    else:
        words = ["backup", "create", "--json"]
        if is_full:
            words.append("--full")
        return _relayed(context, guest, Route(where, [*words, guest]))
    with node.turn(context.progress):
        return node.back_up(store, maker, context.progress)


def copy_into(context: Context, guest: str, folder: Path) -> Copy:
    """Make a full copy that is no backup, in an empty folder; raises AgentError."""
    where = copying_node(context, guest)
    if where == context.nodes.own:
        return copy_here(context, guest, folder)
    return _relayed(context, guest, Route(where, ["node-copy", guest, str(folder)]))


def copy_here(context: Context, guest: str, folder: Path) -> Copy:
    """Do that on this node."""
    own = context.nodes.own
    if not vfs.is_dir(folder):
        raise Refused(
            f"{own} must copy {guest}, and does not share {folder.parent}: name a "
            f"shared folder with --disks, or run the command on {own}"
        )
    site = Site(folder, os.uname().nodename, Owner(NAMELESS, ""), is_temporary=True)
    try:
        if not node.runs_here(guest):
            return stopped.copy(context, guest, site, ())
        parameters = Guest.of(configuration(context), guest).parameters
        maker = node.of_running(context, guest, parameters)
        with node.turn(context.progress), maker as make:
            return make(site, ())
    except OSError as error:
        reason = f"{error.filename or folder}: {error.strerror}"
        raise Refused(f"{guest} cannot be copied: {reason}") from error


def _relayed(context: Context, guest: str, route: Route) -> Copy:
    where = route.node
    context.progress(f"{guest}: copying on {where}")
    answer = route.relay(context).answer
    if not answer.strip():
        raise Refused(f"the backup on {where} gave no answer")
    created = CREATED.read(answer, f"the answer of the backup on {where}")
    if not created.copies:
        raise Refused(created.failures.get(guest, f"the backup on {where} failed"))
    return created.copies[0]
