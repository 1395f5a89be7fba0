"""How full this node's file systems and thin pools are. Called by ``outlook``.

Only child processes touch storage, one for each mount: a dead one blocks no other.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping
from functools import partial
from pathlib import Path

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.firmware import Store
from vmha.heartbeat.cluster.disks import REALPATH
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.shares import unescaped
from vmha.heartbeat.records.outlook import FILESYSTEM, THIN_DATA, THIN_METADATA, Space

MOUNTS = "/proc/self/mounts"
MAPPER = "/dev/mapper"
STAT, DMSETUP = "/usr/bin/stat", "/sbin/dmsetup"
SECTOR_BYTES, METADATA_BLOCK_BYTES = 512, 4096
_POOL = re.compile(r"^(\S+): \d+ (\d+) thin-pool (.*)$", re.MULTILINE)
_BLOCKS = re.compile(r"\d+ (\d+)/(\d+) (\d+)/([1-9]\d*) ")

Measured = tuple[list[Space], list[str]]
"""The spaces, and why others could not be measured."""


def mounts() -> dict[str, str]:
    """Return the type of each mount point; the kernel answers from memory."""
    lines = os.fsdecode(Path(MOUNTS).read_bytes()).split("\n")
    rows = [line.split(" ") for line in lines if line]
    return {unescaped(row[1]): row[2] for row in rows}


def mount_of(path: str, points: Collection[str]) -> str:
    """Return the mount point of a path, without a look at symbolic links."""
    above = [point for point in points if f"{path}/".startswith(f"{point}/")]
    return max(above, key=len, default="/")


def filesystems(users: Mapping[str, Collection[str]], deadline: Deadline) -> Measured:
    """Measure the file systems of paths; ``users`` has the guests of each path."""
    points = mounts()
    groups: dict[str, dict[str, Collection[str]]] = {}
    for path, guests in users.items():
        groups.setdefault(mount_of(path, points), {})[path] = guests
    questions = {
        point: partial(_filesystems, group, deadline) for point, group in groups.items()
    }
    spaces: dict[str, Space] = {}
    unknown = []
    for point, answer in together(questions, deadline).items():
        if isinstance(answer, AgentError):
            unknown.append(f"{point} cannot be measured: {answer}")
            continue
        for space in answer:
            guests = {*spaces.get(space.name, space).guests, *space.guests}
            spaces[space.name] = space._replace(guests=tuple(sorted(guests)))
    return list(spaces.values()), unknown


def _filesystems(
    users: Mapping[str, Collection[str]], deadline: Deadline
) -> list[Space]:
    paths = _existing(users, deadline)
    if not paths:
        return []
    targets = _output([REALPATH, "--zero", "--", *paths], deadline).split("\0")
    points = mounts()  # again, because the access may have mounted something
    guests: dict[str, set[str]] = {}
    for path, target in zip(paths, targets):
        guests.setdefault(mount_of(target, points), set()).update(users[path])
    spaces = []
    for point, names in guests.items():
        argv = [STAT, "--file-system", "--printf", "%S %b %f %a", "--", point]
        block, total, unused, available = map(int, _output(argv, deadline).split())
        if not total:
            raise Refused(f"{point} does not report its size")
        sizes = (total - unused) * block, max(0, available) * block
        is_shared = Store(point, points.get(point, "")).is_shared
        spaces.append(Space(FILESYSTEM, point, *sizes, is_shared, tuple(names)))
    return spaces


def _existing(paths: Collection[str], deadline: Deadline) -> list[str]:
    """Return the files and folders. A missing one may be mounted on another node."""
    result = process.run([STAT, "-L", "--printf", r"%F:%n\0", "--", *paths], deadline)
    for line in result.stderr.splitlines():
        if not line.endswith("No such file or directory"):
            raise Refused(line)
    entries = (entry.partition(":") for entry in result.stdout.split("\0"))
    return [path for kind, _, path in entries if kind.startswith(("regular", "dir"))]


def thin_pools(deadline: Deadline) -> Measured:
    """Measure all active thin pools. Unlike lvs, dmsetup needs no lock and no scan."""
    if not any(vfs.glob(Path(MAPPER), "*_tdata")):
        return [], []
    argv = [DMSETUP, "status", "--noflush", "--target", "thin-pool"]
    try:
        return read_pools(_output(argv, deadline))
    except AgentError as error:
        return [], [f"the thin pools cannot be measured: {error}"]


def read_pools(status: str) -> Measured:
    """Read ``dmsetup status``. Source: Linux, device-mapper/thin-provisioning.rst."""
    spaces = []
    unknown = []
    for device, sectors, state in _POOL.findall(status):
        # LVM doubles the dashes within a name.
        words = device.replace("--", "\0").split("-")[:2]
        name = "/".join(words).replace("\0", "-")
        counts = _BLOCKS.match(state)
        # After a metadata error a pool allocates nothing, however much is free.
        if not counts or {"ro", "needs_check"}.intersection(state.split()):
            unknown.append(f"thin pool {name} has the state {state.strip()}")
        if not counts:
            continue
        metadata_used, metadata, data_used, data = map(int, counts.groups())
        for kind, used, total, block in (
            (THIN_DATA, data_used, data, int(sectors) * SECTOR_BYTES // data),
            (THIN_METADATA, metadata_used, metadata, METADATA_BLOCK_BYTES),
        ):
            spaces.append(Space(kind, name, used * block, (total - used) * block))
    return spaces, unknown


def _output(argv: list[str], deadline: Deadline) -> str:
    result = process.run(argv, deadline)
    if result.exit_code != 0:
        raise Refused(result.stderr.partition("\n")[0] or f"{argv[0]} has failed")
    return result.stdout
