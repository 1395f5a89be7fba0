"""``vmha node-site``: one step of ``vmha site pair`` or ``forget``, run over ssh."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = "Take one step of a pairing. The request is JSON on standard input."
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the step."""
    parser.add_argument("step", metavar="STEP", help="what to do")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the answer as JSON."""
    from vmha.heartbeat.api.site.pair import node_site

    context = terminal.context(arguments, streams)
    streams.json(node_site(context, arguments.step, sys.stdin.read()))
    return 0
