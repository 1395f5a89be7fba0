"""Whether libvirt on this node has what a guest needs.

Called by NodeCapacity for guests that do not run here. Each function returns what is
missing, "" if nothing is, and raises if libvirt does not answer. Nothing is started,
defined or changed.
"""

from __future__ import annotations

from typing import Any

import libvirt

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.errors import Absent
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

# Errors of virConnectGetDomainCapabilities for an unsupported machine.
_NO_SUCH_MACHINE = (
    libvirt.VIR_ERR_INVALID_ARG,
    libvirt.VIR_ERR_CONFIG_UNSUPPORTED,
)
# A secret's type in a guest's definition, and its type of usage in libvirt.
_USAGES = {
    "ceph": libvirt.VIR_SECRET_USAGE_TYPE_CEPH,
    "iscsi": libvirt.VIR_SECRET_USAGE_TYPE_ISCSI,
    "passphrase": libvirt.VIR_SECRET_USAGE_TYPE_VOLUME,
}


def missing_network(
    connection: Connection, deadline: Deadline, names: list[str], must_run: bool
) -> str:
    """Check virtual networks; with ``must_run`` they must be active."""
    lookup = connection.handle.networkLookupByName
    for name in names:
        problem = _unusable(connection, deadline, lookup, name, must_run)
        if problem:
            return f"network {name} {problem}"
    return ""


def missing_pool(
    connection: Connection, deadline: Deadline, names: list[str], must_run: bool
) -> str:
    """Check storage pools; with ``must_run`` they must be active."""
    lookup = connection.handle.storagePoolLookupByName
    for name in names:
        problem = _unusable(connection, deadline, lookup, name, must_run)
        if problem:
            return f"storage pool {name} {problem}"
    return ""


def missing_volume(
    connection: Connection, deadline: Deadline, volumes: list[tuple[str, str]]
) -> str:
    """Check volumes in active pools; libvirt cannot list those of inactive ones."""
    for name, volume in volumes:
        what = f"look for volume {volume}"
        try:
            lookup = connection.handle.storagePoolLookupByName
            pool = connection.call(what, deadline, lookup, name)
            if connection.call(what, deadline, pool.isActive):
                connection.call(what, deadline, pool.storageVolLookupByName, volume)
        except Absent:
            continue
        except Refused as refusal:
            if _code(refusal) == libvirt.VIR_ERR_NO_STORAGE_VOL:
                return f"storage pool {name} has no volume {volume}"
            raise
    return ""


def missing_secret(
    connection: Connection, deadline: Deadline, secrets: list[tuple[str, str]]
) -> str:
    """Check that secrets are defined (``Needs.secrets``); never reads their values."""
    for kind, name in secrets:
        what = f"look for secret {name}"
        handle = connection.handle
        try:
            if kind == "uuid":
                connection.call(what, deadline, handle.secretLookupByUUIDString, name)
            elif kind in _USAGES:
                lookup = handle.secretLookupByUsage
                connection.call(what, deadline, lookup, _USAGES[kind], name)
        except Refused as refusal:
            if _code(refusal) == libvirt.VIR_ERR_NO_SECRET:
                return f"secret {name} is not defined"
            raise
    return ""


def impossible_machine(
    connection: Connection, deadline: Deadline, machine: tuple[str, str, str, str]
) -> str:
    """Check whether the emulator supports architecture, machine and virtualization.

    Returns "" if the driver does not support this check.
    """
    words = [text or None for text in machine]
    what = "ask for the machine type"
    ask = connection.handle.getDomainCapabilities
    try:
        connection.call(what, deadline, ask, *words, 0)
    except Refused as refusal:
        if _code(refusal) in _NO_SUCH_MACHINE:
            return str(refusal)
    return ""


def other_of_that_name(
    connection: Connection, deadline: Deadline, name: str, uuid: str
) -> str:
    """Return the UUID of another guest that is defined with the guest's name."""
    if not (name and uuid):
        return ""
    lookup = connection.handle.lookupByName
    try:
        domain = connection.call(f"look up guest {name}", deadline, lookup, name)
    except Absent:
        return ""
    found = str(domain.UUIDString())
    return "" if found == uuid else found


def is_autostarted(connection: Connection, deadline: Deadline, domain: Any) -> bool:
    """Return whether libvirt would start a defined guest when the node boots."""
    try:
        what = "read the autostart flag"
        return bool(connection.call(what, deadline, domain.autostart))
    except Refused:  # the hypervisor has no autostart
        return False


def definition(connection: Connection, deadline: Deadline, domain: Any) -> str:
    """Return the definition from which the guest would be started."""
    flag = libvirt.VIR_DOMAIN_XML_INACTIVE
    what = "read the guest's definition"
    return str(connection.call(what, deadline, domain.XMLDesc, flag))


def _unusable(
    connection: Connection, deadline: Deadline, lookup: Any, name: str, must_run: bool
) -> str:
    try:
        found = connection.call(f"look for {name}", deadline, lookup, name)
        is_active = connection.call(f"look at {name}", deadline, found.isActive)
    except Absent:
        return "is not defined"
    return "is not active" if must_run and not is_active else ""


def _code(refusal: Refused) -> int | None:
    cause = refusal.__cause__
    return cause.get_error_code() if isinstance(cause, libvirt.libvirtError) else None
