"""Whether a guest can be renamed, and which files follow. Functions raise Refused.

A file follows if its name begins with the guest's, and ``deletion`` finds that it is
this guest's alone. Nothing is changed here.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Collection, Iterator, Sequence

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.domainxml import firmware
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import connections, ownership, shutdown
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests import deletion, lifecycle, node_files
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.renames import Move, Renaming
from vmha.heartbeat.render import guest_nodes, replica
from vmha.heartbeat.storage import staging


def against(cib: Configuration, name: str) -> Iterator[Refusal]:
    """Yield why a guest cannot be renamed now; pure."""
    if why := obstacle(cib, name):
        yield Refusal("unsupported", why)
    elif why := shutdown.why_held(cib, name):
        yield Refusal("shut-down", why)
    elif why := lifecycle.why_held(cib, name):
        yield Refusal("unfinished", why)
    elif not lifecycle.is_disabled(cib, name):
        text = f"only a stopped guest can be renamed: run vmha stop {name}"
        yield Refusal("not-stopped", text)


def obstacle(cib: Configuration, name: str) -> str:
    """Return why the guest's configuration rules out a rename, or ""; pure."""
    guest = Guest.of(cib, name)
    meta = cib.meta(name)
    if sentence := guest.obstacle(Feature.RENAME):
        return sentence
    if sentence := storage_moves.why_open(meta):
        return sentence
    if cib.agent(name) != ("ocf", "vmha", "VirtualMachine"):
        return f"{name} has another agent than vmha's: first run vmha switch {name}"
    if name in ownership.guests(cib) or replica.configured(meta):
        return (
            f"the other site knows {name} by its name: first end its replication "
            f"(vmha site forget {name})"
        )
    if meta.get(guest_clusters.NAME) or guest_nodes.configured(meta):
        return (
            f"{name} is a node of a cluster, which fences it by its name: first remove "
            "its guest_cluster or cluster_node with vmha edit"
        )
    if not guest.parameters.get("config"):
        return (
            f"only a guest with one definition file can be renamed: give {name} a "
            "config with vmha edit"
        )
    return ""


def own_definitions(
    known: Sequence[KnownDefinition], guest: str, new: str
) -> list[KnownDefinition]:
    """Return each host's definition; nothing else may have its UUID or its names."""
    own = [entry for entry in known if entry.resource == guest]
    if not own:
        raise Refused(f"no node can read the definition of {guest}: see vmha check")
    uuid = own[0].uuid
    if not uuid:
        raise Refused(
            f"only its name identifies {guest} and its backups: first give its "
            "definition a <uuid>"
        )
    for other in known:
        if other.resource == guest:
            continue
        if other.uuid == uuid and other.is_active:
            raise Refused(f"{guest} runs on {other.node}: shut it down first")
        who = f"the resource {other.resource}"
        if not other.resource:
            who = f"libvirt on {other.node}"
        if other.uuid == uuid or other.name == own[0].name:
            raise Refused(
                f"{who} has a second definition of {guest}, which would keep the old "
                "name and paths: remove it, but keep the UEFI variables and the TPM"
            )
        if other.name == new:
            raise Refused(f"{who} has a guest named {new}: choose another name")
    return own


def planned(
    context: Context, cib: Configuration, old: str, new: str
) -> tuple[Renaming, dict[str, str]]:
    """Return the journal, and what keeps its name with the reason."""
    hosts = connections.hosts(cib)
    own = own_definitions(inventory.take(context, cib, hosts), old, new)
    if len({(entry.name, entry.uuid) for entry in own}) > 1:
        raise Refused(f"the nodes have different definitions of {old}: see vmha check")
    guest = Guest.of(cib, old)
    config = guest.parameters["config"]
    following, kept = _own_files(context, cib, guest, own[0])
    paths = {
        path: renamed_path(path, old, new) for path in following if _is_named(path, old)
    }
    paths.update(_default_nvram(own[0], new))
    kept = {what: why for what, why in kept.items() if what not in paths}
    holders = _holders(context, hosts, [*paths, *paths.values()])
    for path in paths.values():
        if holders[path]:
            raise Refused(
                f"{holders[path][0]} already has {path}: move it away, or choose "
                "another name"
            )
    definition = Move(config, paths.pop(config, config), tuple(e.node for e in own))
    files = tuple(Move(path, paths[path], holders[path]) for path in paths)
    _require_writable(context, hosts, (definition, *files))
    _require_no_staging(context, hosts, config, own[0])
    return Renaming(old, new, own[0].uuid, definition, files), kept


def _require_writable(
    context: Context, hosts: Sequence[str], moves: Sequence[Move]
) -> None:
    """A rename that has begun holds the guest stopped until each file has moved."""
    script = 'd=$(dirname "$(readlink -m -- "$p")"); [ -w "$d" ] || printf %s "$d"'

    def check(host: str) -> None:
        paths = [move.old for move in moves if host in move.hosts]
        if folders := [*filter(None, node_files.each(context, host, script, paths))]:
            raise Refused(f"root cannot write {folders[0]}: check its mount and export")

    inventory.of_each(context, hosts, check)


def _require_no_staging(
    context: Context, hosts: Sequence[str], config: str, own: KnownDefinition
) -> None:
    """The next create or clone of the old name would take back the files it lists."""
    paths = [config]
    for key in ("file", "dir"):
        paths += own.xml.attributes(".//source", key)
    folders = sorted({os.path.dirname(path) for path in paths})
    pattern = f".vmha-*.{shlex.quote(own.resource)}.{'[0-9a-f]' * 32}/{staging.RECORD}"
    script = f'ls -d -- "$p"/{pattern} 2>/dev/null | head -n 1'

    def check(host: str) -> None:
        if records := [*filter(None, node_files.each(context, host, script, folders))]:
            raise Refused(
                f"the command that made {own.resource} has not ended; if it was "
                f"killed, delete the folder {os.path.dirname(records[0])}"
            )

    inventory.of_each(context, hosts, check)


def renamed_path(path: str, old: str, new: str) -> str:
    """Return the path of a file whose name begins with ``old``."""
    folder, name = os.path.split(path)
    return os.path.join(folder, new + name.removeprefix(old))


def _is_named(path: str, guest: str) -> bool:
    return os.path.basename(path).startswith((f"{guest}.", f"{guest}-", f"{guest}_"))


def _own_files(
    context: Context, cib: Configuration, guest: Guest, own: KnownDefinition
) -> tuple[list[str], dict[str, str]]:
    """Return the files that may be renamed, and why others with its name may not."""
    if volumes := guest.storage(context).volumes:
        why = f"no other {volumes.noun} can get that name"
        return [], {f"{volumes}, with the guest's files": why}
    files = deletion.planned(context, cib, guest.name)
    following = list(files.paths)
    kept = dict.fromkeys(own.xml.attributes("devices//*", "path"), "it is no disk")
    kept.update(files.kept)
    disks = {disk.path for disk in Definition.of(own.xml).disks}
    for path, why in files.kept.items():
        if why == deletion.NOWHERE and path in disks:
            raise Refused(f"no node has {path}: mount its storage, or restore it")
        if why == deletion.NOWHERE:  # libvirt makes firmware files at the first start
            following.append(path)
    for path in following:
        kept[path] = f"the file's name does not begin with {guest.name}"
    return following, {path: why for path, why in kept.items() if guest.name in path}


def _default_nvram(own: KnownDefinition, new: str) -> dict[str, str]:
    """libvirt finds these by the guest's name, and may choose any of these endings."""
    is_given = own.xml.text_at("os/nvram") or own.xml.parts("os/nvram/source")
    default = firmware.nvram_path(own.xml)
    if is_given or not default or own.name == new:
        return {}
    stem, _ = os.path.splitext(default)
    paths = (f"{stem}.fd", f"{stem}.qcow2", f"{stem}.raw")
    return {path: renamed_path(path, own.name, new) for path in paths}


def _holders(
    context: Context, hosts: Sequence[str], paths: Collection[str]
) -> dict[str, tuple[str, ...]]:
    replies = inventory.of_each(
        context, hosts, lambda host: node_files.find(context, host, paths, False)
    )
    files = [file for host in hosts for file in replies[host]]
    return {path: tuple(f.node for f in files if f.path == path) for path in paths}
