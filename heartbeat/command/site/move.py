"""``vmha site move``: runs guests at the other site, and loses nothing."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.site import failover

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.site.move import MovePlan
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Check the other site, stop the guests, send their last changes, compare the images, and
start the guests there. Run it at the site that has them; it logs in to the other one
with your own ssh key. If it is killed, run it again, or with --abort."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    failover.add_guests(parser)
    parser.add_argument(
        "--abort",
        action="store_true",
        help="start guests here again that a killed move has left stopped",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Move the guests, and say where each runs."""
    from vmha.heartbeat.api.site.move import RESULT, move

    if arguments.abort:
        return _abort(arguments, streams)
    shown: list[str] = []

    def show(plan: Plan[MovePlan]) -> None:
        shown.extend(plan.details.warnings)
        for warning in shown:
            context.notice(f"warning: {warning}")
        if plan.refusals:
            return
        for guest in plan.details.gone:
            site = plan.details.paired.site
            streams.line(f"{guest} is handed over already: site {site} will take it.")
        for guest in plan.details.leaving:
            streams.line(
                f"{guest} is down while its disks are compared, and then starts at "
                f"site {plan.details.paired.site}. Nothing is lost."
            )
            if images := ", ".join(plan.details.replicas[guest]):
                streams.line(f"Its changes there are then written into {images}.")

    context = terminal.context(arguments, streams, show)
    given = failover.guests(arguments), arguments.site, arguments.action == "failback"
    outcome = move(context, *given, terminal.consent(arguments, streams))
    if (result := outcome.result) is None:
        if arguments.json:
            refusals = [refusal.as_json() for refusal in outcome.refusals]
            streams.json({**outcome.plan.facts, "done": False, "refusals": refusals})
        return terminal.refused(outcome.refusals, streams)
    if arguments.json:
        streams.json({**outcome.plan.facts, "done": True, **RESULT.as_json(result)})
    with streams.result():
        failover.say_started(result.site, result.guests, shown, streams)
    if down := " ".join(guest.guest for guest in result.guests if guest.problems):
        streams.say(f"To finish, run at site {result.site}: vmha site failover {down}")
    return terminal.NO if down else 0


def _abort(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.site.move import abort

    context = terminal.context(arguments, streams)
    guests = failover.guests(arguments)
    outcome = abort(
        context, guests, arguments.site, terminal.consent(arguments, streams)
    )
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if arguments.json:
        streams.json({**outcome.plan.facts, "done": not arguments.dry_run})
    with streams.result():
        if outcome.plan.is_empty:
            streams.line("No move has left a guest stopped.")
        elif not arguments.dry_run:
            for guest in outcome.plan.details:
                streams.line(f"The move of {guest} is undone.")
    return 0
