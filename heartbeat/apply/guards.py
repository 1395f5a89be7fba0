"""The StorageGuards that guests get although nobody has named their storage.

Called by ``proposal``, and for a single new guest. A guest's storage is the file system
of its definition, and those that it starts after. It counts only if its type shows that
the nodes share it. This reads the node's table of mounts, and touches no storage.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from vmha.agents.cib import Configuration as Cib
from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.heartbeat.cluster.shares import unescaped
from vmha.heartbeat.render import health, recovery, rendering
from vmha.heartbeat.render.configuration import Configuration
from vmha.heartbeat.render.model import ClusterFile, Guest

MOUNTS = "/proc/self/mounts"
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
    guarded = health.guarded(cib)
    clones = needed(cib, file.guests)
    newcomers = [guest for guest in file.guests if guest.name not in cib.primitives]
    allowed = {*clones} if completes else {*needed(cib, newcomers), *guarded}
    implied = (clones.keys() & allowed) - {*file.storage} - health.of_others(cib)
    wanted = rendering.configuration(replace(file, storage=(*file.storage, *implied)))
    resources, constraints = [], {*wanted.constraints}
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


def needed(cib: Cib, guests: Iterable[Guest]) -> dict[str, str]:
    """Return the mount points to watch for guests, each with its clone or ""."""
    mounts = _mounts(cib)
    used: set[str] = set()
    for guest in guests:
        # A guard runs on all nodes, and the storage of a host group may not be there.
        is_exempt = guest.mirror or guest.lockstep or guest.host_group
        if is_exempt or guest.recovery == recovery.MANUAL:
            continue
        used.update(path for path in mounts if mounts[path].clone in guest.after)
        above = [path for path in mounts if (guest.config or "").startswith(f"{path}/")]
        if above:
            used.add(max(above, key=len))
    used.discard(TPM_FOLDER)
    return {path: mounts[path].clone for path in sorted(used) if mounts[path].is_shared}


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
