"""Reads copies back: whether all their files are there, and as they were written.

Called by ``vmha backup verify``, and before a copy is used. The checksums were taken
when the copy was compared with the guest's disks (``create.export``); none is added
later. What is inside the guest's file systems only a restore drill can tell.
"""

from __future__ import annotations

import hashlib
import time
from contextlib import contextmanager, suppress
from pathlib import Path

from vmha.agents.domainxml import document
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.restore.blocks import SUFFIX
from vmha.heartbeat.domain import renamed
from vmha.heartbeat.records.copies import DEFINITION, NVRAM, Copy, at, noted
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import Failed, Work

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

NEVER_COMPARED = "its backup ended before it was verified"


def _quiet(_: str) -> None:
    """Show no progress."""


def verified(copy: Copy, folder: Path, say: Say = _quiet) -> Copy:
    """Verify a copy in the guest's folder and return it with the result, recorded.

    One without checksums never becomes verified. Raises Refused if the storage stalls,
    which is no damage.
    """
    found = []

    def task(work: Work) -> None:
        place = folder / copy.name
        work.begin("verifying", copy.size_bytes)
        damage = _missing(copy, place) or _changed(work, copy, place)
        found.append(damage or _corrupt(work, copy, place))

    Work(task).wait(Watch(f"{copy.guest}: {copy.name}", say))
    (damage,) = found
    if not _has_checksums(copy):
        unproven = NEVER_COMPARED if copy.verified_s else ""
        return noted(folder / copy.name, damage=damage or unproven)
    return noted(folder / copy.name, verified_s=time.time(), damage=damage)


@contextmanager
def checked(
    folder: Path, name: str, say: Say, later: Collection[str] = ()
) -> Iterator[Say]:
    """Verify a copy and those that it needs while the body reads them.

    Raises Refused if one is damaged: before the body if a file is missing, else after
    it. So nothing that the body has made may be used inside it. The body shows its
    progress through what is yielded, which raises as soon as damage is found: a damaged
    image may claim any size. The images in ``later`` are left to a live restore.
    """
    chain = _chain(folder, name)
    for copy in reversed(chain):
        _refuse(folder, copy, _missing(copy, folder / copy.name))
        if not _has_checksums(copy):
            say(f"the backup {copy.name} has no checksums: {NEVER_COMPARED}")

    def task(work: Work) -> None:
        work.begin("verifying", sum(copy.size_bytes for copy in chain))
        for copy in reversed(chain):
            _refuse(folder, copy, _changed(work, copy, folder / copy.name, later))

    def shown(sentence: str) -> None:
        work.check()
        say(sentence)

    work = Work(task)
    watch = Watch(f"{chain[0].guest}: {name}", say)
    try:
        try:
            yield shown
        except Failed:
            work.wait(watch)  # damage may be why QEMU could not read it
            raise
        work.wait(watch)
    finally:
        work.end()


def check_chain(folder: Path, name: str, say: Say = _quiet) -> None:
    """Verify a copy and those that it needs, before it is used; raises Refused."""
    with checked(folder, name, say):
        pass


def check_present(folder: Path, name: str) -> None:
    """Raise Refused if a chain lacks a file, or an image builds on a foreign one."""
    for copy in reversed(_chain(folder, name)):
        _refuse(folder, copy, _missing(copy, folder / copy.name))


def definition(copy: Copy, place: Path) -> str:
    """Return the definition in a copy; raises Refused if it is damaged, or OSError."""
    content = (place / DEFINITION).read_bytes()
    digest = hashlib.sha256(content).hexdigest()
    if copy.checksums.get(DEFINITION, digest) != digest:
        _refuse(place.parent, copy, f"{DEFINITION} has changed since it was written")
    text = content.decode(errors="replace")
    if copy.former_name:  # its old name and paths may be another guest's by now
        return renamed.definition(text, copy.guest, copy.renamed_paths)
    return text


def damaged(folder: Path, copy: Copy, damage: str) -> Refused:
    """Record damage, and return the error for it."""
    with suppress(Refused):  # the folder may be read-only
        noted(folder / copy.name, damage=damage)
    return Refused(
        f"the backup {copy.name} is damaged: {damage}; choose another one: "
        f"vmha backup list {copy.guest}"
    )


def _chain(folder: Path, name: str) -> list[Copy]:
    chain: dict[str, Copy] = {}
    while name:
        if name in chain:
            raise Refused(f"the record of the backup {name} says that it needs itself")
        chain[name] = at(folder / name)._replace(name=name)
        name = chain[name].parent
    return list(chain.values())


def _refuse(folder: Path, copy: Copy, damage: str) -> None:
    """Record damage, if there is any, and raise Refused."""
    if damage:
        raise damaged(folder, copy, damage)


def _has_checksums(copy: Copy) -> bool:
    return all(disk.sha256 for disk in copy.disks)


def _missing(copy: Copy, place: Path) -> str:
    """Return the damage that shows without reading much."""
    file = ""
    try:
        for file in copy.checksums:
            (place / file).stat()
        for file in (disk.file for disk in copy.disks):
            if copy.is_container:
                (place / file).stat()
                continue
            backing = images.backing_file(place / file)
            if backing and backing != f"../{copy.parent}/{file}":
                return f"{file} builds on {backing}, which its record does not name"
            if backing and not vfs.exists(place / backing):
                return f"{file} builds on {backing}, which is missing"
        if not copy.checksums:  # version 1 has them only for disks
            file = DEFINITION
            document.parse((place / file).read_text("utf-8"), file)
            if vfs.exists(place / NVRAM) and not (place / NVRAM).stat().st_size:
                return f"{NVRAM} is empty"
    except OSError as error:
        return f"{file} cannot be read: {error.strerror}"
    except (AgentError, UnicodeDecodeError):
        return f"{file} is no definition of a guest"
    return ""


def _changed(work: Work, copy: Copy, place: Path, later: Collection[str] = ()) -> str:
    """Return the first file that has another checksum, as damage."""
    disks = {disk.file: disk.sha256 for disk in copy.disks if disk.sha256}
    for file, checksum in {**copy.checksums, **disks}.items():
        if file.removesuffix(SUFFIX) in later:
            continue
        try:
            if work.sha256(place / file) != checksum:
                return f"{file} has changed since it was written"
        except OSError as error:
            return f"{file} cannot be read: {error.strerror}"
    return ""


def _corrupt(work: Work, copy: Copy, place: Path) -> str:
    """Return what QEMU finds: version 1 took its checksums without a comparison."""
    if copy.is_container:
        return ""
    for disk in copy.disks:
        if damage := images.check(work, str(place / disk.file)):
            return f"{disk.file}: {damage}"
    return ""
