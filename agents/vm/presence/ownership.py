"""Determines whether a process can be a guest of the node's own libvirt.

Called by ``emulator`` and ``container`` for processes that look like a guest, because
any user can start such a process. The answer "no" needs proof: a guest that is
overlooked would be started a second time. A process is not libvirt's if

- it lives in a PID namespace of its own, so it belongs to a container; or
- it runs as a user that libvirt is not configured to use, libvirt has no record of it,
  and it is in a control group of a user's session or of another service.

A definition may give its guest any user (``seclabel``), so the user alone proves
nothing. On a host without control groups only the guests of a user's session libvirt
are recognised, by the folder of their keys.
"""

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Callable

ROOT = 0
PID_FOLDERS = ("/run/libvirt/qemu", "/run/libvirt/lxc")  # NAME.pid, written by root
# Control groups of guests, as libvirt names them or systemd-machined for it, and of
# what starts them: without control groups of its own a guest stays in libvirt's.
_GUESTS = ("machine", "machine-", "machine\\x2d")
_GUEST_SUFFIXES = (".libvirt-qemu", ".libvirt-lxc")
_STARTERS = (
    "libvirtd.service",
    "virtqemud.service",
    "virtlxcd.service",
    "user-0.slice",
)
_KEY = "/master-key.aes"
_SYSTEMS_KEYS = "/var/lib/libvirt/"


class Origin:
    """Where a process comes from, as /proc shows it.

    ``status`` are the fields of /proc/PID/status, ``groups`` the paths of its control
    groups, ``argv`` its arguments, none where its memory is gone.
    """

    __slots__ = ("argv", "groups", "pid", "status")

    def __init__(
        self,
        pid: int,
        status: Mapping[str, str],
        groups: Sequence[str],
        argv: Sequence[str],
    ) -> None:
        self.pid = pid
        self.status = status
        self.groups = groups
        self.argv = argv

    @property
    def uid(self) -> int:
        """Return the real user id."""
        return int((self.status.get("Uid") or "0").split()[0])


def lines_of(path: str) -> list[str]:
    """Return the lines of a process's file in /proc, none if the process has ended.

    Any user names processes and control groups, with any byte but a line feed.
    """
    try:
        with open(path, "rb") as file:
            return [os.fsdecode(line) for line in file.read().split(b"\n") if line]
    except OSError:
        return []


def depth(status: Mapping[str, str]) -> int:
    """Return the number of nested PID namespaces of a process."""
    return len((status.get("NSpid") or "0").split())


def is_foreign(
    process: Origin,
    own_depth: int,
    may_run_as: Callable[[int], bool],
    pid_folders: Sequence[str] = PID_FOLDERS,
) -> bool:
    """Return whether a process is proven not to be a guest of the system's libvirt.

    ``own_depth`` is the ``depth`` of this agent's process. ``may_run_as`` returns
    whether libvirt is configured to run guests as a user.
    """
    if depth(process.status) > own_depth:
        return True
    places = {_may_hold_guests(path) for path in process.groups}
    if process.uid == ROOT or True in places:
        return False
    if False not in places and not _is_of_a_session(process.argv):
        return False
    if any(_is_recorded(process.pid, folder) for folder in pid_folders):
        return False
    # Checked last, because it may query a directory server that is down.
    return not may_run_as(process.uid)


def _is_unit(part: str) -> bool:
    """Return whether the name is that of a session's or service's control group."""
    return part.startswith("user-") or part.endswith((".service", ".scope"))


def trusted_parts(path: str) -> list[str]:
    """Return the parts of a control group's path that only root can have made.

    Below its session or service, any user can create groups with any name.
    """
    found = []
    for part in path.strip("/").split("/"):
        found.append(part)
        if _is_unit(part):
            break
    return found


def _may_hold_guests(path: str) -> bool | None:
    """Return whether a guest can be in a control group; None if undecided."""
    parts = trusted_parts(path)
    for part in parts:
        if part in _STARTERS or part.endswith(_GUEST_SUFFIXES):
            return True
        if part.partition(".")[0] == _GUESTS[0] or part.startswith(_GUESTS[1:]):
            return True
    return False if _is_unit(parts[-1]) else None


def _is_recorded(pid: int, folder: str) -> bool:
    """Return whether libvirt has recorded this process; True if that is unknown.

    libvirt writes the PID file at the start of a guest, and it stays if the daemon
    dies.
    """
    try:
        names = [name for name in os.listdir(folder) if name.endswith(".pid")]
    except FileNotFoundError:
        return False
    except OSError:
        return True
    return any(_pid_in(os.path.join(folder, name)) == pid for name in names)


def _pid_in(path: str) -> int:
    try:
        with open(path, encoding="ascii") as file:
            text = file.read(32).strip()
    except (OSError, UnicodeDecodeError):
        return 0
    return int(text) if text.isdigit() else 0


def _is_of_a_session(argv: Sequence[str]) -> bool:
    """Return whether it is a guest of a user's session: its key is in a home folder."""
    keys = [word for word in argv if _KEY in word]
    return bool(keys) and not any(_SYSTEMS_KEYS in word for word in keys)
