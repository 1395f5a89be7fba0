"""An OVF package: an OVA archive, or the folder of an .ovf file (DMTF DSP0243).

The plan reads only the list of members and the descriptor. ``unpack`` writes plain
files, never more than their limits, and compares them with the manifest.
"""

from __future__ import annotations

import gzip
import hashlib
import itertools
import posixpath
import re
import shlex
import tarfile
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

from vmha.agents.protocol import vfs
from vmha.heartbeat.guests.create import compression
from vmha.heartbeat.guests.foreign import files
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.sizes import MIB

MOST_MEMBERS = 10_000
BLOCK_BYTES = 4 * MIB
_CHECKSUM = re.compile(r"SHA(?:2-)?(1|256|512) *\((.+)\) *= *([0-9a-fA-F]+)")


class Member(NamedTuple):
    """Where the bytes of one file of the package are."""

    name: str
    path: Path
    offset: int
    size_bytes: int


class Package:
    """The package of an .ova or .ovf file; raises CannotDo if it is damaged."""

    def __init__(self, path: Path, finder: files.Finder) -> None:
        self.path = path
        self._finder = finder
        self.is_archive = path.suffix.lower() == ".ova"
        self._archived = self._listed() if self.is_archive else {}
        self._checksums: dict[str, tuple[str, str]] = {}
        names = self._archived if self.is_archive else [path.name]
        # macOS's tar adds a file ._NAME to each.
        ovfs = [n for n in names if re.fullmatch(r"(?i)(.*/)?[^./][^/]*\.ovf", n)]
        if len(ovfs) != 1:
            raise self.damaged(f"it has {len(ovfs)} .ovf files instead of one")
        self._folder, name = posixpath.split(ovfs[0])
        self._read_manifest(name[: -len("ovf")] + "mf")
        self.descriptor = self._content(name)

    def damaged(self, reason: str) -> CannotDo:
        """Return the error for a package that cannot be used."""
        return CannotDo(f"{self.path.name} is damaged: {reason}")

    def members(self, href: str) -> list[Member]:
        """Return the file that the descriptor names, or its chunks."""
        for name in (href, unquote(href)):
            self._require_inside(name)
            chunks = (f"{name}.{number:09}" for number in itertools.count())
            names = (
                [name] if self._has(name) else itertools.takewhile(self._has, chunks)
            )
            if members := list(map(self._member, names)):
                return members
        raise self.damaged(f"{href!r} is missing")

    def has_checksum(self, member: Member) -> bool:
        """Return whether ``blocks`` can tell that this member has changed."""
        return member.name in self._checksums

    def blocks(self, member: Member) -> Iterator[bytes]:
        """Yield a member's bytes; at their end, raise if the manifest disagrees."""
        algorithm, expected = self._checksums.get(member.name, ("sha1", ""))
        digest = hashlib.new(algorithm)
        left = member.size_bytes
        with member.path.open("rb") as file:
            file.seek(member.offset)
            while block := file.read(min(left, BLOCK_BYTES)):
                left -= len(block)
                digest.update(block)
                yield block
        if left or expected not in ("", digest.hexdigest()):
            raise self.damaged(f"{member.name!r} does not match its checksum")

    def unpack(
        self, href: str, target: Path, most_bytes: int, reserve: Callable[[int], None]
    ) -> None:
        """Write a file, joined and decompressed; ``reserve`` precedes each block."""

        def write(blocks: Iterator[bytes]) -> None:
            with target.open("xb") as file:
                for block in blocks:
                    if file.tell() + len(block) > most_bytes:
                        raise self.damaged(f"{href!r} is larger than its disk")
                    reserve(len(block))
                    file.write(block)

        write(block for member in self.members(href) for block in self.blocks(member))
        if files.head(target, 3) != b"\x1f\x8b\x08":
            return
        packed = target.rename(f"{target}.gz")
        try:
            with gzip.open(packed) as stream:
                write(iter(lambda: stream.read(BLOCK_BYTES), b""))
        except (gzip.BadGzipFile, EOFError, zlib.error):
            raise self.damaged(f"{href!r} cannot be decompressed") from None
        packed.unlink()

    def _listed(self) -> dict[str, tarfile.TarInfo]:
        try:
            with tarfile.open(self.path, "r:") as archive:
                entries = list(itertools.islice(archive, MOST_MEMBERS + 1))
        except (tarfile.TarError, ValueError, OverflowError, MemoryError):
            self._require_uncompressed()
            raise self.damaged("it is truncated, or no plain tar archive") from None
        if len(entries) > MOST_MEMBERS:
            raise self.damaged(f"it has more than {MOST_MEMBERS} files")
        listed = {}
        for entry in entries:
            self._require_inside(entry.name)
            name = posixpath.normpath(entry.name)
            if entry.isdir():
                continue
            if not entry.isfile() or entry.issparse() or entry.size < 0:
                raise self.damaged(f"{name!r} is a link or a special file")
            if name in listed:
                raise self.damaged(f"it has {name!r} twice")
            listed[name] = entry
        return listed

    def _require_uncompressed(self) -> None:
        name = self.path.name
        if program := compression.program(self.path):
            # With -C the shell overwrites no file.
            unpack = f"(set -C; {program} -dc <{shlex.quote(str(self.path))} >NEW.ova)"
            raise CannotDo(f"{name} is compressed: bring in the result of {unpack}")
        if files.head(self.path, 4) == b"PK\3\4":
            raise CannotDo(
                f"{name} is compressed with zip: unpack it into a folder, and name "
                "the .ovf file"
            )

    def _require_inside(self, name: str) -> None:
        if re.match(r"/|\w+:", name) or ".." in re.split(r"[/\\]", name):
            raise CannotDo(
                f"{self.path.name} names {name!r}, which is outside its folder"
            )

    def _key(self, name: str) -> str:
        return posixpath.normpath(posixpath.join(self._folder, name))

    def _has(self, name: str) -> bool:
        if self.is_archive:
            return self._key(name) in self._archived
        return vfs.exists(self.path.parent / name)

    def _member(self, name: str) -> Member:
        key = self._key(name)
        if self.is_archive:
            entry = self._archived[key]
            return Member(key, self.path, entry.offset_data, entry.size)
        path = self._finder.file(name, self.path)
        return Member(key, path, 0, path.stat().st_size)

    def _content(self, name: str) -> bytes:
        member = self._member(name)
        files.require_short(name, member.size_bytes)
        return b"".join(self.blocks(member))

    def _read_manifest(self, name: str) -> None:
        content = self._content(name) if self._has(name) else b""
        lines = content.decode("utf-8-sig", errors="replace").splitlines()
        for line in filter(None, map(str.strip, lines)):
            match = _CHECKSUM.fullmatch(line)
            if not match:
                raise self.damaged(f"its manifest has the line {line[:80]!r}")
            self._checksums[self._key(match[2])] = (f"sha{match[1]}", match[3].lower())
