"""``vmha node-mirror``: run over ssh by ``vmha mirror``."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Take a request from standard input as JSON: describe, repair or verify this node's side
of a mirror. Print the answer as JSON."""
EXAMPLES = """\
  echo '{"step": "look"}' | vmha node-mirror"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare no arguments."""


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do it; 0 also for a step that was refused, for that is an answer."""
    from vmha.heartbeat.api.mirror import node_mirror

    streams.json(node_mirror(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
