"""``vmha node-tasks``: run over ssh by ``vmha tasks``."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = "Print as JSON the tasks of this node, or one of them with its events."
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("task", nargs="?", default="", metavar="TASK")
    parser.add_argument("--offset", type=int, default=0, help="bytes of events to skip")
    parser.add_argument("--cancel", action="store_true", help="send TASK SIGTERM")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer."""
    from vmha.heartbeat.api.tasks import of_node
    from vmha.heartbeat.operation.tasks import REPORT

    context = terminal.context(arguments, streams)
    report = of_node(context, arguments.task, arguments.offset, arguments.cancel)
    streams.json(REPORT.as_json(report))
    return 0
