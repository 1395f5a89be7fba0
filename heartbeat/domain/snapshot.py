"""What a snapshot is, and which guests can have one. Pure.

The name of a snapshot in the disk images has all that vmha needs to revert the disks:
there is no other record that could be lost or differ.
"""

from __future__ import annotations

import re
from contextlib import AbstractContextManager
from typing import Callable, NamedTuple

from lxml import etree

from vmha.agents.protocol.formats import BadRecord, Format
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.disks import chosen
from vmha.heartbeat.text.sizes import size
from vmha.heartbeat.text.times import stamp

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from vmha.agents.domainxml.document import Document
    from vmha.heartbeat.domain.disks import SourceDisk

OWNER = "vmha"
FORMAT = Format("snapshot")
QCOW2 = "qcow2"
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
BEFORE_REVERT = "before-revert"
KEPT_S = 7 * 86400.0  # of that snapshot
RESUME = "vmha-resume"
"""The meta attribute with the ticket by which one start resumes a saved memory."""
HELD = ".vmha-reverting"
"""What the name of an image ends with while it is changed, so that no guest starts."""
SHELVES = ".vmha-snapshots"
"""The folder with the copies and the saved memory, beside images or backups."""
GIB = 1024**3
STANDSTILL_S = 3.0 / (100 * GIB)
"""For each byte on the disks: 2 to 3 s for 100 GiB, measured with QEMU 7.2."""
LEAST_FREE = 0.1  # of a disk's size

Stopped = Callable[[Callable[[], bool]], AbstractContextManager[None]]
"""``Downtime.stopped``, with the command of a revert."""


class Snapshot(NamedTuple):
    """A snapshot of a guest; times are seconds since 1970.

    ``missing`` are disks of the guest that do not have it: they were added later, or a
    node died while it was made or deleted. ``further`` are fields that a newer vmha has
    added to the tag. One with a ``problem`` cannot be read, and must be left alone.
    One that ``is_copy`` is a backup, and not on the storage of the disks.
    """

    name: str
    made_s: float
    ends_s: float
    missing: tuple[str, ...] = ()
    further: tuple[str, ...] = ()
    problem: str = ""
    is_copy: bool = False
    has_memory: bool = False

    @property
    def tag(self) -> str:
        """Return its name in the disk images."""
        return ":".join((OWNER, self.name, f"{self.ends_s:.0f}", *self.further))


def read(images: Mapping[str, Mapping[str, int]]) -> list[Snapshot]:
    """Return a guest's snapshots, the newest first.

    ``images`` has for each disk the tags in its image with their times. Snapshots that
    vmha has not made are left out.
    """
    found: dict[str, Snapshot] = {}
    for tags in images.values():
        for tag, made_s in tags.items():
            if tag.startswith(f"{OWNER}:"):
                missing = tuple(disk for disk, has in images.items() if tag not in has)
                found[tag] = _of_tag(tag, float(made_s))._replace(missing=missing)
    return sorted(found.values(), key=lambda one: (one.made_s, one.name), reverse=True)


def _of_tag(tag: str, made_s: float) -> Snapshot:
    where = f"the snapshot {tag!r}"
    try:
        _, name, *fields = FORMAT.split(tag, where)
        if not (NAME.fullmatch(name) and fields and fields[0].isdecimal()):
            raise FORMAT.damaged(where, f"its tag is not {OWNER}:NAME:END")
    except BadRecord as error:
        return Snapshot(tag.split(":")[1], made_s, 0.0, problem=str(error))
    return Snapshot(name, made_s, float(fields[0]), further=tuple(fields[1:]))


def name_in(tag: str) -> str:
    """Return what a person calls the snapshot with a tag, also one of virsh."""
    return tag.split(":")[1] if tag.startswith(f"{OWNER}:") else tag


def problems(snapshots: Iterable[Snapshot]) -> str:
    """Return the sentences about snapshots that cannot be read, "" for none."""
    return "; ".join(snapshot.problem for snapshot in snapshots if snapshot.problem)


def before_revert(now_s: float, ends_s: float) -> Snapshot:
    """Return the snapshot that keeps what a revert takes away."""
    return Snapshot(f"{BEFORE_REVERT}-{stamp(now_s)}", now_s, ends_s)


def standstill_s(size_bytes: int) -> float:
    """Return for how long a guest stands still, now and when the snapshot ends."""
    return size_bytes * STANDSTILL_S


def obstacles(
    definition: Document, disks: Iterable[SourceDisk], parameters: Mapping[str, str]
) -> list[str]:
    """Return why a guest cannot have snapshots, a clause for each reason.

    ``parameters`` are those of its resource.
    """
    disks = list(disks)
    found = [] if disks else ["it has no disk of its own"]
    found += filter(None, map(not_inside, disks))
    found += shared_disks(definition)
    options = parameters.get("migrate_options", "")
    if parameters.get("migration_copy_storage") or "copy-storage" in options:
        found.append("a live migration copies its disks, and the copies have none")
    return found


def not_inside(disk: SourceDisk) -> str:
    """Return why a disk's image cannot have snapshots inside, "" if it can."""
    if not disk.source:
        return f"disk {disk.target} is not a file"
    if disk.kind != QCOW2:
        return f"disk {disk.target} is {disk.kind}, and only qcow2 has snapshots"
    if disk.source.startswith("/dev/"):
        return f"disk {disk.target} is a block device, which cannot grow"
    return ""


def shared_disks(definition: Document) -> list[str]:
    """Return a clause for each disk that no kind of snapshot may revert."""
    targets = definition.attributes("devices/disk[shareable]/target", "dev")
    return [f"disk {target} is shared with other guests" for target in targets]


def locations(definition: Document) -> dict[str, str]:
    """Return by name where the disks of a snapshot are, on any kind of storage."""
    return {disk.target: disk.source for disk in chosen(definition)[0]}


def without_memory(definition: Document) -> str:
    """Return what would be newer than a guest's saved memory, "" for nothing."""
    inside = locations(definition)
    for disk in Definition.of(definition).disks:
        is_written = disk.device != "cdrom" and not disk.is_read_only
        if disk.has_source and is_written and disk.target not in inside:
            return f"disk {disk.target} is not part of a snapshot"
    outside = {
        "devices/filesystem": "it mounts a folder of its host",
        "devices/hostdev": "it has a device of its host",
        "devices/memory[@model='nvdimm']": "it has persistent memory",
        "devices/shmem": "it shares memory with others",
    }
    return next((why for path, why in outside.items() if definition.has(path)), "")


def memory_xml(definition: Document, path: str) -> str:
    """Return libvirt's snapshot that saves the memory to a file, and no disk."""
    root = etree.Element("domainsnapshot")
    etree.SubElement(root, "memory", snapshot="external", file=path)
    listed = etree.SubElement(root, "disks")
    for disk in Definition.of(definition).disks:
        etree.SubElement(listed, "disk", name=disk.target, snapshot="no")
    return etree.tostring(root, encoding="unicode")


def too_full(disk: str, size_bytes: int, free_bytes: int) -> list[str]:
    """Return why a disk has no room for a snapshot, nothing if it has.

    Whatever the guest overwrites then takes new room. Without any left, it is paused.
    """
    if free_bytes >= size_bytes * LEAST_FREE:
        return []
    has, free = size(size_bytes), size(free_bytes)
    return [f"disk {disk} has {has}, but only {free} are free there"]
