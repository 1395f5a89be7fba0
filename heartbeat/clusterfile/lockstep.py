"""What a file must not say of a guest in lockstep. Pure; called by ``reading``.

These are problems of the whole guest: import must not just leave the key out.
"""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.lockstep.parameters import default_port
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.render.model import Avoid, ClusterFile, GuestEntry, Pin
from vmha.heartbeat.render.recovery import AUTO


def problems(root: Section, file: ClusterFile) -> Iterator[Problem]:
    """Yield the problems of all such guests."""
    ports: dict[int, str] = {}
    for guest in file.guests:
        if not guest.lockstep:
            continue
        path = ("guests", guest.name)
        for sentence in (*_of_guest(guest, file), *_of_cluster(guest, file)):
            yield root.problem(path, sentence)
        port = int(guest.options.get("port") or default_port(guest.name))
        if (first := ports.setdefault(port, guest.name)) != guest.name:
            sentence = f"guest {first} also uses port {port}; set options.port"
            yield root.problem(path, sentence)


def _of_guest(guest: GuestEntry, file: ClusterFile) -> Iterator[str]:
    if not guest.config:
        yield "lockstep needs config, the path of the guest's XML"
    of_class = file.classes.get(guest.guest_class or "")
    excluded = {
        "mirror": guest.mirror,
        "cluster_node": guest.cluster_node,
        "guest_cluster": guest.guest_cluster,
        "host_group": guest.host_group,
        "prefer": guest.prefer,
        "ha: false": not guest.ha,
        "backup, also that of a class": guest.backup,
        "replica, also that of a class": guest.replica,
        f"recovery: {guest.recovery}, also that of a class": guest.recovery != AUTO,
        "a class with limits": of_class and of_class.limits,
        "a hypervisor but QEMU": not (guest.hypervisor or "qemu").startswith("qemu"),
    }
    for what, is_given in excluded.items():
        if is_given:
            yield f"lockstep rules out {what}; remove one of them"


def _of_cluster(guest: GuestEntry, file: ClusterFile) -> Iterator[str]:
    if file.members != file.nodes or any(other.cluster_node for other in file.guests):
        yield "lockstep needs a cluster without remote hosts and guest nodes"
    if any(other.name == f"{guest.name}-clone" for other in file.guests):
        yield f"lockstep needs the name {guest.name}-clone; rename that guest"
    allowed = {node.name for node in file.nodes}
    for rule in file.rules:
        if guest.name not in rule.guests:
            continue
        if isinstance(rule, (Pin, Avoid)) and rule.hard:
            named = {*file.places().resolved(rule.nodes)}
            allowed = allowed & named if isinstance(rule, Pin) else allowed - named
        else:
            yield "only hard pin and avoid rules may name a guest in lockstep"
    if len(allowed) < 2:
        yield "lockstep needs two nodes on which the guest may run"
