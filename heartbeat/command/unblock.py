"""``vmha unblock``: lets the cluster go on without nodes that do not come back."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.nodes.unblock import Blocked
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Start the guests although other nodes do not come back: after a power cut of all nodes,
or when more than half of them are lost. Run it on a node that is up.

The fence devices of the absent nodes are asked first. While one of these nodes is on,
the command refuses. If the devices of a node do not answer, or their address is not
proven, somebody must make sure that it has no power; confirm that with --off. A wrong
answer lets guests run twice, which destroys their data.

Exit codes: 0 the cluster goes on; 1 refused, or a node is not yet proven off; 2 the
cluster does not answer."""
EXAMPLES = """\
  vmha unblock
  vmha unblock --off node2   # somebody has seen node2 without power"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--off",
        action="append",
        default=[],
        metavar="NODE",
        help="somebody has seen that this node has no power; can be repeated",
    )
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="check only")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Ask for the power of the absent nodes, and go on without them."""
    from vmha.heartbeat.api.unblock import unblock

    def show(plan: Plan[Blocked]) -> None:
        if plan.refusals:
            return
        for node in plan.details.absent:
            by = "read just now" if node.power == "off" else "you have seen it"
            streams.line(f"{node.name}: off ({by})")

    context = terminal.context(arguments, streams, show)
    outcome = unblock(context, arguments.off, terminal.consent(arguments, streams))
    problem = outcome.refusals[0].text if outcome.refusals else outcome.result or ""
    is_done = outcome.result == ""
    stranded = outcome.plan.details.stranded
    if arguments.json:
        absent = [node._asdict() for node in outcome.plan.details.absent]
        answer = {"absent": absent, "refused": problem, "done": is_done}
        streams.json({**answer, "stranded": [guest._asdict() for guest in stranded]})
    with streams.result():
        if outcome.refusals:
            terminal.refused(outcome.refusals, streams)
        elif problem:
            streams.say(problem)
        elif stranded:
            streams.line(
                "The cluster has quorum, but mirrored guests need your decision."
            )
        elif is_done:
            streams.line("The cluster has quorum and starts its guests: vmha status.")
        else:
            streams.line(
                "The absent nodes are off: vmha unblock would go on without them."
            )
        for guest in stranded:
            streams.line(f"{guest.text}\n  {guest.command}")
    return terminal.NO if problem else 0
