"""A guest that writes numbered blocks to two disks: one boot sector, no Linux.

Nine times a second it writes block N to vda, then to vdb, and then prints a tick with
N (see ``guest``). At its boot it prints "found N", the last block on vdb, and goes on
from there. Neighbours lie far apart, and no block overwrites another within two hours.
So the disks tell of which moment they are, and a write that a copy missed stays missed.
"""

from __future__ import annotations

import re
import tempfile
import uuid
from pathlib import Path

from lab.commands import run

from .bootsector import ASSEMBLE
from .guest import NAMESPACE

TARGETS = ("vda", "vdb")
SECTOR = 512
FIRST, LANE, LANE_BITS = 2048, 2048, 5  # in sectors; block N is in lane N % LANES
LANES = 1 << LANE_BITS
USED_MIB = (FIRST + LANES * LANE) * SECTOR >> 20
FOUND = re.compile(r"found (\d+)\r?\n")


def program(is_idle: bool = False, rate: int = 9, disks: int = 2) -> bytes:
    """Return the first sector of vda; an idle guest ticks, and writes nothing.

    ``rate`` is blocks a second. With one disk, that gets each block twice.
    """
    layout = {"FIRST": FIRST, "LANE": LANE, "LANES": LANES, "LANE_BITS": LANE_BITS}
    layout.update(PAUSE=18 // rate, DISKS=disks)
    defined = [f"-D{name}={value}" for name, value in layout.items()]
    with tempfile.TemporaryDirectory() as folder:
        sector, source = Path(folder, "sector"), str(Path(__file__).with_suffix(".S"))
        run([*ASSEMBLE, *defined, *["-DIDLE"] * is_idle, f"-o{sector}", source], 120)
        return sector.read_bytes()


def definition(name: str, folder: str, console: str, bridge: str) -> str:
    """Return its XML. SeaBIOS serves only the disks that have a boot order."""
    own = uuid.uuid5(NAMESPACE, name)
    disks = "".join(
        f"""
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2' cache='none'/>
      <source file='{folder}/{name}-{target}.qcow2'/>
      <target dev='{target}' bus='virtio'/><boot order='{order}'/>
    </disk>"""
        for order, target in enumerate(TARGETS, 1)
    )
    return f"""\
<domain type='qemu'>
  <name>{name}</name>
  <uuid>{own}</uuid>
  <memory unit='MiB'>128</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/></features>
  <devices>{disks}
    <interface type='bridge'>
      <mac address='52:54:00:{own.bytes[:3].hex(":")}'/><source bridge='{bridge}'/>
      <model type='virtio'/><rom enabled='no'/>
    </interface>
    <controller type='usb' model='none'/>
    <serial type='file'><source path='{console}' append='on'/></serial>
    <memballoon model='none'/>
  </devices>
</domain>
"""


def moment(vda: bytes, vdb: bytes) -> int:
    """Return the last block on both disks; fail unless they are of one moment."""
    first, second = _last(vda), _last(vdb)
    assert first - second in (0, 1), f"vda ends with block {first}, vdb with {second}"
    return second


def reach(disk: bytes) -> int:
    """Return the block up to which a disk has all."""
    last = 0
    while _block(disk, last + 1) == (last + 1).to_bytes(4, "little") * 128:
        last += 1
    return last


def _block(disk: bytes, number: int) -> bytes:
    offset = (FIRST + number % LANES * LANE + number // LANES) * SECTOR
    return disk[offset : offset + SECTOR]


def _last(disk: bytes) -> int:
    last, empty = 0, bytes(SECTOR)
    for number in range(1, LANES * LANE):
        if (block := _block(disk, number)) != empty:
            assert block == number.to_bytes(4, "little") * 128, f"{number} is damaged"
            assert number == last + 1, f"block {number} is there, but not {last + 1}"
            last = number
    return last
