"""Guests as resources: each runs once, under one resource that watches it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from os.path import normpath

from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.lockstep.published import PRIMARY
from vmha.agents.protocol.text import virsh_domain
from vmha.agents.vm.parameters import PARAMETERS
from vmha.heartbeat.cluster import lockstep, ownership, pauses
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    STATUS,
    Finding,
    Severity,
    check,
)
from vmha.heartbeat.doctor.down import why_held
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render import listener, timeouts
from vmha.heartbeat.text.durations import duration


@check(
    "running-twice",
    "Guest that runs twice",
    Severity.ERROR,
    "Two copies of a guest write to the same disks and destroy the file systems on "
    "them.",
    "Run pcs resource unmanage GUEST, so that Pacemaker starts no other copy, and "
    "at once virsh destroy GUEST on both nodes. Check or restore the disks, then "
    "run pcs resource manage GUEST.",
    (CIB, FACTS + "libvirt", FACTS + "guests"),
)
def running_twice(evidence: Evidence) -> Iterator[Finding]:
    """Count the active domains of each guest's UUID over all nodes.

    During a live migration both ends have the domain; the arriving one is paused, so
    only running ones count.
    """
    uuids = evidence.uuids()
    places: dict[str, list[str]] = defaultdict(list)
    for node, libvirt in evidence.parts("libvirt"):
        for domain in libvirt.objects("domains"):
            if domain.flag("running") and domain.text("uuid") in uuids:
                places[uuids[domain.text("uuid")]].append(node)
    for guest, nodes in places.items():
        if len(nodes) > 1 and not _is_pair(evidence, guest, nodes):
            yield Finding(f"guest {guest}", f"it runs on {' and on '.join(nodes)}")


def _is_pair(evidence: Evidence, guest: str, nodes: list[str]) -> bool:
    """Return whether these are the two halves of a lockstep guest."""
    cib = evidence.cib.configuration
    if not cib.is_lockstep(guest) or len(nodes) != 2:
        return False
    return 0 < min(lockstep.score(cib, guest, node) for node in nodes) < PRIMARY


_DEFINITIONS = ("config", "domain")


@check(
    "guest-shared",
    "Two resources for one guest",
    Severity.ERROR,
    "A guest belongs to one resource, and a second one never starts. Two guests "
    "with one UUID cannot run on one node, because libvirt cannot distinguish them.",
    "Give each resource its own definition, with its own name, UUID, disks and MAC "
    "addresses (virt-clone makes one), or delete one of the resources.",
    (CIB,),
)
def guest_shared(evidence: Evidence) -> Iterator[Finding]:
    """Compare the parameters of all guests, and the UUIDs that nodes read for them.

    UUIDs only where nodes were asked: they are in the definitions.
    """
    owners: dict[str, set[str]] = defaultdict(set)
    for resource in evidence.cib.guests:
        for name in _DEFINITIONS:
            if resource.parameters.get(name):
                value = normpath(resource.parameters[name])
                owners[f"{name}={value}"].add(resource.id)
    same = {frozenset(found) for found in owners.values()}
    for guest, _, one in evidence.hosted():
        if one.text("uuid"):
            owners[f"UUID {one.text('uuid')}"].add(guest)
    for what, found in sorted(owners.items()):
        is_told = what.startswith("UUID") and frozenset(found) in same
        if len(found) > 1 and not is_told:
            first, *others = sorted(found)
            yield Finding(
                f"guest {first}", f"it has {what}, the same as {', '.join(others)}"
            )


@check(
    "guest-cloned",
    "Guest in a clone",
    Severity.ERROR,
    "A clone runs on all nodes at the same time. The copies write to the same disks "
    "and destroy the file systems on them. ocf:vmha:VirtualMachine refuses to start "
    "in a clone; VirtualDomain does not.",
    "Take the guest out of the clone: pcs resource unclone GUEST.",
    (CIB,),
)
def guest_cloned(evidence: Evidence) -> Iterator[Finding]:
    """Look for guests in clones; with clone-max=1 there is one copy at most."""
    for guest in evidence.cib.guests:
        if evidence.cib.configuration.is_lockstep(guest.id):
            continue
        if guest.is_clone and guest.meta.get("clone-max") != "1":
            text = "it is in a clone: Pacemaker starts it on every node at once"
            yield Finding(f"guest {guest.id}", text)


_Operation = Mapping[str, str]
_MOVES = ("start", "stop", "migrate_to", "migrate_from", "monitor", "promote", "demote")


@check(
    "running-unnoticed",
    "Guest that runs where the cluster shows it as stopped",
    Severity.ERROR,
    "Pacemaker neither monitors nor stops such a guest, and somebody may use its "
    "disks because it seems to be stopped. The guest was started or moved by hand, "
    "or its configuration was changed during a migration. ocf:vmha:VirtualMachine "
    "starts no second copy meanwhile.",
    "crm_resource --refresh --resource GUEST: then Pacemaker finds it.",
    (CIB, STATUS, FACTS + "libvirt", FACTS + "guests"),
)
def running_unnoticed(evidence: Evidence) -> Iterator[Finding]:
    """Compare what executes with the last thing that each node did with the guest.

    A guest that is being started, stopped or moved is passed over: what libvirt shows
    is then ahead of what is recorded.
    """
    uuids = evidence.uuids()
    last = {guest: _last(evidence, guest) for guest in set(uuids.values())}
    for node, libvirt in evidence.parts("libvirt"):
        for domain in libvirt.objects("domains"):
            guest = uuids.get(domain.text("uuid"), "")
            if not guest or not domain.flag("running"):
                continue
            done = last[guest]
            if not any(map(_is_under_way, done.values())) and _is_gone(done.get(node)):
                yield Finding(
                    f"guest {guest}",
                    f"it runs on {node}, but the cluster shows it as stopped there",
                )


def is_moving(evidence: Evidence, guest: str) -> bool:
    """Return whether a guest is being started, stopped or migrated."""
    return any(map(_is_under_way, _last(evidence, guest).values()))


def _last(evidence: Evidence, guest: str) -> dict[str, _Operation]:
    """Return by node the newest action that tells whether the guest is there."""
    newest: dict[str, _Operation] = {}
    for node, operation in evidence.cib.history(guest):
        name = operation.get("operation")
        is_recurring = operation.get("interval", "0") != "0"
        if name not in _MOVES or is_recurring:
            continue
        if node not in newest or _call(operation) > _call(newest[node]):
            newest[node] = operation
    return newest


def _call(operation: _Operation) -> float:
    """Return the executor's number of a call; one under way has none yet (-1)."""
    text = operation.get("call-id", "0")
    return float("inf") if text == "-1" else float(text)


def _is_under_way(operation: _Operation) -> bool:
    """Return whether it has not ended, or is a migration that has yet to arrive."""
    is_pending = operation.get("op-status") == "-1"
    return is_pending or operation.get("operation") == "migrate_to"


def _is_gone(operation: _Operation | None) -> bool:
    """Return whether Pacemaker takes the guest for stopped on that node."""
    if operation is None:
        return True
    code, name = operation.get("rc-code"), operation.get("operation")
    return (name == "stop" and code == "0") or (name == "monitor" and code == "7")


OLD, OURS = "ocf:heartbeat:VirtualDomain", "ocf:vmha:VirtualMachine"


@check(
    "guest-paused",
    "Guest that does not execute",
    Severity.ERROR,
    "Pacemaker shows a guest as started while it is paused, for example by full "
    "storage or by virsh suspend. It serves nobody until it is resumed.",
    "Remove the cause, then run virsh resume GUEST on its node.",
    (STATUS,),
)
def guest_paused(evidence: Evidence) -> Iterator[Finding]:
    """Look for pauses that the node of a guest reports."""
    cib = evidence.cib
    online = [node for node in cib.nodes if node not in cib.down]
    for one in pauses.reported(cib.configuration, online):
        if not _is_gone(_last(evidence, one.guest).get(one.node)):
            yield Finding(f"guest {one.guest}", one.why)
    yield from _unreported(evidence)


def _unreported(evidence: Evidence) -> Iterator[Finding]:
    """Find pauses of VirtualDomain's guests in libvirt; a migration pauses, too."""
    silent = {guest.id for guest in evidence.cib.guests if guest.agent == OLD}
    uuids = evidence.uuids()
    for node, libvirt in evidence.parts("libvirt"):
        for domain in libvirt.objects("domains"):
            guest = uuids.get(domain.text("uuid"), "")
            is_paused = domain.flag("active") and domain.flag("running") is False
            if guest not in silent or not is_paused:
                continue
            done = _last(evidence, guest)
            if not (any(map(_is_under_way, done.values())) or _is_gone(done.get(node))):
                name = virsh_domain(domain.text("name"), domain.text("uuid"))
                asked = f"virsh domstate --reason {name}"
                text = f"it does not execute on {node}; {asked} shows why"
                yield Finding(f"guest {guest}", text)


@check(
    "dead-guest-late",
    "Dead guest that is noticed late",
    Severity.WARNING,
    "Pacemaker notices a dead guest at its next monitor. ocf:vmha:GuestWatch reports "
    "it at once, but only on a node where it runs.",
    "Add the listener with vmha apply. If the cluster file has no guests: "
    "pcs resource create guest-watch ocf:vmha:GuestWatch clone. "
    "If you have it already, start it again: pcs resource refresh guest-watch.",
    (CIB,),
)
def dead_guest_late(evidence: Evidence) -> Iterator[Finding]:
    """Compare where the listener runs with where rarely monitored guests run."""
    cib = evidence.cib
    uri = SYSTEM
    guests = [
        guest
        for guest in cib.guests
        if guest.agent == OURS and guest.parameters.get("hypervisor", uri) == uri
    ]
    listeners = [one.id for one in cib.resources if one.agent == listener.AGENT]
    if guests and not listeners:
        text = "without ocf:vmha:GuestWatch a dead guest is noticed at its next monitor"
        yield Finding("the cluster", text, Severity.INFO)
    watched = {node for one in listeners for node in _nodes(evidence, one)}
    for guest in guests:
        interval_s = guest.interval_s("monitor") or 0
        if interval_s < timeouts.WATCHED_INTERVAL_S:
            continue
        for node in sorted(_nodes(evidence, guest.id) - watched):
            text = (
                f"{node} has no listener, and its monitor runs every "
                f"{duration(interval_s, exact=True)}"
            )
            yield Finding(f"guest {guest.id}", text)


def _nodes(evidence: Evidence, resource: str) -> set[str]:
    """Return the nodes on which a resource runs, by the last action on each."""
    return {
        node
        for node, done in _last(evidence, resource).items()
        if done.get("rc-code") == "0" and not _is_gone(done)
    }


@check(
    "virtualdomain-leftovers",
    "Leftovers of VirtualDomain",
    Severity.WARNING,
    "If the definition file is missing, VirtualDomain reports a running guest as "
    "stopped, and a second copy may start. If both agents are used, memory is "
    "calculated in two ways.",
    "Switch the resource to VirtualMachine: vmha switch NAME. The guest keeps running.",
    (CIB,),
)
def virtualdomain_leftovers(evidence: Evidence) -> Iterator[Finding]:
    """Look for resources of the old agent and for its parameters on ours."""
    deprecated = {p.name: p.deprecated for p in PARAMETERS if p.deprecated}
    for guest in evidence.cib.guests:
        if guest.agent == OLD:
            text = "it is still a VirtualDomain resource"
            yield Finding(f"guest {guest.id}", text)
        for name in sorted(set(guest.parameters) & set(deprecated)):
            if guest.agent == OURS:
                text = f"parameter {name}: {deprecated[name]}"
                yield Finding(f"guest {guest.id}", text, Severity.INFO)


@check(
    "guest-held",
    "Guest whose disks are partly restored or reverted",
    Severity.ERROR,
    "While vmha exchanges a guest's disks, it keeps the guest from starting. If that "
    "command was killed, the guest stays down.",
    "Wait for the command. If it does not run any more, run it again on any node.",
    (CIB,),
)
def guest_held(evidence: Evidence) -> Iterator[Finding]:
    """Look for the marks that such a command leaves at the guest's resource."""
    for guest in evidence.cib.guests:
        if why := why_held(guest):
            yield Finding(f"guest {guest.id}", why)


@check(
    "guest-ownership",
    "Replicated guest on whose owner the sites have not agreed",
    Severity.ERROR,
    "A site starts a replicated guest only with the other site's agreement. If both "
    "sites were told to run it, its data differs between them.",
    "Restore the line between the sites, or decide with vmha site resume.",
    (CIB,),
)
def guest_ownership(evidence: Evidence) -> Iterator[Finding]:
    """Look at each record, also of a failover that has not added its resource yet."""
    cib = evidence.cib.configuration
    for guest in ownership.guests(cib):
        if why := ownership.problem(cib, guest, False):
            yield Finding(f"guest {guest}", why)
