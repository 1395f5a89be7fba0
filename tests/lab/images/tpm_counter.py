"""A guest of one sector that counts in its TPM 2.0, a few times a second.

It needs a BIOS and the model tpm-crb, and obeys the power button.
"""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import NamedTuple

from lab.commands import run

from .bootsector import ASSEMBLE

SOURCE = Path(__file__).with_suffix(".S")


class Counts(NamedTuple):
    """What the TPM had at the boot, and the last write that it has confirmed since."""

    found: int
    confirmed: int


def image() -> bytes:
    """Return its disk."""
    with tempfile.TemporaryDirectory() as folder:
        sector = Path(folder, "sector")
        run([*ASSEMBLE, "-o", str(sector), str(SOURCE)], 120)
        return sector.read_bytes().ljust(1024**2, b"\0")


def question(guest: str) -> tuple[str, ...]:
    """Return the arguments of virsh that read the counts from the guest's memory."""
    return ("qemu-monitor-command", guest, "--hmp", "xp /2wu 0x600")


def counts(answer: str) -> Counts:
    """Read what virsh has printed."""
    return Counts(*map(int, answer.split()[1:]))
