"""The faults in the locks of shared storage that the doctor finds (see ``faults``)."""

from __future__ import annotations

from lab.clusters.mountstats import nfs
from lab.clusters.patient import NODES

from vmha.heartbeat.cluster import shares


def on(mount, start=""):
    """Return what puts web1 on this mount, and gives its start this timeout."""

    def cause(ill):
        told = [one._asdict() for one in shares.read(mount).values()]
        for node in NODES:
            ill.tell(node, "guests", "guests", "web1", "shares", value=told)
        if start:
            ill.timeout("web1", "start", start)

    return cause


LOCKS = {
    "lock-wait": [(on(nfs()), "for 90 s"), (on(nfs(version="3")), "has booted")],
    "start-timeout": [(on(nfs(), "90s"), "at least 2 min")],
    "locks-local": [(on(nfs(version="3", local_lock="all")), "second copy")],
}
