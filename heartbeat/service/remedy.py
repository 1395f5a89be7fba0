"""What is done about a silent service. Pure.

One member decides for each guest: its host, or the DC for a guest on a remote host.
A guest moves once. It moves again only after an hour, and if it has answered since.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.agents.cib import Configuration
from vmha.agents.pacemaker import FROZEN_ATTRIBUTE, PAUSE_ATTRIBUTE
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.services import ANSWERS, Observation, Run, Service
from vmha.heartbeat.records.event import SERVICE_RESTART
from vmha.heartbeat.render import recovery
from vmha.heartbeat.service.notes import Note

MOVE = "service-move"
RESTART = SERVICE_RESTART
CUT_OFF_S = 60.0
"""Longer than a spanning tree needs, and than a dead gateway's ARP entry lasts."""
BOOTS_S = 300.0
"""A guest that answers nobody may be rebooting, which its host does not see."""
RETRY_S = 300.0  # after a move that was refused
STAYS_S = 3600.0


def decider(cib: Configuration, run: Run) -> str:
    """Return the member that finds a guest's address and acts for it."""
    if run.node in cib.members:
        return run.node
    dc = cib.root.get("dc-uuid")
    return next(
        (name for name, node in cib.members.items() if node.get("id") == dc), ""
    )


def is_held(cib: Configuration, state: Observed, guest: str) -> bool:
    """Return whether the guest is to be left alone, whatever its service does."""
    resource = state.resources.get(guest)
    if resource is None or len(resource.nodes) != 1 or not state.has_quorum:
        return True
    attributes = cib.attributes(resource.nodes[0])
    return (
        not resource.is_managed
        or resource.role != "Started"
        or resource.shuts_down
        or cib.is_lockstep(guest)
        or bool(attributes.get(PAUSE_ATTRIBUTE + guest))
        or bool(attributes.get(FROZEN_ATTRIBUTE + guest))
        or _has_storage_fault(cib, resource.nodes[0])
    )


def _has_storage_fault(cib: Configuration, node: str) -> bool:
    """A guest cannot be stopped while its storage hangs: its node would be fenced."""
    return any(
        services.newest_code(a for a in history if a.get("interval", "0") != "0") != "0"
        for state in cib.root.iterfind("status/node_state")
        if state.get("uname") == node
        for history in state.iterfind(".//lrm_resource[@type='StorageGuard']")
    )


def decide(
    service: Service, observed: Mapping[str, Observation], note: Note, policy: str
) -> str:
    """Return MOVE, RESTART or ""; ``note`` is that of the deciding member."""
    run = service.run
    if run is None or service.state != services.SILENT:
        return ""
    if policy == recovery.MANUAL or not note.waiting_s:
        return ""
    waited_s = note.looked_s - note.waiting_s
    is_alive = any(o.run == run.id and o.result == ANSWERS for o in observed.values())
    has_moved = any(o.moved_run not in ("", run.id) for o in observed.values())
    if service.is_cut_off and not has_moved:
        tried_s = max(seen.moved_s for seen in observed.values())
        is_due = waited_s >= (CUT_OFF_S if is_alive else BOOTS_S)
        return MOVE if is_due and note.looked_s - tried_s >= RETRY_S else ""
    if policy != recovery.SERVICE or is_alive or not note.has_booted:
        return ""
    return RESTART if note.observation.is_silent and waited_s >= BOOTS_S else ""


def target(run: Run, observed: Mapping[str, Observation], now_s: float) -> str:
    """Return a peer that is not cut off; "" lets Pacemaker choose, if none is.

    They take turns, because the forecast may refuse one.
    """
    others = [node for node in observed if node != run.node]
    fit = [node for node in services.peers(run, observed) if observed[node].is_silent]
    return "" if fit == others else fit[int(now_s // RETRY_S) % len(fit)]


def forgiven(observation: Observation, service: Service, now_s: float) -> Observation:
    """Return an observation without a move that no longer forbids the next one."""
    if service.run is None or service.state != ANSWERS:
        return observation
    has_stayed = observation.moved_run == service.run.id
    if now_s - observation.moved_s < (RETRY_S if has_stayed else STAYS_S):
        return observation
    return observation._replace(moved_run="", moved_s=0)
