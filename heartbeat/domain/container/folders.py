"""Which of the folders that a container mounts are its own.

Only those are copied, and only those are ever replaced. Source of the format: libvirt's
domain XML, "Filesystems".
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import quote

from vmha.agents.domainxml.document import Document
from vmha.agents.hypervisor.uri import LXC
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.container.trees import is_within, mounts_in

ROOT = "/"
_SYSTEM = (
    *("/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin"),
    *("/sys", "/usr", "/var/cache", "/var/log", "/var/spool", "/var/lib/corosync"),
    *("/var/lib/pacemaker", "/var/lib/vmha"),
)
"""They belong to the node, with all that is in them and above them."""
_GENERAL = (
    *("/home", "/media", "/mnt", "/opt", "/root", "/srv", "/var/lib/libvirt"),
    *("/tmp", "/var/tmp"),  # noqa: S108  # only compared
)
"""They belong to the node, but a container may have a folder in them."""
_NO_FOLDER = {"ram": "in memory", "file": "an image", "block": "a block device"}


class Folder(NamedTuple):
    """A folder: its path in the container, and on the node."""

    target: str
    source: str

    @property
    def name(self) -> str:
        """Return a file name that no other folder of the container has."""
        escaped = quote(self.target.rstrip("/")).replace("-", "%2D")
        return f"root{escaped.replace('/', '-')}"


def is_container(definition: Document) -> bool:
    """Return whether a definition is that of a container."""
    return definition.attribute("type") == LXC


def mounted(definition: Document) -> list[Folder]:
    """Return the node's folders that a guest mounts, but not those of the system."""
    every = (_folder(mount) for mount in _mounts(definition) if _kind(mount) == "mount")
    return [folder for folder in map(_real, every) if not _is_system(folder.source)]


def every_mount(definition: Document) -> list[Folder]:
    """Return the mounts of all types, as they are written."""
    return [_folder(mount) for mount in definition.parts("devices/filesystem")]


def chosen(
    definition: Document, taken: Mapping[str, str]
) -> tuple[list[Folder], list[str]]:
    """Return a container's own folders by real path, and the rest with the reason.

    ``taken`` has the paths of other guests. The root counts also if it is shared. A
    folder inside another one is part of that one: its path may lead through a link that
    the container has made.
    """
    mounts = {_folder(mount): mount for mount in _mounts(definition)}
    root = next((folder.source for folder in mounts if folder.target == ROOT), "")
    own: list[Folder] = []
    left_out = [] if root else [f"{ROOT} (the node's own)"]
    for folder in sorted(mounts, key=lambda folder: len(folder.source)):
        if _kind(mounts[folder]) == "mount" and outer(folder.source, own):
            continue
        if why := _why_not(_real(folder), mounts[folder], root, taken):
            left_out.append(f"{folder.target} ({why})")
        else:
            source = os.path.realpath(folder.source)
            own = [other for other in own if not is_within(other.source, source)]
            own.append(_real(folder))
    for target, source in own:
        inner = sorted(mounts_in(source) - {"."})
        left_out += [f"{os.path.join(target, path)} (another mount)" for path in inner]
    devices = definition.attributes("devices/disk/target", "dev")
    return sorted(own), [*left_out, *(f"{name} (a block device)" for name in devices)]


def to_copy(
    guest: str, definition: Document, taken: Mapping[str, str]
) -> tuple[list[Folder], list[str]]:
    """Return what ``chosen`` does; raises Refused if a copy would be of no use."""
    own, left_out = chosen(definition, taken)
    roots = [mount for mount in _mounts(definition) if _folder(mount).target == ROOT]
    if not own or any(_kind(mount) != "mount" for mount in roots):
        raise Refused(
            f"container {guest} cannot be copied: vmha copies only folders of its own, "
            f"and it has {', '.join(left_out)}"
        )
    return own, left_out


def outer(path: str, folders: Sequence[Folder]) -> tuple[Folder, str] | None:
    """Return the folder into which a path leads first, and the rest of the path."""
    names = os.path.normpath(path).split("/")
    for count in range(2, len(names) + 1):
        real = os.path.realpath("/".join(names[:count]))
        for folder in folders:
            if is_within(real, folder.source):
                whole = os.path.join(real, *names[count:])
                return folder, os.path.relpath(whole, folder.source)
    return None


def check_replaceable(source: str, taken: Mapping[str, str]) -> None:
    """Raise Refused unless a folder can be renamed without harm to anything else."""
    if other := _sharer(source, taken):
        raise Refused(f"{source} cannot be replaced: it is shared with {other}")
    if mounted := mounts_in(source):
        point = os.path.normpath(os.path.join(source, min(mounted)))
        raise Refused(f"{source} cannot be replaced: {point} is a mount point")


def _why_not(
    folder: Folder, mount: Document, root: str, taken: Mapping[str, str]
) -> str:
    if _kind(mount) != "mount":
        return _NO_FOLDER.get(_kind(mount), f"of type {_kind(mount)}")
    # A killed revert has moved the root away, and the next one must choose the same.
    home = root if os.path.isdir(root) else os.path.dirname(os.path.realpath(root))
    is_shared = bool(root) and os.path.isdir(home) and not _is_local(home)
    is_apart = is_shared and _is_local(folder.source)
    if _is_system(folder.source) or is_apart:
        return "the node's own"
    if mount.has("readonly"):
        return "read-only"
    with suppress(OSError):  # an unknown one is not left out: its copy works or fails
        if not vfs.is_dir(folder.source) and vfs.exists(folder.source):
            return "no folder"
    other = _sharer(folder.source, taken)
    return f"shared with {other}" if other and folder.target != ROOT else ""


def _sharer(source: str, taken: Mapping[str, str]) -> str:
    return next((taken[path] for path in sorted(taken) if _overlap(path, source)), "")


def _is_system(source: str) -> bool:
    return source in _GENERAL or any(_overlap(source, path) for path in _SYSTEM)


def _is_local(path: str) -> bool:
    """Return whether a path is on the node's root file system."""
    return os.path.exists(path) and os.stat(path).st_dev == os.stat(ROOT).st_dev


def _overlap(path: str, other: str) -> bool:
    return is_within(path, other) or is_within(other, path)


def _mounts(definition: Document) -> list[Document]:
    """Return the mounts; one of type bind only repeats a folder of the container."""
    return [m for m in definition.parts("devices/filesystem") if _kind(m) != "bind"]


def _kind(mount: Document) -> str:
    return mount.attribute("type") or "mount"


def _folder(mount: Document) -> Folder:
    paths = ("".join(mount.attributes(tag, "dir")) for tag in ("target", "source"))
    return Folder(*(os.path.normpath(f"/{path.lstrip('/')}") for path in paths))


def _real(folder: Folder) -> Folder:
    return folder._replace(source=os.path.realpath(folder.source))
