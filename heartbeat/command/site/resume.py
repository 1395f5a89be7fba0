"""``vmha site resume``: settles which site may run the replicated guests."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.site.resume import Steps
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
A site that was off starts no replicated guest until the other site has answered that it
has not taken the guest over. A timer asks it. Use this command if the other site cannot
answer, or if both sites own a guest."""
_ACTIONS = {
    "agree": "follows the answer of site {}",
    "take": "will be free to start here",
    "give-up": "is left to site {}",
    "nothing": "stays as it is",
}


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guests", nargs="*", metavar="GUEST", help="default: all")
    way = parser.add_mutually_exclusive_group()
    way.add_argument(
        "--confirm-off",
        default="",
        metavar="SITE",
        help="you know that the other site is off, or runs none of the guests",
    )
    way.add_argument(
        "--give-up",
        action="store_true",
        help="stop the guests and leave them to the other site, without a transfer",
    )
    way.add_argument(
        "--automatic",
        action="store_true",
        help="only follow the other site's answer, as the timer does",
    )
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="show the plan only")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Resume the guests, and say who owns each."""
    from vmha.heartbeat.api.site.resume import resume

    if arguments.automatic:
        return _agree(arguments, streams)

    def show(plan: Plan[Steps]) -> None:
        for why in dict.fromkeys(s.why for s in plan.details if s.why):
            if not plan.refusals:
                streams.say(why)
        if plan.loses:
            streams.say(plan.loses)

    context = terminal.context(arguments, streams, show)
    given = arguments.guests, arguments.confirm_off, arguments.give_up
    outcome = resume(context, *given, terminal.consent(arguments, streams))
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    owners = outcome.result or []
    if arguments.json:
        streams.json({**outcome.plan.facts, "guests": [o._asdict() for o in owners]})
    with streams.result():
        if not outcome.plan.details and not owners:
            streams.line("No guest is replicated yet.")
        elif outcome.result is None:
            for step in outcome.plan.details:
                streams.line(f"{step.guest} {_ACTIONS[step.action].format(step.peer)}.")
        else:
            for owner in owners:
                text = owner.problem or f"site {owner.site} owns it"
                streams.line(f"{owner.guest}: {text}")
    return terminal.NO if any(owner.problem for owner in owners) else 0


def _agree(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.site.resume import agree

    if arguments.guests or arguments.dry_run:
        raise BadUsage("--automatic takes neither guests nor --dry-run")
    problems = agree(terminal.context(arguments, streams))
    for problem in problems:
        streams.say(problem)
    if arguments.json:
        streams.json({"problems": problems})
    return terminal.NO if problems else 0
