"""Disk images through QEMU's own tools: copy, compare, check.

A function that writes an image returns only after the storage has
it, and it was read back and compared: QEMU's tools end with 0 if their last flush
fails. Meanwhile ``watch`` is called several times a second; what it raises ends the
work. A volume is a block device, or an image in Ceph, which only QEMU's tools open.
"""

from __future__ import annotations

import fcntl
import json
import os
import stat
import struct
from contextlib import contextmanager, suppress
from tempfile import NamedTemporaryFile, TemporaryDirectory

from vmha.agents.domainxml import rbd
from vmha.agents.protocol import durable, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage.rbd_pool import Pool
from vmha.heartbeat.storage.work import Failed, Work, flush

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from vmha.heartbeat.storage.progress import Watch

QEMU_IMG, QEMU_IO = "/usr/bin/qemu-img", "/usr/bin/qemu-io"
COPIED = "qcow2"
NEW = "vmha-new"
"""What the name of an image ends with while it is written."""
CONVERT = (QEMU_IMG, "convert", "-p", "-W")
COMPARE = (QEMU_IMG, "compare", "-p")
SIZE_AT = 24  # bytes into a qcow2 image
HEADER = ">4s4xQI"  # magic; offset and length of the backing file's name
EXTERNAL = ">4xIQ16xI36xQ"  # version, backing file, encryption, incompatible features
DATA_FILE = 1 << 2
MAGIC = b"QFI\xfb"
QEMU_WRITES = 101  # the byte that a writer locks (QEMU, block/file-posix.c)
_FLOCK = struct.Struct("hhqqi4x")
LONGEST_NAME = 1023
VERSION_2 = "QFI\udcfb\0\0\0\2"  # the first bytes, 0xfb as Python reads it from UTF-8
ANSWERS_S = 60.0
SECTOR = 512
CARRIED = (
    "compat",
    "compression-type",
    "extended-l2",
    "lazy-refcounts",
    "refcount-bits",
)
"""Of what ``qemu-img info`` says of a qcow2 image, these are options of a new one."""
CHECK_CODES = {2: "its tables are corrupt", 3: "it has clusters that no table names"}
"""Exit codes of ``qemu-img check``. Nobody kills the writer of a copy that is kept, so
leaked clusters mean that the storage has lost a write to a table."""


def copy(
    source: str,
    kind: str,
    target: str,
    watch: Watch,
    into: str = COPIED,
    options: str = "",
) -> None:
    """Copy a whole image to a new file of mode 0600; zeros take no room.

    ``kind`` and ``into`` are the formats of the source and of the new file. Raises
    Refused or OSError; the caller then removes the file.
    """

    def task(work: Work) -> None:
        if not rbd.at(source) and stat.S_ISBLK(os.stat(source).st_mode):
            with open(source, "rb") as device:  # another node may have written it
                flush(device.fileno())
        work.begin("copying", files=2)
        with written(target) as cache:
            words = [*CONVERT, "-t", cache, "-f", kind, "-O", into]
            work.run([*words, *(["-o", options] if options else []), source, target])
        with comparing(work, target, files=2):
            work.run([*COMPARE, "-f", kind, "-F", into, source, target])
        if into == COPIED:
            check_new(work, target)

    Work(task).wait(watch)


def share(source: str, target: str, watch: Watch) -> bool:
    """Make a qcow2 file that shares the blocks of one which ``copy`` has just compared.

    Returns False if the file system has no reflinks. Raises as ``copy`` does.
    """

    def task(work: Work) -> None:
        work.begin("sharing blocks")
        with written(target):
            work.run(["cp", "--reflink=always", "--", source, target])
        check_new(work, target)

    try:
        Work(task).wait(watch)
    except Failed:
        return False
    return True


def fill(
    source: str, device: str, watch: Watch, is_zeroed: bool = False, kind: str = COPIED
) -> None:
    """Write a copy's whole content to a volume; raises Refused or OSError.

    The rest of a larger device stays as it is. ``kind`` is the source's format.
    """
    if is_zeroed and (image := rbd.at(device)):
        words = ["measure", "--output=json", "-f", kind, "-O", COPIED, source]
        Pool.of(image).require_room(json.loads(_ask(words, 10 * ANSWERS_S))["required"])

    def task(work: Work) -> None:
        work.begin("copying", files=2)
        with overwritten(work, device) as cache:
            words = [*CONVERT, "-n", "-t", cache, "-f", kind, "-O", "raw"]
            if is_zeroed:
                words.append("--target-is-zero")
            work.run([*words, source, device])
        size = size_bytes(source) if kind == COPIED else virtual_bytes(source, kind)
        part = {"size": size, "file": protocol(device)}
        with comparing(work, device, files=2):
            work.run([*COMPARE, "-f", kind, "-F", "raw", source, named(part)])

    Work(task).wait(watch)


@contextmanager
def overwritten(work: Work, volume: str) -> Iterator[str]:
    """Yield the cache mode with which QEMU writes to a volume, and then flush that."""
    if rbd.at(volume):  # without a cache, a write ends when Ceph has stored it
        yield "none"
        return
    work.device = os.stat(volume).st_rdev
    with _flushed(volume, os.open(volume, os.O_WRONLY)) as cache:
        yield cache


def protocol(path: str, **of_file: object) -> dict[str, object]:
    """Return the option "file" for ``named``; Ceph has none of those ``of_file``."""
    if image := rbd.at(path):
        login = {"user": image.login.user, "conf": image.login.conf}
        return {"driver": "rbd", "pool": image.pool, "image": image.name, **login}
    return {"filename": path, **of_file}


def is_on_network(path: str) -> bool:
    """Return whether a volume's path is none of the file system."""
    return rbd.at(path) is not None


@contextmanager
def as_files(volumes: Sequence[str], kind: str) -> Iterator[tuple[list[str], str]]:
    """Yield paths and their format for a program that changes a little of volumes.

    For those on the network it gets overlays, which are written back afterwards.
    """
    if not any(map(is_on_network, volumes)):
        yield list(volumes), kind
        return
    with TemporaryDirectory(dir="/var/tmp") as folder:
        overlays = [f"{folder}/{number}.{COPIED}" for number in range(len(volumes))]
        for overlay, volume in zip(overlays, volumes):
            _ask(["create", "-q", "-f", COPIED, "-F", kind, "-b", volume, overlay])
        yield overlays, COPIED
        for overlay in overlays:
            words = ["commit", "-q", "-t", "writethrough", "-f", COPIED, overlay]
            _ask(words, 10 * ANSWERS_S)


def fill_with_bytes(source: str, device: str) -> None:
    """Write a small file as it is to a volume; raises Refused or OSError."""
    with open(source, "rb") as file:
        content = file.read()
    if is_on_network(device):
        _ask(["convert", "-n", "-t", "none", "-f", "raw", "-O", "raw", source, device])
        if head(device, "raw", len(content)) != content:
            raise Refused(f"{device} does not read back as written")
        return
    with open(device, "r+b", buffering=0) as volume:
        volume.write(content)
        flush(volume.fileno())
        if os.pread(volume.fileno(), len(content), 0) != content:
            raise Refused(f"{device} does not read back as written")


def read_bytes(path: str) -> bytes:
    """Return all that a small volume or file holds; raises AgentError or OSError."""
    if is_on_network(path):
        with NamedTemporaryFile() as file:
            _ask(["convert", "-f", "raw", "-O", "raw", path, file.name])
            return file.read()
    with open(path, "rb") as volume:
        return volume.read()


@contextmanager
def written(path: str) -> Iterator[str]:
    """Create a file that only its owner can read, and then flush it and its name.

    Yields the cache mode for QEMU. A file of that name is not used again: somebody may
    have it open.
    """
    with suppress(FileNotFoundError):
        os.unlink(path)
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with _flushed(path, descriptor) as cache:
        yield cache
    durable.sync_name(path)


@contextmanager
def _flushed(path: str, descriptor: int) -> Iterator[str]:
    try:
        yield _cache_mode(path)
        try:
            flush(descriptor)
        except OSError as error:
            reason = f"the storage has not taken all of {path}: {error.strerror}"
            raise Refused(reason) from error
    finally:
        with suppress(OSError):  # NFS repeats the error of the flush
            os.close(descriptor)


def pad(path: str) -> None:
    """Let a qcow2 file end with a whole sector, as a loop device of it does.

    A compressed cluster or a grown table ends at any byte, unless QEMU aligns its
    writes. It does not on NFS, or through the page cache (QEMU, block/file-posix.c).
    """
    size = os.path.getsize(path)
    if size % SECTOR:
        os.truncate(path, size + -size % SECTOR)


def _cache_mode(path: str) -> str:
    """Write past the page cache where the file system allows it.

    Else the last flush of a node with much memory could take hours, with no progress.
    """
    try:
        os.close(os.open(path, os.O_RDONLY | os.O_DIRECT))
    except OSError:
        return "writeback"
    return "none"


@contextmanager
def comparing(work: Work, target: str, files: int = 1) -> Iterator[None]:
    """Be the step after the copying; raises Refused if its program fails."""
    work.begin("comparing", work.done_bytes, files)
    try:
        yield
    except Failed as error:
        raise Refused(f"{target} does not read back as written: {error}") from error


def check_new(work: Work, path: str) -> None:
    """Raise Refused unless the tables of a new qcow2 image are in order."""
    work.begin("checking")
    if damage := check(work, path):
        raise Refused(f"{path} does not read back as written: {damage}")


def check(work: Work, path: str) -> str:
    """Return what is wrong with the tables of a qcow2 image, "" for nothing."""
    alone = {"file": {"driver": "file", "filename": path}, "backing": None}
    try:
        work.run([QEMU_IMG, "check", "-q", "-U", "-f", COPIED, named(alone)])
    except Failed as error:
        if error.exit_code < 0:  # it was killed, which says nothing of the image
            raise
        return CHECK_CODES.get(error.exit_code, str(error))
    return ""


def named(options: object) -> str:
    """Return the name by which QEMU opens these options (qapi/block-core.json)."""
    return f"json:{json.dumps(options)}"


def options(path: str, kind: str) -> str:
    """Return the options for a new image like this one, which may be in use.

    Raises Refused if it cannot be read, or a new image cannot be like it. A new image
    has no backing file, snapshots or preallocation.
    """
    image = json.loads(_ask(["info", "-U", "--output=json", "-f", kind, path]))
    own = image.get("format-specific", {}).get("data", {})
    unlike = f"{path} cannot be made again as it is"
    if image.get("encrypted"):
        raise Refused(f"{unlike}: it is encrypted")
    if "data-file" in own:
        raise Refused(f"{unlike}: its data are in another file, {own['data-file']}")
    if own.get("create-type", "monolithicSparse") != "monolithicSparse":
        raise Refused(f"{unlike}: it is a {kind} image of type {own['create-type']}")
    if kind != COPIED:
        return ""
    pairs = [f"cluster_size={image['cluster-size']}"]
    for name in filter(own.__contains__, CARRIED):
        value = own[name]
        if isinstance(value, bool):
            value = "on" if value else "off"
        pairs.append(f"{name.replace('-', '_')}={value}")
    return ",".join(pairs)


def backing_file(path: Path) -> str:
    """Return the name of the image on which a copy builds, "" for none."""
    with path.open("rb") as file:
        size = struct.calcsize(HEADER)
        magic, at, length = struct.unpack(HEADER, file.read(size).ljust(size))
        if magic != MAGIC or not at:
            return ""
        file.seek(min(at, os.fstat(file.fileno()).st_size))
        return file.read(min(length, LONGEST_NAME)).decode(errors="replace")


def is_old(path: str) -> bool:
    """Return whether an image is of qcow2's version 2, which cannot record changes.

    Another program reads it: the guest's storage may hang. Raises Unreachable then.
    """
    words = ["head", "-c", str(len(VERSION_2)), path]
    return process.run(words, Deadline(ANSWERS_S)).stdout == VERSION_2


def size_bytes(path: str) -> int:
    """Return the size of a copy that a guest sees (QEMU: docs/interop/qcow2.txt)."""
    with open(path, "rb") as file:
        file.seek(SIZE_AT)
        return int.from_bytes(file.read(8), "big")


def chain(path: str) -> list[str]:
    """Return a copy's image and those that it needs, the newest first.

    Raises Refused if one cannot be opened.
    """
    words = ["info", "--backing-chain", "--output=json", "-f", COPIED, path]
    return [image["filename"] for image in json.loads(_ask(words))]


def files(path: str, kind: str) -> list[str]:
    """Return all files with the data of an image that may be in use; raises Refused."""
    if is_on_network(path) and kind == "raw":  # QEMU would give it another name
        return [path]
    words = ["info", "-U", "--backing-chain", "--output=json", "-f", kind, path]
    return list(dict.fromkeys(files_in(_ask(words))))


def files_in(chain: str) -> Iterator[str]:
    """Yield the backing files, data files and extents in qemu-img's answer."""
    for image in json.loads(chain or "[]"):
        own = image.get("format-specific", {}).get("data", {})
        yield from (part["filename"] for part in (image, *own.get("extents", ())))
        if "data-file" in own:
            yield os.path.join(os.path.dirname(image["filename"]), own["data-file"])


def create(path: str, size_bytes: int) -> None:
    """Make an empty image that only its owner can read; raises Refused."""
    os.close(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600))
    _ask(["create", "-q", "-f", COPIED, path, str(size_bytes)])


def measure(path: str, kind: str) -> tuple[int, int]:
    """Return the size of a foreign raw or qcow2 image, and the room for its copy.

    Raises Refused if it is damaged, in use, or names another file.
    """
    if has_writer(path):
        raise Refused(f"{path} is in use: shut its guest down first")
    if kind == COPIED:
        require_self_contained(path, path)
    asked = ["--output=json", "-f", kind, path]
    size = json.loads(_ask(["info", *asked]))["virtual-size"]
    if kind == COPIED:  # what a download has cut off would be copied as zeros
        checked = process.run(
            [QEMU_IMG, "check", "-q", *asked], Deadline(10 * ANSWERS_S)
        )
        if checked.exit_code not in (0, 3):  # 3: leaked clusters, which lose nothing
            raise Refused(f"{path} is damaged or incomplete: see qemu-img check")
        if is_truncated(path, json.loads(_ask(["map", *asked], 10 * ANSWERS_S))):
            raise Refused(f"{path} is incomplete: copy it again")
    return size, json.loads(_ask(["measure", "-O", COPIED, *asked]))["required"]


def require_self_contained(path: str, shown: str) -> None:
    """Refuse a qcow2 image that names another file or needs a key.

    The header is read here, because QEMU would open that file, and a copy would hand
    it to a guest.
    """
    with open(path, "rb") as file:
        header = file.read(struct.calcsize(EXTERNAL)).ljust(struct.calcsize(EXTERNAL))
    version, backing, encryption, features = struct.unpack(EXTERNAL, header)
    if backing or (version > 2 and features & DATA_FILE):
        raise Refused(
            f"{shown} needs another file: if you trust it, make one image of both "
            "with qemu-img convert -O qcow2"
        )
    if encryption:
        raise Refused(f"{shown} is encrypted: decrypt it with qemu-img convert")


def head(path: str, kind: str, length: int, timeout_s: float = ANSWERS_S) -> bytes:
    """Return the first bytes that a guest reads from an image; raises Refused."""
    with NamedTemporaryFile() as part:
        extent = (f"if={path}", f"of={part.name}", f"bs={length}", "count=1")
        _ask(["dd", "-f", kind, "-O", "raw", *extent], timeout_s)
        return part.read(length)


def has_writer(path: str | Path) -> bool:
    """Return whether a QEMU writes to a file; it is opened only to read."""
    if image := rbd.at(str(path)):
        return Pool.of(image).has_writer(image.name)
    wanted = _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, QEMU_WRITES, 1, 0)
    with open(path, "rb") as file:
        held = _FLOCK.unpack(fcntl.fcntl(file, fcntl.F_GETLK, wanted))[0]
    return bool(held != fcntl.F_UNLCK)


def is_truncated(path: str | Path, runs: Sequence[Mapping[str, int]]) -> bool:
    """Return whether ``qemu-img map`` has named data beyond the end of a file.

    ``qemu-img check`` accepts a file that ends inside its last cluster.
    """
    own = (run for run in runs if run["data"] and not (run["zero"] or run["depth"]))
    ends = (run["offset"] + run["length"] for run in own if "offset" in run)
    with vfs.refusing():
        return vfs.is_file(path) and max(ends, default=0) > os.path.getsize(path)


def grow(path: str, least_bytes: int) -> None:
    """Give a qcow2 image that nobody uses at least this size; raises Refused."""
    if size_bytes(path) < least_bytes:
        _ask(["resize", "-q", "-f", COPIED, path, str(least_bytes)])


def virtual_bytes(path: str, kind: str) -> int:
    """Return the size that a guest sees of an image."""
    said = _ask(["info", "-U", "--output=json", "-f", kind, path])
    return int(json.loads(said)["virtual-size"])


def enlarge(path: str, kind: str, size_bytes: int) -> None:
    """Grow an image that is not in use; QEMU refuses a smaller size."""
    _ask(["resize", "-q", "-f", kind, path, str(size_bytes)])
    with open(path, "rb") as file:
        flush(file.fileno())


def is_blank(path: str) -> bool:
    """Return whether nothing was written to an image since ``create``.

    It has three clusters and the L1 table then. Its length shows a write at once, while
    a running QEMU may keep its tables in memory.
    """
    cluster = 64 * 1024
    table = -(-size_bytes(path) // (cluster * (cluster // 8) ** 2))
    return os.path.getsize(path) <= (3 + table) * cluster


def lock(path: str) -> str:
    """Return why an image may be in use by an emulator, "" if it surely is not.

    Only who opens it to write meets the lock of a raw image. Nothing is written, and
    what is in the image does not matter: a damaged one can be replaced.
    """
    if image := rbd.at(path):
        return Pool.of(image).why_in_use(image.name)
    words = [QEMU_IO, "-f", "raw", "-c", "quit", path]
    answer = process.run(words, Deadline(ANSWERS_S))
    if answer.exit_code == 0:
        return ""
    return " ".join(answer.stderr.split()).removeprefix("qemu-io: ") or "no answer"


def _ask(words: Sequence[str], timeout_s: float = ANSWERS_S) -> str:
    answer = process.run([QEMU_IMG, *words], Deadline(timeout_s))
    if answer.exit_code != 0:
        raise Refused(" ".join(answer.stderr.split()).removeprefix("qemu-img: "))
    return answer.stdout
