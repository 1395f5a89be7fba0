"""The table of libvirt's drivers and what each of them supports.

Used by start, stop, migration and validation. Sources: libvirt's "API support matrix"
(hvsupport), and the function tables and flag checks in the named source files. The
tests also check the rows of qemu, lxc and test with the real driver, and compare
docs/reference/hypervisors.md with this table. Only ``can_migrate_live`` uses a
connection. A monitor loads this module, so it must not import more.
"""

from __future__ import annotations

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.errors import Unsupported
from vmha.agents.protocol.deadline import Deadline

QEMU_PROCESS = "qemu-system-*, by UUID"
LXC_PROCESS = "libvirt_lxc, by name and libvirt's record of it"


class Driver:
    """One of libvirt's drivers.

    ``can`` lists what it supports, in the terms of ABILITIES. ``shutdown`` are the
    supported methods of virDomainShutdownFlags, in no order; ``asked_by`` are the
    default ones in their order ("" is the driver's own choice). ``undefine`` are the
    kinds of state for which virDomainUndefineFlags has a flag. ``process`` describes
    the guest's process on this node; if it is "", there is none, and only libvirt's
    answer proves a stop. ``sources`` are paths in libvirt's source tree.
    """

    __slots__ = (
        "asked_by",
        "can",
        "note",
        "process",
        "shutdown",
        "sources",
        "undefine",
    )

    def __init__(
        self,
        can: tuple[str, ...],
        sources: tuple[str, ...],
        shutdown: tuple[str, ...] = (),
        asked_by: tuple[str, ...] = ("",),
        undefine: tuple[str, ...] = (),
        process: str = "",
        note: str = "",
    ) -> None:
        self.can = can
        self.sources = sources
        self.shutdown = shutdown
        self.asked_by = asked_by
        self.undefine = undefine
        self.process = process
        self.note = note


# Each with its libvirt API.
ABILITIES = {
    "live migration": "virDomainMigrate3, and <live/> in the capabilities",
    "transient": "virDomainCreateXML: a guest that libvirt forgets when it stops",
    "fresh boot": "virDomainCreateWithFlags with VIR_DOMAIN_START_FORCE_BOOT",
    "pause": "virDomainSuspend and virDomainResume",
    "save": "virDomainSaveFlags and virDomainRestoreFlags",
    "managed save": "virDomainManagedSave",
    "job": "virDomainGetJobStats",
    "job abort": "virDomainAbortJob",
    "disk errors": "virDomainGetDiskErrors",
    "guest agent": "virDomainQemuAgentCommand",
    "autostart": "virDomainGetAutostart",
    "events": "virConnectDomainEventRegisterAny",
}

DRIVERS = {
    "qemu": Driver(
        can=tuple(ABILITIES),
        sources=("src/qemu/qemu_driver.c",),
        # Its own choice: the guest agent if there is one; if that fails, ACPI.
        shutdown=("acpi", "agent"),
        undefine=("managed save", "nvram", "tpm", "snapshots", "checkpoints"),
        process=QEMU_PROCESS,
    ),
    "lxc": Driver(
        can=("transient", "pause", "autostart", "events"),
        sources=("src/lxc/lxc_driver.c", "src/lxc/lxc_controller.c"),
        shutdown=("initctl", "signal"),
        asked_by=("signal", "initctl"),
        process=LXC_PROCESS,
        note="A container ends with its first process. Its controller is outside the "
        "container, so both processes are checked. The driver's own shutdown method "
        "writes to a FIFO, initctl, and reports success even if there is none. So a "
        "container gets SIGTERM first.",
    ),
    "test": Driver(
        can=(
            "transient",
            "pause",
            "save",
            "managed save",
            "autostart",
            "events",
        ),
        sources=("src/test/test_driver.c",),
        note="libvirt's mock driver: no guest is executed. virDomainGetDiskErrors is "
        "not used, because it returns an invented error. With test:///default each "
        "process has its own hypervisor; through libvirtd (test+unix) it persists.",
    ),
    "xen": Driver(
        can=(
            "live migration",
            "transient",
            "pause",
            "save",
            "managed save",
            "job",
            "autostart",
            "events",
        ),
        sources=("src/libxl/libxl_driver.c",),
        shutdown=("paravirt", "acpi"),
        undefine=("managed save",),
        note="A migration under way cannot be aborted. A paravirtual guest has no "
        "process in the control domain.",
    ),
    "openvz": Driver(
        can=("transient", "pause", "autostart"),
        sources=("src/openvz/openvz_driver.c",),
        note="libvirt can call vzmigrate, but does not announce live migration, so "
        "vmha stops and starts.",
    ),
    "vbox": Driver(
        can=("transient", "pause"),
        sources=("src/vbox/vbox_common.c",),
        note="virDomainCreateXML defines the guest permanently. The guests belong to "
        "one user.",
    ),
    "esx": Driver(
        can=("pause", "autostart"),
        sources=("src/esx/esx_driver.c",),
        note="The guests live on another machine. Only guests defined there "
        "(parameter domain) can be started. vMotion needs a vpx connection and does "
        "not involve the nodes of this cluster.",
    ),
    "vpx": Driver(
        can=("pause", "autostart"),
        sources=("src/esx/esx_driver.c",),
        note="As esx, through a vCenter.",
    ),
    "gsx": Driver(
        can=("pause", "autostart"),
        sources=("src/esx/esx_driver.c",),
        note="As esx; VMware Server 2.",
    ),
    "ch": Driver(
        can=("transient", "pause"),
        sources=("src/ch/ch_driver.c",),
        note="Cloud Hypervisor. Newer libvirt (10 and 11) has save and migration, "
        "which vmha does not use yet.",
    ),
}


def driver_of(name: str) -> Driver:
    """Return a driver's row; an unknown driver supports nothing."""
    return DRIVERS.get(name) or Driver((), ())


def supports(name: str, ability: str) -> bool:
    """Return whether a driver supports one of ABILITIES."""
    return ability in driver_of(name).can


def shutdown_methods(name: str) -> tuple[str, ...]:
    """Return the shutdown methods of a driver; all accept "" as well."""
    return driver_of(name).shutdown


def fitting_methods(name: str, wanted: list[str]) -> tuple[list[str], list[str]]:
    """Divide the configured shutdown methods into supported and unsupported ones.

    If none is configured or supported, ``asked_by`` is used. For an unknown driver all
    methods are tried.
    """
    if name not in DRIVERS:
        return wanted, []
    has = shutdown_methods(name)
    kept = [method for method in wanted if method in has]
    missing = [method for method in wanted if method and method not in has]
    return kept or list(driver_of(name).asked_by), missing


def has_process(name: str) -> bool:
    """Return whether guests of this driver have a process on this node."""
    return bool(driver_of(name).process)


def why_not_live(name: str) -> str:
    """Return the message for a driver that cannot migrate live, "" for one that can.

    Without allow-migrate, and after a failed migrate_to, Pacemaker stops the guest here
    and starts it on the other node.
    """
    if supports(name, "live migration"):
        return ""
    return (
        f"libvirt's {name or 'unknown'} driver cannot migrate a running guest; remove "
        "allow-migrate from the resource, and Pacemaker moves it by stop and start"
    )


def can_migrate_live(connection: Connection, deadline: Deadline) -> bool:
    """Return whether the hypervisor of a connection can migrate running guests.

    If the driver supports migration, this checks ``<migration_features><live/>`` in the
    hypervisor's capabilities (virConnectGetCapabilities). Raises Unreachable if libvirt
    does not answer.
    """
    from vmha.agents.domainxml import host
    from vmha.agents.hypervisor import uri

    if not supports(uri.driver(connection.uri), "live migration"):
        return False
    asking = connection.handle.getCapabilities
    try:
        text = connection.call("read the hypervisor's capabilities", deadline, asking)
    except Unsupported:
        return False
    return host.announces_live_migration(str(text))
