"""Which files belong to one guest alone, and their deletion. Functions raise Refused.

Called by ``vmha remove --delete-disks``. Every node is asked, because each may have its
own definitions, guests and files. A guest is compared by its UUID and a file by its
inode, not by their names.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import inventory, removed_disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.guest_details import query
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests import deletion_journal, node_files, usage
from vmha.heartbeat.guests.deletion_journal import DeletionJournal
from vmha.heartbeat.guests.node_files import NodeFile, is_one_file
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import kinds, seed
from vmha.heartbeat.storage.interface import VolumeStorage

_UNLOCKED = '[ ! -f "$p" ] || [ ! -s "$p" ] || qemu-io -f raw -c quit -- "$p"'
NOWHERE = "no node has it"


class Deletion(NamedTuple):
    """The paths that go, the definition last, and why each other one stays.

    ``identities`` has the guest's UUID, and its name only if its definition has none.
    ``with_volumes`` are the paths that its storage deletes with the ``volumes``.
    ``per_node`` are the paths of which each node may have its own copy. ``files`` are
    those that go, as each node sees them. ``is_repeat``: an earlier command has removed
    the resource.
    """

    guest: str
    identities: frozenset[str]
    paths: tuple[str, ...]
    kept: dict[str, str]
    volumes: VolumeStorage | None = None
    with_volumes: tuple[str, ...] = ()
    per_node: frozenset[str] = frozenset()
    files: tuple[NodeFile, ...] = ()
    is_repeat: bool = False

    @property
    def everything(self) -> list[str]:
        """All that is deleted."""
        return list(dict.fromkeys((*self.with_volumes, *self.paths)))

    def is_own(self, entry: KnownDefinition) -> bool:
        """Return whether a definition is of this guest."""
        if entry.resource:
            return entry.resource == self.guest
        return (entry.uuid or entry.name) in self.identities


def planned(context: Context, cib: Configuration, guest: str) -> Deletion:
    """Return what would be deleted; it changes nothing."""
    known = _whole_inventory(context, cib)
    own = [entry for entry in known if entry.resource == guest]
    variants = [dict(_files(entry.xml)) for entry in own]
    reasons = {
        path: why
        if all(v.get(path) == why for v in variants)
        else "its definitions differ"
        for variant in variants
        for path, why in variant.items()
    }
    per_node = {
        path
        for entry in own
        for path in (firmware.nvram_path(entry.xml), firmware.tpm_path(entry.xml))
    }
    if config := query(cib, guest, False).config:
        reasons[config] = ""
        per_node.add(config)
    paths = tuple(path for path, why in reasons.items() if not why)
    volumes = kinds.owned_by(context, cib, guest)
    plan = Deletion(guest, _identities(guest, known), paths, {}, volumes)
    with_volumes = _with_volumes(cib, known, plan)
    kept = {
        path: why for path, why in reasons.items() if why and path not in with_volumes
    }
    plan = plan._replace(
        kept=kept,
        with_volumes=with_volumes,
        per_node=frozenset({*per_node, *with_volumes}),
    )
    plan = _sifted(context, cib, known, plan)
    return _without_unread(plan, config, {entry.node for entry in own})


def remaining(
    context: Context, cib: Configuration, guest: str, journal: DeletionJournal
) -> Deletion:
    """Return what an earlier command has left of its plan; it changes nothing."""
    known = _whole_inventory(context, cib)
    plan = Deletion(
        guest,
        frozenset(journal.identities),
        tuple(dict.fromkeys(file.path for file in journal.files)),
        kept={},
        per_node=frozenset(journal.per_node),
        is_repeat=True,
    )
    storage, _, owner = journal.volumes.rpartition("/")
    if owner == guest and storage in ("", *kinds.names(cib)):
        plan = plan._replace(volumes=kinds.left_as(context, cib, journal.volumes))
    elif journal.volumes:
        how = f"if it is left, run vmha remove {owner} --delete-disks"
        plan = plan._replace(kept={f"the storage {journal.volumes}": how})
    plan = plan._replace(with_volumes=_with_volumes(cib, known, plan))
    plan = _sifted(context, cib, known, plan)
    if not journal.is_stopped:
        _require_all(plan)
    changed = {file.path for file in plan.files if not journal.has(file)}
    if not changed:
        return plan
    # The guest may have run again. Then its disks need its definition and its TPM.
    kept = dict.fromkeys(plan.everything, f"{min(changed)} has changed")
    why = "it is not the file of the first plan, or was written since"
    kept.update(dict.fromkeys(sorted(changed), why))
    return plan._replace(
        paths=(), kept={**plan.kept, **kept}, volumes=None, with_volumes=(), files=()
    )


def _require_all(plan: Deletion) -> None:
    """Nothing has been deleted yet, so a missing disk may only be out of sight."""
    for path, why in plan.kept.items():
        if why == NOWHERE and path not in plan.per_node:
            raise Refused(
                f"no node has {path}: mount its storage. If it is gone for good, "
                f"delete {deletion_journal.path_of(plan.guest)} on every node"
            )


def record(
    context: Context, cib: Configuration, deletion: Deletion, is_stopped: bool = False
) -> None:
    """Let any node repeat the command when the resource is gone."""
    journal = DeletionJournal(
        tuple(sorted(deletion.identities)),
        tuple(sorted(deletion.per_node)),
        deletion.files,
        deletion.volumes.name if deletion.volumes else "",
        is_stopped,
    )
    deletion_journal.write(context, connections.hosts(cib), deletion.guest, journal)


def delete(context: Context, cib: Configuration, deletion: Deletion) -> None:
    """Delete the files of a removed guest, once no node runs it or locks them."""
    known = _whole_inventory(context, cib)
    if deletion.guest in cib.primitives:
        raise Refused(f"{deletion.guest} is in the cluster again")
    for entry in known:
        if entry.is_active and {entry.name, entry.uuid} & deletion.identities:
            raise Refused(f"{deletion.guest} still runs on {entry.node}")
    files = _still_as_planned(deletion, _sifted(context, cib, known, deletion))
    paths = {
        node: [file.path for file in files if file.node == node]
        for node in connections.hosts(cib)
    }
    for node, own in paths.items():  # in turn: the test takes the lock itself
        node_files.each(context, node, _UNLOCKED, own)
    record(context, cib, deletion._replace(files=tuple(files)), is_stopped=True)
    if volumes := deletion.volumes:
        with volumes.alone():  # a vmha create may have ended since the inventory
            cib = context.view().cib
            now = _with_volumes(cib, known, deletion)
            if now != deletion.with_volumes or deletion.guest in cib.primitives:
                raise Refused(f"{volumes} has changed meanwhile")
            volumes.delete()
    for node, own in paths.items():
        node_files.each(context, node, 'rm -rf --one-file-system -- "$p"', own)
    try:
        deletion_journal.erase(context, connections.hosts(cib), deletion.guest)
    except AgentError as error:
        context.notice(
            f"warning: the list of its files stays ({error}): run this again"
        )


def _identities(guest: str, known: Sequence[KnownDefinition]) -> frozenset[str]:
    own = [entry for entry in known if entry.resource == guest]
    nodes = {entry.uuid: entry.node for entry in own if entry.uuid}
    if len(nodes) > 1:
        places = ", ".join(f"{uuid} on {node}" for uuid, node in nodes.items())
        raise Refused(
            f"the definitions of {guest} have different UUIDs ({places}), so it is "
            "unknown whose files they name: give every node the right definition"
        )
    # Without a UUID in the definition, libvirt makes one at each start.
    names = {entry.name for entry in own if not entry.uuid}
    running = {e.uuid for e in known if e.is_active and e.uuid and e.name in names}
    return frozenset({*nodes, *names, *running})


def _without_unread(plan: Deletion, config: str, readers: set[str]) -> Deletion:
    """Keep the definition's file if some node has another thing in its place."""
    strangers = {file.node for file in plan.files if file.path == config} - readers
    if not strangers or config in plan.with_volumes:
        return plan
    return plan._replace(
        paths=tuple(path for path in plan.paths if path != config),
        kept={**plan.kept, config: f"it is no definition on {listed(strangers)}"},
        files=tuple(file for file in plan.files if file.path != config),
    )


def _still_as_planned(plan: Deletion, now: Deletion) -> list[NodeFile]:
    """Return the files that are left of a plan; raises Refused for any other one."""
    for path, why in now.kept.items():
        if path in plan.paths and why != NOWHERE:
            raise Refused(f"{path} must stay, because {why}")
    shown = {file.identity for file in plan.files}
    for file in now.files:
        if file.identity not in shown:
            raise Refused(f"{file.path} on {file.node} is not the file of the plan")
    for path in plan.paths:  # libvirt itself deletes firmware files at a stop
        if path not in now.paths and path not in plan.per_node:
            raise Refused(f"no node has {path} any more")
    return list(now.files)


def _with_volumes(
    cib: Configuration, known: Sequence[KnownDefinition], plan: Deletion
) -> tuple[str, ...]:
    """Return all that goes with its volumes; no other guest may need any of it."""
    volumes = plan.volumes
    if volumes is None:
        return ()
    if users := [guest for guest in volumes.users(cib) if guest != plan.guest]:
        raise Refused(f"{volumes} must stay, because {users[0]} uses it")
    paths = volumes.paths()
    for other in (entry for entry in known if not plan.is_own(entry)):
        if shared := _named_by(other.xml, paths):
            user = other.resource or other.name
            raise Refused(f"{volumes} must stay, because {user} uses {min(shared)}")
    devices = set(filter(volumes.is_volume, paths))
    for entry in known:
        is_foreign = devices.isdisjoint(Definition.of(entry.xml).locations)
        if entry.resource == plan.guest and devices and is_foreign:
            raise Refused(
                f"{volumes} may be another guest's: the definition of {plan.guest} on "
                f"{entry.node} names none of its volumes"
            )
    return tuple(paths)


def _named_by(xml: Document, paths: Sequence[str]) -> set[str]:
    """An image in Ceph may have been entered by hand, with another user."""
    by_hand = xml.attributes(".//source[@protocol='rbd']", "name")
    beginnings = tuple(f"rbd:{name.partition(':')[0]}:" for name in by_hand)
    named = Definition.of(xml).locations
    return {path for path in paths if path in named or path.startswith(beginnings)}


def _whole_inventory(context: Context, cib: Configuration) -> list[KnownDefinition]:
    known = inventory.take(context, cib, connections.hosts(cib))
    if unread := {*cib.of_agents(GUEST_AGENTS)} - {entry.resource for entry in known}:
        raise Refused(
            f"no node can read the definition of {listed(unread)}, so it is unknown "
            "which disks are in use: vmha check says why"
        )
    return known


def _files(xml: Document) -> Iterator[tuple[str, str]]:
    """Yield what a guest keeps data in, with the reason why it stays, or ""."""
    definition = Definition.of(xml)
    for name, removed in removed_disks.read(definition.root).items():
        yield removed.source, f"it is the removed disk {name}"
    for disk in definition.disks:
        if not disk.has_source:
            continue
        if disk.kind != "file":
            yield disk.location or f"disk {disk.target}", f"it is a {disk.kind} disk"
        elif disk.is_written or disk.serial == seed.SERIAL:
            yield disk.path, ""
        elif disk.path:
            yield disk.path, "it is a medium, read-only or shareable"
    for key in ("dir", "file", "dev"):
        for filesystem in definition.filesystems:
            if path := filesystem.source(key):
                yield path, "it is a file system, not a disk"
    if nvram := firmware.nvram_path(xml):
        yield nvram, ""
    if firmware.has_own_tpm(xml) and not firmware.tpm_volume(xml):
        yield firmware.tpm_path(xml), ""


def _sifted(
    context: Context,
    cib: Configuration,
    known: Sequence[KnownDefinition],
    plan: Deletion,
) -> Deletion:
    """Leave out what no node has, what is no plain file, and what others need."""
    others = [entry for entry in known if not plan.is_own(entry)]
    is_running = any(entry.is_active and plan.is_own(entry) for entry in known)
    paths = [path for path in plan.paths if os.path.isabs(path)]
    replies = inventory.of_each(
        context,
        connections.hosts(cib),
        lambda node: node_files.find(context, node, paths, follows_links=False),
    )
    users = _users(context, cib, others, plan)
    for path in plan.with_volumes:
        if user := users.get(path):
            raise Refused(f"{plan.volumes} must stay, because {user} uses {path}")
    kept = dict(plan.kept)
    going = []
    for path in paths:
        views = [f for reply in replies.values() for f in reply if f.path == path]
        why = _why_kept(path, views, users.get(path, ""), others)
        if not (why or path in plan.per_node or is_one_file(views, is_running)):
            why = f"{listed(v.node for v in views)} do not have the same file there"
        if not why:
            going += views
        elif path not in plan.with_volumes:
            kept[path] = why
    left = tuple(dict.fromkeys(file.path for file in going))
    return plan._replace(paths=left, kept=kept, files=tuple(going))


def _users(
    context: Context,
    cib: Configuration,
    others: Sequence[KnownDefinition],
    plan: Deletion,
) -> dict[str, str]:
    """Return the paths of a plan that something else needs, under whatever name."""
    nodes = connections.hosts(cib)
    needed = usage.of_guests(context, nodes, others)
    # Since its first plan, the guest may have come back and moved to the other site.
    everywhere = usage.of_replicas(context, "" if plan.is_repeat else plan.guest)
    for resource in {entry.resource for entry in others if entry.resource}:
        if config := query(cib, resource, False).config:
            everywhere[config] = resource
    paths = [path for path in plan.everything if os.path.isabs(path)]
    return usage.users(context, needed, everywhere, paths)


def _why_kept(
    path: str, views: Sequence[NodeFile], user: str, others: Iterable[KnownDefinition]
) -> str:
    if not views:
        return NOWHERE
    if user:
        return f"{user} uses it too"
    for other in others:  # QEMU reaches GlusterFS and NFS also without a mount
        remote = [
            str(source.get("name", ""))
            for disk in Definition.of(other.xml).disks
            for source in disk.layers()
            if source.get("protocol") and source.get("name")
        ]
        if os.path.basename(path) in map(os.path.basename, remote):
            return f"{other.name} has a network disk of that name"
    is_tpm = os.path.dirname(os.path.normpath(path)) == firmware.TPM_FOLDER
    for view in views:
        if not (view.is_regular or (is_tpm and view.kind == "directory")):
            return f"it is a {view.kind}"
    return ""
