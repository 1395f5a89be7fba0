"""The StorageGuards that guests get although nobody has named their storage.

Called by ``proposal``, and for a single new guest. A guest's storage is the file system
of its definition, and those that it starts after. It counts only if its type shows that
the nodes share it, and if the guest writes a disk there. A guard takes a read-only
share, such as a library of ISOs, for failed storage, and its guests would not start.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import NamedTuple

from vmha.agents.cib import Configuration as Cib
from vmha.agents.domainxml import devices, document
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.cluster.shares import unescaped
from vmha.heartbeat.render import health, recovery, rendering
from vmha.heartbeat.render.configuration import Configuration
from vmha.heartbeat.render.model import ClusterFile, GuestEntry

MOUNTS = "/proc/self/mounts"
READS_S = 15.0
SHARED = (
    *("nfs", "nfs4", "cifs", "smb3", "gfs2", "ocfs2"),
    *("ceph", "fuse.ceph-fuse", "glusterfs", "fuse.glusterfs"),
)


class Mount(NamedTuple):
    """Whether all nodes share a file system, and the clone that mounts it, or ""."""

    is_shared: bool
    clone: str = ""


def rendered(cib: Cib, file: ClusterFile, completes: bool) -> Configuration:
    """Return the configuration of a file, with the guards that its guests imply.

    Unless it ``completes`` the existing guests, only a new one gets a new guard.
    """
    clones = needed(cib, file.guests, completes)
    implied = clones.keys() - {*file.storage} - health.of_others(cib)
    wanted = rendering.configuration(replace(file, storage=(*file.storage, *implied)))
    resources = []
    constraints = {*wanted.constraints}
    for resource in wanted.resources:
        folder = resource.parameters.get(health.DIRECTORY, "")
        if resource.agent != health.GUARD or folder not in implied:
            resources.append(resource)
            continue
        meta = {**resource.meta, health.IMPLIED: "true"}
        resources.append(replace(resource, meta=meta))
        if clones[folder]:
            constraints.update(health.orders([resource], [clones[folder]]))
    if not implied:
        return wanted
    return replace(
        wanted, resources=tuple(resources), constraints=rendering.unique(constraints)
    )


def needed(
    cib: Cib, guests: Iterable[GuestEntry], completes: bool = False
) -> dict[str, str]:
    """Return the mount points to watch for guests, each with its clone or ""."""
    mounts = _mounts(cib)
    shared = {path for path in mounts if mounts[path].is_shared} - {"/"}
    kept = health.implied(cib)
    deadline = Deadline(READS_S)
    used: set[str] = set()
    for guest in guests:
        # A guard runs on all nodes, and the storage of a host group may not be there.
        is_exempt = guest.mirror or guest.lockstep or guest.host_group
        if is_exempt or guest.recovery == recovery.MANUAL:
            continue
        candidates = {path for path in shared if mounts[path].clone in guest.after}
        candidates |= _around([guest.config or ""], mounts) & shared
        used |= candidates & kept
        if candidates - used and (completes or guest.name not in cib.primitives):
            used |= candidates & _around(_written(cib, guest, deadline), mounts)
    return {path: mounts[path].clone for path in sorted(used)}


def _written(cib: Cib, guest: GuestEntry, deadline: Deadline) -> list[str]:
    """Return the files that show where a guest writes, as far as that is known."""
    if not guest.config or deadline.expired():
        return []
    try:
        xml = document.parse(read_text(guest.config, deadline), guest.config)
    except AgentError:  # vmha create plans before it writes disks and definition there
        return [] if guest.name in cib.primitives else [guest.config]
    return [disk.path for disk in devices.disks(xml) if disk.is_written]


def _around(files: Iterable[str], mounts: Collection[str]) -> set[str]:
    """Return the innermost mount point of each file."""
    return {
        max((p for p in mounts if file.startswith(f"{p}/")), key=len, default="/")
        for file in files
    }


def _mounts(cib: Cib) -> dict[str, Mount]:
    """Return all known mounts. A guard stays although this node lacks its mount now."""
    mounts = dict.fromkeys(health.implied(cib), Mount(True)) | _local()
    located = {rule.get("rsc") for rule in cib.root.iter("rsc_location")}
    for name in cib.of_agents(("Filesystem",)):
        given = cib.parameters(name) or {}
        clones = [str(e.get("id")) for e in cib.outer(name) if e.tag == "clone"]
        folder = os.path.normpath(given.get("directory", ""))
        is_everywhere = bool(clones) and located.isdisjoint((name, *clones))
        is_shared = is_everywhere and given.get("fstype") in SHARED
        if "ro" in given.get("options", "").split(","):
            is_shared = False
        mounts[folder] = Mount(is_shared or folder in health.implied(cib), *clones[:1])
    return mounts


def _local() -> dict[str, Mount]:
    try:
        with open(MOUNTS, encoding="utf-8", errors="replace") as file:
            rows = [line.split(" ") for line in file]
    except OSError:  # no /proc: vmha check names the guard that is then missing
        return {}
    return {
        unescaped(folder): Mount(kind in SHARED)
        for _, folder, kind, *_ in rows
        if kind != "autofs"
    }
