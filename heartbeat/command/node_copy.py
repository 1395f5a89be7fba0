"""``vmha node-copy``: run over ssh by ``vmha clone``."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Copy a guest that runs on this node, or is stopped, into a folder. The copy is no
backup, and does not affect the next one."""
EXAMPLES = """\
  vmha node-copy web1 /srv/guests/scratch"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the guest")
    parser.add_argument("folder", metavar="FOLDER", help="an empty folder")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print what ``vmha backup create --json`` would."""
    from vmha.heartbeat.api.node_copy import copy

    context = terminal.context(arguments, streams)
    copies, failures = copy(context, arguments.guest, arguments.folder)
    streams.json({"copies": [made.as_json() for made in copies], "failures": failures})
    return int(not copies)
