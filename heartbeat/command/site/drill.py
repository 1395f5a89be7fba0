"""``vmha site drill``: a line for each guest, then the recovery time."""

from __future__ import annotations

import argparse
import math

from vmha.heartbeat.command import amounts, terminal
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.site.drill import DrillReport
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan
    from vmha.heartbeat.site.drills import Candidate

DESCRIPTION = """\
Boot the replicas of this site on this node, in their start order, and report the
recovery time. The guests reach each other and nothing else. What they write is thrown
away, and replication goes on."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guests", nargs="*", metavar="GUEST", help="default: all")
    parser.add_argument(
        "--script",
        metavar="PATH",
        default="",
        help="a program that returns 0 when a guest is well; it is repeated until then "
        "(default: the guest agent is asked)",
    )
    parser.add_argument(
        "--timeout",
        metavar="SECONDS",
        type=amounts.whole(1, 86400),
        default=600,
        help="how long to wait for each sign of life (default: %(default)s)",
    )
    parser.add_argument("--dry-run", action="store_true", help="show the plan only")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Run the drill; the exit code is 0 only if every guest has booted."""
    from vmha.heartbeat.api.site.drill import drill

    def show(plan: Plan[list[Candidate]]) -> None:
        if not arguments.dry_run:
            return
        for candidate in plan.details:
            when = duration(candidate.delay_s)
            memory = of_mib(candidate.memory_mib)
            starts = f"starts after {when}, and needs {memory}"
            streams.line(f"{candidate.replica.guest}: {candidate.fault or starts}")

    context = terminal.context(arguments, streams, show)
    asked = (arguments.guests, arguments.script, arguments.timeout)
    outcome = drill(context, *asked, terminal.consent(arguments, streams))
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if (report := outcome.result) is None:
        if arguments.json:
            streams.json({**outcome.plan.facts, "done": False})
        return 0
    if arguments.json:
        guests = [recovery._asdict() for recovery in report.guests]
        streams.json({**report._asdict(), "guests": guests, "done": True})
    with streams.result():
        for recovery in report.guests:
            streams.line(f"{recovery.guest}: {recovery.outcome}: {recovery.text}")
        streams.line(_verdict(report))
    return terminal.NO if report.recovery_s is None else 0


def _verdict(report: DrillReport) -> str:
    if report.recovery_s is None:
        return "The recovery time is unknown, because not every guest has booted."
    if report.is_confirmed:
        return f"Recovery time: {duration(math.ceil(report.recovery_s))}."
    return (
        f"Recovery time: more than {duration(int(report.recovery_s))}. To measure it, "
        "give each guest a guest agent, or use --script."
    )
