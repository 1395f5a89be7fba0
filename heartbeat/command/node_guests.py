"""``vmha node-guests``: run over ssh by ``vmha list`` and ``vmha console``."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print as JSON the size, consoles and addresses of the guests that standard input names.
Nothing is changed."""
EXAMPLES = """\
  echo '{"web1": {"domain": "web1"}}' | vmha node-guests"""


def add(_: argparse.ArgumentParser) -> None:
    """Declare no arguments: the question is on standard input."""


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer."""
    from vmha.heartbeat.api.node_guests import describe

    streams.json(describe(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
