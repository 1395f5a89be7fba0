"""``vmha site failover``: starts guests from their replicas at this site."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.api.site.failover import FailoverPlan
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan
    from vmha.heartbeat.site.report import GuestReport

DESCRIPTION = """\
Start guests from their replicas at this site, in start order. Each loses what it has
written since its last transfer. The other site must have handed the guest over, be
proven off, or be named with --confirm-off. If it is interrupted, run it again."""


def add_guests(parser: argparse.ArgumentParser) -> None:
    """Declare what a move has too."""
    parser.add_argument("guests", nargs="*", metavar="GUEST", help="or --all")
    parser.add_argument("--all", action="store_true", help="all guests, in start order")
    parser.add_argument(
        "--site", default="", help="the other site, if several are paired"
    )
    parser.add_argument(
        "--force",
        action="store_true",
        help="go on although a guest may not start, or another one would stop",
    )
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="show the plan only")


def guests(arguments: argparse.Namespace) -> list[str]:
    """Return the named guests, none for --all."""
    if bool(arguments.guests) == arguments.all:
        raise BadUsage("give either guests or --all", "GUEST")
    return list(arguments.guests)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    add_guests(parser)
    parser.add_argument(
        "--confirm-off",
        default="",
        metavar="SITE",
        help="you know that the other site is off; --yes does not confirm that",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Start the guests, and say where each runs."""
    from vmha.heartbeat.api.site.failover import failover, loss
    from vmha.heartbeat.site.report import REPORT

    shown: list[str] = []

    def show(plan: Plan[FailoverPlan]) -> None:
        paired, incoming = plan.details
        ready = [guest for guest in incoming if not guest.problems]
        if not plan.refusals:
            for text in dict.fromkeys(i.proof.text for i in ready if i.proof):
                streams.line(f"{text}.")
        for guest in ready:
            streams.line(loss(guest, paired.site))
            shown.extend(f"{guest.guest}: {warning}" for warning in guest.warnings)
        for warning in dict.fromkeys(shown):
            context.notice(f"warning: {warning}")
        if ready:
            terminal.refused([p for i in incoming for p in i.problems], streams)

    context = terminal.context(arguments, streams, show)
    given = guests(arguments), arguments.site, arguments.confirm_off
    outcome = failover(context, *given, terminal.consent(arguments, streams))
    report = outcome.result
    if arguments.json:
        facts = REPORT.as_json(report) if report else outcome.plan.facts
        streams.json({**facts, "done": report is not None})
    with streams.result():
        if report:
            say_started(report.site, report.guests, shown, streams)
    is_whole = not any(guest.problems for guest in outcome.plan.details.guests)
    return terminal.refused(outcome.refusals, streams) or int(not is_whole)


def say_started(
    site: str, reports: Sequence[GuestReport], shown: Sequence[str], streams: Streams
) -> None:
    """Print the result, without the warnings that the plan has ``shown``."""
    for text in (f"{r.guest}: {warning}" for r in reports for warning in r.warnings):
        if text not in shown:
            streams.say(f"warning: {text}")
    for report in reports:
        if report.node:
            streams.line(f"{report.guest} runs on {report.node} at site {site}.")
        elif not report.problems:
            streams.line(
                f"{report.guest} is at site {site}, and stays stopped as before."
            )
    for text in dict.fromkeys(p.text for report in reports for p in report.problems):
        streams.say(f"not started: {text}")
