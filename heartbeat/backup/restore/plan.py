"""What a restore of a copy replaces in the guest, or why it cannot be done.

Called before the question, and again by ``restoring``. It changes nothing. What is
missing on this node counts as lost only if no other node has it.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml import document, firmware
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.backup import tpm, verification
from vmha.heartbeat.backup.restore import differences
from vmha.heartbeat.backup.restore.exchange import (
    FORMER,
    RAW,
    is_device,
    mounts_script,
    require_unmounted,
)
from vmha.heartbeat.cluster.definitions import File, Persistent
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.lookup import OtherDisks, definition_of, resolved
from vmha.heartbeat.records import protection
from vmha.heartbeat.records.copies import DEFINITION, NVRAM, TPM, CopiedDisk
from vmha.heartbeat.records.restores import Kind, Part
from vmha.heartbeat.storage import images
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.domainxml.document import Document
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.domain.disks import SourceDisk
    from vmha.heartbeat.domain.hosts import Hosts
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.storage.interface import Volume, VolumeStorage

HAS_FILE = "[ ! -e {} ] || echo yes"
RECORD_BYTES = 1024**2
BESIDE = "restore the guest beside this one with --as NAME"


class Source(NamedTuple):
    """A part of the guest, the file of the copy for it, and how its image is made."""

    part: Part
    file: Path
    image_format: str = ""
    options: str = ""
    is_live: bool = False


class RestorePlan(NamedTuple):
    """A restore that can be done; ``notes`` say what is not as the user may expect.

    ``lost`` is where the copy's ``definition`` goes, None if the guest has its own.
    """

    sources: tuple[Source, ...]
    notes: tuple[str, ...]
    uuid: str
    definition: str
    lost: File | Persistent | None


class Planner:
    """Plans the restore of one copy; ``work`` is the folder of the restore's record."""

    def __init__(
        self,
        store: Store,
        copy: Copy,
        work: Path,
        hosts: Hosts,
        volumes: VolumeStorage | None = None,
    ) -> None:
        self._store = store
        self._volumes = volumes
        self._copy = copy
        self._place = store.folder / copy.name
        self._work = work
        self._hosts = hosts
        self._needed_bytes = RECORD_BYTES
        self.keeps_devices = True  # False: their present data need no room
        self._notes = [f"the backup lacks {copy.left_out}"] if copy.left_out else []

    def plan(self, other_disks: OtherDisks, is_forced: bool) -> RestorePlan:
        """Return the plan; raises OSError or AgentError.

        ``is_forced``: previous images of an interrupted restore will be put aside.
        """
        parameters = self._store.parameters
        text = verification.definition(self._copy, self._place)
        uri = parameters.get("hypervisor") or SYSTEM
        then = resolved(document.parse(text, str(self._place / DEFINITION)), uri)
        lost = self._lost_definition(then, uri)
        copied = {disk.source for disk in self._copy.disks}
        if lost and copied.intersection(self._store.former_paths):
            raise Refused(
                f"the guest's definition is lost, and that of {self._copy.name} names "
                f"the storage that it has left: take a later backup, or {BESIDE}"
            )
        now = then if lost else definition_of(self._store.guest, parameters)
        if self._copy.is_container:
            sources = self._folders(now, other_disks())
        else:  # the copy's paths may be others' by now
            sources = self._disks(then, now, other_disks() if lost else {})
        if not is_forced:
            for part, *_ in sources:
                if part.kind.is_renamed and vfs.lexists(part.former):
                    raise Refused(
                        f"{part.former} is from a restore whose record is lost, and "
                        "may have the guest's newest data: move it away"
                    )
        sources += [*self._nvram(now), *self._tpm(then, now)]
        return RestorePlan(
            tuple(sources), tuple(self._notes), declared_uuid(now), text, lost
        )

    def _disks(
        self, then: Document, now: Document, taken: Mapping[str, str]
    ) -> list[Source]:
        pairs = list(self._pairs(then, now))
        self._notes += differences.notes(self._store.guest, self._copy, now)
        for _, disk in pairs:
            guest = taken.get(os.path.realpath(disk.source))
            if guest:
                raise Refused(f"{disk.source} is a disk of {guest} now: {BESIDE}")
        return [self._disk(copied, disk, now) for copied, disk in pairs]

    def _folders(self, now: Document, taken: Mapping[str, str]) -> list[Source]:
        """Return the folders of the copy that are still the container's own."""
        own, _ = folders.chosen(now, taken)
        paths = dict(own) if folders.is_container(now) else {}
        sources = []
        for copied in self._copy.disks:
            path = paths.pop(copied.target, "")
            if not path and copied.target != folders.ROOT:
                why = "it is no longer the container's own"
                self._notes.append(f"{copied.target} is not restored: {why}")
                continue
            if not path or (path != copied.source and vfs.exists(path)):
                raise Refused(
                    f"{copied.target} is no longer the folder {copied.source}: {BESIDE}"
                )
            try:
                folders.check_replaceable(path, taken)
            except Refused as error:
                raise Refused(f"{error}; {BESIDE}") from error
            if self._is_lost(path):
                self._notes.append(f"{path} is lost: there is no previous folder")
            part = Part(Kind.FOLDER, path, f"{path}.{images.NEW}", f"{path}.{FORMER}")
            sources.append(Source(part, self._place / copied.file))
        if not sources:
            raise Refused(f"no folder of the backup is the guest's own now: {BESIDE}")
        self._notes += [f"{target} stays: the backup lacks it" for target in paths]
        return sources

    def _lost_definition(self, then: Document, uri: str) -> File | Persistent | None:
        """Return the place of the guest's definition if no node has one."""
        path = self._store.parameters.get("config", "")
        name = self._store.parameters.get("domain", "")
        if path and not self._is_lost(path):
            return None
        if not path:
            with suppress(Refused):
                definition_of(self._store.guest, self._store.parameters)
                return None
            answers = self._hosts.ask(virsh.persistent(uri))
            known = (name, declared_uuid(then))  # somebody may have renamed it
            if any(virsh.lists(said, k) for said in answers.values() for k in known):
                return None  # reading it on this node then fails with the reason
        self._notes.append("the guest's definition is lost: it gets that of the backup")
        return File(path, path) if path else Persistent(then.text_at("uuid"), uri)

    def _is_lost(self, path: str) -> bool:
        """Return whether no node has a file; raises Refused if only others have it."""
        with suppress(FileNotFoundError):
            os.stat(path)
            return False
        protection.check_declared_mounts(path)
        answers = self._hosts.ask(HAS_FILE.format(shlex.quote(path)))
        has = sorted(node for node, said in answers.items() if said.strip())
        if has:
            raise Refused(
                f"{path} is missing on this node, but {has[0]} has it: mount its "
                "storage here, or run the command there"
            )
        folder = os.path.dirname(os.path.realpath(path))
        if not os.path.isdir(folder):
            raise Refused(f"{folder} does not exist: mount or create it on every node")
        if silent := ", ".join(self._hosts.without(answers)):
            self._notes.append(f"{silent} could not be asked for {path}")
        return True

    def _pairs(
        self, then: Document, now: Document
    ) -> Iterator[tuple[CopiedDisk, SourceDisk]]:
        """Yield the disks that both the copy and the guest have; raises Refused.

        A disk may have another path or format by now only if there is nothing to lose.
        """
        own = {disk.target: disk for disk in disks.chosen(now)[0]}
        paths = {disk.target: disk.source for disk in disks.chosen(then)[0]}
        removed = differences.removed(self._copy, now)
        remaining = [disk for disk in self._copy.disks if disk.target not in removed]
        if not remaining:
            raise Refused(f"the guest has no disk of {self._copy.name} now: {BESIDE}")
        for copied in remaining:
            disk = own.get(copied.target)
            was = (copied.source or paths.get(copied.target, ""), copied.kind)
            if disk is None or self._has_moved(was, disk):
                raise Refused(
                    f"disk {copied.target} was renamed, shared, moved or converted "
                    f"since {self._copy.name}: give the guest that disk as in the "
                    f"backup's domain.xml, or {BESIDE}"
                )
            yield copied, disk

    def _has_moved(self, was: tuple[str, str], disk: SourceDisk) -> bool:
        if own_volume(self._volumes, disk.source):  # new ones may have other paths
            return False
        if was[0] in self._store.former_paths:  # by vmha move, so it is the same disk
            return False
        return was != (disk.source, disk.kind) and vfs.exists(disk.source)

    def _disk(self, copied: CopiedDisk, disk: SourceDisk, now: Document) -> Source:
        defined = Definition.of(now).disk(disk.target)
        element = defined.indirection if defined else ""
        if defined and defined.has("backingStore/source"):
            element = "<backingStore>"  # it would show through the guest's zeros
        if element:
            raise Refused(
                f"the definition of disk {disk.target} has {element}, which does not "
                f"fit a restored image: {BESIDE}"
            )
        if is_device(disk.source) and disk.kind == RAW:
            return self._device(copied, disk.source)
        is_block = is_device(disk.source) or (defined and defined.source("dev"))
        if is_block or not disk.source:
            raise Refused(
                f"disk {disk.target} ({disk.source or 'on the network'}) is no file or "
                f"raw block device on this node and cannot be exchanged; {BESIDE} "
                "--disks FOLDER, or write the backup into the disk with qemu-img (RBD: "
                "docs/reference/storage-recipes.md)"
            )
        return self._image(copied, disk)

    def _device(self, copied: CopiedDisk, device: str) -> Source:
        has_bytes = self._size_bytes(device)
        if self._is_lost_volume(device):
            self._notes.append(f"{device} is lost: there is no previous disk")
        elif has_bytes < copied.size_bytes:
            raise Refused(
                f"{device} has {has_bytes} bytes, and the disk in the backup "
                f"{copied.size_bytes}: grow the device first"
            )
        if not own_volume(self._volumes, device):  # that is checked once it is opened
            for node, said in sorted(self._hosts.ask(mounts_script(device)).items()):
                require_unmounted(device, node, said)
        free = shutil.disk_usage(self._store.folder).free
        self._needed_bytes += has_bytes + has_bytes // 100  # with qcow2's tables
        if self.keeps_devices and free < self._needed_bytes:
            raise Refused(
                f"{self._store.folder} has {size(free)} free, and to keep what "
                f"{device} has now may need {size(self._needed_bytes)}"
            )
        file_in_copy = self._place / copied.file
        former = self._work / f"{copied.target}.{FORMER}"
        part = Part(Kind.DEVICE, device, str(file_in_copy), str(former))
        return Source(part, file_in_copy)

    def _is_lost_volume(self, device: str) -> bool:
        return bool(self._volumes and self._volumes.find_lost(device))

    def _size_bytes(self, device: str) -> int:
        if self._volumes and (volume := own_volume(self._volumes, device)):
            return self._volumes.size_bytes(volume)
        if images.is_on_network(device):
            return images.virtual_bytes(device, RAW)
        with open(device, "rb") as file:
            return file.seek(0, os.SEEK_END)

    def _image(self, copied: CopiedDisk, disk: SourceDisk) -> Source:
        path = os.path.realpath(disk.source)  # a link may be this node's alone
        part = Part(Kind.IMAGE, path, f"{path}.{images.NEW}", f"{path}.{FORMER}")
        origin = self._copy.origins.get(copied.file)
        options = origin.options if origin and copied.kind == disk.kind else ""
        if self._is_lost(disk.source):
            self._notes.append(f"{disk.source} is lost: there is no previous disk")
        else:
            try:
                options = images.options(path, disk.kind)
            except Refused as error:  # a damaged image is a reason for a restore
                self._notes.append(f"the options of {path} are not kept: {error}")
        part = self._owned(part, copied.file)
        return Source(part, self._place / copied.file, disk.kind, options)

    def _owned(self, part: Part, file: str) -> Part:
        """Return a part with the owner and mode that it had when it was copied."""
        origin = self._copy.origins.get(file)
        if origin is None:
            return part
        return part._replace(owner=f"{origin.user}:{origin.group}", mode=origin.mode)

    def _firmware(self, file: str, path: str) -> Source:
        kept = self._work / file.replace("/", "-")
        part = Part(Kind.FIRMWARE, path, f"{kept}.{images.NEW}", f"{kept}.{FORMER}")
        if RecordStore().read(self._store.guest):
            part = part._replace(node=self._hosts.nodes.own)
        return Source(self._owned(part, file), self._place / file)

    def _nvram_volume(self, device: str) -> Iterator[Source]:
        file = self._place / NVRAM
        has_bytes = self._size_bytes(device)
        is_lost = self._is_lost_volume(device)
        if vfs.exists(file) and (is_lost or file.stat().st_size == has_bytes):
            copied = CopiedDisk(NVRAM, NVRAM, device, RAW, has_bytes)
            yield self._device(copied, device)
        else:
            why = "the backup has none of this size"
            self._notes.append(f"the UEFI variables are not restored: {why}")

    def _nvram(self, now: Document) -> Iterator[Source]:
        if self._volumes and (device := disks.nvram_device(now)):
            yield from self._nvram_volume(device)
            return
        path = firmware.nvram_path(now)
        is_copied = vfs.exists(self._place / NVRAM)
        origin = self._copy.origins.get(NVRAM)
        # Where libvirt chooses the firmware, it also chooses the file's format.
        is_chosen = not (now.text_at("os/nvram") or now.parts("os/nvram/source"))
        stem = os.path.splitext(path)[0]
        if is_chosen and origin and os.path.splitext(origin.path)[0] == stem:
            path = origin.path
        if path and is_copied:
            yield self._firmware(NVRAM, path)
        elif path or is_copied:
            why = (
                "the backup has none" if path else "the guest has no file for them now"
            )
            self._notes.append(f"the UEFI variables are not restored: {why}")

    def _tpm(self, then: Document, now: Document) -> Iterator[Source]:
        """Yield the files of the TPM's state: a disk's key may be sealed there."""
        found = [
            one for one in vfs.rglob(self._place / TPM, "[!.]*") if vfs.is_file(one)
        ]
        why = ""
        if device := firmware.tpm_volume(now):
            why = tpm.why_unfit(self._place, now)
            if not why:
                yield self._device(tpm.as_disk(device), device)
        elif not firmware.keeps_tpm_state(firmware.with_kept_tpm(now)):
            why = "the guest keeps none now" if found else ""
        elif not found:
            why = "the backup has none"
        elif firmware.tpm_source(then) != firmware.tpm_source(now):
            why = "its <source> has changed"
        else:
            own = firmware.tpm_path(now)
            is_file = "file" in now.attributes("devices/tpm/backend/source", "type")
            for one in sorted(found):
                # A copy has the layout of libvirt's folder, whatever the <source> is.
                inside = one.relative_to(self._place / TPM)
                path = Path(own, inside.name if firmware.tpm_source(now) else inside)
                path = Path(own) if is_file else path
                yield self._firmware(str(one.relative_to(self._place)), str(path))
        if why:
            self._notes.append(f"the TPM state is not restored: {why}")


def own_volume(storage: VolumeStorage | None, path: str) -> Volume | None:
    """Return the guest's volume at a path; raises Refused for one that is not its."""
    if storage is None:
        return None
    volume = storage.find(path) or storage.find_lost(path)
    if volume is None and storage.is_volume(path):
        raise Refused(f"{path} is no longer a disk of {storage}: {BESIDE}")
    return volume
