"""The edits that a request needs, in their order, and what speaks against them.

Pure but for the names of new images. The running guest gets a disk last: once it can
write there, every definition has the disk, and a failover loses nothing.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterable, Iterator, Mapping, Sequence
from string import ascii_lowercase

from vmha.agents.cib import Configuration, is_true
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.guests.resize import cards, change, limits, volumes
from vmha.heartbeat.guests.resize.change import (
    DefinedHardware,
    HardwareRequest,
    Running,
    RunningDisk,
)
from vmha.heartbeat.guests.resize.definition import KIB, Hardware
from vmha.heartbeat.guests.resize.edits import drives, size
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Edit, EditReply
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage.interface import IMAGE
from vmha.heartbeat.text import sizes


class Planner:
    """Collects ``edits`` and ``refusals`` from the answers of the guest's nodes.

    Images are made on ``home``. With ``is_live`` the guest runs there, and is changed.
    ``room`` is that of its volumes, if it has any: new disks are volumes then.
    """

    def __init__(
        self,
        guest: str,
        nodes: Mapping[str, EditReply],
        home: str,
        is_live: bool,
        room: volumes.Room | None = None,
    ) -> None:
        self._room = room
        self._guest = guest
        self._nodes = nodes
        self._home = home
        self._is_live = is_live
        self._own = nodes[home]
        self.edits: list[Edit] = []
        self.refusals: list[Refusal] = []
        objecting: dict[tuple[str, str], list[str]] = {}
        for node, reply in nodes.items():
            for objection in reply.objections.items():
                objecting.setdefault(objection, []).append(node)
        for (code, text), names in objecting.items():
            self._refuse(code, f"{listed(names)}: {text}")

    def _refuse(self, code: str, text: str, override: str = "") -> None:
        self.refusals.append(Refusal(code, text, override))

    def objections(self, earlier: Iterable[Refusal]) -> list[Refusal]:
        """Return all refusals, but none of a small device that an edit grows."""
        grown = {edit.part for edit in distinct(self.edits, kinds.EXTEND)}
        return [r for r in earlier if r.facts.get("disk") not in grown] + self.refusals

    def _everywhere(self, edit: Edit) -> None:
        self.edits += [edit._replace(node=node) for node in self._nodes]

    def resize(self, defined: Mapping[str, Hardware], after: Hardware) -> None:
        """Give every definition a size for the next start."""
        if len({size.of(has) for has in defined.values()}) > 1:
            text = f"the nodes define {self._guest} with different sizes"
            self._refuse("definitions-differ", f"{text}: make them equal first")
        if small := [
            n for n, r in self._nodes.items() if r.memory_kib < after.total_kib
        ]:
            text = f"{sizes.of_mib(after.total_kib // KIB)} is more than all memory of"
            self._refuse("host-memory", f"{text} {listed(small)}", "--force")
        texts = size.of(defined[self._home]), size.of(after)
        if texts[0] != texts[1]:
            self._everywhere(Edit("", kinds.SIZE, "", *texts, kinds.SIZE))

    def load(self, iso: str) -> None:
        """Put an ISO into the first CD drive; "" ejects."""
        own = self._own.defined
        name = next((n for n, d in own.items() if d.device == drives.CDROM), "")
        places = [(n, reply.defined, False) for n, reply in self._nodes.items()]
        if self._is_live:
            places.append((self._home, self._own.running, True))
        if len({r.sizes[iso] for r in self._nodes.values() if iso in r.sizes}) > 1:
            self._refuse("iso", f"the nodes have different files as {iso}")
        for node, has, is_live in places:
            drive = has.get(name)
            if drive is None or drive.device != drives.CDROM:
                self._refuse("no-drive", f"{self._guest} has no CD drive on {node}")
                return
            if drive.has_source and not drive.path:
                text = f"the medium in {name} is no file: change it in the definition"
                self._refuse("no-drive", text)
                return
            if drive.path != iso:
                edit = Edit(node, kinds.MEDIUM, name, drive.path, iso, name, is_live)
                self.edits.append(edit)

    def add(self, wanted: Sequence[int], slots: Sequence[str], has: Hardware) -> None:
        """Add disks of so many bytes beside the first one, and with its limits.

        The cluster starts the guest after that storage, and guards it already.
        """
        guest = self._guest
        used = {n for r in self._nodes.values() for n in (*r.defined, *r.running)}
        names = [f"vd{letter}" for letter in ascii_lowercase]
        # A name before the others could become the disk that the guest boots from.
        names = [n for n in names if n > max(used.intersection(names), default="")]
        # Earlier backups know a removed disk by its name, and it may come back.
        reserved = {name for reply in self._nodes.values() for name in reply.removed}
        names.sort(key=lambda name: name in reserved)
        if len(wanted) > len(names):
            self._refuse("no-name", f"vmha adds no disk after vdz to {guest}")
        elif len(wanted) > len(slots):
            text = f"{guest} has no free slot for a disk. {change.later(guest)}"
            self._refuse("disk-needs-restart", text)
        elif self._room:
            first = next(iter(self._on_volumes()), "")
            for name, slot, edit in zip(names, slots, self._room.added(wanted)):
                self.edits.append(edit._replace(part=name))
                self._plug(name, volumes.path_of(edit), slot, has, first)
        else:
            self._add_images(wanted, dict(zip(names, slots)), has)

    def _add_images(
        self, wanted: Sequence[int], slots: Mapping[str, str], has: Hardware
    ) -> None:
        guest = self._guest
        first = drives.first_image(self._own.defined)
        if not first:
            text = (
                f"no disk of {guest} is a file, so vmha knows no folder for a new one"
            )
            return self._refuse("no-folder", text)
        folder = os.path.dirname(self._own.defined[first].path)
        if blind := [n for n, reply in self._nodes.items() if reply.free_bytes < 0]:
            text = f"{first} of {guest} is missing on {listed(blind)}"
            return self._refuse(
                "not-shared", f"{text}: {folder} must be shared storage"
            )
        if sum(wanted) > self._own.free_bytes:
            text = f"{folder} has only {sizes.size(self._own.free_bytes)} free"
            self._refuse("no-room", f"{text}, and guests pause if it fills", "--force")
        for name, size_bytes in zip(slots, wanted):
            # By the random part an undo knows the file as its own.
            path = os.path.join(folder, f"{guest}-{name}-{secrets.token_hex(4)}.qcow2")
            image = Edit(self._home, kinds.IMAGE, path, "", str(size_bytes), name)
            self.edits.append(image)
            self._everywhere(Edit("", kinds.VISIBLE, path, part=name))
            self._plug(name, path, slots[name], has, first)
        return None

    def _plug(self, name: str, path: str, slot: str, has: Hardware, like: str) -> None:
        limited = has.limits.get(f"{limits.DISK} {like}", {})
        form = self._room.form if self._room else IMAGE
        xml = drives.made(name, path, slot, limited, form)
        disk = Edit(self._home, kinds.DISK, name, "", xml, name)
        self._everywhere(disk)
        if self._is_live:
            self.edits.append(disk._replace(is_live=True))

    def extend(self, wanted: Mapping[str, int]) -> None:
        """Grow those of these disks' devices that are volumes of its storage."""
        for name, has in self._on_volumes().items():
            if self._room and wanted.get(name, 0) > has:
                device = self._own.defined[name].block_device
                edit = self._room.grown(device, wanted[name])
                self.edits.append(edit._replace(part=name))

    def _on_volumes(self) -> dict[str, int]:
        known = self._room.sizes if self._room else {}
        devices = {name: d.block_device for name, d in self._own.defined.items()}
        return {name: known[path] for name, path in devices.items() if path in known}

    def grow(self, asked: HardwareRequest) -> None:
        """Grow disks of a stopped guest."""
        own = self._own
        on_volumes = self._on_volumes()
        known = {**own.sizes, **on_volumes}
        disks = {
            name: RunningDisk(known.get(name, 0), is_fixed=not drive.is_written)
            for name, drive in own.defined.items()
        }
        for name, wanted in asked.absolute(disks).disks.items():
            if against := list(change.of_disk(self._guest, name, wanted, disks)):
                self.refusals += against
            elif name in on_volumes:
                self.extend({name: wanted})
            elif name not in own.sizes:
                when = f"it can grow only while {self._guest} runs"
                self._refuse("disk-fixed", f"{name} is no plain image file: {when}")
            elif wanted != own.sizes[name]:
                amounts = str(own.sizes[name]), str(wanted)
                self.edits.append(Edit(self._home, kinds.GROW, name, *amounts, name))


def against_later(
    guest: str,
    asked: HardwareRequest,
    running: Running | None,
    definitions: Mapping[str, DefinedHardware],
    cib: Configuration,
) -> Iterator[Refusal]:
    """Yield what speaks against any change for the next start."""
    defined = {node: has.hardware.cards for node, has in definitions.items()}
    yield from cards.unremovable(guest, asked.removed, defined[min(defined)], defined)
    yield from against_definition(guest, running is not None, cib)
    if running is None:
        return
    has = running.hardware
    stop = change.later(guest, is_smaller=True)
    after = size.after(has, asked.cpu, asked.memory_mib)
    if after.cpu < has.cpu or after.total_kib < has.total_kib:
        text = f"Pacemaker must count {guest} with its present size while it runs"
        yield Refusal("needs-stop", f"{text}. {stop}")
    if asked.disks:
        yield Refusal(
            "disk-now", "a disk grows at once: use --disk without --next-start"
        )


def against_definition(
    guest: str, is_running: bool, cib: Configuration
) -> Iterator[Refusal]:
    """Yield why the next start would not use what only the definitions have."""
    parameters = cib.parameters(guest) or {}
    if parameters.get("snapshot"):
        text = f"with the parameter snapshot, {guest} resumes with its old hardware"
        yield Refusal("resumes", text)
    saving = (parameters.get(f"{verb}_config_on_stop") for verb in ("save", "sync"))
    if is_running and any(map(is_true, saving)):
        text = f"a stop of {guest} may overwrite its definition (save_config_on_stop)"
        yield Refusal("needs-stop", f"{text}. {change.later(guest, is_smaller=True)}")


def as_json(edits: Sequence[Edit]) -> dict[str, object]:
    """Return what edits add to a change for ``--json``, or replace there."""
    facts: dict[str, object] = {"iso": None}
    paths = {edit: edit.name for edit in distinct(edits, kinds.IMAGE)}
    paths |= {e: volumes.path_of(e) for e in distinct(edits, kinds.VOLUME)}
    facts["new_disks"] = {
        edit.part: {"path": path, "size_bytes": int(edit.after)}
        for edit, path in paths.items()
    }
    for edit in distinct(edits, kinds.MEDIUM):
        facts["iso"] = {"drive": edit.name, "before": edit.before, "after": edit.after}
    for edit in distinct(edits, kinds.SIZE):
        for key, text in (("before", edit.before), ("after", edit.after)):
            has = size.read(text)
            facts[key] = {"cpu": has.cpu, "memory_mib": has.memory_kib // KIB}
    if grown := distinct(edits, kinds.GROW) + distinct(edits, kinds.EXTEND):
        facts["disks"] = {
            edit.part: {"before": int(edit.before), "after": int(edit.after)}
            for edit in grown
        }
    return facts


def distinct(edits: Iterable[Edit], kind: str) -> list[Edit]:
    """Return the edits of one kind, without their repetitions for other nodes."""
    return list({edit.part: edit for edit in edits if edit.kind == kind}.values())
