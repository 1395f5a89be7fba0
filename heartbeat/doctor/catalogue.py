"""All checks of the doctor, in the order in which they are shown.

A new check is a function in the module of its topic; docs/doctor.md has its row.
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
GROUPS = {
    title: tuple(
        one for module in modules for one in vars(module).values() if type(one) is Check
    )
    for title, modules in _TOPICS.items()
}


def checks() -> tuple[Check, ...]:
    """Return all checks in their order."""
    return tuple(check for group in GROUPS.values() for check in group)
