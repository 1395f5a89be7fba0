"""``vmha node-rehearsal``: whether guests of this node could move live now.

Run over ssh by ``vmha maintain`` and other commands that move guests.
"""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print as JSON whether guests of this node could move live now. Standard input has the
guests with their targets: {"web1": "node2"}. Nothing is changed."""
EXAMPLES = """\
  echo '{"web1": "node2"}' | vmha node-rehearsal"""


def add(_: argparse.ArgumentParser) -> None:
    """Declare no arguments: the question is on standard input."""


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer; 0 also for guests that cannot move, for that is an answer."""
    from vmha.heartbeat.api.node_rehearsal import rehearse

    streams.json(rehearse(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
