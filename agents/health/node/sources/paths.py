"""Paths to shared storage, as multipathd checks them.

A storage array that fails is seen by all nodes. So these findings are compared with the
other nodes' before guests leave. Source of the JSON: multipath-tools
(libmultipath/print.h).
"""

from __future__ import annotations

import os
from contextlib import suppress

from vmha.agents.health.node.findings import (
    LEAVE,
    NO_NEW_GUESTS,
    NO_PATH,
    PATH,
    SELDOM_S,
    Finding,
    Report,
    Source,
)
from vmha.agents.protocol.errors import AgentError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

ANSWERS_S = 20.0
PREFIX = "mpath-"  # of the device mapper's UUID
FAILED = ("faulty", "failed", "shaky")
MOST_NAMES = 3
OPEN_COUNTS = "dmsetup info --columns --noheadings --separator : -o blkdevname,open"


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Report disks that have lost some or all of their paths."""
    del values, notes
    if not any(_is_map(machine, block) for block in machine.names("sys/block")):
        return Report(valid_s=SELDOM_S)
    import json

    try:
        done = machine.run(["multipathd", "show", "maps", "json"], ANSWERS_S)
        maps = json.loads(done.stdout)["maps"]
        return Report(judge(maps, _unused(machine, maps)))
    except AgentError as error:
        return Report(unknown=str(error))
    except (ValueError, KeyError, TypeError, AttributeError):
        return Report(unknown="multipathd does not report its paths")


def judge(maps: list[dict[str, Any]], unused: Collection[str] = ()) -> list[Finding]:
    """Judge the paths of all disks: those without any path, and the others.

    A failed path often concerns a hundred disks, so they share a finding. No guest
    leaves for the disks ``unused``: they may be left over, or belong to guests that run
    elsewhere.
    """
    none: list[str] = []
    idle: list[str] = []
    some = []
    for one in maps:
        name = str(one["name"])
        failed = _failed(one)
        if all(failed):
            (idle if name in unused else none).append(name)
        elif any(failed):
            some.append(name)
    findings = []
    if none:
        text = f"no path is left to {_names(none)}"
        findings.append(Finding(NO_PATH, "storage", LEAVE, text))
    if idle:
        text = f"no path is left to {_names(idle)}, which nothing uses on this node"
        findings.append(Finding(NO_PATH, "unused storage", NO_NEW_GUESTS, text))
    if some:
        text = f"paths have failed to {_names(some)}"
        findings.append(Finding(PATH, "storage", NO_NEW_GUESTS, text))
    return findings


def is_path(machine: Machine, block: str) -> bool:
    """Return whether a disk is one of several paths to a disk of an array."""
    holders = machine.names(f"sys/block/{block}/holders")
    return any(_is_map(machine, holder) for holder in holders)


def _is_map(machine: Machine, block: str) -> bool:
    return machine.text(f"sys/block/{block}/dm/uuid").startswith(PREFIX)


def _failed(disk: dict[str, Any]) -> list[bool]:
    """Return for each path of a disk whether it has failed."""
    return [
        path.get("dm_st") == "failed" or path.get("chk_st") in FAILED
        for group in disk["path_groups"]
        for path in group["paths"]
    ]


def _unused(machine: Machine, maps: list[dict[str, Any]]) -> list[str]:
    """Return the names of the disks without a path that nothing uses."""
    lost = [one for one in maps if all(_failed(one)) and "sysfs" in one]
    opened = (_opened(machine) or _seen_open(machine)) if lost else {}
    return [
        str(one["name"]) for one in lost if not _is_used(machine, one["sysfs"], opened)
    ]


def _opened(machine: Machine) -> dict[str, int]:
    """Return how often each device of the device mapper is open; {} if unknown."""
    try:
        lines = machine.run(OPEN_COUNTS.split(), ANSWERS_S).stdout.split()
    except AgentError:
        return {}
    pairs = (line.partition(":") for line in lines)
    return {block: int(count) for block, _, count in pairs if count.isdecimal()}


def _seen_open(machine: Machine) -> dict[str, int]:
    """Count without dmsetup: holders, and one for a mount, swap or process.

    Returns {} if /proc cannot be read. Reading a link touches no file system.
    """
    users = set(machine.text("proc/self/mountinfo").split())
    if not users:
        return {}
    users.update(machine.text("proc/swaps").split())
    for pid in filter(str.isdecimal, machine.names("proc")):
        for number in machine.names(f"proc/{pid}/fd"):
            with suppress(OSError):  # it was closed meanwhile
                link = os.readlink(machine.path(f"proc/{pid}/fd/{number}"))
                users.add(link.removesuffix(" (deleted)"))
    found = {}
    for block in (b for b in machine.names("sys/block") if b.startswith("dm-")):
        at = f"sys/block/{block}"
        name, numbers = machine.text(f"{at}/dm/name"), machine.text(f"{at}/dev")
        is_open = not users.isdisjoint(
            (f"/dev/{block}", f"/dev/mapper/{name}", numbers)
        )
        found[block] = len(machine.names(f"{at}/holders")) + is_open
    return found


def _is_used(machine: Machine, block: str, opened: dict[str, int]) -> bool:
    """Return whether a guest or a mount has a device open, or one that is built on it.

    A partition or logical volume is a holder, and opens the device once. A device
    without a count, such as a software RAID, is taken as used.
    """
    holders = machine.names(f"sys/block/{block}/holders")
    if block not in opened or opened[block] > len(holders):
        return True
    return any(_is_used(machine, one, opened) for one in holders)


def _names(disks: list[str]) -> str:
    rest = len(disks) - MOST_NAMES
    return ", ".join(disks[:MOST_NAMES]) + (f" and {rest} more" if rest > 0 else "")


SOURCE = Source("paths", look, timeout_s=2 * ANSWERS_S + 10)
