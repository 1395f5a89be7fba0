"""``vmha node-stop``: run over ssh by ``vmha stop``, ``restart`` and ``power-off``."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Power off the guest that standard input names, if it is being stopped on this node.
At any other time nothing happens."""
EXAMPLES = """\
  echo '{"guest": "web1"}' | vmha node-stop"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments; the request is on standard input."""
    text = "instead, let guests shut down before Pacemaker stops them"
    parser.add_argument("--early", action="store_true", help=text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer."""
    from vmha.heartbeat.api.node_stop import power_off, shut_down

    answer = shut_down if arguments.early else power_off
    streams.json(answer(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
