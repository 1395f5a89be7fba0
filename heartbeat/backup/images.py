"""Disk images through QEMU's own tools: copy, chain, check, read back.

Called by ``copying``, ``verification`` and ``restoring``. All data go from one program
of QEMU to a file, none through Python. While a program works, ``watch`` is called
several times a second; what it raises ends the program.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
from tempfile import TemporaryFile
from typing import IO, Callable, NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

QEMU_IMG, QEMU_IO = "/usr/bin/qemu-img", "/usr/bin/qemu-io"
COPIED = "qcow2"
NEW = "vmha-new"
"""What the name of an image ends with while it is written."""
LOOKS_S = 0.25
MOST_READ = 1024 * 1024
"""Of one command of qemu-io, which keeps what it reads in memory."""
AT_ONCE = 64
"""Parts that qemu-io reads at the same time: a guest's changes are many small ones."""
SIZE_AT = 24  # bytes into a qcow2 image
VERSION_2 = "QFI\udcfb\0\0\0\2"  # the first bytes, 0xfb as Python reads it from UTF-8
ANSWERS_S = 60.0
KILLED_S = 1.0
TAIL = 64  # bytes, in which qemu-img's last share stands
ANSWER = 110  # bytes that qemu-io prints for each command
_SHARE = re.compile(rb"\(([\d.]+)/100%\)")
_READ = re.compile(rb"^(?:qemu-io> )*read (\d+)/\d+ bytes", re.M)

Watch = Callable[[float], None]
"""Gets the share that is done, from 0.0 to 1.0."""


class Export(NamedTuple):
    """A disk that QEMU shows at a socket; ``bitmap`` names its changes, "" for none."""

    socket: str
    name: str
    bitmap: str = ""

    @property
    def options(self) -> dict[str, object]:
        """Return how QEMU's tools open it (qapi/block-core.json)."""
        server = {"type": "unix", "path": self.socket}
        return {"driver": "nbd", "export": self.name, "server": server}

    @property
    def image(self) -> str:
        """Return its name as a raw image. No URI: the path has the guest's name."""
        return f"json:{json.dumps({'file': self.options})}"


def copy(source: str, kind: str, target: str, watch: Watch, into: str = COPIED) -> None:
    """Copy a whole image to a new file; zeros take no room. Raises Refused.

    ``kind`` and ``into`` are the formats of the source and of the new file.
    """
    words = [QEMU_IMG, "convert", "-p", "-t", "writeback", "-f", kind]
    _run([*words, "-O", into, source, target], _last_share, watch)


def fill(source: str, device: str, watch: Watch) -> None:
    """Write a copy's whole content to a block device. Raises Refused.

    Past the node's page cache: a write that fails there would not be noticed.
    """
    words = [QEMU_IMG, "convert", "-n", "-p", "-t", "none", "-f", COPIED]
    _run([*words, "-O", "raw", source, device], _last_share, watch)


def copy_changes(export: Export, target: str, previous: str, watch: Watch) -> None:
    """Copy what has changed since ``previous``, a copy beside the new file.

    The new file first stands on the export. Reading a part copies it into the file
    (copy-on-read). Then the file stands on the previous copy instead.
    """
    parts = changes(export)
    extents = list(_pieces(parts.changed))
    backing = ["-u", "-F", "raw", "-b", export.image]
    _ask(["create", "-q", "-f", COPIED, *backing, target, str(parts.size_bytes)])
    words = [QEMU_IO, "-C", "-t", "writeback", "-f", COPIED, target]

    def done(output: IO[bytes]) -> float:
        return output.seek(0, os.SEEK_END) / (ANSWER * max(1, len(extents)))

    text = _run(words, done, watch, _reading(extents).encode())
    wanted, read = sum(n for _, n in extents), sum(map(int, _READ.findall(text)))
    if read != wanted:
        raise Refused(f"{wanted - read} bytes of the changes could not be read")
    _ask(["rebase", "-u", "-F", COPIED, "-b", previous, target])


class Changes(NamedTuple):
    """The size of a disk, and its changed parts as offsets and lengths; in bytes."""

    size_bytes: int
    changed: list[tuple[int, int]]


def changes(export: Export) -> Changes:
    """Return which parts of a disk have changed.

    QEMU's client shows the bitmap in the place of the allocation: what has changed is
    "no data" (qapi/block-core.json, x-dirty-bitmap).
    """
    options = {**export.options, "x-dirty-bitmap": f"qemu:dirty-bitmap:{export.bitmap}"}
    parts = json.loads(_ask(["map", "--output=json", f"json:{json.dumps(options)}"]))
    changed = [(part["start"], part["length"]) for part in parts if not part["data"]]
    return Changes(sum(part["length"] for part in parts), changed)


def _pieces(extents: Iterable[tuple[int, int]]) -> Iterator[tuple[int, int]]:
    for start, length in extents:
        for at in range(start, start + length, MOST_READ):
            yield at, min(MOST_READ, start + length - at)


def _reading(pieces: Sequence[tuple[int, int]]) -> str:
    """Return qemu-io's commands that read all pieces, so many at a time."""
    lines = []
    for number, (start, length) in enumerate(pieces, 1):
        lines.append(f"aio_read {start} {length}\n")
        if number % AT_ONCE == 0:
            lines.append("aio_flush\n")
    return "".join([*lines, "aio_flush\n"])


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


def create(path: str, size_bytes: int) -> None:
    """Make an empty image that only its owner can read; raises Refused."""
    os.close(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600))
    _ask(["create", "-q", "-f", COPIED, path, str(size_bytes)])


def lock(path: str) -> str:
    """Return why an image may be in use by an emulator, "" if it surely is not.

    Only who opens it to write meets the lock of a raw image. Nothing is written, and
    what is in the image does not matter: a damaged one can be replaced.
    """
    words = [QEMU_IO, "-f", "raw", "-c", "quit", path]
    answer = process.run(words, Deadline(ANSWERS_S))
    if answer.exit_code == 0:
        return ""
    return " ".join(answer.stderr.split()).removeprefix("qemu-io: ") or "no answer"


def check(path: str) -> str:
    """Return what is wrong with an image or one that it needs, "" for nothing."""
    words = [QEMU_IMG, "check", "-q", "-U", "-f", COPIED, path]
    answer = process.run(words, Deadline(24 * 3600.0))
    if answer.exit_code in (0, 3):  # 3: parts are allocated that nobody uses
        return ""
    return " ".join((answer.stderr or answer.stdout).split()) or "it is damaged"


def _ask(words: Sequence[str]) -> str:
    answer = process.run([QEMU_IMG, *words], Deadline(ANSWERS_S))
    if answer.exit_code != 0:
        raise Refused(" ".join(answer.stderr.split()).removeprefix("qemu-img: "))
    return answer.stdout


def _run(
    words: Sequence[str],
    done: Callable[[IO[bytes]], float],
    watch: Watch,
    stdin: bytes = b"",
) -> bytes:
    """Run a long program and return its output; raises Refused, or what watch does.

    ``done`` reads from the output what share of the work is done.
    """
    with TemporaryFile() as commands, TemporaryFile() as output:
        commands.write(stdin)
        commands.seek(0)
        try:
            child = subprocess.Popen(
                words,
                stdin=commands,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        except OSError as error:
            reason = f"{words[0]} cannot be started: {error.strerror}"
            raise NotInstalled(reason) from error
        try:
            while not _has_ended(child, LOOKS_S):
                watch(done(output))
        finally:
            if child.returncode is None:
                child.kill()
                _has_ended(child, KILLED_S)  # not if it hangs in the kernel
        output.seek(0)
        text = output.read()
    if child.returncode != 0:
        raise Refused(_reason(text) or f"{words[0]} ended with {child.returncode}")
    return text


def _has_ended(child: subprocess.Popen[bytes], within_s: float) -> bool:
    try:
        child.wait(within_s)
    except subprocess.TimeoutExpired:
        return False
    return True


def _last_share(output: IO[bytes]) -> float:
    """Return the last share that qemu-img has printed."""
    output.seek(max(0, output.seek(0, os.SEEK_END) - TAIL))
    shares = _SHARE.findall(output.read())
    return float(shares[-1]) / 100 if shares else 0.0


def _reason(output: bytes) -> str:
    """Return the last line that is no progress."""
    lines = _SHARE.sub(b"", output).decode(errors="replace").split("\n")
    said = [line.strip().removeprefix("qemu-img: ") for line in lines]
    return next((line for line in reversed(said) if line), "")
