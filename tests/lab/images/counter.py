"""The tiny guest without Linux: it starts in a twentieth of the processor time.

It counts, obeys the power button and takes the arguments as ``guest`` describes. It has
no drivers, and hears the button at once. Where that matters, and wherever seconds are
compared with the peers, the guest is Linux.
"""

from __future__ import annotations

import hashlib
from pathlib import Path

from lab.commands import run

from .cache import CACHE, scratch

SOURCE = Path(__file__).with_suffix(".c")
COMPILE = (
    *("gcc", "-m32", "-O1", "-Wall", "-ffreestanding", "-nostdlib", "-static"),
    *("-fno-pie", "-no-pie", "-fno-stack-protector", "-fcf-protection=none"),
    *("-mgeneral-regs-only", "-fno-toplevel-reorder"),
    "-Wl,-Ttext-segment=0x100000,-z,noexecstack,--build-id=none",
)
BUILD_S = 120.0


def kernel(cache: Path = CACHE) -> Path:
    """Return what takes the place of Linux; it is built with gcc on first use."""
    recipe = repr(COMPILE).encode() + SOURCE.read_bytes()
    place = cache / f"counter-{hashlib.sha256(recipe).hexdigest()[:12]}"
    if not place.exists():
        with scratch(cache) as work:
            run([*COMPILE, "-o", str(work / "kernel"), str(SOURCE)], BUILD_S)
            (work / "kernel").chmod(0o644)
            (work / "kernel").rename(place)
    return place
