"""Measures guests on this node: their load, and the sizes of their disks.

Called by ``guest_details``. Whatever fails or hangs leaves only its own value unknown.
It opens no block device: on a mirror or a shared volume that could hinder a start.
"""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml import rbd
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.hardware import DiskReport, Hardware
from vmha.heartbeat.storage.rbd_pool import Pool

SAMPLE_S = 0.5
AT_ONCE = 4
STAT, QEMU_IMG = "/usr/bin/stat", "/usr/bin/qemu-img"
BLOCK_DEVICES = "/sys/dev/block"
SECTOR_BYTES = 512  # in sysfs, whatever the device's own sectors are
ONLY_RUNNING = "its size is known only while the guest runs"
NOT_ASKED = "libvirt is not asked for its size while another disk fails"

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
    """Add the disks' sizes; ``capacity`` asks a running guest for that of a target.

    libvirt is asked last, and only if no path has failed. It queries all disks at once,
    and keeps the guest locked while one of them hangs (qemuDomainGetBlockInfo).
    """
    disks = list(hardware.disks)
    wanted = [i for i, d in enumerate(disks) if d.source and d.device != "filesystem"]
    questions = {str(i): partial(_by_path, disks[i], deadline) for i in wanted}
    for key, answer in together(questions, deadline, AT_ONCE).items():
        if isinstance(answer, AgentError):
            disks[int(key)] = disks[int(key)]._replace(problem=str(answer))
        else:
            disks[int(key)] = answer
    for index in wanted:
        disk = disks[index]
        if disk.size_bytes is not None or disk.problem:
            continue
        if capacity is None:
            disks[index] = disk._replace(problem=ONLY_RUNNING)
        elif any(other.problem for other in disks):
            disks[index] = disk._replace(problem=NOT_ASKED)
        else:
            try:
                disks[index] = disk._replace(size_bytes=capacity(disk.target))
            except AgentError as error:
                disks[index] = disk._replace(problem=str(error))
    return hardware._replace(disks=tuple(disks))


def _by_path(disk: DiskReport, deadline: Deadline) -> DiskReport:
    """Add what the storage itself shows; only child processes touch it."""
    if image := rbd.at(disk.source):
        pool = Pool(image.pool, image.login, deadline)
        return disk._replace(size_bytes=pool.size_bytes(image.name))
    if not os.path.isabs(disk.source):
        return disk
    if deadline.expired():
        raise Refused("the other disks took all the time")
    length_bytes, used_bytes = _on_storage(disk.source, deadline)
    if disk.format in ("", "raw"):  # libvirt guesses no format
        return disk._replace(size_bytes=length_bytes or None, used_bytes=used_bytes)
    if used_bytes is None:  # a block device
        return disk
    argv = [QEMU_IMG, "info", "-U", "--output=json", "-f", disk.format, disk.source]
    facts = json.loads(_output(argv, deadline))
    return disk._replace(size_bytes=int(facts["virtual-size"]), used_bytes=used_bytes)


def _on_storage(path: str, deadline: Deadline) -> tuple[int, int | None]:
    """Return the length of a file or device, and what a file takes of its storage."""
    argv = [STAT, "-L", "--cached=never", "--format=%f %t %T %s %b %B", path]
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
