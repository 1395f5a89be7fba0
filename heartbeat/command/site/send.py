"""``vmha site send``: one cycle of replication for each guest."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.api.site.send import Assignment
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.site.cycle import Sent

DESCRIPTION = """\
Bring the replicas of guests up to date now. A timer does the same at each guest's
interval. A guest keeps running, and is not frozen."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guests", nargs="*", metavar="GUEST", help="default: all")
    parser.add_argument(
        "--verify",
        action="store_true",
        help="compare the whole disks by checksums, and repair what differs",
    )
    parser.add_argument(
        "--due",
        action="store_true",
        help="send this node's guests whose time has come, as the timer does",
    )
    parser.add_argument("--dry-run", action="store_true", help="show the plan only")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Send the guests, and say what has travelled."""
    from vmha.heartbeat.api.site import send as api

    if arguments.due and (arguments.guests or arguments.verify or arguments.dry_run):
        raise BadUsage("--due takes neither guests nor --verify or --dry-run")
    context = terminal.context(arguments, streams)
    if arguments.dry_run:
        return _announce(api.assignments(context, arguments.guests), arguments, streams)
    if arguments.due:
        attempts = api.send_due(context)
    else:
        attempts = api.send(context, arguments.guests, arguments.verify)
    newest = {}
    for attempt in attempts:
        newest[attempt.guest] = attempt
        with streams.result():
            if attempt.sent is None:
                streams.say(f"{attempt.guest}: {attempt.reason}")
            elif attempt.sent.compared or not arguments.due:  # no log line each minute
                streams.line(_summary(attempt.sent))
    if arguments.json:
        cycles = tuple(a.sent for a in newest.values() if a.sent)
        failures = {a.guest: a.reason for a in newest.values() if not a.sent}
        streams.json(api.REPORT.as_json(api.SendReport(cycles, failures)))
    return int(any(attempt.is_failed for attempt in newest.values()))


def _announce(
    chosen: Mapping[str, Assignment], arguments: argparse.Namespace, streams: Streams
) -> int:
    guests = [
        {"guest": guest, "site": outgoing.how.site, "relayed_to": node or None}
        for guest, (outgoing, node) in chosen.items()
    ]
    if arguments.json:
        streams.json({"dry_run": True, "verify": arguments.verify, "guests": guests})
    what = (
        "compares its whole disks with" if arguments.verify else "sends its changes to"
    )
    with streams.result():
        for guest, (outgoing, node) in chosen.items():
            site = outgoing.how.site
            streams.line(f"{guest}: {node or 'this node'} {what} site {site}.")
        if not chosen:
            streams.line("This site has no guest to send.")
    return int(not chosen)


def _summary(sent: Sent) -> str:
    text = f"{sent.guest}: {size(sent.changed_bytes)} changed"
    text += f", {size(sent.sent_bytes)} sent"
    if sent.is_verified:
        return f"{text}; the replica is equal to its disks"
    if sent.compared:
        return f"{text}; compared all of {', '.join(sent.compared)}"
    return text
