"""``vmha alerts``: who gets messages about failures, and whether they arrive."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Show who gets messages about failures, and how many events have not been reported yet.
With --test, send each of them a message from this node, and show the answers. Any node
may have to send, so test it on each.

Exit code 1: a test message was not accepted, or events could not be reported."""
EXAMPLES = """\
  vmha alerts
  vmha alerts --test"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--test", action="store_true", help="send a test message")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the targets; 1 if one of them does not get its messages."""
    from vmha.heartbeat.api.alerts import alerts
    from vmha.heartbeat.command import tables

    rows = alerts(terminal.context(arguments, streams), arguments.test)
    if arguments.json:
        streams.json({"targets": [row._asdict() for row in rows]})
    else:
        heads = ("target", "to", "answer" if arguments.test else "state")
        tables.show(streams, tables.Table("", heads, [row[:3] for row in rows]))
    return 0 if all(row.is_fine for row in rows) else 1
