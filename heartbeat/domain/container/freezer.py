"""The freezer of a container's control group, of version 1 or 2.

Called by ``freeze``. libvirt is not asked: it goes on showing the container as running,
so no paused_policy applies, and the thaw works while libvirt hangs. Source: the
kernel's cgroup-v1/freezer-subsystem.rst and cgroup-v2.rst.
"""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence.container import LIBVIRTS_RECORDS

GROUPS = "/sys/fs/cgroup"
V1, V2 = "freezer.state", "cgroup.freeze"
# libvirt's group for the whole container, without and with systemd.
_OWN = re.compile(r".*?(\.libvirt-lxc|/machine-lxc\\x2d[^/]*)(?=/|$)")


class Freezer:
    """The freezer with the control file ``file``; ``thawed`` is the word that thaws."""

    def __init__(self, file: Path) -> None:
        self.file = file
        words = ("FROZEN", "THAWED") if file.name == V1 else ("1", "0")
        self._frozen, self.thawed = words

    def freeze(self) -> bool:
        """Ask for the freeze, and return whether it is complete; raises OSError."""
        self.file.write_text(self._frozen, "ascii")
        return self.is_frozen()

    def is_frozen(self) -> bool:
        """Return whether all processes stand still; False if the container is gone."""
        with suppress(OSError):
            if self.file.name == V1:
                return self.file.read_text("ascii").strip() == self._frozen
            return "frozen 1" in self.file.with_name("cgroup.events").read_text("ascii")
        return False

    def thaw(self) -> None:
        """Let the processes run, if they are still there; raises OSError."""
        with suppress(FileNotFoundError):
            self.file.write_text(self.thawed, "ascii")

    def mapped(self) -> set[int]:
        """Return the inodes that the processes can change by writing to memory."""
        inodes = set()
        for members in vfs.rglob(self.file.parent, "cgroup.procs"):
            if _is_threaded(members.parent):
                continue
            for pid in members.read_text("ascii").split():
                with suppress(FileNotFoundError, ProcessLookupError):
                    maps = Path(f"/proc/{pid}/maps").read_bytes()
                    inodes.update(re.findall(rb"(?m)^\S+ .w.s \S+ \S+ (\d+)", maps))
        return set(map(int, inodes))


def _is_threaded(group: Path) -> bool:
    """Return whether a group's processes are listed by a group above it."""
    kind = group / "cgroup.type"
    return vfs.exists(kind) and kind.read_text("ascii").strip() == "threaded"


def of(name: str) -> Freezer:
    """Return the freezer of a running container; raises Refused."""
    with suppress(OSError, ValueError):
        pid = int(Path(LIBVIRTS_RECORDS, f"{name}.pid").read_text("ascii"))
        for file in files(Path(f"/proc/{pid}/cgroup").read_text("utf-8")):
            if vfs.exists(file):
                return Freezer(file)
    raise Refused(f"container {name} has no control group that can be frozen")


def files(groups: str) -> list[Path]:
    """Return the possible control files, by its controller's /proc/PID/cgroup; pure."""
    places = {"freezer": ("/freezer", V1), "": ("", V2)}
    possible = []
    for line in groups.splitlines():
        _, controller, path = line.split(":", 2)
        if controller in places and (own := _OWN.match(path)):
            mount, file = places[controller]
            possible.append(Path(f"{GROUPS}{mount}{own[0]}", file))
    return possible
