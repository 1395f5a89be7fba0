"""Block devices as the kernel shows them in sysfs: volume groups, multipath.

Called by ``ocf:vmha:StorageGuard`` and by VirtualMachine. Reading sysfs never waits for
a disk. Source: sysfs-block-dm of the kernel; the device mapper's UUID of a logical
volume is ``LVM-``, then that of its group and its own, of 32 characters each.
"""

from __future__ import annotations

import os
import stat

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

SYSFS = "/sys"
_VOLUME = "LVM-"
_PATHS = "mpath-"
_UUID_LENGTH = 32


def volume_group_of(device: int, sysfs: str = SYSFS) -> str:
    """Return the UUID of a device's volume group, "" if it is no logical volume."""
    return _group(_uuid(_folder(device, sysfs)))


def has_multipath(device: int, sysfs: str = SYSFS) -> bool:
    """Return whether a device stands on disks with several paths."""
    return _has_paths(_folder(device, sysfs))


def physical_volumes(name: str, sysfs: str = SYSFS) -> tuple[str, dict[str, bool]]:
    """Return the UUID of an active volume group, and its devices.

    Each device with whether it is read-only; names as in /dev. An inactive group has no
    UUID here.
    """
    found = {}
    uuid = ""
    for block in sorted(os.listdir(f"{sysfs}/block")):
        folder = f"{sysfs}/block/{block}"
        group = _group(_uuid(folder))
        if not group or _group_name(_read(f"{folder}/dm/name")) != name:
            continue
        uuid = group
        for physical in _physical(folder):
            device = os.path.basename(physical).replace("!", "/")
            found[device] = _read(f"{physical}/ro") == "1"
    return uuid, found


def logical_volumes(group: str, sysfs: str = SYSFS) -> dict[str, tuple[str, int]]:
    """Return a group's active volumes by name, each with MAJOR:MINOR and its bytes."""
    active = {}
    for block in sorted(os.listdir(f"{sysfs}/block")):
        folder = f"{sysfs}/block/{block}"
        mapping = _read(f"{folder}/dm/name")
        if _group(_uuid(folder)) and _group_name(mapping) == group:
            name = mapping.replace("--", "-")[len(group) + 1 :]
            sectors = int(_read(f"{folder}/size") or 0)
            active[name] = (_read(f"{folder}/dev"), 512 * sectors)
    return active


def number_of(path: str) -> str:
    """Return MAJOR:MINOR of a block device, "" for another file; raises OSError."""
    status = os.stat(path)
    if not stat.S_ISBLK(status.st_mode):
        return ""
    return f"{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}"


def _has_paths(folder: str) -> bool:
    return _PATHS in _uuid(folder) or any(map(_has_paths, _below(folder)))


def _physical(folder: str) -> Iterator[str]:
    """Yield the devices below a volume; a mirror is made of further volumes."""
    for below in _below(folder):
        if _group(_uuid(below)):
            yield from _physical(below)
        else:
            yield below


def _below(folder: str) -> list[str]:
    """Return the devices that a device is made of; a partition shows none."""
    try:
        return [f"{folder}/slaves/{one}" for one in os.listdir(f"{folder}/slaves")]
    except OSError:
        return []


def _folder(device: int, sysfs: str) -> str:
    return f"{sysfs}/dev/block/{os.major(device)}:{os.minor(device)}"


def _uuid(folder: str) -> str:
    return _read(f"{folder}/dm/uuid")


def _group(uuid: str) -> str:
    start = len(_VOLUME)
    return uuid[start : start + _UUID_LENGTH] if uuid.startswith(_VOLUME) else ""


def _group_name(volume: str) -> str:
    """Return the group in GROUP-VOLUME; a dash within a name is doubled (lvm(8))."""
    return volume.replace("--", "\0").partition("-")[0].replace("\0", "-")


def _read(path: str) -> str:
    try:
        with open(path, encoding="utf-8") as file:
            return file.read().strip()
    except OSError:
        return ""
