"""Which other guests use some files of one guest, or build on them.

Called before a restore, a confirm or a revert. These must work while a host is lost, so
only the hosts that answer are asked, and what stays unknown is returned, not raised.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.guest_details import query
from vmha.heartbeat.domain.inventory import KnownDefinition, Reply
from vmha.heartbeat.guests import node_files, usage
from vmha.heartbeat.operation.context import Context


class GuestFiles(NamedTuple):
    """Some paths of a guest; ``uuid`` is "" if its definition has none.

    ``are_folders``: the disks are a container's, so no image is based on them.
    """

    guest: str
    uuid: str
    disks: Sequence[str]
    firmware: Sequence[str] = ()
    are_folders: bool = False


class Users(NamedTuple):
    """Another guest by path, and why there may be more of the disks, "" if not."""

    by_path: dict[str, str]
    unknown: str = ""


def of_files(
    context: Context, cib: Configuration, hosts: Sequence[str], files: GuestFiles
) -> Users:
    """Return the other users of the files; one that no host has cannot be lost."""
    paths = _existing(context, hosts, [*files.disks, *files.firmware])
    if not paths:
        return Users({})
    replies = _answering(
        context, hosts, lambda host: inventory.take(context, cib, [host], False)
    )
    known = [entry for entries in replies.values() for entry in entries]
    # A guest of the other site has only a replica here, or nothing yet.
    away = {g for g in cib.of_agents(GUEST_AGENTS) if ownership.is_away(cib, g)}
    others = [e for e in _others(cib, known, files) if e.resource not in away]
    read = {files.guest, *away, *(entry.resource for entry in known)}
    reasons = []
    if unread := {*cib.of_agents(GUEST_AGENTS)} - read:
        reasons.append(
            f"no node can read the definition of {listed(unread)}: restore it, or "
            "remove that guest"
        )
    by_path = {}
    if others and not files.are_folders:
        try:
            needed, unreadable = usage.survey(context, [*replies], others)
            by_path = usage.users(context, needed, {}, paths)
            reasons += unreadable
        except Refused as error:
            reasons.append(str(error))
    has_disk = not {*files.disks}.isdisjoint(paths)
    return Users(by_path, reasons[0] if reasons and has_disk else "")


def _existing(context: Context, hosts: Sequence[str], paths: list[str]) -> list[str]:
    """Return the paths but those of which every host says that it has no such file."""
    if not paths:
        return []
    replies = _answering(
        context, hosts, lambda host: node_files.find(context, host, paths, True)
    )
    if len(replies) < len(hosts):
        return paths
    return sorted({file.path for files in replies.values() for file in files})


def _others(
    cib: Configuration, known: Sequence[KnownDefinition], files: GuestFiles
) -> list[KnownDefinition]:
    """Leave out the guest's own definitions; a namesake in libvirt is another guest."""
    has_config = bool(query(cib, files.guest, False).config)
    names = {entry.name for entry in known if entry.resource == files.guest}
    names = names or {files.guest}
    others = []
    for entry in known:
        if entry.resource not in ("", files.guest):
            others.append(entry)
            continue
        if entry.resource and has_config:
            continue
        is_own = entry.uuid == files.uuid if files.uuid else entry.name in names
        if not is_own:
            others.append(entry._replace(resource=""))
    return others


def _answering(
    context: Context, hosts: Iterable[str], ask: Callable[[str], Reply]
) -> dict[str, Reply]:
    questions = {host: partial(ask, host) for host in hosts}
    replies = together(questions, context.deadline(inventory.NODES_S))
    return {
        h: reply for h, reply in replies.items() if not isinstance(reply, AgentError)
    }
