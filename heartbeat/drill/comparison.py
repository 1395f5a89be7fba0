"""What was different from the forecast, or is not as it was before. Pure.

Called when a drill is over. An empty answer means that failover works as predicted.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from vmha.agents.protocol.crashes import worded
from vmha.heartbeat.drill.fault import FREEZE, POWER, Fault
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.drill.prediction import Prediction

SLACK_S = 10.0
SLACK = 2.0
GREEN = "green"


class Difference(NamedTuple):
    """A difference: its code, the guest or node, and a sentence without it."""

    code: str
    subject: str
    text: str


class Result(NamedTuple):
    """What has happened: ``starts`` has where and when each resource started first."""

    starts: Mapping[str, tuple[str, float]]
    before: Observed
    after: Observed
    was_fenced: bool


def compare(
    fault: Fault,
    node: str,
    wanted: Prediction,
    found: Result,
    guests: Collection[str],
) -> list[Difference]:
    """Return the differences, those of guests first."""
    return [
        *_of_guests(wanted, found, guests),
        *_of_node(fault, node, wanted, found),
        *_left_behind(found, wanted.lost),
    ]


def _of_guests(
    wanted: Prediction, found: Result, guests: Collection[str]
) -> Iterator[Difference]:
    for name in sorted(guests):
        ran = found.before.resources.get(name)
        now = found.after.resources.get(name)
        nodes = now.nodes if now else ()
        if len(nodes) > 1:
            yield Difference("twice", name, f"is shown on {' and '.join(nodes)}")
        if ran and ran.nodes and not nodes:
            yield Difference("down", name, "is down: vmha explain says why")
        yield from _of_start(name, wanted, found)


def _of_start(name: str, wanted: Prediction, found: Result) -> Iterator[Difference]:
    start = found.starts.get(name)
    predicted = wanted.starts.get(name)
    if start is None:
        if predicted:
            text = "was not restarted: nothing has noticed the fault"
            yield Difference("unnoticed", name, text)
        return
    node, after_s = start
    if predicted is None:
        if name not in wanted.moved:
            text = f"was restarted on {node}, and should not have been touched"
            yield Difference("restarted", name, text)
        return
    if node != predicted:
        text = f"was started on {node}, and not on {predicted}"
        yield Difference("elsewhere", name, text)
    expected_s = wanted.outage_s[name]
    if after_s > SLACK * expected_s + SLACK_S:
        text = (
            f"was down for {duration(round(after_s))} instead of "
            f"{duration(round(expected_s))}"
        )
        yield Difference("slow", name, text)


def _of_node(
    fault: Fault, node: str, wanted: Prediction, found: Result
) -> Iterator[Difference]:
    state = found.after.nodes.get(node)
    word = state.word if state else "unknown"
    if word != "online":
        text = f"is {word}: if it has booted, start its cluster (pcs cluster start)"
        if state and state.is_remote:
            text = f"is {word}: if it has booted, start pacemaker_remote there"
        yield Difference("not-back", node, text)
    if wanted.lost and not found.was_fenced:
        # A node whose power is gone is fenced all the same: nobody knows better.
        how = "its power was off" if fault == POWER else "it hung"
        why = f", although {how}" if fault in (POWER, FREEZE) else ""
        yield Difference("not-fenced", node, f"was not fenced{why}")
    if not wanted.lost and found.was_fenced:
        yield Difference("fenced", node, "was fenced, and should not have been")


def _left_behind(found: Result, lost: str) -> Iterator[Difference]:
    """Yield what was not there before: failed operations, nodes of bad health."""
    old = {(one.resource, one.operation, one.node) for one in found.before.failures}
    for one in found.after.failures:
        if one.resource == lost:
            continue  # a failed connection is how a remote host is lost
        if (one.resource, one.operation, one.node) not in old:
            text = f"has a failed {one.operation} on {one.node}: {worded(one.reason)}"
            yield Difference("failure", one.resource, text)
    for name, state in found.after.nodes.items():
        known = found.before.nodes.get(name)
        if state.health != GREEN and known and known.health == GREEN:
            yield Difference("health", name, f"has the health {state.health}")
