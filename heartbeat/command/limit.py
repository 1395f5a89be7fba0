"""``vmha limit``: guests get the limits of their classes, while they run."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.command.resize import show_change

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.limit import LimitReport
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Limit the processors, disks and network of running guests as their classes in the
cluster file say (classes.NAME.limits). The definition on every node gets the limits as
well, so a guest keeps them after a failover. What a class does not limit becomes
unlimited; guests of a class without limits stay as they are.

Guests are changed one after the other. If a step fails, all changes of that guest are
undone, also if this command is killed. Repeat the command for the others.

Exit codes: 0 all guests have their limits; 1 some have not; 2 bad input, or the cluster
does not answer."""
EXAMPLES = """\
  vmha limit --dry-run
  vmha limit vmha.yaml web1 web2"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    text = "a cluster file (default: the cluster's own)"
    parser.add_argument("file", nargs="?", metavar="FILE", help=text)
    parser.add_argument(
        "guest",
        metavar="GUEST",
        nargs="*",
        help="only these guests (default: all whose class has limits)",
    )
    parser.add_argument("--dry-run", action="store_true", help="change nothing")
    consent.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show what would change, ask, and change one guest after the other."""
    from vmha.heartbeat.api.limit import limit

    def show(plan: Plan[LimitReport]) -> None:
        for change in plan.details.pending.values():
            show_change(change, streams)
        if plan.details.is_done:
            streams.line("All guests have their limits already.")

    context = terminal.context(arguments, streams, show)
    allowed = terminal.consent(arguments, streams)
    outcome = limit(context, arguments.file, arguments.guest, allowed)
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    report = outcome.result or outcome.plan.details
    if arguments.json:
        streams.json(report.as_json())
    with streams.result():
        for reason in dict.fromkeys(report.failed.values()):
            names = [name for name, why in report.failed.items() if why == reason]
            streams.say(f"not limited: {', '.join(names)}: {reason}")
        if changed := [
            name for name in outcome.plan.details.pending if name in report.done
        ]:
            streams.line(f"The new limits of {', '.join(changed)} apply now.")
    if arguments.dry_run and not arguments.json:
        streams.line("Nothing was changed (--dry-run).")
    return terminal.NO if report.failed else 0
