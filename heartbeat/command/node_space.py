"""``vmha node-space``: run over ssh by ``vmha storage``."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print as JSON how full the storage of this node's guests and backups is. Standard input
has the name of this node. Nothing is changed."""
EXAMPLES = """\
  echo '{"node": "node1"}' | vmha node-space"""


def add(_: argparse.ArgumentParser) -> None:
    """Declare no arguments: the question is on standard input."""


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer."""
    from vmha.heartbeat.api.storage import of_this_node

    streams.json(of_this_node(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
