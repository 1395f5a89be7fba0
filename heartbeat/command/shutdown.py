"""``vmha shutdown``: stops all guests in order, and the nodes on request."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.shutdown import Schedule
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Shut the whole cluster down. The least important guests stop first; no guest migrates,
and no node is fenced. The guests stay down, also after a boot, until vmha startup.
After an interruption, run either command on any node.

Exit codes: 0 done; 1 refused; 2 not finished, or the cluster does not answer."""
EXAMPLES = """\
  vmha shutdown --dry-run      # show the order
  vmha shutdown --power-off    # then switch the nodes off"""
WAIT_S = 1800


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", nargs="?", help=argparse.SUPPRESS)
    off = "switch the nodes off when all guests have stopped"
    parser.add_argument("--power-off", action="store_true", help=off)
    add_shared(parser, "switch off although a node is missing")


def add_shared(parser: argparse.ArgumentParser, force: str) -> None:
    """Declare the arguments that ``startup`` has too."""
    consent.add(parser)
    parser.add_argument("--force", action="store_true", help=force)
    parser.add_argument(
        "--wait",
        type=amounts.wait,
        default=WAIT_S,
        metavar="S",
        help="the limit, in seconds or as 5m (default: %(default)s)",
    )
    parser.add_argument("--dry-run", action="store_true", help="show the plan only")
    parser.add_argument("--json", action="store_true", help="print JSON")


def show_steps(verb: str, schedule: Schedule, streams: Streams) -> None:
    """Print a line for each step."""
    from vmha.heartbeat.forecast.notes import listed

    for number, step in enumerate(schedule.steps, 1):
        names = listed([f"{guest} on {schedule.homes[guest]}" for guest in step])
        streams.line(f"{number}. {verb} {names}")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Shut the cluster down."""
    from vmha.heartbeat.api.shutdown import shutdown
    from vmha.heartbeat.operation.runner import EXECUTED

    def show(plan: Plan[Schedule]) -> None:
        show_steps("Stop", plan.details, streams)
        if not plan.details.steps:
            streams.line("No guest is left to stop.")
        if plan.details.nodes:
            streams.line(f"Then switch off: {', '.join(plan.details.nodes)}")

    if arguments.guest is not None:  # the habit of virsh shutdown
        raise BadUsage(
            "vmha shutdown stops the whole cluster; to stop a guest: vmha stop GUEST"
        )
    context = terminal.context(arguments, streams, show)
    allowed = terminal.consent(arguments, streams)
    outcome = shutdown(context, arguments.power_off, arguments.wait, allowed)
    is_done = outcome.state == EXECUTED
    if arguments.json:
        refusals = [refusal.as_json() for refusal in outcome.refusals]
        streams.json({**outcome.plan.facts, "done": is_done, "refusals": refusals})
    with streams.result():
        if is_done:
            first = "switch one node on, and " if arguments.power_off else ""
            streams.line(
                f"The cluster is shut down. To start it, {first}run vmha startup."
            )
    return terminal.refused(outcome.refusals, streams)
