"""Which volumes of a shared group are active on this node. Raises AgentError.

From the start of ``ocf:vmha:VolumeGroup`` to its stop all are, with shared locks. So a
guest can migrate here at any time, and LVM lets no other node delete or shrink them.
A command that makes or grows a volume has each node ``synchronize``.
"""

from __future__ import annotations

import fcntl
import os
import signal
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress

from vmha.agents import blockdevices
from vmha.agents.lvm import volumes
from vmha.agents.lvm.volumes import DISK, SharedVolume, lvm
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.notes import RUNTIME

LOCKSPACES = "/sys/kernel/dlm"
LOCKS = f"{RUNTIME}/lvm"
POLL_S = 0.5
ANSWERS_S = 60.0


def is_active(group: str) -> bool:
    """Return whether the group is started here; this never waits for the LUN."""
    return bool(blockdevices.logical_volumes(group))


def start(group: str, deadline: Deadline) -> str:
    """Activate all volumes; return why some are not active.

    One that another node is deleting must not keep all guests from this node.
    """
    with _locked(group, deadline):
        if volumes.report(deadline, "vgs", "vg_lock_type", group) != [["dlm"]]:
            raise Refused(f"{group} is not a shared volume group with the locks of dlm")
        lvm(deadline, "vgchange", "--lockstart", group)
        lvm(deadline, "lvchange", "--activate", "sy", f"{group}/{volumes.ANCHOR}")
        try:
            lvm(deadline, "lvchange", "--activate", "sy", group)
        except Refused as error:
            return str(error)
    return ""


def stop(group: str, deadline: Deadline) -> None:
    """Deactivate all volumes and give up the locks, also if the LUN is lost."""
    with _locked(group, deadline):
        if not is_active(group) and not _has_lockspace(group):
            return
        _end_users(group, deadline)
        with suppress(AgentError):  # LVM must read the LUN for this
            patience = deadline.part(ANSWERS_S)
            lvm(patience, "lvchange", "--activate", "n", group)
            lvm(patience, "vgchange", "--lockstop", group)
        if not deadline.until(lambda: _is_unmapped(group, deadline), POLL_S):
            names = ", ".join(blockdevices.logical_volumes(group))
            raise Refused(f"volumes of {group} are still in use: {names}")
        if _has_lockspace(group):
            process.run(["lvmlockctl", "--drop", group], deadline)
        if not deadline.until(lambda: not _has_lockspace(group), POLL_S):
            raise Refused(f"dlm still has the locks of {group}: see dlm_tool ls")


def activate(volume: SharedVolume, deadline: Deadline) -> None:
    """Activate a new volume, unless the group was stopped here meanwhile."""
    with _locked(volume.group, deadline):
        require_active(volume.group)
        lvm(deadline, "lvchange", "--activate", "sy", volume.path)


def synchronize(group: str, owner: str, deadline: Deadline) -> None:
    """Make an owner's disks active with their present sizes, if the group is."""
    with _locked(group, deadline):
        if not is_active(group):
            return
        if paths := _outdated(group, owner, deadline):
            lvm(deadline, "lvchange", "--activate", "sy", *paths)
            lvm(deadline, "lvchange", "--refresh", *paths)


def provide(paths: Iterable[str], deadline: Deadline) -> None:
    """Before a guest starts, do what a killed command has not done on this node."""
    named = filter(None, map(volumes.at, paths))
    for group, owner in sorted({(volume.group, volume.owner) for volume in named}):
        require_active(group)
        with suppress(Refused):  # usually all is well, and a failover needs no dlm
            if not _outdated(group, owner, deadline, "--nolocking"):
                continue
        synchronize(group, owner, deadline)


def deactivate(group: str, names: Collection[str], deadline: Deadline) -> None:
    """Deactivate volumes that are to be deleted; LVM refuses one that is open."""
    with _locked(group, deadline):
        if is_active(group):  # also an inactive volume may still have its lock
            paths = [f"/dev/{group}/{name}" for name in names]
            lvm(deadline, "lvchange", "--activate", "n", *paths)


def require_active(group: str) -> None:
    """Raise Refused on a node that cannot use the group now."""
    if not is_active(group):
        raise Refused(
            f"the volume group {group} is not active on {os.uname().nodename}: use a "
            "member that is not on standby, and see vmha status"
        )


def users(group: str, names: Collection[str]) -> set[int]:
    """Return the processes that have one of these volumes open."""
    from vmha.agents.vm.presence.emulator import ProcessTable

    active = blockdevices.logical_volumes(group)
    devices = {active[name][0] for name in names if name in active}
    table = ProcessTable()
    pids = set()
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        for file in table.files(pid):
            with suppress(OSError):  # it was closed meanwhile
                is_device = os.readlink(file).startswith("/dev/")  # others may hang
                if is_device and blockdevices.number_of(file) in devices:
                    pids.add(pid)
    return pids


def _outdated(group: str, owner: str, deadline: Deadline, *options: str) -> list[str]:
    own = volumes.listing(group, owner, deadline, *options)
    active = blockdevices.logical_volumes(group)
    sizes = {name: size_bytes for name, (_, size_bytes) in active.items()}
    return [v.path for v in own if v.kind == DISK and sizes.get(v.name) != v.size_bytes]


def _end_users(group: str, deadline: Deadline) -> None:
    """Wait for guests, and kill copies: a failed stop would have the node fenced.

    A guest whose disks are moving here has no constraint yet, and may still be leaving.
    """
    from vmha.agents.vm.presence.emulator import ProcessTable

    def all_users() -> set[int]:
        return users(group, blockdevices.logical_volumes(group))

    def have_guests_left() -> bool:
        return all_users().isdisjoint(e.pid for e in ProcessTable().identified())

    if not deadline.until(have_guests_left, POLL_S):
        raise Refused(f"a guest still has a volume of {group} open")
    for pid in all_users():
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def _is_unmapped(group: str, deadline: Deadline) -> bool:
    """Remove what LVM has left; the kernel refuses a device that is open."""
    _end_users(group, deadline)
    for name in blockdevices.logical_volumes(group):
        mapping = "-".join(part.replace("-", "--") for part in (group, name))
        process.run(["dmsetup", "remove", mapping], deadline)
    return not is_active(group)


def _has_lockspace(group: str) -> bool:
    return os.path.exists(f"{LOCKSPACES}/lvm_{group}")


@contextmanager
def _locked(group: str, deadline: Deadline) -> Iterator[None]:
    """No command activates a volume while the agent starts or stops the group."""

    def is_ours() -> bool:
        with suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    os.makedirs(LOCKS, mode=0o700, exist_ok=True)
    path = f"{LOCKS}/{group}"
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
        if not deadline.until(is_ours, POLL_S):
            raise Refused(f"another process is changing the volumes of {group}")
        yield
