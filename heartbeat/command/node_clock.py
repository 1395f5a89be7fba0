"""``vmha node-clock``: what vmha-clock.timer runs."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Compare this node's clock with its uptime, and record any step. vmha history and the
ledger correct the times in the node's logs with that record. systemd runs this each
minute, and whenever the clock is set."""
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare no arguments."""
    del parser


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Record one reading."""
    from vmha.heartbeat.api.node_records import node_clock

    node_clock(terminal.context(arguments, streams))
    return 0
