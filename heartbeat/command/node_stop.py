"""``vmha node-stop``: run over ssh by ``vmha power-off``."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Power off the guest that standard input names, if Pacemaker is stopping it on this node.
At any other time nothing happens."""
EXAMPLES = """\
  echo '{"guest": "web1"}' | vmha node-stop"""


def add(_: argparse.ArgumentParser) -> None:
    """Declare no arguments: the request is on standard input."""


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer."""
    from vmha.heartbeat.api.node_stop import power_off

    streams.json(power_off(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
