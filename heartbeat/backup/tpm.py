"""The TPM of a guest that a backup is written to volumes for.

A backup has the state as a file, wherever the guest had it. ``place`` is the backup's
folder. Functions raise AgentError or OSError.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document, parse
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.firmware import store_of
from vmha.heartbeat.records.copies import DEFINITION, TPM, CopiedDisk
from vmha.heartbeat.storage import images, tpm
from vmha.heartbeat.storage.interface import DiskForm, Volume
from vmha.heartbeat.storage.staging import tpm_file


def gets_volume(form: DiskForm, definition: Document) -> bool:
    """Return whether the last of a guest's new volumes is for its TPM."""
    return tpm.fits(form) and firmware.has_emulated_tpm(definition)


def sizes(form: DiskForm, place: Path) -> list[int]:
    """Return the size of that volume, if there is one."""
    definition = _definition(place)
    if not gets_volume(form, definition):
        return []
    if not firmware.has_plain_tpm(definition):
        raise Refused(firmware.PLAIN_TPM)
    return [tpm.SIZE_BYTES]


def give_new(form: DiskForm, new: Sequence[Volume], xml: str) -> None:
    """Give a clone a TPM of its own."""
    definition = parse(xml, "the new definition")
    if gets_volume(form, definition):
        uuid = declared_uuid(definition)
        tpm.fill(new[-1].path, uuid, tpm.manufactured(definition.child("name"), uuid))


def require_state(form: DiskForm, place: Path) -> None:
    """Refuse unless ``give_back`` gives the guest the TPM that it had."""
    definition = _definition(place)
    if not firmware.has_emulated_tpm(definition):
        return
    if not (firmware.has_plain_tpm(definition) and vfs.exists(place / tpm.IN_COPY)):
        raise Refused(
            f"the backup {place.name} lacks the state of a plain TPM 2.0: choose "
            "another one, or make a guest with a new TPM by --as NAME"
        )
    if not tpm.fits(form):
        store = store_of(firmware.TPM_FOLDER, Deadline(images.ANSWERS_S))
        if not (store and store.is_shared):
            raise Refused(
                f"the guest's TPM needs {firmware.TPM_FOLDER} on shared storage: mount "
                "it as docs/how-to/firmware.md shows"
            )


def give_back(form: DiskForm, new: Sequence[Volume], place: Path, aside: str) -> None:
    """Restore the TPM of a guest whose volumes were lost.

    In the shared folder, a previous file is kept with the suffix ``aside``.
    """
    definition = _definition(place)
    if gets_volume(form, definition):
        write(str(place / tpm.IN_COPY), new[-1].path)
    elif firmware.has_emulated_tpm(definition):
        state = (place / tpm.IN_COPY).read_bytes()
        file = tpm_file(declared_uuid(definition))
        durable.make_folders(file.parent, 0o700)
        file.parent.parent.chmod(0o711)
        if vfs.exists(file) and not state.startswith(file.read_bytes()):
            durable.rename(file, file.parent.with_name(f"{file.name}.{aside}"))
        file.unlink(missing_ok=True)  # an interrupted restore has begun it
        with images.written(str(file)):
            file.write_bytes(state)
        durable.sync_folder(file.parent)


def why_unfit(place: Path, now: Document) -> str:
    """Return why a backup has no state for the guest's present volume, or ""."""
    then = _definition(place)
    if not vfs.exists(place / tpm.IN_COPY):
        return "the backup has none"
    if declared_uuid(then) != declared_uuid(now) or not firmware.has_plain_tpm(then):
        return "the guest's UUID or <tpm> has changed"
    return ""


def as_disk(device: str) -> CopiedDisk:
    """Return the state as the disk that a restore writes to its volume."""
    return CopiedDisk(TPM, tpm.IN_COPY, device, "raw", tpm.SIZE_BYTES)


def is_state(file: str) -> bool:
    """Return whether a file of a backup is the state."""
    return file.endswith(f"/{tpm.IN_COPY}")


def write(file: str, device: str) -> None:
    """Write that file to the volume of the backup's guest."""
    uuid = declared_uuid(_definition(Path(file.removesuffix(tpm.IN_COPY))))
    tpm.fill(device, uuid, Path(file).read_bytes())


def _definition(place: Path) -> Document:
    return parse((place / DEFINITION).read_text("utf-8"), str(place / DEFINITION))
