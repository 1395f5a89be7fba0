"""``vmha move``: moves a guest to another node."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import lifecycle
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

DESCRIPTION = f"""\
Move a guest live to another node. The migration is rehearsed first. It is refused if
the guest would be restarted, or if Pacemaker would move it back. No constraint stays.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha move web1 node2
  vmha move web1                   # Pacemaker chooses the node
  vmha move web1 web2 --to node2
  vmha move box1 --allow-restart   # a container"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", nargs="?", help="its resource")
    lifecycle.add_options(parser, "other guests or resources restart")
    text = "the target (default: Pacemaker's choice)"
    parser.add_argument("node", metavar="NODE", nargs="?", default="", help=text)
    text = "with --to, all names are guests"
    parser.add_argument("more", metavar="GUEST", nargs="*", help=text)
    text = "the target of several guests, which move one after the other"
    parser.add_argument("--to", metavar="NODE", help=text)
    text = "if it cannot move live, stop it and start it on the target"
    parser.add_argument("--allow-restart", action="store_true", help=text)
    text = "accept that a guest would then not survive the loss of a node"
    parser.add_argument("--uncovered", action="store_true", help=text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Move the guest."""
    from vmha.heartbeat.api.move import move

    names = [arguments.guest] if arguments.guest else []
    if arguments.to:
        names += [name for name in (arguments.node, *arguments.more) if name]
        arguments.node = arguments.to
    elif arguments.more:
        raise BadUsage("to move several guests, name their target with --to")
    arguments.guests = names
    return lifecycle.run(
        lambda context, guest, consent: move(context, guest, arguments.node, consent),
        arguments,
        streams,
    )
