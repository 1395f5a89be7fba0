"""A foreign disk image: the files that it consists of, and whether it is whole.

QEMU opens whatever an image names. It reads zeros for the missing end of a truncated
one, and for a parent that it does not know of. All this is checked here before a copy.
The format is never probed: a guest can write any header into a raw disk. Sources:
QEMU's block/vmdk.c, vpc.c and vhdx.c, and its qcow2 specification.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import struct
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.guests.foreign import files
from vmha.heartbeat.guests.foreign.files import Finder
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import images as copies
from vmha.heartbeat.text.sizes import MIB

FORMATS = {".vmdk": "vmdk", ".vhdx": "vhdx", ".vhd": "vpc", ".qcow2": "qcow2"}
SECTOR_BYTES = 512
LONGEST_CHAIN = 255
LOOKS_S = 1800.0  # all tables of a large image, over a network
USABLE = (0, 3, 63)  # qemu-img check: whole, only leaks, a format without checks
_SPARSE_VMDK = b"KDMV"
_QCOW2_V3 = b"QFI\xfb\0\0\0\3"
_MARKS = {
    copies.MAGIC: "qcow2",
    _SPARSE_VMDK: "vmdk",
    b"# Disk DescriptorFile": "vmdk",
    b"vhdxfile": "vhdx",
    b"conectix": "vpc",
}
_HAS_DATA_FILE = 4
_OTHER_FORMATS = (".vdi", ".qed", ".qcow", ".hdd", ".hds")  # none of them is raw
_WHOLE_VHD = (b"\0\0\0\2", b"\0\0\0\3")  # the disk types fixed and dynamic
_VHD_SIZE = struct.Struct(">28x4s16xQ")  # the creator and current size in its footer
_NO_CID = (0, 0xFFFFFFFF)
_DESCRIPTOR = struct.Struct(
    "<28xQQ"
)  # its offset and length in a sparse VMDK, in sectors
_VIRTUALBOX_PARENT = re.compile(rb'(?m)^ddb\.uuid\.parent *= *"[0-]*[1-9a-fA-F]')
_SETTING = re.compile(r"|#.*|[\w.-]+\s*=.*")
_EXTENT = re.compile(
    r'RW +(\d{1,20}) +(FLAT|VMFS|(?:VMFS|SE)?SPARSE) +"([^"]{1,255})"(?: +(\d{1,20}))?'
)

_Find = Callable[[str, Path], Path]


class Image(NamedTuple):
    """A checked image; a copy as qcow2 takes ``used_bytes`` at most."""

    path: Path
    format: str
    size_bytes: int
    used_bytes: int
    parts: tuple[Path, ...]


def checked(
    path: Path, finder: Finder, storage: Path | None = None, stated: str = "raw"
) -> Image:
    """Return an image whose parts the ``finder`` allows, and are whole and unused.

    ``stated`` is its format according to the guest's description. That counts if the
    file's name gives none, unless the file has been converted since.
    """
    if not (vfs.is_file(path) or vfs.is_block_device(path)):
        raise CannotDo(f"there is no file or block device {path}")
    if path.suffix.lower() in (".avhd", ".avhdx"):
        raise _needs_merge(path)
    if path.suffix.lower() in _OTHER_FORMATS:
        raise CannotDo(
            f"{path.name} has an unsupported format: merge its snapshots, and convert "
            "it with qemu-img convert -O qcow2"
        )
    if path.suffix.lower() in (*FORMATS, ".raw"):
        form = FORMATS.get(path.suffix.lower(), "raw")
    else:
        form = stated if apparent_format(path) == stated else "raw"
    parts = tuple(_chain(path, form, partial(finder.file, storage=storage)))
    size_bytes = _ask("info", path, form)["virtual-size"]
    used_bytes = _ask("measure", path, form, "-O", "qcow2")["required"]
    return Image(path, form, size_bytes, used_bytes, parts)


def head(image: Image, length: int) -> bytes:
    """Return the first bytes that a guest reads from an image."""
    return copies.head(str(image.path), image.format, length, LOOKS_S)


def apparent_format(path: Path) -> str:
    """Return the format that a file's first bytes suggest; a guest can fake them."""
    start = files.head(path, 32)
    return next((f for mark, f in _MARKS.items() if start.startswith(mark)), "raw")


def _chain(path: Path, form: str, find: _Find, *children: Path) -> Iterator[Path]:
    if len(children) > LONGEST_CHAIN or any(map(path.samefile, children)):
        raise CannotDo(f"{path.name} is damaged: its chain of parents has no end")
    for part in (path, *_extents(path, form, find)):
        files.require_unused(part)
        yield part
    info = _ask("info", path, form)  # it does not open the parent
    if info.get("encrypted"):
        raise CannotDo(f"{path.name} is encrypted: decrypt it first")
    if name := info.get("backing-filename"):
        parent = find(name, path)
        is_qcow2 = files.head(parent, 4) == _QCOW2_V3[:4]
        stated = info.get("backing-filename-format", "qcow2" if is_qcow2 else "")
        if stated not in ("raw", *FORMATS.values()):
            raise CannotDo(f"{path.name} has a parent of unknown format, {name!r}")
        yield from _chain(parent, stated, find, path, *children)
    elif _has_parent(path, form, info):
        raise _needs_merge(path)
    if form == "vpc":
        _require_full_size(path, info["virtual-size"])
    _ask("check", path, form)
    has_clusters = form == "qcow2" or (form == "vmdk" and _is_sparse(path))
    if has_clusters and copies.is_truncated(path, _ask("map", path, form)):
        raise CannotDo(f"{path.name} is truncated: copy it again")


def _has_parent(path: Path, form: str, info: Any) -> bool:
    """Return whether it has a parent that QEMU ignores; it refuses such a VHDX."""
    if form == "vpc":  # QEMU takes a footer at the end only from a fixed disk
        footer = files.head(path, 64)
        return footer.startswith(b"conectix") and footer[60:] not in _WHOLE_VHD
    if form != "vmdk":
        return False
    if info["format-specific"]["data"]["parent-cid"] not in _NO_CID:
        return True
    length = 2 * MIB
    if _is_sparse(path):  # the guest's data follows the descriptor
        length = min(
            length, SECTOR_BYTES * sum(_DESCRIPTOR.unpack(files.head(path, 44)))
        )
    return bool(_VIRTUALBOX_PARENT.search(files.head(path, length)))


def _require_full_size(path: Path, size_bytes: int) -> None:
    """For a creator that it does not know, QEMU takes a VHD's size from its geometry.

    That is right only for Virtual PC and QEMU itself; others lose the end of the disk.
    """
    footer = files.head(path, SECTOR_BYTES)
    if not footer.startswith(b"conectix"):
        with path.open("rb") as file:
            file.seek(-SECTOR_BYTES, os.SEEK_END)
            footer = file.read(SECTOR_BYTES)
    creator, stated_bytes = _VHD_SIZE.unpack_from(footer)
    if stated_bytes <= size_bytes or creator in (b"vpc ", b"qemu"):
        return
    name = str(path).replace(",", ",,")
    options = f"driver=vpc,force_size_calc=current_size,file.filename={name}"
    raise CannotDo(
        f"QEMU would leave out the last {stated_bytes - size_bytes} bytes of "
        f"{path.name}: bring in the result of qemu-img convert -O vhdx --image-opts "
        f"{shlex.quote(options)} NEW.vhdx"
    )


def _needs_merge(path: Path) -> CannotDo:
    return CannotDo(
        f"{path.name} holds only the changes to a parent disk: merge the two first "
        "(Hyper-V: delete the checkpoints, or Merge-VHD)"
    )


def _extents(path: Path, form: str, find: _Find) -> Iterator[Path]:
    header = files.head(path, 80).ljust(80, b"\0")
    if form == "qcow2" and header.startswith(_QCOW2_V3) and header[79] & _HAS_DATA_FILE:
        raise CannotDo(f"{path.name} has an external data file, which is not supported")
    if form == "vmdk" and b"\nencryption.keySafe" in files.head(path, 4096):
        raise CannotDo(f"{path.name} is encrypted: decrypt it first")  # QEMU ignores it
    if form != "vmdk" or _is_sparse(path):
        return
    if b"createType" not in files.head(path, 4096):
        raise CannotDo(
            f"{path.name} is no VMDK disk: of X.vmdk and X-flat.vmdk, name the first"
        )
    # A descriptor that was rewritten shorter keeps old bytes after its closing NUL.
    content = files.description(path).partition(b"\0")[0]
    descriptor = content.decode("utf-8-sig", errors="surrogateescape")
    for line in map(str.strip, descriptor.split("\n")):
        if _SETTING.fullmatch(line):
            continue
        match = _EXTENT.fullmatch(line)
        if re.search("[\udc80-\udcff]", line):  # QEMU ignores the declared encoding
            encoding = files.declared_encoding(content) or "another encoding"
            raise CannotDo(
                f"{path.name} names its files in {encoding}: save this text file as "
                "UTF-8"
            )
        if not match:  # QEMU would leave such an extent out
            raise CannotDo(f"{path.name} has the unsupported line {line[:80]!r}")
        sectors, kind, name, offset = match.groups("0")
        extent = find(name, path)
        if kind.endswith("SPARSE"):
            _is_sparse(extent)
        elif extent.stat().st_size < (int(offset) + int(sectors)) * SECTOR_BYTES:
            raise CannotDo(f"{name} is truncated: copy it again")
        yield extent


def _is_sparse(path: Path) -> bool:
    """Refuses a header without capacity: QEMU would follow the descriptor behind it."""
    header = files.head(path, 20)
    if header.startswith(_SPARSE_VMDK) and not any(header[12:]):
        raise CannotDo(f"{path.name} is damaged: its header gives no capacity")
    return header.startswith(_SPARSE_VMDK)


def _ask(verb: str, path: Path, form: str, *options: str) -> Any:
    output = _qemu_img(path, verb, "--output=json", "-f", form, *options, str(path))
    return json.loads(output or "{}")


def _qemu_img(path: Path, *words: str) -> str:
    answer = process.run(["qemu-img", *words], Deadline(LOOKS_S))
    if answer.exit_code not in USABLE:
        # Only the first line: the next ones advise a repair, which changes the source.
        reason = answer.stderr.partition("\n")[0].rpartition(": ")[2].rstrip(".")
        raise CannotDo(f"{path.name} is damaged or unsupported ({reason})")
    return answer.stdout
