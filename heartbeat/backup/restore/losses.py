"""The files and snapshots that a restore, a confirm or a revert takes from a guest.

Called for the plan, on any node: a script looks at the images on the guest's node, so
that may have any version of vmha. It changes nothing.
"""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.domainxml import firmware
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup.restore import differences
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.domain import disks, snapshot
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.records.copies import NVRAM, TPM, Copy
from vmha.heartbeat.records.restores import Kind, Part, Restore, Step
from vmha.heartbeat.storage import images

READ, CHANGED, REPLACED, DELETED = "read", "changed", "replaced", "deleted"
EVERY_NODE = "every online node"
ANSWERS_S = 60.0
# Only qcow2 has snapshots; the record of a restore does not have an image's format.
_SNAPSHOTS = """for p in {}; do
[ ! -f "$p" ] || case $(head -c 3 -- "$p" 2>/dev/null || echo QFI) in
QFI) qemu-img info -U -f qcow2 --output=json -- "$p" 2>/dev/null || echo unreadable ;;
esac
printf '\\0'
done"""


class AffectedFile(NamedTuple):
    """A file, a folder or a device, and what is done to it, such as DELETED."""

    path: str
    node: str
    action: str


class Losses(NamedTuple):
    """``snapshots`` are in the images that go; those of ``unreadable`` are unknown.

    ``unrestored`` has a sentence for each disk that a restore leaves alone.
    """

    files: Sequence[AffectedFile] = ()
    snapshots: Sequence[str] = ()
    unreadable: Sequence[str] = ()
    unrestored: Sequence[str] = ()

    def as_json(self) -> dict[str, object]:
        """Return them as facts of a plan."""
        return {
            "files": [file._asdict() for file in self.files],
            "snapshots": list(self.snapshots),
            "unreadable": list(self.unreadable),
        }

    @property
    def of_snapshots(self) -> str:
        """The snapshots as a phrase, "" for none."""
        phrases = [
            f"any snapshots in the unreadable {path}" for path in self.unreadable
        ]
        if self.snapshots:
            noun = "snapshot" if len(self.snapshots) == 1 else "snapshots"
            phrases.insert(0, f"the {noun} {', '.join(self.snapshots)}")
        return " and ".join(phrases)


def of_restore(nodes: Nodes, node: str, store: Store, copy: Copy) -> Losses:
    """Return what a restore on a node replaces; raises AgentError."""
    place = store.folder / copy.name
    paths = {disk.target: disk.source for disk in copy.disks}
    shared = []
    unrestored = []
    with suppress(AgentError):  # a lost definition is replaced by that of the backup
        now = definition_of(store.guest, store.parameters)
        own = {disk.target: disk.source for disk in disks.chosen(now)[0]}
        paths = {target: own.get(target, path) for target, path in paths.items()}
        for target in differences.removed(copy, now):
            del paths[target]
        unrestored = list(differences.notes(store.guest, copy, now))
        tpm = firmware.tpm_volume(now) or firmware.tpm_path(now)
        states = {NVRAM: firmware.nvram_path(now), TPM: tpm}
        shared = [path for name, path in states.items() if vfs.exists(place / name)]
    replaced = [path for path in paths.values() if path]
    files = [AffectedFile(str(place), node, READ)]
    files += [AffectedFile(path, node, REPLACED) for path in replaced]
    files += [AffectedFile(path, EVERY_NODE, REPLACED) for path in shared if path]
    return _with_snapshots(nodes, node, files, replaced)._replace(unrestored=unrestored)


def of_confirm(nodes: Nodes, node: str, restore: Restore) -> Losses:
    """Return what a confirm on a node deletes; raises AgentError."""
    parts = [part for part in restore.parts if part.has_former]
    files = [AffectedFile(part.former, node, DELETED) for part in parts]
    former = [part.former for part in parts if part.kind is Kind.IMAGE]
    return _with_snapshots(nodes, node, files, former)


def of_revert(nodes: Nodes, node: str, restore: Restore) -> Losses:
    """Return what a revert on a node replaces; raises AgentError."""
    files = []
    parts = [part for part in restore.parts if part.step is not Step.OLD]
    for part in parts:
        where = EVERY_NODE if part.kind is Kind.FIRMWARE else node
        if part.has_former:
            files.append(AffectedFile(part.former, node, READ))
        action = REPLACED if part.has_former else DELETED
        files.append(AffectedFile(part.path, where, action))
    restored = [part.path for part in parts if part.kind is Kind.IMAGE]
    return _with_snapshots(nodes, node, files, restored)


def require_unused(
    store: Store, parts: Sequence[Part], taken: Mapping[str, str]
) -> None:
    """Raise Refused if a guest has got a previous disk, as to copy files from it.

    ``taken`` has the paths of the other guests.
    """
    users = dict(taken)
    with suppress(AgentError):  # without a definition it uses nothing
        now = definition_of(store.guest, store.parameters)
        for key in ("file", "dir"):
            for path in now.attributes("devices//source", key):
                users[os.path.realpath(path)] = store.guest
    for part in parts:
        if user := users.get(os.path.realpath(part.former)):
            raise Refused(f"{user} uses {part.former} now: detach it first")
        with vfs.refusing():
            is_folder = part.kind is Kind.FOLDER and vfs.is_dir(part.former)
            is_image = part.kind is Kind.IMAGE and vfs.exists(part.former)
        if is_folder:
            folders.check_replaceable(part.former, taken)
        if is_image and (holder := images.lock(part.former)):
            raise Refused(f"{part.former} may still be in use: {holder}")


def _with_snapshots(
    nodes: Nodes, node: str, files: Sequence[AffectedFile], paths: Sequence[str]
) -> Losses:
    """Add the snapshots in some images. A damaged image is a reason for a restore."""
    if not paths:
        return Losses(files)
    script = _SNAPSHOTS.format(shlex.join(paths))
    try:
        answers = nodes.run(node, script, Deadline(ANSWERS_S)).split("\0")
    except AgentError as error:
        raise Refused(f"{node} cannot look at the guest's disks: {error}") from error
    names = []
    unreadable = []
    for path, answer in zip(paths, answers):
        try:
            stored = json.loads(answer or "{}").get("snapshots", ())
        except ValueError:
            unreadable.append(path)
            continue
        names += [snapshot.name_in(str(entry["name"])) for entry in stored]
    return Losses(files, list(dict.fromkeys(names)), unreadable)
