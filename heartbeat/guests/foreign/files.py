"""The files of a foreign guest, which are only ever read.

Somebody else wrote the names in them, and root reads what they name. The folder
may hold more than the source: a home folder has keys. So the ``Finder`` takes only
visible files beside the source, and lists them for the plan.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.images import has_writer
from vmha.heartbeat.text.sizes import MIB, size

LONGEST_TEXT_BYTES = 8 * MIB
_PROXMOX_VOLUME = re.compile(r"(images/[0-9]+/|[0-9]+/(vm|base)-[0-9]+-)[^/]+")
_ENCODING = re.compile(rb'(?im)^\.?encoding *= *"?([a-z0-9_-]{1,40})')
# VMware writes the code pages of Windows, which extend the standards of these names.
_CODE_PAGES = {
    "shift_jis": "cp932",
    "windows-31j": "cp932",
    "big5": "cp950",
    "windows-949-2000": "cp949",
    "windows-936-2000": "gbk",
}


class Finder:
    """Finds the files that a source names; ``mapped`` is --map.

    ``unconfirmed`` has the files that only the source has named so far, each with the
    option by which the administrator would name it.
    """

    def __init__(self, mapped: Mapping[str, str]) -> None:
        self.mapped = mapped
        self.found: list[Path] = []
        self.unconfirmed: dict[Path, str] = {}
        self._known: set[str] = set()

    def expect(self, names: Iterable[str]) -> None:
        """Add the drives or storages that --map may name."""
        self._known.update(names)

    def file(
        self, name: str, named_by: Path, storage: Path | None = None, drive: str = ""
    ) -> Path:
        """Return the file that ``named_by`` names, for a ``drive`` if it is a disk.

        It must be beside ``named_by``, or a volume of the Proxmox ``storage``.
        """
        path = named_by.parent / name
        folder = (storage or named_by.parent).resolve()
        names = f"{named_by.name} names {name!r}, which is"
        remedy = f": name the disk with --map {drive}=PATH" if drive else ""
        # To QEMU, what stands before a colon is a protocol.
        is_plain = name.isprintable() and ":" not in name
        if not is_plain or folder not in (real := _real(path)).parents:
            raise CannotDo(f"{names} outside its folder{remedy}")
        if not vfs.is_file(path):
            raise CannotDo(
                f"{named_by.name} needs the file {name!r}, which is missing{remedy}"
            )
        self.found.append(path)
        if name in self.mapped and _real(Path(self.mapped[name])) == real:
            self._known.add(name)
            return path
        option = f"--map {shlex.quote(f'{drive or name}={path}')}"
        below = real.relative_to(folder)
        is_volume = storage and _PROXMOX_VOLUME.fullmatch(str(below))
        remedy = f"if it belongs to the guest, add {option}"
        if any(part.startswith(".") for part in below.parts):
            raise CannotDo(f"{names} hidden: {remedy}", "--map")
        if real.parent != named_by.parent.resolve() and not is_volume:
            raise CannotDo(f"{names} in another folder: {remedy}", "--map")
        self.unconfirmed[real] = option
        return path

    def require_known(self) -> None:
        """Refuse a --map that has had no effect."""
        if unknown := sorted({*self.mapped} - self._known):
            names = ", ".join(sorted(self._known)) or "nothing to map"
            text = f"--map names {unknown[0]}, but the source has {names}"
            raise CannotDo(text, "--map")


def _real(path: Path) -> Path:
    return Path(os.path.realpath(path))


def head(path: Path, length: int) -> bytes:
    """Return the first bytes of a file."""
    with path.open("rb") as file:
        return file.read(length)


def require_short(name: str, size_bytes: int) -> None:
    """Refuse a description that is too large to be read into memory."""
    if size_bytes > LONGEST_TEXT_BYTES:
        raise CannotDo(f"{name} has {size(size_bytes)}, too much for a description")


def description(path: Path) -> bytes:
    """Return the bytes of a text file."""
    require_short(path.name, path.stat().st_size)
    return path.read_bytes()


def declared_encoding(content: bytes) -> str:
    """Return the encoding that a text file of VMware names, "" for none."""
    match = _ENCODING.search(content)
    return match[1].decode() if match else ""


def text(path: Path) -> str:
    """Return a configuration; VMware on Windows writes that system's code page."""
    content = description(path)
    declared = declared_encoding(content).lower()
    # An editor that saves it as UTF-8 leaves the declaration as it is.
    as_utf_8 = None
    with suppress(UnicodeError):
        as_utf_8 = content.decode("utf-8-sig")
    if as_utf_8 is not None and not _may_be_chance(as_utf_8, declared):
        return as_utf_8
    if declared in ("", "utf-8", "windows-1252"):
        return content.decode("cp1252", errors="replace")
    with suppress(UnicodeError, LookupError):
        return content.decode(_CODE_PAGES.get(declared, declared))
    if as_utf_8 is None:
        raise CannotDo(f"{path.name} cannot be read as {declared}: save it as UTF-8")
    return as_utf_8


def _may_be_chance(as_utf_8: str, declared: str) -> bool:
    """Two bytes of an Asian code page can be a Greek or Cyrillic letter in UTF-8.

    Asian letters have three bytes in UTF-8, which hardly ever arise by chance.
    """
    is_asian = declared in _CODE_PAGES or declared.startswith(("gb", "euc"))
    return is_asian and max(as_utf_8, default="") < "\u0800"


def require_unused(path: Path) -> None:
    """Refuse a file that QEMU or VMware has locked."""
    if has_writer(path):
        raise CannotDo(f"{path} is in use: shut its guest down first")
    if path.suffix.lower() not in (".vmx", ".vmdk"):
        return
    # Workstation's lock, ESXi's lock on NFS, and the swap file of a running guest.
    signs = re.compile(rf"{re.escape(path.name)}\.lck|\.lck-\w+|.*\.vswp")
    for name in sorted(os.listdir(path.parent)):
        if signs.fullmatch(name):
            raise CannotDo(
                f"{path.parent / name} shows that the guest runs, or was copied while "
                "it ran: shut it down in VMware first"
            )


def stamps(paths: Iterable[Path]) -> dict[Path, tuple[int, int]]:
    """Return what changes when a file is written to; opening it makes NFS look anew."""
    stamped = {}
    for path in paths:
        with path.open("rb") as file:
            status = os.fstat(file.fileno())
        stamped[path] = (status.st_size, status.st_mtime_ns)
    return stamped
