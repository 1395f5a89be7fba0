"""``vmha node-load``: run by vmha-load.timer, and over ssh by ``vmha load``."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print as JSON the load of this node and its guests that standard input asks for. With
--timer, record the load for the graphs instead."""
EXAMPLES = """\
  echo '{}' | vmha node-load"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--timer", action="store_true", help="record one round")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Record, or print the answer."""
    from vmha.heartbeat.api import node_load

    context = terminal.context(arguments, streams)
    if arguments.timer:
        node_load.record(context)
    else:
        streams.json(node_load.answer(context, sys.stdin.read()))
    return 0
