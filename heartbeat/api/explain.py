"""``vmha explain``: why a guest is down or on its node, and not on another one."""

from __future__ import annotations

from collections.abc import Sequence
from difflib import get_close_matches
from typing import Any, TypedDict

from vmha.heartbeat.cluster import pauses
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.doctor import unproven
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.doctor.down import why_down
from vmha.heartbeat.doctor.placement import ObservedPlacement, why_here
from vmha.heartbeat.doctor.restarts import why_restarted
from vmha.heartbeat.doctor.unproven import Unproven
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo

ANSWERS_S = 60.0
RUNS = "runs"


class Explanation(TypedDict):
    """One guest, as ``--json`` prints it."""

    guest: str
    node: str | None
    state: str
    why: str
    restarted: str
    nodes: dict[str, dict[str, Any]]
    failures: list[dict[str, Any]]
    mirror: dict[str, object] | None


def explain(context: Context, name: str) -> tuple[Explanation, Sequence[Unproven]]:
    """Explain a guest, and return the lost nodes that cannot be fenced."""
    deadline = context.deadline(ANSWERS_S)
    cib = Cib(context.cluster.read(deadline))
    scores = decide(cib.root, deadline).scores
    now = ObservedPlacement(cib, context.state(deadline), scores)
    guest = _guest(name, cib.guests)
    mirrors = {mirror.guest: mirror for mirror in context.mirrors(cib.configuration)}
    explained = explanation(guest, now, mirrors.get(name))
    return explained, () if context.is_saved else unproven.look(now)


def explanation(
    guest: Resource, now: ObservedPlacement, mirror: GuestMirror | None = None
) -> Explanation:
    """Explain a guest from what was read; pure."""
    node = now.where(guest.id)
    was_on = now.observed.where(guest.id)  # may still run where nobody can look
    state = RUNS if node else "is not known to run" if was_on else "is down"
    why = why_here(guest.id, node, now) if node else why_down(guest, now)
    pause = pauses.of(now.cib.configuration, now.observed).get(guest.id)
    if node and pause:
        state = "is paused"
        why = pause.why
    failures = [f for f in now.observed.failures if f.resource == guest.id]
    return {
        "guest": guest.id,
        "node": node,
        "state": state,
        "why": why,
        "restarted": why_restarted(guest.id, now),
        "nodes": {
            name: {
                "here": name == node,
                "preference": now.rules.score(guest.id, name),
                "obstacles": [o._asdict() for o in now.obstacles(guest.id, name)],
                "doubts": [],  # the scheduler's own scores cover every kind of rule
            }
            for name in now.observed.nodes
        },
        "failures": [failure._asdict() for failure in failures],
        "mirror": mirror.as_json() if mirror else None,
    }


def _guest(name: str, guests: list[Resource]) -> Resource:
    for guest in guests:
        if guest.id == name:
            return guest
    names = [guest.id for guest in guests]
    near = get_close_matches(name, names, 1)
    guess = f"; did you mean {near[0]}?" if near else ""
    known = ", ".join(names[:10]) or "none"
    raise CannotDo(f"the cluster has no guest {name}{guess} (guests: {known})", "GUEST")
