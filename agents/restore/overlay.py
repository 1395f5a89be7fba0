"""The image of a live restore, and the record of the backup that it still needs.

The image is qcow2 with a random token in its header. The token names the folder with
the record, beside the image. So the record follows a rename, and never applies to
another image at that path. The backing file is an address on the loopback interface:
where no keeper serves it, QEMU refuses to open the image.

Functions raise AgentError or OSError. Source: QEMU, docs/interop/qcow2.txt.
"""

from __future__ import annotations

import os
import re
import struct
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import durable, process
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.agents.protocol.formats import Format

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.agents.domainxml.document import Document
    from vmha.agents.protocol.deadline import Deadline

QEMU_IMG = "/usr/bin/qemu-img"
NAME = "vmha-live"
PIN = "vmha-needed"
PORT = 297  # only root can listen there, and NFS clients use none below 512
SPARE_BYTES = 2 * 1024**3  # the copy leaves so much room for the writes of guests
RECONNECTS_S = 600  # so long a read waits for a dead keeper to be replaced
HEADER_BYTES = 4096
BACKING = struct.Struct(">QI")  # the offset and the length of the backing file's name
BACKING_AT = 8
FORMAT = Format("image of a live restore")
_VERSION_3 = b"QFI\xfb\0\0\0\3"
_LENGTH_AT = 100
_EXTENSION = struct.Struct(">4sI")  # QEMU keeps one of a type that it does not know
_OURS, _LAST = b"vmha", b"\0\0\0\0"
_TOKEN_BYTES = 8
_EXPORT = re.compile(rf"{NAME}-[0-9a-f]+-0")


class Layer(NamedTuple):
    """An image of a backup, and the file with the checksums of its blocks."""

    file: str
    checksums: str
    size_bytes: int
    sha256: str


class Needs(NamedTuple):
    """The record. ``place`` is the backup's folder; ``bytes_per_s`` 0 is no limit.

    ``layers`` has an empty image, and then the backup's, the newest first. libvirt
    cannot make QEMU wait for a new keeper, so it gets to see only the empty one.
    """

    place: str
    layers: tuple[Layer, ...]
    bytes_per_s: int = 0


class Overlay(NamedTuple):
    """An image that a live restore has made, also a finished one."""

    path: str
    token: str

    @property
    def folder(self) -> str:
        """The folder of its record."""
        return os.path.join(os.path.dirname(self.path), f"{self.token}.{NAME}")

    @property
    def address(self) -> str:
        """Its own address, so that the port is free on every host."""
        first, second, third = bytes.fromhex(self.token)[:3]
        return f"127.{1 + first % 254}.{second}.{third}"

    def export(self, layer: int) -> str:
        """Return the name under which a layer is served."""
        return f"{NAME}-{self.token}-{layer}"

    def source(self, layer: int) -> dict[str, object]:
        """Return a layer as QEMU's options (qapi/block-core.json)."""
        client = {
            "driver": "nbd",
            "server": {"type": "inet", "host": self.address, "port": str(PORT)},
            "export": self.export(layer),
            "reconnect-delay": RECONNECTS_S,
        }
        return {"driver": "qcow2", "file": client}

    def pin(self, backups: str) -> str:
        """Return the file in the guest's backup folder that names the needed backup."""
        return os.path.join(backups, f"{self.token}.{PIN}")

    def needs(self) -> Needs | None:
        """Return its record, None if the image is complete."""
        return _read(f"{self.folder}/needs.json")

    def record(self, needs: Needs) -> None:
        """Keep the backup from expiring, and write the record."""
        import json

        backups, copy = os.path.split(needs.place)
        write_atomically(self.pin(backups), copy)
        layers = [layer._asdict() for layer in needs.layers]
        text = json.dumps({**needs._asdict(), "layers": layers})
        durable.make_folders(self.folder, 0o700)
        write_atomically(f"{self.folder}/needs.json", text)

    def has_backing(self) -> bool:
        """Return whether its header names a backing file."""
        return bool(BACKING.unpack_from(_header(self.path), BACKING_AT)[0])

    def attach(self, deadline: Deadline) -> None:
        """Name the backup as its backing file; refused while a QEMU has it open."""
        argv = [QEMU_IMG, "rebase", "-u", "-f", "qcow2", "-F", "qcow2"]
        uri = f"nbd://{self.address}:{PORT}/{self.export(0)}"
        result = process.run([*argv, "-b", uri, self.path], deadline)
        if result.exit_code:
            raise Refused(" ".join(result.stderr.split()))
        durable.sync_file(self.path)

    def complete(self) -> None:
        """Record that it has all data. ``tidy`` follows."""
        durable.rename(f"{self.folder}/needs.json", f"{self.folder}/complete.json")

    def tidy(self) -> None:
        """Delete what a complete image has needed."""
        if needed := _read(f"{self.folder}/complete.json"):
            durable.sync_folder(self.folder)
            self.forget(os.path.dirname(needed.place))

    def forget(self, backups: str) -> None:
        """Delete its record, and let its backup expire: it is complete, or unwanted."""
        import glob
        import shutil

        for path in glob.glob(f"{glob.escape(self.pin(backups))}*"):  # also a draft
            with suppress(FileNotFoundError):
                os.unlink(path)
        durable.sync_name(self.pin(backups))
        with suppress(FileNotFoundError):
            shutil.rmtree(self.folder)
        durable.sync_name(self.folder)


def at(path: str) -> Overlay | None:
    """Return the overlay at a path, None for any other image."""
    header = _header(path)
    for kind, offset in _extensions(header):
        token = header[offset + _EXTENSION.size :][:_TOKEN_BYTES]
        if kind == _OURS and len(token) == _TOKEN_BYTES:
            return Overlay(os.path.realpath(path), token.hex())
    return None


def is_qcow2(path: str) -> bool:
    """Return whether a file begins as qcow2 does, of any version."""
    return _header(path).startswith(_VERSION_3[:4])


def unfinished(path: str) -> tuple[Overlay, Needs] | None:
    """Return the overlay at a path with its record, if it still needs a backup."""
    # With root_squash only QEMU reads an image, and no restore has made it.
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        if (image := at(path)) and (needs := image.needs()):
            return image, needs
    return None


def mark(path: str) -> Overlay:
    """Give a token to a new image that has no backing file yet."""
    token = os.urandom(_TOKEN_BYTES)
    end = dict(_extensions(_header(path)))[_LAST]
    with open(path, "r+b") as file:
        file.seek(end)
        file.write(_EXTENSION.pack(_OURS, len(token)) + token)
        file.write(_EXTENSION.pack(_LAST, 0))
    durable.sync_file(path)
    return Overlay(os.path.realpath(path), token.hex())


def served(running: Document) -> dict[str, str]:
    """Return the images of a running guest that read from a backup, by disk."""
    return {
        disk.attributes("target", "dev")[0]: path
        for disk in running.parts("devices/disk")
        for path in disk.attributes("source", "file")
        if any(map(_EXPORT.fullmatch, disk.attributes("backingStore/source", "name")))
    }


def _header(path: str) -> bytes:
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)  # it may be a FIFO
    try:
        return os.read(descriptor, HEADER_BYTES)
    finally:
        os.close(descriptor)


def _extensions(header: bytes) -> Iterator[tuple[bytes, int]]:
    """Yield the type and the offset of each extension, and of their end."""
    if not header.startswith(_VERSION_3):
        return
    offset = int.from_bytes(header[_LENGTH_AT : _LENGTH_AT + 4], "big")
    while offset + _EXTENSION.size <= len(header):
        kind, length = _EXTENSION.unpack_from(header, offset)
        yield kind, offset
        if kind == _LAST:
            return
        offset += _EXTENSION.size + length + -length % 8


def _read(path: str) -> Needs | None:
    try:
        with open(path, "rb") as file:
            pairs = FORMAT.pairs(file.read(), path)
    except FileNotFoundError:
        return None
    try:
        first, *older = map(_layer, pairs["layers"])
        return Needs(str(pairs["place"]), (first, *older), int(pairs["bytes_per_s"]))
    except (KeyError, TypeError, ValueError) as error:
        raise FORMAT.damaged(path, error) from error


def _layer(pairs: dict[str, str]) -> Layer:
    files = str(pairs["file"]), str(pairs["checksums"])
    return Layer(*files, int(pairs["size_bytes"]), str(pairs["sha256"]))
