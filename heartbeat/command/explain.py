"""``vmha explain GUEST``: why here, why not there, why down."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING, Any

from vmha.agents.protocol.crashes import worded
from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.times import reprinted

if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.api.explain import Explanation

DESCRIPTION = """\
Show why a guest is down or on its node, and what excludes each other node: its state,
a constraint, failures, another guest, or missing capacity.

Exit codes: 0 the guest runs; 1 it is down, paused, or on a lost node that is not yet
proven off; 2 there is no such guest, or the cluster does not answer."""
EXAMPLES = """\
  vmha explain web1
  vmha explain web1 --json
  CIB_file=saved.xml vmha explain web1   # a saved CIB"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the guest's resource")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Explain one guest."""
    from vmha.heartbeat.api.explain import RUNS, explain

    explanation, lost = explain(terminal.context(arguments, streams), arguments.guest)
    if arguments.json:
        streams.json({**explanation, "unproven": [node.as_json() for node in lost]})
    else:
        show(explanation, streams, [line for node in lost for line in node.lines()])
    return 0 if explanation["state"] == RUNS else terminal.NO


def show(
    explanation: Explanation, streams: Streams, fencing: Sequence[str] = ()
) -> None:
    """Write the explanation for a person; ``fencing`` is why a lost node is not off."""
    node, why = explanation["node"], explanation["why"]
    place = f"{explanation['state']} on {node}" if node else explanation["state"]
    streams.line(f"{explanation['guest']} {place}: {why}.")
    if explanation.get("restarted"):
        streams.line(f"  It was restarted: {explanation['restarted']}.")
    if mirror := explanation.get("mirror"):
        streams.line(f"  {mirror['text']}")
    for line in fencing:
        streams.line(f"  {line}")
    for name, other in explanation["nodes"].items():
        if other["here"]:
            continue
        text = "; ".join(o["text"] for o in other["obstacles"]) or _could(other)
        streams.line(f"  {name}: {text}")
    for failure in explanation["failures"]:
        streams.line(
            f"  failed: {failure['operation']} on {failure['node']} "
            f"{reprinted(failure['when'])}: {worded(failure['reason'])}"
        )


def _could(other: dict[str, Any]) -> str:
    """Say that nothing is in the way."""
    score = f" (preference {other['preference']})" if other["preference"] else ""
    return f"could run it{score}"
