"""Puts restored disks in the place of a guest's own, and back.

Called by ``restoring`` while the guest is stopped. Each disk has a path. A file has its
own: ``PATH.vmha-new`` is renamed to it, and it becomes ``PATH.vmha-former``. A block
device cannot be renamed, so its content is copied. Its path is a link to it in the
guest's folder of copies (``stand_in``). Beside that are an image of what the device
had, and a link to the image that it gets.

All steps can be repeated after a kill at any point. A guest must never start with some
disks of today and some of yesterday: ``progress`` tells.
"""

from __future__ import annotations

import enum
import os
import stat
from collections.abc import Iterable
from pathlib import Path
from typing import Callable

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup import images
from vmha.heartbeat.backup.progress import Watch

NEW, FORMER = "vmha-new", "vmha-former"
PART = "vmha-part"
"""An image of a device's content that is not whole yet."""
DEVICE = ".vmha-device"
RAW = "raw"

Say = Callable[[str], None]


class Progress(enum.Enum):
    """How far the disks of a guest are exchanged."""

    NOT_BEGUN = "the guest has its old disks"
    PARTLY = "some disks are old ones, some are new, missing or half written"
    DONE = "the guest has its new disks"


def progress(paths: Iterable[str]) -> Progress:
    """Return how far the disks are exchanged."""
    paths = list(paths)
    has_former = [os.path.lexists(f"{path}.{FORMER}") for path in paths]
    has_new = [os.path.lexists(f"{path}.{NEW}") for path in paths]
    if not any(has_former):
        return Progress.NOT_BEGUN
    return Progress.DONE if all(has_former) and not any(has_new) else Progress.PARTLY


def is_device(path: str) -> bool:
    """Return whether a path leads to a block device of this node."""
    try:
        return stat.S_ISBLK(os.stat(path).st_mode)
    except OSError:
        return False


def stand_in(folder: Path, target: str) -> str:
    """Return the path for a disk that is a block device."""
    return str(folder / f"{target}{DEVICE}")


def check_present(path: str) -> None:
    """Raise Refused if a disk is a block device that this node does not have now."""
    if path.endswith(DEVICE) and not is_device(path):
        raise Refused(f"this node has no block device {os.readlink(path)} now")


def prepare(device: str, size_bytes: int, image: str, new: str) -> None:
    """Make the links for a device that is to get an image; raises Refused."""
    with open(device, "rb") as file:
        has_bytes = file.seek(0, os.SEEK_END)
    if has_bytes < size_bytes:
        raise Refused(
            f"{device} has {has_bytes} bytes, and the disk in the copy {size_bytes}: "
            "grow the device first"
        )
    for target, link in ((device, new.removesuffix(f".{NEW}")), (image, new)):
        Path(link).unlink(missing_ok=True)
        os.symlink(target, link)


def put_in(paths: Iterable[str], say: Say) -> None:
    """Give the guest its new disks and keep the old ones; raises Refused.

    Where it fails, the old ones come back.
    """
    paths = list(paths)
    try:
        for path in paths:
            if not any(os.path.lexists(f"{path}.{end}") for end in (NEW, FORMER)):
                raise Refused(f"{path}.{NEW} is gone; repeat the restore")
        for path in paths:
            if os.path.lexists(f"{path}.{NEW}"):
                (_write if path.endswith(DEVICE) else _rename)(path, say)
    except (OSError, AgentError) as error:
        take_back(paths, say)
        raise Refused(f"the guest was not changed: {_reason(error)}") from error


def _rename(path: str, _: Say) -> None:
    if not os.path.exists(f"{path}.{FORMER}"):
        os.rename(path, f"{path}.{FORMER}")
    os.rename(f"{path}.{NEW}", path)


def _write(path: str, say: Say) -> None:
    if not os.path.exists(f"{path}.{FORMER}"):
        part = f"{path}.{PART}"
        images.copy(
            path, RAW, part, Watch(f"keeping what {os.readlink(path)} has", say)
        )
        os.rename(part, f"{path}.{FORMER}")
    _fill(path, f"{path}.{NEW}", say)
    os.unlink(f"{path}.{NEW}")


def _fill(path: str, image: str, say: Say) -> None:
    # An image finds the one that it builds on from its own folder, not from a link's.
    watch = Watch(f"writing {os.readlink(path)}", say)
    images.fill(os.path.realpath(image), path, watch)


def take_back(paths: Iterable[str], say: Say) -> None:
    """Give the guest its old disks; raises Refused if that fails."""
    try:
        for path in paths:
            former = f"{path}.{FORMER}"
            if not os.path.exists(former):
                continue
            if path.endswith(DEVICE):
                if not os.path.lexists(f"{path}.{NEW}"):
                    os.symlink(former, f"{path}.{NEW}")  # from now it is half written
                _fill(path, former, say)
                os.unlink(former)
            else:
                os.replace(former, path)
    except (OSError, AgentError) as error:
        raise Refused(
            "the guest stays stopped, because its disks are partly restored: "
            f"{_reason(error)}; repair that, then revert the restore"
        ) from error


def remove(paths: Iterable[str], suffix: str) -> None:
    """Delete the new or the former disks, and what stood for a device."""
    for path in paths:
        Path(f"{path}.{suffix}").unlink(missing_ok=True)
        Path(f"{path}.{PART}").unlink(missing_ok=True)
        if path.endswith(DEVICE):
            Path(path).unlink(missing_ok=True)


def _reason(error: Exception) -> str:
    if isinstance(error, OSError):
        return f"{error.filename}: {error.strerror}"
    return str(error)
