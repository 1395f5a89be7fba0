"""The logical volumes of guests in a shared volume group (lvmlockd(8)).

Functions raise AgentError. LVM's commands wait while dlm waits for a node's fencing.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

ANCHOR = "vmha-anchor"
"""An unused volume, by which the kernel shows a group without guests as active."""
DISK, GROWTH = "disk", "more"
UNFINISHED = "vmha-unfinished"  # a tag
_PATH = re.compile(rf"/dev/([^/]+)/vmha-({DISK}|{GROWTH})(0|[1-9][0-9]*)-([^/]+)")
_PLAIN = ("--noheadings", "--nosuffix", "--units", "b", "--separator", "|")


class SharedVolume(NamedTuple):
    """The disk ``number`` of ``owner``, or the room by which it is about to grow."""

    group: str
    owner: str
    number: int
    kind: str = DISK
    size_bytes: int = 0
    is_unfinished: bool = False

    @property
    def name(self) -> str:
        """Its name in the group."""
        return f"vmha-{self.kind}{self.number}-{self.owner}"

    @property
    def path(self) -> str:
        """Its device."""
        return f"/dev/{self.group}/{self.name}"


def at(path: str) -> SharedVolume | None:
    """Read a path; None if it has another form. Pure."""
    match = _PATH.fullmatch(path)
    if match is None:
        return None
    group, kind, number, owner = match.groups()
    return SharedVolume(group, owner, int(number), kind)


def listing(
    group: str, owner: str, deadline: Deadline, *options: str
) -> list[SharedVolume]:
    """Return the volumes of an owner, sorted; a group that is not found is refused."""
    own = []
    rows = report(deadline, "lvs", "lv_name,lv_size,lv_tags", *options, group)
    for name, size, tags in rows:
        volume = at(f"/dev/{group}/{name}")
        if volume and volume.owner == owner:
            is_new = UNFINISHED in tags.split(",")
            own.append(volume._replace(size_bytes=int(size), is_unfinished=is_new))
    return sorted(own)


def report(deadline: Deadline, verb: str, fields: str, *what: str) -> list[list[str]]:
    """Return the rows of lvs, vgs or pvs."""
    form = ("--reportformat", "basic", "--config", "report/compact_output=0")
    stdout = lvm(deadline, verb, *_PLAIN, *form, "--options", fields, *what)
    return [line.strip().split("|") for line in stdout.splitlines()]


def lvm(deadline: Deadline, *argv: str) -> str:
    """Run a command of LVM, and return its output."""
    result = process.run(["lvm", *argv], deadline)
    if result.exit_code:
        raise Refused(f"{argv[0]} failed: {' '.join(result.stderr.split())}")
    return result.stdout
