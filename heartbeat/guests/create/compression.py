"""Unpacks a compressed file, as distributions publish their images."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Generator
from contextlib import closing

from vmha.agents.protocol.process import PATH
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.progress import Watch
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


def blocks(path: str, watch: Watch) -> Generator[bytes, None, None]:
    """Yield the content; at its end, raise CannotDo if the file is damaged."""
    name = program(path)
    executable = shutil.which(name, path=PATH)
    if not executable:
        package = _PACKAGES.get(name, name)
        raise CannotDo(f"{path} needs {name} on this node: install {package}")
    with (
        open(path, "rb", buffering=0) as packed,
        subprocess.Popen(
            [executable, "-dc"],
            stdin=packed,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={},
        ) as child,
    ):
        packed_bytes = os.fstat(packed.fileno()).st_size
        done_bytes = 0
        try:
            while child.stdout and (block := child.stdout.read(BLOCK_BYTES)):
                done_bytes += len(block)
                watch(packed.tell() / packed_bytes, done_bytes, "unpacking")
                yield block
            code = child.wait()
        finally:
            child.kill()
    if code != 0 and (name, code) != ("gzip", _TRAILING_BYTES):
        raise CannotDo(f"{path} is damaged or incomplete: see {name} -t")


def unpack(path: str, target: str, watch: Watch, most_bytes: int | None = None) -> None:
    """Write the content, or only its start, to a new file; zeros take no room."""
    with open(target, "xb") as file, closing(blocks(path, watch)) as content:
        for block in content:
            if block == bytes(len(block)):
                file.seek(len(block), os.SEEK_CUR)
            else:
                file.write(block)
            if most_bytes is not None and file.tell() >= most_bytes:
                break
        file.truncate()
