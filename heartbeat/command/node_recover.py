"""``vmha node-recover``: what vmha-recover.timer runs."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
On the DC, let Pacemaker try again to start guests, mounts and fence devices that are
down after failures, unless that would disturb something that runs. On every member,
probe the services that guests have named. systemd runs this every 10 seconds."""
EXAMPLES = "  journalctl -u vmha-recover"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare no arguments."""
    del parser


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Run one round."""
    from vmha.heartbeat.api.node_recover import node_recover

    context = terminal.context(arguments, streams)
    problems = node_recover(context)
    for problem in problems:
        context.notice(problem)
    return terminal.NO if problems else 0
