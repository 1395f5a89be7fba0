"""``vmha node-files``: run by other hosts over ssh, and by the guests' agent."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Take a request from standard input as JSON: send, receive or delete this host's copy of
a guest's definition and seed. Print the answer as JSON."""
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument(
        "--publish",
        metavar="FILE.xml",
        help="take no request, but give all hosts this edited definition",
    )
    instead.add_argument(
        "--fetch",
        metavar="FILE.xml",
        help="take no request, but bring this definition up to date",
    )
    instead.add_argument(
        "--saved",
        metavar="FILE.xml",
        help="take no request, but pass on what save_config_on_stop has written",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do it."""
    from vmha.heartbeat.api.node_files import fetch, node_files, publish, send_saved

    context = terminal.context(arguments, streams)
    if arguments.fetch:
        fetch(context, arguments.fetch)
    elif arguments.publish:
        publish(context, arguments.publish)
    elif arguments.saved:
        send_saved(context, arguments.saved)
    else:
        streams.json(node_files(context, sys.stdin.read()))
    return 0
