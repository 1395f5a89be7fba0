"""``vmha start``: starts a guest through Pacemaker."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import lifecycle
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = f"""\
Start a guest on the node that Pacemaker chooses, and wait until it runs. It is refused
if no node can run the guest, or if another guest would have to stop or restart. A guest
that is down after failed starts is tried again on all nodes. Several guests start side
by side.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha start web1
  vmha start web1 web2 --dry-run
  vmha start --tag shop"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    lifecycle.add(parser, "other guests stop or restart")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Start the guest."""
    from vmha.heartbeat.api.lifecycle import start, start_all

    return lifecycle.run(start, arguments, streams, start_all)
