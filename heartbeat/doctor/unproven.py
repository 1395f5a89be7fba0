"""Lost nodes whose fencing fails: which device, why, how often, and the way out.

Called by explain and status. Pacemaker keeps when a fencing failed and not why (2.1.5
and 3.0.0: the agent's sentence is in its log alone), so the devices are asked again,
each once and from this node. While no fencing has failed nobody is asked: it comes
first on a management controller.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.doctor import devices
from vmha.heartbeat.doctor.cib import Resource
from vmha.heartbeat.doctor.placement import ObservedPlacement

ANSWERS_S = 15.0
AGAIN_S = 60.0
FAILED, SUCCESS = "failed", "success"


class Unproven(NamedTuple):
    """A lost node, its failed fencings since the last success, its devices' answers."""

    node: str
    attempts: int
    devices: Mapping[str, str]

    def as_json(self) -> dict[str, object]:
        """Return it for programs; docs/reference/doctor.md describes it."""
        return {**self._asdict(), "remedy": remedy(self.node)}

    def lines(self) -> list[str]:
        """Return what each device answers, and the remedy."""
        answers = [f"{name}: {said}" for name, said in self.devices.items()]
        return [*answers, remedy(self.node)]


def failures(attempts: int) -> str:
    """Say how often the fencing of a node has failed."""
    return f"has failed {attempts} time{'s' if attempts > 1 else ''}"


def remedy(node: str) -> str:
    """Return the way out where no device will answer any more."""
    return (
        f"Repair the device, or switch {node} off by hand. Only after somebody has "
        f"seen that it is off: vmha unblock --off {node} "
        f"(or pcs stonith confirm {node})"
    )


def attempts(node: str, now: ObservedPlacement) -> int:
    """Return how often a node's fencing has failed since one that succeeded."""
    count = 0
    for event in now.observed.fencings:  # the newest first
        if event.target == node and event.status == SUCCESS:
            break
        count += event.target == node and event.status == FAILED
    return count


def look(now: ObservedPlacement, timeout_s: float = ANSWERS_S) -> list[Unproven]:
    """Return the lost nodes whose fencing has failed; their devices are asked."""
    failing = {node: attempts(node, now) for node in now.lost}
    failing = {node: count for node, count in failing.items() if count}
    wanted = {
        device.id: device
        for node in failing
        for device in devices.fencing(now.cib, node)
    }
    answers = ask(wanted, Deadline(timeout_s)) if wanted else {}
    return [
        Unproven(
            node,
            count,
            {d.id: answers[d.id] for d in devices.fencing(now.cib, node)},
        )
        for node, count in failing.items()
    ]


def ask(wanted: Mapping[str, Resource], deadline: Deadline) -> dict[str, str]:
    """Run each device's monitor on this node and return what it says."""
    from vmha.heartbeat.doctor.node import fencing

    questions = {
        name: lambda device=device: fencing.ask(device, deadline)
        for name, device in wanted.items()
    }
    return {
        name: _said(answer)
        for name, answer in together(questions, deadline, fencing.AT_ONCE).items()
    }


class Memory:
    """What was found, for a minute, so that repeated calls do not log in each time."""

    def __init__(self) -> None:
        self._found: list[Unproven] = []
        self._until = Deadline(0.0)

    def look(self, now: ObservedPlacement) -> list[Unproven]:
        """Return what ``look`` does, with the attempts as they are now."""
        lost = {one.node for one in self._found} & set(now.lost)
        if not lost or self._until.expired():
            self._found, self._until = look(now), Deadline(AGAIN_S)
        return [
            one._replace(attempts=attempts(one.node, now))
            for one in self._found
            if one.node in now.lost
        ]


def _said(answer: dict[str, object] | AgentError) -> str:
    if isinstance(answer, AgentError):
        return str(answer)
    if answer["is"] == "ok":
        return (
            "it answers now, and its account may fence; for the reason of the "
            "failure see the log: grep pacemaker-fenced "
            "/var/log/pacemaker/pacemaker.log"
        )
    return str(answer["answer"] or "it failed without a reason")
