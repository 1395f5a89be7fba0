"""All checks of the doctor, in the order in which they are shown.

A new check is a function in the module of its topic; docs/reference/doctor.md has its
row.
"""

from __future__ import annotations

from vmha.heartbeat.doctor.check import Check
from vmha.heartbeat.doctor.checks import (
    alerts,
    backups,
    ceph,
    cluster,
    cluster_file,
    corosync,
    fence_devices,
    fencing,
    guest_clusters,
    guest_nodes,
    guests,
    hard_rules,
    health,
    hosts,
    locks,
    lockstep,
    mirrors,
    operations,
    outlook,
    placement,
    recovery,
    remote_hosts,
    replicas,
    shutdown,
    throttle,
    watchdog,
)

_TOPICS = {
    "Fencing": (fence_devices, fencing, watchdog),
    "Cluster": (
        shutdown,
        cluster,
        throttle,
        corosync,
        alerts,
        cluster_file,
        remote_hosts,
    ),
    "Placement": (placement, hard_rules),
    "Health of nodes": (health,),
    "Guests": (
        guests,
        operations,
        locks,
        hosts,
        ceph,
        guest_nodes,
        mirrors,
        guest_clusters,
        lockstep,
    ),
    "Recovery": (recovery,),
    "Early warnings": (outlook,),
    "Backups": (backups, replicas),
}
_PAGES = {
    alerts: "how-to/alerts.md",
    backups: "how-to/backup.md",
    ceph: "how-to/ceph.md",
    cluster_file: "explanation/configuration.md",
    corosync: "explanation/failover.md#detection",
    fence_devices: "explanation/fencing.md",
    fencing: "explanation/fencing.md",
    guest_clusters: "how-to/guest-clusters.md",
    guest_nodes: "how-to/guest-nodes.md",
    hard_rules: "reference/cluster-file.md",
    health: "explanation/placement.md#node-health",
    locks: "how-to/nfs.md",
    lockstep: "explanation/lockstep.md",
    mirrors: "reference/mirrors.md",
    placement: "how-to/planning.md",
    recovery: "explanation/recovery.md",
    remote_hosts: "explanation/many-hosts.md",
    replicas: "how-to/second-site.md",
    shutdown: "how-to/shutdown.md",
    throttle: "explanation/failover.md#many-guests-at-once",
    watchdog: "how-to/watchdog.md",
}
GROUPS = {
    title: tuple(
        one for module in modules for one in vars(module).values() if type(one) is Check
    )
    for title, modules in _TOPICS.items()
}


def manual(check: Check) -> str:
    """Return the page of the manual for a check's topic."""
    for module, page in _PAGES.items():
        if check in vars(module).values():
            return page
    return "reference/doctor.md#all-checks"


def checks() -> tuple[Check, ...]:
    """Return all checks in their order."""
    return tuple(check for group in GROUPS.values() for check in group)
