"""Changes the hardware of a running guest: its size, its network cards, its limits.

Called by ``vmha resize``, never by an agent. Each function asks libvirt for one change
of the running guest alone; its persistent definition stays as it is. That libvirt has
agreed does not mean that the guest has: it may keep a processor, or its memory. The
caller reads back.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import libvirt

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

LIVE = libvirt.VIR_DOMAIN_AFFECT_LIVE
NOTES = "urn:vmha:container"  # the namespace of vmha's <metadata>
REPORTS_S = 5.0
POLL_S = 0.1
ASKED_BEFORE = "is already in the process of unplug"  # QEMU's qmp_device_del


class MemoryReport(NamedTuple):
    """The memory that a guest sees, and what it could give away; -1 is unknown."""

    total_kib: int = -1
    spare_kib: int = -1


@contextlib.contextmanager
def _unplugging() -> Iterator[None]:
    """Let all errors pass but those that say that the guest has yet to answer."""
    try:
        yield
    except Refused as error:
        cause = error.__cause__
        code = cause.get_error_code() if isinstance(cause, libvirt.libvirtError) else 0
        if code != libvirt.VIR_ERR_OPERATION_TIMEOUT and ASKED_BEFORE not in str(cause):
            raise


def set_processors(
    connection: Connection, deadline: Deadline, domain: Any, count: int
) -> None:
    """Add or remove processors (virDomainSetVcpusFlags)."""
    what = f"change the number of processors to {count}"
    connection.call(what, deadline, domain.setVcpusFlags, count, LIVE)


def remove_processors(
    connection: Connection, deadline: Deadline, domain: Any, count: int
) -> None:
    """Ask the guest to give back all processors but ``count``."""
    with _unplugging():
        set_processors(connection, deadline, domain, count)


def set_balloon(
    connection: Connection, deadline: Deadline, domain: Any, memory_kib: int
) -> None:
    """Have the balloon leave the guest so much memory (virDomainSetMemoryFlags)."""
    what = f"change the memory to {memory_kib // 1024} MiB"
    connection.call(what, deadline, domain.setMemoryFlags, memory_kib, LIVE)


def note_processors(
    connection: Connection, deadline: Deadline, domain: Any, count: int
) -> None:
    """Note a container's processors until it stops: libvirt cannot change <vcpu>."""
    xml = f"<cpu id='{domain.ID()}'>{count}</cpu>"
    words = (libvirt.VIR_DOMAIN_METADATA_ELEMENT, xml, "vmha", NOTES, LIVE)
    connection.call("note the processors", deadline, domain.setMetadata, *words)


def limit_memory(
    connection: Connection, deadline: Deadline, domain: Any, memory_kib: int
) -> None:
    """Give a container so much memory; only a hard limit can exceed its <memory>."""
    what = f"change the memory to {memory_kib // 1024} MiB"
    limits = {"hard_limit": memory_kib}
    connection.call(what, deadline, domain.setMemoryParameters, limits, LIVE)


def used_kib(connection: Connection, deadline: Deadline, domain: Any) -> int:
    """Return the memory that a container's control group uses, 0 if that is unknown."""
    what = "read the guest's use of memory"
    return int(connection.call(what, deadline, domain.info)[2])


def attach(connection: Connection, deadline: Deadline, domain: Any, xml: str) -> None:
    """Add a device (virDomainAttachDeviceFlags)."""
    connection.call("add a device", deadline, domain.attachDeviceFlags, xml, LIVE)


def detach(connection: Connection, deadline: Deadline, domain: Any, xml: str) -> None:
    """Ask the guest to give a device back (virDomainDetachDeviceFlags)."""
    what = "remove a device"
    with _unplugging():
        connection.call(what, deadline, domain.detachDeviceFlags, xml, LIVE)


def set_medium(
    connection: Connection, deadline: Deadline, domain: Any, xml: str
) -> None:
    """Change a CD, also if the guest locks the tray (virDomainUpdateDeviceFlags)."""
    flags = LIVE | libvirt.VIR_DOMAIN_DEVICE_MODIFY_FORCE
    connection.call("change the ISO", deadline, domain.updateDeviceFlags, xml, flags)


def update_card(
    connection: Connection, deadline: Deadline, domain: Any, xml: str
) -> None:
    """Change the link or the bridge of a network card (virDomainUpdateDeviceFlags)."""
    what = "change a network card"
    connection.call(what, deadline, domain.updateDeviceFlags, xml, LIVE)


def note(
    connection: Connection, deadline: Deadline, domain: Any, xml: str, namespace: str
) -> None:
    """Replace the element of a namespace in its <metadata> (virDomainSetMetadata)."""
    words = (libvirt.VIR_DOMAIN_METADATA_ELEMENT, xml, "vmha", namespace, LIVE)
    connection.call("change its metadata", deadline, domain.setMetadata, *words)


def describe(
    connection: Connection, deadline: Deadline, domain: Any, text: str
) -> None:
    """Replace its <description>, or remove it for "" (virDomainSetMetadata)."""
    words = (libvirt.VIR_DOMAIN_METADATA_DESCRIPTION, text or None, None, None, LIVE)
    connection.call("change its description", deadline, domain.setMetadata, *words)


def mounted_disks(
    connection: Connection, deadline: Deadline, domain: Any
) -> dict[str, str]:
    """Return a mount point for each disk that has one (virDomainGetFSInfo).

    Raises Refused without an agent in the guest.
    """
    mounts = connection.call("list its file systems", deadline, domain.fsInfo)
    return {disk: folder for folder, _, _, disks in mounts for disk in disks}


def processor_shares(
    connection: Connection, deadline: Deadline, domain: Any
) -> tuple[int, int, int] | None:
    """Return the shares, quota and period of a guest's processors.

    None if it has no control group for them. Source: virDomainGetSchedulerParameters.
    """
    what = "read the limits of the processors"
    ask = domain.schedulerParametersFlags
    try:
        found = connection.call(what, deadline, ask, LIVE)
    except Refused:
        return None
    names = ("cpu_shares", "vcpu_quota", "vcpu_period")
    shares, quota, period = (int(found.get(name, 0)) for name in names)
    return shares, quota, period


def limit_processors(
    connection: Connection,
    deadline: Deadline,
    domain: Any,
    shares: int,
    quota_us: int,
    period_us: int,
) -> None:
    """Limit each processor; a quota of -1 is no limit.

    Source: virDomainSetSchedulerParametersFlags.
    """
    limits = {
        "cpu_shares": shares,
        "vcpu_period": period_us,
        "vcpu_quota": quota_us,
    }
    change = domain.setSchedulerParametersFlags
    connection.call("limit the processors", deadline, change, limits, LIVE)


def limit_disk(
    connection: Connection,
    deadline: Deadline,
    domain: Any,
    disk: str,
    limits: Mapping[str, int],
) -> None:
    """Limit a disk; 0 is no limit (virDomainSetBlockIoTune)."""
    what = f"limit {disk}"
    connection.call(what, deadline, domain.setBlockIoTune, disk, limits, LIVE)


def limit_card(
    connection: Connection,
    deadline: Deadline,
    domain: Any,
    mac: str,
    limits: Mapping[str, int],
) -> None:
    """Limit a network card; 0 is no limit (virDomainSetInterfaceParameters)."""
    what = f"limit {mac}"
    connection.call(what, deadline, domain.setInterfaceParameters, mac, limits, LIVE)


def memory_report(
    connection: Connection, deadline: Deadline, domain: Any, period_s: int
) -> MemoryReport:
    """Ask the balloon's driver in the guest for a new report on its memory.

    ``period_s`` is the guest's own <stats period>, which is restored. Without a period
    libvirt returns the one report that the driver sent when it was loaded, and after a
    migration with a new time. So only a report that arrives during this call counts.
    Source: virDomainMemoryStats; QEMU's virtio-balloon.c.
    """

    def read() -> Mapping[str, int]:
        what = "read the guest's use of memory"
        return dict(connection.call(what, deadline, domain.memoryStats))

    def ask_every(seconds: int) -> None:
        what = "ask the guest for its use of memory"
        connection.call(what, deadline, domain.setMemoryStatsPeriod, seconds, LIVE)

    old = read().get("last_update")
    if not old:  # it has no driver
        return MemoryReport()
    ask_every(1)
    try:
        patience = deadline.part(REPORTS_S)
        while (new := read()).get("last_update", old) == old:
            if patience.expired():
                return MemoryReport()
            patience.sleep(POLL_S)
        return MemoryReport(new.get("available", -1), new.get("usable", -1))
    finally:
        ask_every(period_s)


def disk_sizes(
    connection: Connection, deadline: Deadline, domain: Any, disk: str
) -> tuple[int, int]:
    """Return what the guest sees of a disk, and what its storage has, in bytes.

    Source: virDomainGetBlockInfo, capacity and physical.
    """
    what = f"read the size of {disk}"
    capacity, _, physical = connection.call(what, deadline, domain.blockInfo, disk, 0)
    return int(capacity), int(physical)


def set_disk(
    connection: Connection, deadline: Deadline, domain: Any, disk: str, size_bytes: int
) -> None:
    """Give a disk another size; a smaller one destroys data (virDomainBlockResize)."""
    flag = libvirt.VIR_DOMAIN_BLOCK_RESIZE_BYTES
    what = f"resize {disk}"
    connection.call(what, deadline, domain.blockResize, disk, size_bytes, flag)
