"""``vmha site forget``: gives up a replica or a pairing at this site."""

from __future__ import annotations

import argparse

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.command import consent, terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.site.forget import Forgotten
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Delete this site's replica of a guest and its record of ownership. With --site alone,
remove the keys of a pairing. Run it at both sites. A guest's own images always stay."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "guest", nargs="?", default="", metavar="GUEST", help="its name"
    )
    parser.add_argument("--site", default="", metavar="SITE", help="the other site")
    consent.add(parser)
    parser.add_argument(
        "--force",
        action="store_true",
        help="the other site or the folder is gone for good",
    )
    parser.add_argument("--dry-run", action="store_true", help="check only")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Forget a guest or a site."""
    from vmha.heartbeat.api.site.forget import forget

    def show(plan: Plan[Forgotten]) -> None:
        if plan.loses or not plan.refusals:  # --force may overrule the refusals
            streams.line(plan.loses or "No replica is deleted.")

    if not (arguments.guest or arguments.site):
        raise Refused("name a guest, or a pairing with --site")
    context = terminal.context(arguments, streams, show)
    allowed = terminal.consent(arguments, streams)
    outcome = forget(context, arguments.guest, arguments.site, allowed)
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if arguments.json:
        streams.json({**outcome.plan.facts, "done": not arguments.dry_run})
    with streams.result():
        if not arguments.dry_run:
            paired = outcome.plan.details.paired
            same = f"vmha site forget {arguments.guest or f'--site {paired.own}'}"
            streams.line(f"Forgotten here. Site {paired.site} needs the same: {same}")
    return 0
