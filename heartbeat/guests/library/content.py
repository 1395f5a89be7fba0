"""Refuses a new image that is not what its name says, or that names another file.

The checks are those of ``vmha create``, which repeats them before it copies. Only that
opens an OVA, or reads which of the other images an OVF or a configuration names.
"""

from __future__ import annotations

from pathlib import Path

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.guests.create import compression, partitions
from vmha.heartbeat.guests.create.media import Image
from vmha.heartbeat.guests.foreign import files
from vmha.heartbeat.guests.foreign import images as foreign
from vmha.heartbeat.guests.library import names
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import images, iso
from vmha.heartbeat.storage.progress import Say

_SPARSE_VMDK = b"KDMV"
# The other formats that can name a file: QED, and VMDK as a delta or a descriptor.
_NAMING = (b"QED\0", b"COWD", b"# Disk DescriptorFile")


def require_usable(path: Path, say: Say) -> None:
    """Check a file that is alone in its folder; raises CannotDo."""
    folder = f"{path.parent}/"
    try:
        _check(path, lambda text: say(text.replace(folder, "")))
    except (CannotDo, Refused) as error:
        raise CannotDo(str(error).replace(folder, ""), "SOURCE") from error


def _check(path: Path, say: Say) -> None:
    head = files.head(path, iso.SIGNATURE_AT + 5)
    ending = path.suffix.lower()
    kind = names.kind_of(path.name)
    is_qcow2 = head.startswith(images.MAGIC)
    if is_qcow2:  # under any name: another program may probe its format
        images.require_self_contained(str(path), path.name)
    if head.startswith(_NAMING) or head.startswith(_SPARSE_VMDK) != (ending == ".vmdk"):
        raise CannotDo(
            f"{path.name} is no whole disk in the format of its ending: export the "
            "guest as an OVA, or convert the disk with qemu-img convert -O qcow2"
        )
    if kind == names.ISO and not head.startswith(iso.SIGNATURES, iso.SIGNATURE_AT):
        raise CannotDo(f"{path.name} is not an ISO")
    if kind == names.IMAGE:
        if not (
            is_qcow2 or compression.program(path) or partitions.has_boot_mark(head)
        ):
            raise CannotDo(f"{path.name} is neither qcow2 nor a raw disk that can boot")
        Image(str(path)).offer(path.name, say)
    elif ending in foreign.FORMATS:
        foreign.checked(path, files.Finder({}))
