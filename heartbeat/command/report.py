"""``vmha report``: one page that answers "is my business safe?"."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.sla import add_period
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Write a report for people who do not know Pacemaker: one HTML file, without anything
that a browser would have to load. Its first line says whether the business is safe.
It then shows nodes, spare capacity, failovers and drills, outages of each guest, the
last proof of fencing, the age of backups, and open points.

Exit codes: 0 written, 2 the cluster does not answer, or the file cannot be written."""
EXAMPLES = """\
  vmha report -o report.html
  vmha report vmha.yaml -o report.html --days 90"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("file", nargs="?", metavar="FILE", help="a cluster file")
    parser.add_argument(
        "-o", "--output", metavar="FILE", required=True, help="the HTML file to write"
    )
    add_period(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Write the page, and print its verdict."""
    from vmha.heartbeat.api.report import report

    context = terminal.context(arguments, streams)
    path = arguments.file or ""
    verdict = report(context, path, arguments.output, arguments.days, arguments.target)
    streams.line(f"{arguments.output}: {verdict.sentence}")
    return 0
