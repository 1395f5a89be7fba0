"""The smallest guest that boots from its disk and writes to it: one sector, no Linux.

It is for the emulated machines, where a guest's every instruction is emulated twice.
It keeps a count in its disk's second sector, and says on its serial console:

    found N.       at its boot: the count on the disk
    wrote N.       each second, after the disk has confirmed the next count
    failed N.      the disk has reported an error
    power button.  before it switches itself off

Under a KVM that QEMU emulates, an injected interrupt can be delivered a second time,
inside its own handler: ``helper_vmrun`` leaves ``exception_index`` set. SeaBIOS's
handlers share one stack and do not survive that. So the guest has a timer handler of
its own and calls the BIOS without interrupts. It wants no SMM (``<smm state='off'/>``).

Without KVM, QEMU 7.2 does not migrate writes to pages that are in the TLB (see
``emulator``), so a count would come twice. The guest that keeps blocks empties the TLB
before each count.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

from lab.commands import run

SOURCE = Path(__file__).with_suffix(".S")
ASSEMBLE = (
    *("gcc", "-m32", "-nostdlib", "-static"),
    "-Wl,-Ttext=0x7c00,--oformat=binary,--build-id=none",
)


def image(takes_keys: bool = False, keeps_blocks: bool = False) -> bytes:
    """Return the beginning of a disk: the program, and a count of 0.

    With ``takes_keys`` it shows what is typed, and keeps it on the disk: see ``typed``.
    With ``keeps_blocks`` each count also gets a block of its own: see ``has_block``.
    """
    wanted = {"-DKEYS": takes_keys, "-DBLOCKS": keeps_blocks}
    flags = [flag for flag, is_set in wanted.items() if is_set]
    with tempfile.TemporaryDirectory() as folder:
        sector = Path(folder, "sector")
        run([*ASSEMBLE, *flags, "-o", str(sector), str(SOURCE)], 120)
        return sector.read_bytes() + bytes(512)


def has_block(disk: bytes, count: int) -> bool:
    """Return whether the block of a count has reached a disk."""
    start = 1024**2 + 4096 * count
    return int.from_bytes(disk[start : start + 4], "little") == count


def typed(disk: bytes) -> str:
    """Return the keys that the guest has written to its disk."""
    return disk[517 : 517 + disk[516]].decode("cp437")
