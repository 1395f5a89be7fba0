"""Gives a restore empty images that read from the backup, in the place of copies.

Called by ``restoring``, which exchanges them like any other new image. Their hosts fill
them while the guest runs (``agents.restore``). Functions raise AgentError or OSError.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import durable
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore import blocks, overlay, request
from vmha.agents.restore.overlay import Layer, Needs, Overlay
from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.restore.plan import RestorePlan, Source
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.domain import identity, state
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.export import CREATE
from vmha.heartbeat.domain.hosts import Hosts
from vmha.heartbeat.domain.lookup import definition_text
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import CopiedDisk, Copy
from vmha.heartbeat.records.restores import Kind
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import Work
from vmha.heartbeat.text.sizes import size

OTHERWISE = "restore it without --live"
OLDER = "its check has failed; its vmha may be too old"
# The token needs version 3. With lazy refcounts QEMU may store a table before its data.
OPTIONS = {"compat": "1.1", "lazy_refcounts": "off"}


class LiveOptions(NamedTuple):
    """``hosts`` may run the guest. ``bytes_per_s`` is for each disk, 0 for no limit."""

    hosts: Hosts
    bytes_per_s: int = 0


def planned(plan: RestorePlan, store: Store, options: LiveOptions) -> RestorePlan:
    """Return the plan with each disk that allows it as a live one."""
    text = plan.definition if plan.lost else definition_text(store.parameters)
    definition = Definition(identity.parsed(text))
    by_path = {
        os.path.realpath(d.path): d for d in definition.disks if d.source("file")
    }
    sources = []
    notes = list(plan.notes)
    for source in plan.sources:
        disk = by_path.get(source.part.path)
        is_live = disk is not None and source.image_format == images.COPIED
        sources.append(source._replace(is_live=is_live))
        if not is_live and source.part.kind is not Kind.FIRMWARE:
            why = "the definition does not name it as a qcow2 file"
            notes.append(f"{source.part.path} is copied before the start: {why}")
        if is_live and disk and disk.has("backingStore"):
            if not plan.lost:
                raise Refused(
                    f"<backingStore/> would hide the backup from disk {disk.target}: "
                    f"remove it from the guest's definition, or {OTHERWISE}"
                )
            identity.remove(disk.element.findall("backingStore")[0])
    live = [source for source in sources if source.is_live]
    if not live:
        raise Refused(
            f"only a qcow2 file can read from a backup, and {store.guest} has none: "
            f"{OTHERWISE}"
        )
    verification.check_present(store.folder, live[0].file.parent.name)
    _require_room(live)
    notes += _ask_hosts(options.hosts, live)
    if plan.lost:
        plan = plan._replace(definition=identity.written(definition.root))
    return plan._replace(sources=tuple(sources), notes=tuple(notes))


def prepare(plan: RestorePlan, options: LiveOptions, say: Say) -> None:
    """Make the new images of the live disks."""
    for source in plan.sources:
        if source.is_live:
            task = _Preparation(source, options.bytes_per_s).run
            Work(task).wait(Watch(source.part.path, say))


def forget(path: str, backups: Path) -> None:
    """Delete the record of an image that is deleted next, if it has one."""
    image = None
    with suppress(OSError):  # it is gone, or is no image
        image = overlay.at(path)
    if image:
        image.forget(str(backups))


class _Preparation:
    """The image comes first: after a kill, its token leads to all other files."""

    def __init__(self, source: Source, bytes_per_s: int) -> None:
        self._source = source
        self._bytes_per_s = bytes_per_s

    def run(self, work: Work) -> None:
        file = self._source.file
        new = self._source.part.new
        chain = list(_chain(file))
        size_bytes = str(chain[0].disk.size_bytes)
        with images.written(new):
            work.run([*CREATE, "-o", _options(self._source.options), new, size_bytes])
        image = overlay.mark(new)
        image.attach(Deadline(images.ANSWERS_S))
        durable.make_folders(image.folder, 0o700)
        layers = [_empty_layer(work, Path(image.folder), size_bytes)]
        layers += [_layer(work, image, link) for link in chain]
        images.check_new(work, new)
        if overlay.at(new) != image or not image.has_backing():
            raise Refused(f"{new} does not read back as written")
        image.record(Needs(str(file.parent), tuple(layers), self._bytes_per_s))


class _Link(NamedTuple):
    """One image in the chain of a disk."""

    file: Path
    copy: Copy
    disk: CopiedDisk


def _chain(file: Path) -> Iterator[_Link]:
    """Yield an image and those that it needs; ``check_present`` has found no loop."""
    while True:
        copy = copies.at(file.parent)
        disk = next((d for d in copy.disks if d.file == file.name and d.sha256), None)
        if disk is None:
            raise Refused(f"{file} has no checksum: {OTHERWISE}")
        yield _Link(file, copy, disk)
        if not images.backing_file(file):
            return
        file = file.parent.with_name(copy.parent) / file.name


def _empty_layer(work: Work, folder: Path, size_bytes: str) -> Layer:
    """The server replaces the name of its backing file, as in every layer."""
    file = folder / "empty.qcow2"
    with images.written(str(file)):
        work.run(
            [*CREATE, "-u", "-F", images.COPIED, "-b", "next", str(file), size_bytes]
        )
    images.check_new(work, str(file))
    checksums = blocks.BlockChecksums()
    sha256 = work.sha256(file, checksums.update)
    state.keep(folder, {file.name + blocks.SUFFIX: checksums.content(sha256)})
    return Layer(str(file), f"{file}{blocks.SUFFIX}", file.stat().st_size, sha256)


def _layer(work: Work, image: Overlay, link: _Link) -> Layer:
    file, copy, disk = link
    checksums = file.with_name(file.name + blocks.SUFFIX)
    try:
        if checksums.name not in copy.checksums:
            checksums = _make_checksums(work, Path(image.folder), link)
        layer = Layer(str(file), str(checksums), file.stat().st_size, disk.sha256)
        blocks.check_block(layer, 0)
    except blocks.Mismatch as error:
        raise verification.damaged(file.parents[1], copy, str(error)) from error
    return layer


def _make_checksums(work: Work, folder: Path, link: _Link) -> Path:
    """Verify all of an older backup's image. The backup itself stays as it is."""
    file, copy, disk = link
    work.begin(f"verifying the older backup {copy.name}", file.stat().st_size)
    checksums = blocks.BlockChecksums()
    if work.sha256(file, checksums.update) != disk.sha256:
        raise blocks.Mismatch(f"{file.name} has changed since it was written")
    name = copy.name + blocks.SUFFIX
    state.keep(folder, {name: checksums.content(disk.sha256)})
    return folder / name


def _options(former: str) -> str:
    options = dict(pair.partition("=")[::2] for pair in former.split(",") if pair)
    if int(options.get("cluster_size", overlay.HEADER_BYTES)) < overlay.HEADER_BYTES:
        del options["cluster_size"]  # the header must fit into one
    return ",".join(f"{name}={value}" for name, value in {**options, **OPTIONS}.items())


def _require_room(sources: Iterable[Source]) -> None:
    """The exact need would take a read of all tables; the copy waits if it is more."""
    needed: dict[int, int] = {}
    for source in sources:
        folder = os.path.dirname(source.part.path)
        device = os.stat(folder).st_dev
        largest = max(link.file.stat().st_size for link in _chain(source.file))
        needed[device] = needed.get(device, overlay.SPARE_BYTES) + largest
        free = shutil.disk_usage(folder).free
        if free < needed[device]:
            raise Refused(
                f"{folder} has {size(free)} free, and the restore needs at least "
                f"{size(needed[device])}: make room"
            )


def _ask_hosts(hosts: Hosts, sources: Iterable[Source]) -> list[str]:
    """Refuse if a failover would fail; return a note on hosts that do not answer."""
    script = request.script(request.CHECK, *(str(source.file) for source in sources))
    answers = hosts.ask(f"{script} 2>/dev/null || echo {shlex.quote(OLDER)}")
    for host in sorted(hosts.names):
        if why := answers.get(host, "").strip():
            raise Refused(
                f"{host} could not run the guest from its backup ({why}): correct "
                f"that, or {OTHERWISE}"
            )
    if silent := ", ".join(hosts.without(answers)):
        return [f"it is unknown whether {silent} can run the guest from its backup"]
    return []
