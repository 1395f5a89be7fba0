"""``vmha node-rehearsal``: whether guests of this node could move live now.

Run over ssh by ``vmha maintain`` and other commands that move guests.
"""

from __future__ import annotations

import argparse
import sys

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.operation.errors import BadUsage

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


def run(_: argparse.Namespace, streams: Streams) -> int:
    """Print the answer; 0 also for guests that cannot move, for that is an answer."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.operations import rehearsal

    try:
        moves = rehearsal.REQUEST.read(sys.stdin.read(), "standard input")
    except BadRecord as error:
        raise BadUsage(str(error)) from error
    found = rehearsal.here(moves, Deadline(rehearsal.LONGEST_S))
    streams.json({guest: one._asdict() for guest, one in found.items()})
    return 0
