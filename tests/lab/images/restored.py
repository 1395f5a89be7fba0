"""Disks of the ``numbered`` guest with random data, which a restore must bring back."""

from __future__ import annotations

import random
import re
import tempfile
from pathlib import Path

from lab.commands import run

from . import numbered

MIB = 1024**2
DATA_AT = numbered.USED_MIB * MIB
HOLE_BYTES = 4 * MIB


def make(images: list[Path], data_mib: int, seed: int) -> bytes:
    """Write vda and vdb; return what both have behind the guest's own blocks."""
    dice = random.Random(seed)
    data = b"".join(dice.randbytes(MIB) for _ in range(data_mib)) + bytes(HOLE_BYTES)
    with tempfile.NamedTemporaryFile() as raw:
        raw.write(numbered.program())
        raw.seek(DATA_AT)
        raw.write(data)
        raw.flush()
        for image in images:
            run(["qemu-img", "convert", "-fraw", "-Oqcow2", raw.name, str(image)], 120)
    return data


def check(images: list[Path], data: bytes, confirmed: int) -> None:
    """The images of a stopped guest need no other file, and have exactly its data."""
    disks = []
    for image in images:
        with image.open("rb") as file:
            assert file.read(16)[8:] == bytes(8), f"{image} has a backing file"
        with tempfile.NamedTemporaryFile() as raw:
            run(["qemu-img", "convert", "-fqcow2", "-Oraw", str(image), raw.name], 120)
            disks.append(raw.read())
        is_exact = disks[-1][DATA_AT:] == data
        assert is_exact, f"{image} differs from the backup"
    assert numbered.moment(*disks) >= confirmed, "a confirmed write is lost"


def definition(name: str, folder: str, console: str) -> str:
    """Return the guest's XML, without a network."""
    xml = numbered.definition(name, folder, console, "")
    return re.sub(r"<interface.*</interface>", "", xml, flags=re.S)
