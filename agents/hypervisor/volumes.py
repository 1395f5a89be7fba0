"""Where the volumes of libvirt's storage pools are on this node.

Called by backups, restores and snapshots. No pool is started or refreshed. Source:
virDomainStorageSourceTranslateSourcePool in libvirt's domain_conf.c.
"""

from __future__ import annotations

import os
from typing import Any, NamedTuple
from xml.etree import ElementTree

import libvirt

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.errors import Absent
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

_BY_NAME = {"dir": False, "fs": False, "netfs": False, "logical": True}
"""Pools with their volumes by name in one folder, and whether these are devices."""


class Place(NamedTuple):
    """The file or block device of a volume."""

    path: str
    is_device: bool


def place(
    connection: Connection, deadline: Deadline, pool: str, volume: str
) -> Place | None:
    """Return where a volume is; None if it has no path on this node.

    A file has its path also if it is gone, or if this node has not listed it yet.
    Raises Unreachable.
    """

    def ask(function: Any, *args: Any) -> Any:
        return connection.call(f"find {pool}/{volume}", deadline, function, *args)

    try:
        handle = ask(connection.handle.storagePoolLookupByName, pool)
        described = ElementTree.fromstring(ask(handle.XMLDesc))  # noqa: S314
        kind = str(described.get("type"))
        folder = described.findtext("target/path")
        if kind != "dir" and not ask(handle.isActive):
            return None  # its folder is not mounted
        if kind in _BY_NAME and folder and "/" not in volume:
            return Place(os.path.join(folder, volume), _BY_NAME[kind])
        listed = ask(handle.storageVolLookupByName, volume)
        path = str(ask(listed.path))
        form = ask(listed.info)[0]
    except (Absent, Refused):
        return None
    is_device = form == libvirt.VIR_STORAGE_VOL_BLOCK
    is_local = is_device or form == libvirt.VIR_STORAGE_VOL_FILE
    return Place(path, is_device) if is_local and path.startswith("/") else None
