"""``vmha site pair``: exchanges keys with another site."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.site.pair import Sides
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Give all nodes of two sites a key that can write replicas at the other site, and nothing
else. It needs your ssh login as root on the first HOST. It can be repeated."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "hosts", nargs="+", metavar="HOST", help="of the other site: NAME or NAME:PORT"
    )
    parser.add_argument(
        "--folder",
        required=True,
        metavar="DIR",
        help="for replicas; all nodes share it",
    )
    parser.add_argument(
        "--remote-folder", metavar="DIR", help="at the other site (default: the same)"
    )
    parser.add_argument(
        "--own-host",
        action="append",
        metavar="HOST",
        help="how the other site reaches a node here (default: by the nodes' names)",
    )
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="check only")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Pair the sites."""
    from vmha.heartbeat.api.site.pair import PairSites, pair

    def show(plan: Plan[Sides]) -> None:
        for sender, receiver in (plan.details, plan.details[::-1]):
            hosts = ", ".join(sender.paired.hosts)
            streams.line(
                f"{sender.paired.own} sends to {sender.paired.site} ({hosts}), into "
                f"{receiver.paired.root}"
            )

    folders = arguments.folder, arguments.remote_folder or arguments.folder
    request = PairSites(arguments.hosts, *folders, arguments.own_host or ())
    context = terminal.context(arguments, streams, show)
    outcome = pair(context, request, terminal.consent(arguments, streams))
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if arguments.json:
        streams.json({**outcome.plan.facts, "done": not arguments.dry_run})
    with streams.result():
        if not arguments.dry_run:
            site = outcome.plan.facts["site"]
            streams.line(f"Paired with {site}. The line works in both directions.")
    return 0
