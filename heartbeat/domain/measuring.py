"""Measures guests on this node: their load, and the sizes of their disks.

Called by ``guest_details``. Whatever fails or hangs leaves only its own value unknown.
No block device is opened: on a mirror or a shared volume that could hinder a start.
"""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.hardware import DiskReport, Hardware

SAMPLE_S = 0.5
AT_ONCE = 4
STAT, QEMU_IMG = "/usr/bin/stat", "/usr/bin/qemu-img"
BLOCK_DEVICES = "/sys/dev/block"
SECTOR_BYTES = 512  # in sysfs, whatever the device's own sectors are

CpuTime = Callable[[], tuple[int, int]]
"""Returns a guest's processor time in nanoseconds, and its number of processors."""


class _Sample(NamedTuple):
    at_s: float
    used_ns: int
    processors: int


def loads(guests: Mapping[str, CpuTime], deadline: Deadline) -> dict[str, float]:
    """Return how busy the guests' processors are, in percent of all of them.

    The emulator's own work counts too, so it can be over 100.
    """

    def sample(read: CpuTime) -> _Sample:
        if deadline.expired():  # further calls would pile up behind those that hang
            raise Refused("the load was not read in time")
        used_ns, processors = read()
        return _Sample(deadline.elapsed_s(), used_ns, processors)

    def samples(names: list[str], limit: Deadline) -> dict[str, _Sample]:
        questions = {name: partial(sample, guests[name]) for name in names}
        answers = together(questions, limit, AT_ONCE).items()
        return {name: one for name, one in answers if isinstance(one, _Sample)}

    first = samples(list(guests), deadline.part(deadline.remaining_s() / 2))
    if not first:
        return {}
    deadline.sleep(SAMPLE_S)
    percents = {}
    for name, after in samples(list(first), deadline).items():
        before = first[name]
        available_ns = (after.at_s - before.at_s) * 1e9 * after.processors
        # libvirt reports 0 for a guest that has stopped; a restart counts anew.
        if available_ns > 0 and 0 < before.used_ns <= after.used_ns:
            share = (after.used_ns - before.used_ns) / available_ns
            percents[name] = round(100 * share, 1)
    return percents


def uptimes_s() -> dict[str, int]:
    """Return for the UUID of each guest here how long its process has run."""
    from vmha.agents.vm.presence.emulator import ProcessTable

    table = ProcessTable()
    ages_s = {one.uuid: table.age_s(one.pid) for one in table.identified() if one.uuid}
    return {uuid: int(age_s) for uuid, age_s in ages_s.items() if age_s is not None}


def with_sizes(
    hardware: Hardware, capacity: Callable[[str], int] | None, deadline: Deadline
) -> Hardware:
    """Add the disks' sizes; ``capacity`` asks a running guest for that of a target."""
    disks = list(hardware.disks)
    questions = {
        str(index): partial(_measured, disk, capacity, deadline)
        for index, disk in enumerate(disks)
        if disk.source and disk.device != "filesystem"
    }
    for key, answer in together(questions, deadline, AT_ONCE).items():
        if isinstance(answer, AgentError):
            disks[int(key)] = disks[int(key)]._replace(problem=str(answer))
        else:
            disks[int(key)] = answer
    return hardware._replace(disks=tuple(disks))


def _measured(
    disk: DiskReport, capacity: Callable[[str], int] | None, deadline: Deadline
) -> DiskReport:
    if deadline.expired():
        raise Refused("the other disks took all the time")
    size_bytes = None
    if os.path.isabs(disk.source):
        # First: libvirt would keep the guest locked while it waits for dead storage.
        size_bytes, used_bytes = _on_storage(disk.source, deadline)
        disk = disk._replace(used_bytes=used_bytes)
    if capacity:
        return disk._replace(size_bytes=capacity(disk.target))
    if size_bytes and disk.format in ("", "raw"):  # libvirt guesses no format
        return disk._replace(size_bytes=size_bytes)
    if disk.used_bytes is None:
        raise Refused("its size is known only while the guest runs")
    argv = [QEMU_IMG, "info", "-U", "--output=json", "-f", disk.format or "raw"]
    image = json.loads(_output([*argv, disk.source], deadline))
    return disk._replace(size_bytes=int(image["virtual-size"]))


def _on_storage(path: str, deadline: Deadline) -> tuple[int, int | None]:
    """Return the length of a file or device, and what a file takes of its storage."""
    argv = [STAT, "--dereference", "--format=%f %t %T %s %b %B", path]
    mode, major, minor, length, blocks, block_bytes = _output(argv, deadline).split()
    if stat.S_ISBLK(int(mode, 16)):
        sectors = Path(BLOCK_DEVICES, f"{int(major, 16)}:{int(minor, 16)}", "size")
        return int(sectors.read_text("ascii")) * SECTOR_BYTES, None
    return int(length), int(blocks) * int(block_bytes)


def _output(argv: list[str], deadline: Deadline) -> str:
    result = process.run(argv, deadline)
    if result.exit_code != 0:
        reason = result.stderr.strip().rpartition(": ")[2]
        raise Refused(f"{argv[-1]} cannot be read: {reason}")
    return result.stdout
