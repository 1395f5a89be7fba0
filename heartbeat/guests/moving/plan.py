"""What moves with a guest, what stays, and what rules a move out. Raises Refused.

Called on the host that does the work. Nothing is changed here.
"""

from __future__ import annotations

import hashlib
import json
import os
import shlex
from collections.abc import Iterable, Sequence
from enum import Enum
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, host_groups
from vmha.agents.domainxml import document, firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_name, declared_uuid
from vmha.agents.hypervisor import uri, virsh
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.firmware import store_of
from vmha.heartbeat.cluster import connections, ownership, shutdown
from vmha.heartbeat.domain import disks, inventory
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.domain.lookup import definition_text, resolved
from vmha.heartbeat.guests import lifecycle, node_files
from vmha.heartbeat.guests.create import staging
from vmha.heartbeat.guests.create.machine import Files
from vmha.heartbeat.guests.resize import journal as resizes
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.storage_moves import Side, StorageMove
from vmha.heartbeat.render import marks
from vmha.heartbeat.storage import images, seed, tpm
from vmha.heartbeat.storage.interface import DiskForm, Storage, Volume, VolumeStorage
from vmha.heartbeat.storage.staging import tpm_file

MEASURES_S = 600.0
RAW_FILE = DiskForm("file", "file", {"type": "raw"})
_LOOK = """\
vmha move --help | grep -q -e --storage || {{
    echo "its vmha cannot move disks: upgrade that node" >&2; exit 1
}}
cat -- {config} 2>/dev/null || :
printf '\\0'
{persistent} 2>/dev/null || :"""


class Role(Enum):
    """What a part is to its guest."""

    DISK = "disk"
    SEED = "seed"
    NVRAM = "UEFI variables"
    TPM = "TPM state"


class Part(NamedTuple):
    """``name`` is a disk's name in the guest, and ``format`` that of the old data."""

    role: Role
    name: str
    old: str
    format: str
    size_bytes: int
    new: str = ""

    def is_volume(self, target: Storage) -> bool:
        """Return whether it becomes a volume there, and not a file."""
        if self.role is Role.TPM:
            return tpm.fits(target.form)
        return target.volumes is not None and self.role is not Role.SEED

    def is_in_folder(self, target: Storage) -> bool:
        """Return whether it becomes a file beside the new definition."""
        return not self.is_volume(target) and self.role is not Role.TPM

    def form(self, target: Storage) -> DiskForm:
        """Return how the new definition has it."""
        if self.role is Role.DISK or self.is_volume(target):
            return target.form
        return RAW_FILE


class MovePlan(NamedTuple):
    """``text`` is the old definition. ``kept`` has what stays, with the reason."""

    move: StorageMove
    parts: tuple[Part, ...]
    target: Storage
    hosts: Sequence[str]
    text: str
    is_live: bool
    kept: dict[str, str]

    def definition(self) -> str:
        """Return the new definition."""
        parser = etree.XMLParser(resolve_entities=False)
        root = etree.fromstring(self.text.encode(), parser)
        for part in self.parts:
            form = part.form(self.target)
            if disk := Definition(root).disk(part.name):
                if not disk.has("driver"):  # libvirt would take the image for raw
                    etree.SubElement(disk.element, "driver", name="qemu")
                form.point(disk.element, part.new)
            elif part.role is Role.NVRAM:
                form.point(root.findall("os/nvram")[0], part.new)
            elif part.role is Role.TPM:
                is_volume = part.is_volume(self.target)
                firmware.set_tpm_volume(root, part.new if is_volume else "")
        return etree.tostring(root.getroottree(), encoding="unicode") + "\n"


def require_movable(live: etree._Element, name: str) -> None:
    """Refuse a guest whose configuration rules a move out, now or for good; pure."""
    cib = Configuration(live)
    guest = Guest.of(cib, name)
    guest.require(Feature.MOVE_DISKS)
    ownership.require_own_disks(cib, name)
    if name not in cib.guests("vmha", "VirtualMachine"):
        raise Refused(f"{name} has another agent: first run vmha switch {name}")
    if uri.driver(guest.uri) != uri.QEMU:
        raise Refused(f"{name} is no guest of QEMU, and only their disks can move")
    if not guest.parameters.get("config"):
        raise Refused(
            f"only a guest with one definition file can move its disks: give {name} a "
            "config with vmha edit"
        )
    held = shutdown.why_held(cib, name) or lifecycle.why_held(cib, name)
    if why := held or marks.why_restoring(cib.meta(name)):
        raise Refused(f"{name}: {why}")
    resize = resizes.kept(live)
    if resize and resize.guest == name:
        raise Refused(f"a resize of {name} has not ended: see vmha status")


def concerned(cib: Configuration, guest: str) -> list[str]:
    """Return the hosts that may run a guest."""
    return sorted({*connections.hosts(cib)} - host_groups.unconcerned(cib, guest))


def checksum(text: str) -> str:
    """Return what changes with a definition."""
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def mount_points(context: Context, paths: Iterable[str]) -> dict[str, str]:
    """Return on which file system each file is or would be; "" without its folder."""
    paths = list(paths)
    script = 'stat -c %m -- "$(dirname -- "$p")/." 2>/dev/null || :'
    return dict(zip(paths, node_files.each(context, context.nodes.own, script, paths)))


def planned_volumes(volumes: VolumeStorage, parts: Sequence[Part]) -> list[Volume]:
    """Return the volumes that the parts would get."""
    try:
        return volumes.planned([p.size_bytes for p in parts if p.is_volume(volumes)])
    except Refused as error:
        if left := volumes.paths():  # its own remedy would remove the guest that moves
            raise Refused(
                f"{left[0]} exists already: if no guest needs it, delete it with the "
                "storage's own tools, or else give this one a new name (vmha rename)"
            ) from error
        raise


class Planner:
    """Plans the move of one guest to ``target``."""

    def __init__(
        self, context: Context, guest: Guest, target: Storage, is_live: bool
    ) -> None:
        self._context = context
        self._guest = guest
        self._source = guest.storage(context)
        self._target = target
        self._is_live = is_live
        self._config = guest.parameters["config"]
        self._text = definition_text(guest.parameters)
        self._xml = resolved(document.parse(self._text, self._config), guest.uri)
        self._kept: dict[str, str] = {}

    def plan(self, storage: str, hosts: Sequence[str]) -> MovePlan | None:
        """Return None if the guest is there already; ``storage`` is for people."""
        source, target = self._source, self._target
        if _is_same(source, target):
            return None
        parts = [*self._disks(), *self._seed(), *self._nvram(), *self._tpm()]
        parts = [part for part in parts if not self._is_there(part.old)]
        if not parts:
            return None
        self._require_all_volumes(parts)
        _require_no_replica(self._guest.name, [part.old for part in parts])
        inventory.of_each(self._context, hosts, self._ask)
        parts, config = self._placed(parts)
        in_folder = [part.new for part in parts if part.is_in_folder(target)]
        new_files = [] if target.volumes else [*in_folder, config]
        self._require_free(new_files, parts)
        old_files = self._own_files(parts)
        move = StorageMove(
            self._guest.name,
            storage,
            self._context.nodes.own,
            Side(self._config, source.parameters, old_files),
            Side(config, target.parameters, mount_points(self._context, new_files)),
            {p.name: p.old for p in parts if p.role in (Role.DISK, Role.SEED)},
            checksum(self._text),
        )
        return MovePlan(
            move, tuple(parts), target, hosts, self._text, self._is_live, self._kept
        )

    def _is_there(self, path: str) -> bool:
        if self._target.volumes or not os.path.isabs(path):
            return False
        folder = os.path.dirname(os.path.realpath(path))
        return folder == os.path.realpath(self._target.folder)

    def _disks(self) -> list[Part]:
        chosen, left_out = disks.chosen(self._xml)
        if not chosen:
            raise Refused(f"{self._guest.name} has no disk of its own")
        self._kept.update(dict.fromkeys(left_out, "it is not the guest's alone"))
        formats = {disk.target: disk.kind for disk in chosen}
        parts = []
        for disk in Definition.of(self._xml).disks:
            if disk.target not in formats:
                continue
            if disk.indirection or not disk.location:
                raise Refused(
                    f"disk {disk.target} has {disk.indirection or 'no path'}, so vmha "
                    "cannot copy it as it is: add a new disk with vmha resize, and "
                    "copy the data inside the guest"
                )
            cache = self._target.form.driver["cache"]
            if self._is_live and disk.driver("cache") != cache:
                why = f"it becomes {cache} at the next start"
                self._kept[f"the cache mode of {disk.target}"] = why
            kind = formats[disk.target]
            parts.append(self._part(Role.DISK, disk.target, disk.location, kind))
        return parts

    def _seed(self) -> list[Part]:
        for disk in Definition.of(self._xml).disks:
            if disk.serial == seed.SERIAL and disk.path and disk.is_read_only:
                return [self._part(Role.SEED, disk.target, disk.path)]
        return []

    def _require_stopped(self, role: Role) -> None:
        """libvirt cannot give a running guest another place for its firmware's data."""
        name = self._guest.name
        if self._is_live:
            raise Refused(
                f"the {role.value} of {name} can leave {self._source} only while it is "
                f"stopped: first run vmha stop {name}"
            )

    def _tpm(self) -> list[Part]:
        fits = tpm.fits(self._target.form)
        if path := firmware.tpm_volume(self._xml):
            self._require_stopped(Role.TPM)
            store = store_of(firmware.TPM_FOLDER, self._context.deadline())
            if not (fits or (store and store.is_shared)):
                raise Refused(
                    "a failover would empty the guest's TPM: first mount shared "
                    f"storage at {firmware.TPM_FOLDER} on every host"
                )
        elif folder := firmware.tpm_path(self._xml):
            path = str(tpm_file(declared_uuid(self._xml)))
            is_usual = firmware.has_plain_tpm(self._xml) and os.path.isfile(path)
            if self._is_live or not (fits and is_usual):
                self._kept[folder] = "it has the state of the TPM"
                return []
        else:
            return []
        return [Part(Role.TPM, Role.TPM.value, path, "raw", tpm.SIZE_BYTES)]

    def _nvram(self) -> list[Part]:
        volume = disks.nvram_device(self._xml)
        path = volume or firmware.nvram_path(self._xml)
        if not path or self._is_there(path):
            return []
        if volume:
            self._require_stopped(Role.NVRAM)
        is_image = "qcow2" in self._xml.attributes("os/nvram", "format")
        if self._is_live:
            self._kept[path] = "UEFI variables move only with a stopped guest"
        elif path.startswith(firmware.NVRAM_FOLDER) or is_image:
            self._kept[path] = "libvirt manages these UEFI variables"
        else:
            return [self._part(Role.NVRAM, Role.NVRAM.value, path)]
        return []

    def _part(self, role: Role, name: str, path: str, kind: str = "raw") -> Part:
        volumes = self._source.volumes
        if volumes and (volume := volumes.find(path)):
            return Part(role, name, path, kind, volumes.size_bytes(volume))
        return Part(role, name, path, kind, images.virtual_bytes(path, kind))

    def _require_all_volumes(self, parts: Sequence[Part]) -> None:
        """The old volumes are deleted together, so none may be left behind."""
        volumes = self._source.volumes
        if volumes is None:
            return
        own = {path for path in volumes.paths() if volumes.find(path)}
        if left := own - {part.old for part in parts}:
            raise Refused(
                f"{min(left)} is a removed or shared disk, and would be deleted with "
                f"{volumes}: first make it a plain disk of {self._guest.name} (vmha "
                "resize --help)"
            )

    def _ask(self, host: str) -> None:
        script = _LOOK.format(
            config=shlex.quote(self._config),
            persistent=virsh.persistent(self._guest.uri),
        )
        text, _, defined = inventory.run(self._context, host, script).partition("\0")
        if text and text.split() != self._text.split():
            raise Refused(f"it has another {self._config}: see vmha check")
        if virsh.lists(defined, _identity(self._xml)):
            raise Refused(
                f"libvirt has a second definition of {self._guest.name}, which would "
                "keep the old disks: remove it, but keep the UEFI variables and the TPM"
            )

    def _placed(self, parts: Sequence[Part]) -> tuple[list[Part], str]:
        """Return the parts with their new paths, and that of the definition."""
        target = self._target
        others = {Role.TPM: str(tpm_file(declared_uuid(self._xml)))}
        if volumes := target.volumes:
            config, others[Role.SEED] = volumes.files
            paths = (volume.path for volume in planned_volumes(volumes, parts))
            placed = [
                p._replace(new=next(paths) if p.is_volume(target) else others[p.role])
                for p in parts
            ]
            return placed, config
        files = Files(target.folder, self._guest.name)
        numbers = {d.target: n for n, d in enumerate(disks.chosen(self._xml)[0])}
        others |= {Role.SEED: files.seed, Role.NVRAM: files.nvram}
        placed = [
            part._replace(new=others.get(part.role) or files.disk(numbers[part.name]))
            for part in parts
        ]
        if os.path.realpath(files.definition) == os.path.realpath(self._config):
            files = files._replace(name=f"{files.name}.moved")
        return placed, files.definition

    def _require_free(self, files: Sequence[str], parts: Sequence[Part]) -> None:
        if not files:  # ``planned`` has answered for volumes
            return
        folder = self._target.folder
        if not os.path.isdir(folder):
            raise Refused(f"{folder} is no folder on {self._context.nodes.own}")
        if taken := [path for path in files if os.path.lexists(path)]:
            raise Refused(f"{taken[0]} exists already: move it away")
        staging.room(Files(folder, self._guest.name), sum(map(self._needed, parts)))

    def _needed(self, part: Part) -> int:
        """Return the bytes of its new image; a device counts as full."""
        if not os.path.isfile(part.old):
            return part.size_bytes
        words = ["measure", "-U", "--output=json", "-O", images.COPIED]
        deadline = self._context.deadline(MEASURES_S)
        argv = [images.QEMU_IMG, *words, "-f", part.format, part.old]
        answer = process.run(argv, deadline)
        if answer.exit_code != 0:  # the guest has changed its tables meanwhile
            return part.size_bytes
        return int(json.loads(answer.stdout)["required"])

    def _own_files(self, parts: Sequence[Part]) -> dict[str, str]:
        """Return the old files that a confirmation deletes."""
        volumes = self._source.volumes
        files = []
        for role, _, path, *_ in parts:
            if volumes and (path in volumes.files or volumes.find(path)):
                continue
            if role is Role.TPM:  # the running guest has its present state at this path
                self._kept[path] = "it is copied; delete it while the guest is stopped"
            elif os.path.isfile(path) and not os.path.islink(path):
                files.append(path)
            else:
                self._kept[path] = "it is copied, but vmha deletes no link or device"
        return mount_points(self._context, files)


def _is_same(source: Storage, target: Storage) -> bool:
    """A renamed guest's volumes have another name than new ones would get."""
    return bool(source.volumes and target.volumes) and source.folder == target.folder


def _identity(xml: Document) -> str:
    return declared_uuid(xml) or declared_name(xml)


def _require_no_replica(guest: str, paths: Sequence[str]) -> None:
    for paired in replicas.pairings().values():
        if any(path.startswith(f"{paired.root}/") for path in paths):
            raise Refused(
                f"{guest} runs on its replica from site {paired.site}, whose images "
                f"stay in {paired.root}: move its disks at that site"
            )
