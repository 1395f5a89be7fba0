"""Unpacks a compressed file, as distributions publish their images."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from typing import IO

from vmha.agents.protocol.process import PATH
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Failed, Work
from vmha.heartbeat.text.sizes import MIB

BLOCK_BYTES = MIB
_PROGRAMS = {
    b"\x1f\x8b\x08": "gzip",
    b"\xfd7zXZ\0": "xz",
    b"\x28\xb5\x2f\xfd": "zstd",
    b"\x50\x2a\x4d\x18": "zstd",  # pzstd begins with a frame that is skipped
    b"BZh": "bzip2",
}
_PACKAGES = {"xz": "xz-utils (on RHEL xz)"}
_TRAILING_BYTES = 2  # gzip's exit code for them; OpenWrt appends a signature


def program(path: str | os.PathLike[str]) -> str:
    """Return the program that has compressed a file, "" for none."""
    with open(path, "rb") as file:
        head = file.read(8)
    return next((p for magic, p in _PROGRAMS.items() if head.startswith(magic)), "")


def size_bytes(path: str, watch: Watch) -> int:
    """Return the length of the content; raises CannotDo or Refused."""
    lengths = []

    def count(blocks: Iterator[bytes]) -> None:
        lengths.append(sum(map(len, blocks)))

    _read(path, count, watch)
    return lengths[0]


def unpack(path: str, target: str, watch: Watch, most_bytes: int | None = None) -> None:
    """Write the content, or only its start, to a new file; zeros take no room.

    Raises CannotDo, Refused or OSError.
    """

    def write(blocks: Iterator[bytes]) -> None:
        with open(target, "xb") as file:
            for block in blocks:
                if block == bytes(len(block)):
                    file.seek(len(block), os.SEEK_CUR)
                else:
                    file.write(block)
                if most_bytes is not None and file.tell() >= most_bytes:
                    break
            file.truncate()

    _read(path, write, watch)


def _read(path: str, take: Callable[[Iterator[bytes]], None], watch: Watch) -> None:
    """Hand the content to ``take``, and give up if it stalls or is damaged."""
    name = program(path)
    executable = shutil.which(name, path=PATH)
    if not executable:
        package = _PACKAGES.get(name, name)
        raise CannotDo(f"{path} needs {name} on this node: install {package}")
    children: list[subprocess.Popen[bytes]] = []

    def blocks(work: Work, packed: IO[bytes]) -> Iterator[bytes]:
        child = children[0]
        while child.stdout and (block := child.stdout.read(BLOCK_BYTES)):
            work.advance(packed.tell() - work.done_bytes)
            yield block
        code = child.wait()
        if code != 0 and (name, code) != ("gzip", _TRAILING_BYTES):
            raise Failed(f"{path} is damaged or incomplete: see {name} -t", code)

    def task(work: Work) -> None:
        with (
            open(path, "rb", buffering=0) as packed,
            _started(executable, packed) as child,
        ):
            children.append(child)
            work.begin("unpacking", os.fstat(packed.fileno()).st_size)
            try:
                take(blocks(work, packed))
            finally:
                child.kill()

    work = Work(task)
    try:
        work.wait(watch)
    except Failed as error:
        raise CannotDo(str(error)) from error
    finally:
        for child in children:
            child.kill()
        work.end()  # lets the task close its file, before the caller deletes that


def _started(executable: str, packed: IO[bytes]) -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        [executable, "-dc"],
        stdin=packed,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        env={},
    )
