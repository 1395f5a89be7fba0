"""The block jobs of a running guest: at most one for each disk.

Called by ``vmha move --storage``, by a live restore, and by the agent: libvirt migrates
no guest that has such a job. A job that has ended leaves no result, so only the guest's
definition shows whether it has worked. Sources: virDomainBlockCopy, virDomainBlockPull
and virDomainBlockJobAbort in libvirt, and QEMU's block/mirror.c.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import Any, NamedTuple

import libvirt

from vmha.agents.domainxml import document
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable

ANSWERS_S = 40.0  # libvirt itself waits 30 s for a guest that is busy
POLL_S = 0.02
READY, ENDING = "yes", "ending"


class Progress(NamedTuple):
    """The total of a copy grows with what the guest writes meanwhile."""

    done_bytes: int
    total_bytes: int


class BlockJobs:
    """A ``disk`` is its name in the guest, such as vda. Methods raise AgentError.

    An agent gives its ``deadline``, which then limits all calls.
    """

    def __init__(
        self, connection: Connection, domain: Any, deadline: Deadline | None = None
    ) -> None:
        self._deadline = deadline
        self._connection = connection
        self._domain = domain

    def copy(
        self, disk: str, target_xml: str, bytes_per_s: int = 0, buffer_bytes: int = 0
    ) -> None:
        """Begin to copy a disk, with its backing files, to an image of the same size.

        The guest waits for no write to the target, and flushes only the source. If the
        target fails, the job ends and the guest runs on. 0 is QEMU's default.
        """
        flags = libvirt.VIR_DOMAIN_BLOCK_COPY_REUSE_EXT
        limits = {
            libvirt.VIR_DOMAIN_BLOCK_COPY_BANDWIDTH: bytes_per_s,
            libvirt.VIR_DOMAIN_BLOCK_COPY_BUF_SIZE: buffer_bytes,
        }
        begin = self._domain.blockCopy
        self._ask(f"copy disk {disk}", begin, disk, target_xml, limits, flags)

    def pull(self, disk: str, bytes_per_s: int = 0) -> None:
        """Begin to copy a disk's backing files into its own image."""
        flags = libvirt.VIR_DOMAIN_BLOCK_PULL_BANDWIDTH_BYTES
        self._ask(f"fill disk {disk}", self._domain.blockPull, disk, bytes_per_s, flags)

    def progress(self, disk: str) -> Progress | None:
        """Return how far a disk's job is, None if it has none."""
        job = self._ask(f"look at the job of {disk}", self._domain.blockJobInfo, disk)
        return Progress(job["cur"], job["end"]) if job else None

    def lift_limit(self, disk: str) -> None:
        """Let a disk's job run as fast as it can."""
        self._ask(f"speed up the job of {disk}", self._domain.blockJobSetSpeed, disk, 0)

    def copies(self) -> dict[str, str]:
        """Return the disks that are being copied, each with a word such as READY.

        While libvirt concludes a job, its <mirror> names no job, and the disk has not
        yet got its new source.
        """
        return {
            disk.attributes("target", "dev")[0]: _state(copy)
            for disk in self.definition().parts("devices/disk")
            for copy in disk.parts("mirror")
            if copy.attribute("job") != "active-commit"
        }

    def pause_guest(self) -> None:
        """Stop the guest's processors. QEMU completes its writes, and jobs go on."""
        self._ask("pause the guest", self._domain.suspend)

    def pivot(self, disk: str) -> None:
        """Let a ready copy take the rest, flush its target, and switch the disk to it.

        This only asks for that. It may still fail, and the disk then keeps its source.
        """
        self._end(disk, libvirt.VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT)

    def abort(self, disk: str) -> None:
        """Ask a disk's job to end, if it has one."""
        with suppress(Refused):  # it has ended, or is ending
            self._end(disk, 0)

    def definition(self) -> document.Document:
        """Return the definition with the disks that the guest has now."""
        xml = self._ask("read its definition", self._domain.XMLDesc, 0)
        return document.parse(str(xml), "the running guest")

    def running(self) -> list[str]:
        """Return the disks that have a job, or whose end libvirt has not yet noted."""
        definition = self.definition()
        copied = definition.attributes("devices/disk[mirror]/target", "dev")
        disks = definition.attributes("devices/disk[source]/target", "dev")
        return [disk for disk in disks if disk in copied or self.progress(disk)]

    def end(self, disks: Collection[str], deadline: Deadline) -> None:
        """Abort the jobs of these disks, and wait for their end."""
        for disk in self.running():
            if disk in disks:
                self.abort(disk)
        if not deadline.until(lambda: {*disks}.isdisjoint(self.running()), POLL_S):
            raise Unreachable("a block job does not end: check its storage")

    def _end(self, disk: str, flags: int) -> None:
        flags |= libvirt.VIR_DOMAIN_BLOCK_JOB_ABORT_ASYNC
        self._ask(f"end the job of {disk}", self._domain.blockJobAbort, disk, flags)

    def _ask(self, what: str, function: Any, *args: Any) -> Any:
        deadline = self._deadline or Deadline(ANSWERS_S)
        return self._connection.call(what, deadline, function, *args)


def _state(copy: document.Document) -> str:
    ready = copy.attribute("ready")
    return ENDING if ready in ("pivot", "abort") or not copy.attribute("job") else ready
