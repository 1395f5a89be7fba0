"""``vmha support``: makes the bundle, and says where it is."""

from __future__ import annotations

import argparse
import os
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Pack this node's state, configuration and logs for somebody who helps you. It uses sos,
and also works while the cluster is down. Passwords and keys are masked; names and
addresses stay. The bundle is sent nowhere.

Exit codes: 0 the bundle is written; 2 it is not."""
EXAMPLES = """\
  vmha support
  vmha support --output node1.tar.gz"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    text = "the bundle (default: a new file in /var/tmp)"
    parser.add_argument("--output", metavar="FILE", default="", help=text)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Write the bundle."""
    from vmha.heartbeat.api import support
    from vmha.heartbeat.support.archive import MISSING

    context = terminal.context(arguments, streams)
    bundle = support.bundle(context, os.path.abspath(sys.argv[0]), arguments.output)
    if arguments.json:
        streams.json(bundle._asdict())
    with streams.result():
        streams.line(f"The bundle is in {bundle.path}. Nothing was sent.")
        streams.line("Passwords and keys are masked; names and addresses are not.")
        if bundle.missing:
            streams.line(f"Its file {MISSING} lists what was left out, and why.")
    return 0
