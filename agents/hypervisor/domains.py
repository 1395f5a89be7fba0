"""Domains: look up, state, start, shut down, destroy.

Called by the agent's observation and start. A domain belongs to the resource if its
UUID matches. One that only has the same name is reported as a stranger and never
changed.
"""

from __future__ import annotations

from typing import Any

import libvirt

from vmha.agents.hypervisor import reasons, uri
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.errors import Absent, Unsupported
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

SHUTDOWN_METHODS = {
    "acpi": libvirt.VIR_DOMAIN_SHUTDOWN_ACPI_POWER_BTN,
    "agent": libvirt.VIR_DOMAIN_SHUTDOWN_GUEST_AGENT,
    "initctl": libvirt.VIR_DOMAIN_SHUTDOWN_INITCTL,
    "signal": libvirt.VIR_DOMAIN_SHUTDOWN_SIGNAL,
    "paravirt": libvirt.VIR_DOMAIN_SHUTDOWN_PARAVIRT,
}

DOMAIN_0 = "00000000-0000-0000-0000-000000000000"  # libxl_driver.c, libxlAddDom0
LEAST_SHARES = 10  # of cpu_shares; others have 100 (cgroup v2) or 1024


class Sight:
    """What libvirt reports about a guest.

    ``domain`` is libvirt's handle, None if libvirt does not know the guest.
    ``stranger`` is an active domain that has either the guest's name or its UUID, but
    not both.
    """

    __slots__ = ("domain", "name", "reason", "state", "stranger", "uuid")

    def __init__(
        self,
        state: State,
        reason: str = "",
        domain: Any = None,
        name: str = "",
        uuid: str = "",
        stranger: Sight | None = None,
    ) -> None:
        self.state = state
        self.reason = reason
        self.domain = domain
        self.name = name
        self.uuid = uuid
        self.stranger = stranger

    @property
    def label(self) -> str:
        """Return name and UUID for a message about strangers."""
        return f"guest {self.name} with UUID {self.uuid}"


def look(connection: Connection, deadline: Deadline, name: str, uuid: str) -> Sight:
    """Look up a guest by UUID if it is known, else by name.

    If both are known, both must match: if only one does, the domain is another guest,
    for example a copy of the definition. Raises Unreachable, Refused or
    PermissionRefused if libvirt does not report the state.
    """
    handle = connection.handle
    domain = None
    if uuid:
        domain = _found(connection, deadline, handle.lookupByUUIDString, uuid)
        if domain is not None and name and domain.name() != name:
            return _stranger(connection, deadline, domain)
    if domain is None and name:
        domain = _found(connection, deadline, handle.lookupByName, name)
        if domain is not None and uuid:
            return _stranger(connection, deadline, domain)
    if domain is None:
        return Sight(State.ABSENT)
    return _sight(connection, deadline, domain)


def active_uuids(connection: Connection, deadline: Deadline) -> set[str]:
    """Return the UUIDs of all active guests; Xen's Domain-0 is none."""
    flag = libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE
    listing = connection.handle.listAllDomains
    domains = connection.call("list the active guests", deadline, listing, flag)
    return {str(domain.UUIDString()) for domain in domains} - {DOMAIN_0}


def arrivals(connection: Connection, deadline: Deadline) -> list[Sight]:
    """Return the active domains that arrived by migration and did not change since.

    libvirt has the migration as the reason for their state. It has none for a domain
    that arrived paused, so all paused domains are included.
    """
    flag = libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE
    listing = connection.handle.listAllDomains
    domains = connection.call("list the active guests", deadline, listing, flag)
    migrated = (libvirt.VIR_DOMAIN_RUNNING, libvirt.VIR_DOMAIN_RUNNING_MIGRATED)
    found = []
    for domain in domains:
        try:
            number, why = connection.call("read the state", deadline, domain.state)
        except Absent:
            continue
        if (number, why) == migrated or number == libvirt.VIR_DOMAIN_PAUSED:
            found.append(_sight(connection, deadline, domain))
    return found


def running_definition(connection: Connection, deadline: Deadline, domain: Any) -> str:
    """Return the XML of the running guest."""
    what = "read the running guest's definition"
    return str(connection.call(what, deadline, domain.XMLDesc, 0))


def create_from_xml(connection: Connection, deadline: Deadline, xml: str) -> None:
    """Start a transient guest from its definition.

    Raises Unsupported, before any call, if the driver has no transient guests.
    """
    from vmha.agents.hypervisor.capabilities import supports

    driver = uri.driver(connection.uri)
    if not supports(driver, "transient"):
        raise Unsupported(
            f"libvirt's {driver} driver cannot start a guest from a file: define it in "
            "the hypervisor and use the parameter domain instead of config"
        )
    create = connection.handle.createXML
    connection.call("start the guest", deadline, create, xml, 0)


def create_for_connection(connection: Connection, deadline: Deadline, xml: str) -> Any:
    """Create a transient guest that libvirt destroys when this connection ends.

    So it does not outlive the process that needs it, however that ends. It is paused:
    ``resume`` has it begin.
    """
    create = connection.handle.createXML
    flags = libvirt.VIR_DOMAIN_START_AUTODESTROY
    flags |= libvirt.VIR_DOMAIN_START_PAUSED
    return connection.call("start the guest", deadline, create, xml, flags)


def lower_priority(connection: Connection, deadline: Deadline, domain: Any) -> None:
    """Leave the processors to other guests, where control groups can do that."""
    change = domain.setSchedulerParameters
    try:
        what = "lower the guest's priority"
        connection.call(what, deadline, change, {"cpu_shares": LEAST_SHARES})
    except Refused:
        return


def create_defined(connection: Connection, deadline: Deadline, domain: Any) -> None:
    """Start a persistent guest, never from a saved memory image.

    If the guest has run on another node since the image was saved, its disks are newer
    than the image, and a resume would destroy its file systems. Raises Refused if there
    is an image and the driver cannot ignore it.
    """
    from vmha.agents.hypervisor.capabilities import supports

    driver = uri.driver(connection.uri)
    flags = 0
    if supports(driver, "fresh boot"):
        flags = libvirt.VIR_DOMAIN_START_FORCE_BOOT
    elif supports(driver, "managed save"):
        asking = domain.hasManagedSaveImage
        if connection.call("look for a saved memory image", deadline, asking):
            raise Refused(
                "the guest has a saved memory image here, which may be older than its "
                "disks; remove it with virsh managedsave-remove"
            )
    connection.call("start the guest", deadline, domain.createWithFlags, flags)


def create_changed(
    connection: Connection, deadline: Deadline, domain: Any, xml: str
) -> None:
    """Boot a persistent guest of QEMU from ``xml``; libvirt keeps its own definition.

    A saved memory image is discarded, as by ``create_defined``.
    """
    what = "discard a saved memory image"
    if connection.call(what, deadline, domain.hasManagedSaveImage):
        connection.call(what, deadline, domain.managedSaveRemove)
    create_from_xml(connection, deadline, xml)


def shut_down(
    connection: Connection, deadline: Deadline, domain: Any, method: str
) -> None:
    """Shut the guest down by a method of SHUTDOWN_METHODS; "" is libvirt's choice."""
    flag = SHUTDOWN_METHODS.get(method, libvirt.VIR_DOMAIN_SHUTDOWN_DEFAULT)
    what = f"ask the guest to shut down ({method or 'default'})"
    connection.call(what, deadline, domain.shutdownFlags, flag)


def resume(connection: Connection, deadline: Deadline, domain: Any) -> None:
    """Resume a paused guest."""
    connection.call("resume the guest", deadline, domain.resume)


def destroy(connection: Connection, deadline: Deadline, domain: Any) -> None:
    """Power the guest off at once; it is no error if it has already ended."""
    try:
        connection.call("destroy the guest", deadline, domain.destroy)
    except Absent:
        return
    except Refused as refusal:
        if _is_inactive(refusal):
            return
        raise


def _is_inactive(refusal: Refused) -> bool:
    """Return whether libvirt refused because the domain is not running."""
    cause = refusal.__cause__
    code = cause.get_error_code() if isinstance(cause, libvirt.libvirtError) else None
    return bool(code == libvirt.VIR_ERR_OPERATION_INVALID)


def _found(
    connection: Connection, deadline: Deadline, lookup: Any, key: str
) -> Any | None:
    try:
        return connection.call(f"look up guest {key}", deadline, lookup, key)
    except Absent:
        return None


def _stranger(connection: Connection, deadline: Deadline, domain: Any) -> Sight:
    """Return ABSENT, with the domain that has only our name or only our UUID."""
    sight = _sight(connection, deadline, domain)
    return Sight(State.ABSENT, stranger=sight if sight.state.is_active else None)


def _sight(connection: Connection, deadline: Deadline, domain: Any) -> Sight:
    try:
        number, why = connection.call("read the state", deadline, domain.state)
    except Absent:
        return Sight(State.ABSENT)
    state = reasons.state_of(number, why)
    reason = reasons.explanation(number, why)
    if state is State.IO_ERROR:
        state, reason = _io_error(connection, deadline, domain)
    return Sight(state, reason, domain, str(domain.name()), str(domain.UUIDString()))


def _io_error(
    connection: Connection, deadline: Deadline, domain: Any
) -> tuple[State, str]:
    """Return NO_SPACE if all failed disks are full, else IO_ERROR."""
    try:
        errors = disk_errors(connection, deadline, domain)
    except AgentError:
        return State.IO_ERROR, ""
    full = bool(errors) and all(is_full for is_full in errors.values())
    state = State.NO_SPACE if full else State.IO_ERROR
    return state, f"({', '.join(sorted(errors))})" if errors else ""


def disk_errors(
    connection: Connection, deadline: Deadline, domain: Any
) -> dict[str, bool]:
    """Return the disks with an error, and whether it was a lack of space.

    Source: virDomainGetDiskErrors. libvirt keeps an error only for disks whose error
    policy pauses the guest, until the guest is resumed.
    """
    found = connection.call("read its disk errors", deadline, domain.diskErrors, 0)
    full = libvirt.VIR_DOMAIN_DISK_ERROR_NO_SPACE
    return {str(disk): error == full for disk, error in found.items() if error}
