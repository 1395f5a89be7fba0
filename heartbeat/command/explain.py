"""``vmha explain GUEST``: why here, why not there, why down."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING, Any

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.times import reprinted

if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.doctor.cib import Resource
    from vmha.heartbeat.doctor.placement import Situation

DESCRIPTION = """\
Show why a guest is down or on its node, and what excludes each other node: its state,
a constraint, failures, another guest, or missing capacity.

Exit codes: 0 the guest runs; 1 it is down, paused, or on a lost node that is not yet
proven off; 2 there is no such guest, or the cluster does not answer."""
EXAMPLES = """\
  vmha explain web1
  vmha explain web1 --json
  CIB_file=saved.xml vmha explain web1   # a saved CIB"""
ANSWERS_S = 60.0
RUNS = "runs"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the guest's resource")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Explain one guest."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import observed
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.doctor import unproven
    from vmha.heartbeat.doctor.cib import Cib
    from vmha.heartbeat.doctor.placement import Situation
    from vmha.heartbeat.forecast.scheduler import decide

    deadline = Deadline(ANSWERS_S)
    cib = Cib(Cluster(streams.environ).read(deadline))
    scores = decide(cib.root, deadline).scores
    now = Situation(cib, observed.look(deadline, streams.environ), scores)
    guest = _found(arguments.guest, cib.guests)
    failing = () if "CIB_file" in streams.environ else unproven.look(now)
    found = answer(guest, now)
    if arguments.json:
        streams.json({**found, "unproven": [one.as_json() for one in failing]})
    else:
        show(found, streams, [line for one in failing for line in one.lines()])
    return 0 if found["state"] == RUNS else 1


def answer(guest: Resource, now: Situation) -> dict[str, object]:
    """Return the explanation for programs; docs/doctor.md describes it."""
    from vmha.heartbeat.cluster import pauses
    from vmha.heartbeat.doctor.down import why_down
    from vmha.heartbeat.doctor.placement import why_here
    from vmha.heartbeat.doctor.restarts import why_restarted

    node = now.where(guest.id)
    was_on = now.observed.where(guest.id)  # may still run where nobody can look
    state = RUNS if node else "is not known to run" if was_on else "is down"
    why = why_here(guest.id, node, now) if node else why_down(guest, now)
    pause = pauses.of(now.cib.configuration, now.observed).get(guest.id)
    if node and pause:
        state, why = "is paused", pause.why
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
    }


def _found(name: str, guests: list[Resource]) -> Resource:
    for guest in guests:
        if guest.id == name:
            return guest
    from difflib import get_close_matches

    names = [guest.id for guest in guests]
    near = get_close_matches(name, names, 1)
    guess = f"; did you mean {near[0]}?" if near else ""
    known = ", ".join(names[:10]) or "none"
    raise CannotDo(f"the cluster has no guest {name}{guess} (guests: {known})", "GUEST")


def show(
    found: dict[str, object], streams: Streams, fencing: Sequence[str] = ()
) -> None:
    """Write the explanation for a person; ``fencing`` is why a lost node is not off."""
    node, why = found["node"], found["why"]
    place = f"{found['state']} on {node}" if node else str(found["state"])
    streams.line(f"{found['guest']} {place}: {why}.")
    if found.get("restarted"):
        streams.line(f"  It was restarted: {found['restarted']}.")
    for line in fencing:
        streams.line(f"  {line}")
    nodes = found["nodes"]
    for name, one in nodes.items() if isinstance(nodes, dict) else ():
        if one["here"]:
            continue
        text = "; ".join(o["text"] for o in one["obstacles"]) or _could(one)
        streams.line(f"  {name}: {text}")
    failures = found["failures"]
    for failure in failures if isinstance(failures, list) else ():
        streams.line(
            f"  failed: {failure['operation']} on {failure['node']} "
            f"{reprinted(failure['when'])}: {failure['reason']}"
        )


def _could(one: dict[str, Any]) -> str:
    """Say that nothing is in the way."""
    score = f" (preference {one['preference']})" if one["preference"] else ""
    return f"could run it{score}"
