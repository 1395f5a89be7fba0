"""Who may fence whom, which hosts must answer, and what their answers prove. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration, guest_clusters, is_false, stopped
from vmha.agents.cib.constraints import guestless, locations
from vmha.heartbeat.cluster import fence_keys, ownership
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.forecast.fencing import ENABLED
from vmha.heartbeat.text.record import SAME_VERSION, Record

ON, OFF, UNKNOWN = "on", "off", "unknown"
DONE, REFUSED, UNABLE = "done", "refused", "unable"


class FenceAnswer(NamedTuple):
    """What one host says of itself, or the cluster to ``fence_vmha_guest``.

    ``result`` is a state, or DONE. After UNKNOWN the request may be repeated, after
    UNABLE at another host; REFUSED is final. ``hold`` is the kind of the guest's hold,
    ``version`` that of the configuration.
    """

    result: str
    text: str
    hold: str = ""
    version: str = ""


ANSWER = Record("fence answer", FenceAnswer, remedy=SAME_VERSION)


def group_of(cib: Configuration, key: str) -> list[str]:
    """Return the guests that the key with this digest may fence; never two groups."""
    groups = [
        [
            g
            for g in guests
            if key in map(fence_keys.digest, guest_clusters.keys(cib, g))
        ]
        for guests in guest_clusters.groups(cib).values()
    ]
    granted = [guests for guests in groups if guests]
    return granted[0] if len(granted) == 1 else []


def version(cib: Configuration) -> str:
    """Return a word that changes with the configuration, and so with every hold."""
    return f"{cib.root.get('admin_epoch')}.{cib.root.get('epoch')}"


def why_unfenceable(cib: Configuration, state: Observed, guest: str) -> str:
    """Return why Pacemaker's knowledge of a guest proves nothing, else ""."""
    if is_false(next((cib.options[n] for n in ENABLED if n in cib.options), "")):
        return "fencing is disabled in the host cluster, so a lost host may run guests"
    resource = state.resources.get(guest)
    # A failed stop also shows as unmanaged, until its host is fenced.
    is_stuck = any((f.resource, f.operation) == (guest, "stop") for f in state.failures)
    if resource is None or not (resource.is_managed or is_stuck):
        return f"{guest} cannot be fenced while it is unmanaged or in maintenance"
    return ""


def why_elsewhere(cib: Configuration, guest: str) -> str:
    """Return why a guest may run at the other site, else "": not here is not off."""
    why = ownership.why_held(cib, guest) or ownership.problem(cib, guest, False)
    return f"{guest} cannot be fenced from this site: {why}" if why else ""


def running(state: Observed, guest: str) -> str:
    """Return the healthy host on which Pacemaker has a guest, else ""."""
    resource = state.resources.get(guest)
    if resource is None or resource.is_failed:
        return ""
    return next((host for host in resource.nodes if is_up(state, host)), "")


def is_up(state: Observed, host: str) -> bool:
    """Return whether a host is in the cluster, and not about to be fenced."""
    node = state.nodes.get(host)
    return node is not None and node.is_online and not node.is_unclean


def survivors(cib: Configuration, state: Observed, group: Sequence[str]) -> list[str]:
    """Return the guests of a group that run and are not fenced."""
    return [g for g in group if running(state, g) and not guest_clusters.hold(cib, g)]


def suspects(cib: Configuration, state: Observed, guest: str) -> list[str]:
    """Return the hosts that may have an emulator of a guest.

    Not among them are those that are proven off or were shut down, and those outside
    of its host group.
    """
    closed = {p.node for p in locations(cib).get(guest, ()) if not p.constraint}
    alive = {
        name
        for name, node in state.nodes.items()
        if node.is_online or node.is_unclean or node.is_pending
    }
    unproven = {*stopped.unproven_hosts(cib, guest), *state.resources[guest].nodes}
    return sorted((alive - closed - guestless(cib)) | unproven)


def is_stopped(state: Observed, guest: str) -> bool:
    """Return whether Pacemaker has a guest nowhere, and no operation of it."""
    resource = state.resources.get(guest)
    return resource is None or not (resource.nodes or resource.pending)


def verdict(
    cib: Configuration, state: Observed, guest: str, answers: Mapping[str, FenceAnswer]
) -> FenceAnswer:
    """Return ON, OFF or UNKNOWN from the answers of all ``suspects``.

    A host without an answer is excused only by the agent's own proof there, once
    Pacemaker has stopped the guest everywhere. One round can miss a guest that changes
    hosts during it. A hold allows no second migration, and the fence agent needs two
    rounds.
    """
    for host, answer in answers.items():
        if answer.result == ON:
            return FenceAnswer(ON, f"{guest} runs on {host}")
    unproven = stopped.unproven_hosts(cib, guest)
    for host, answer in answers.items():
        is_excused = answer.result == UNABLE and is_stopped(state, guest)
        if answer.result != OFF and not (is_excused and host not in unproven):
            return FenceAnswer(UNKNOWN, f"{guest} may run on {host}: {answer.text}")
    return FenceAnswer(OFF, f"{guest} runs on no host")
