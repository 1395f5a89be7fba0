"""``vmha move``: moves a guest to another node."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import lifecycle
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = f"""\
Move a guest live to another node. The migration is rehearsed first. It is refused if
the guest would be restarted, or if Pacemaker would move it back. No constraint stays.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha move web1 node2
  vmha move web1                   # Pacemaker chooses the node
  vmha move box1 --allow-restart   # a container"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    lifecycle.add(parser, "other guests or resources restart")
    text = "the target (default: Pacemaker's choice)"
    parser.add_argument("node", metavar="NODE", nargs="?", default="", help=text)
    text = "if it cannot move live, stop it and start it on the target"
    parser.add_argument("--allow-restart", action="store_true", help=text)
    text = "accept that a guest would then not survive the loss of a node"
    parser.add_argument("--uncovered", action="store_true", help=text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Move the guest."""
    from vmha.heartbeat.api.move import move

    return lifecycle.run(
        lambda context, guest, consent: move(context, guest, arguments.node, consent),
        arguments,
        streams,
    )
