"""A guest's memory in a file: saved for a snapshot, and loaded by a start.

The file is libvirt's save image. It has the running definition and the state of all
devices, with the UEFI variables and the TPM. Sources, in libvirt 9.0 and 11.3:
qemuSnapshotCreateActiveExternal and qemuDomainRestoreInternal. All raises AgentError.
"""

from __future__ import annotations

import time
from typing import Any

import libvirt

from vmha.agents.hypervisor import backups, domains, reasons
from vmha.agents.hypervisor.connection import Connection, Pending
from vmha.agents.hypervisor.errors import translated
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

ANSWERS_S = 20.0


class Memory:
    """The memory of one running guest, and the pause in which it is saved."""

    def __init__(self, connection: Connection, domain: Any) -> None:
        self._connection = connection
        self._domain = domain
        self._saving: Pending | None = None

    def state(self) -> State:
        """Return whether the guest executes."""
        return reasons.state_of(*self._ask("read its state", self._domain.state))

    def suspend(self) -> None:
        """Pause the guest; QEMU then completes and flushes its writes."""
        self._ask("pause the guest", self._domain.suspend)

    def resume(self) -> None:
        """Let it execute. After a save only this lets QEMU write its images again."""
        domains.resume(self._connection, Deadline(ANSWERS_S), self._domain)

    def writes(self) -> int:
        """Return how many writes the guest has made to all its disks."""
        return int(self._ask("count its writes", self._domain.blockStats, "")[2])

    def begin_save(self, snapshot_xml: str) -> None:
        """Begin to write the file. libvirt keeps no record that hinders a migration."""
        flags = libvirt.VIR_DOMAIN_SNAPSHOT_CREATE_NO_METADATA
        self._saving = Pending(self._domain.snapshotCreateXML, (snapshot_xml, flags))

    def is_saving(self, wait_s: float = 0.0) -> bool:
        """Return whether a save still runs after a wait for its end."""
        return self._saving is not None and not self._saving.wait(wait_s)

    def require_saved(self) -> None:
        """Raise why the save has failed, if it has."""
        outcome = self._saving.outcome() if self._saving else None
        if isinstance(outcome, libvirt.libvirtError):
            raise translated(outcome, "could not save its memory")
        if outcome is None:
            raise Refused("libvirt has not saved its memory")

    def progress(self) -> tuple[float, int] | None:
        """Return the share and the bytes that are saved; None without such a job."""
        job = self._ask("read the progress", self._domain.jobStats)
        if job.get("operation") != libvirt.VIR_DOMAIN_JOB_OPERATION_SNAPSHOT:
            return None
        total_bytes = job.get("memory_total", 0)
        share = 1 - job.get("memory_remaining", 0) / total_bytes if total_bytes else 0.0
        return share, job.get("memory_processed", 0)

    def _ask(self, what: str, function: Any, *args: Any) -> Any:
        return self._connection.call(what, Deadline(ANSWERS_S), function, *args)


def load(connection: Connection, deadline: Deadline, path: str) -> None:
    """Create a paused guest from a file: a call that ends late executes nothing."""
    restore = connection.handle.restoreFlags
    paused = libvirt.VIR_DOMAIN_SAVE_PAUSED
    connection.call("load the memory", deadline, restore, path, None, paused)


def forget_checkpoints(connection: Connection, deadline: Deadline, domain: Any) -> None:
    """Remove a replica's note from the loaded definition: its bitmaps are gone."""
    words = (libvirt.VIR_DOMAIN_METADATA_ELEMENT, None, None, backups.NOTES)
    live = libvirt.VIR_DOMAIN_AFFECT_LIVE
    connection.call("remove a note", deadline, domain.setMetadata, *words, live)


def set_clock(connection: Connection, deadline: Deadline, domain: Any) -> None:
    """Give a guest this node's time, through its agent."""
    seconds, nanoseconds = divmod(time.time_ns(), 10**9)
    now = {"seconds": seconds, "nseconds": nanoseconds}
    connection.call("set its clock", deadline, domain.setTime, now)
