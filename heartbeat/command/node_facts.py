"""``vmha node-facts``: what this node tells of itself, for ``vmha check``.

Run over ssh by the doctor on another node; a person may run it to see what it says, or
to keep it for ``vmha check --facts``.
"""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print what "vmha check" needs to know about this node: time, libvirt, the cluster's
guests, systemd units, Corosync, Pacemaker's options, and whether each fence device
answers. If a part cannot be read, it is null, with the reason. Nothing is changed, and
no secret is shown."""
EXAMPLES = """\
  vmha node-facts --json > node1.json
  vmha check --cib saved.xml --facts node1.json"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    shape = "print JSON, which is the only format"
    parser.add_argument("--json", action="store_true", help=shape)
    parser.add_argument(
        "--config",
        metavar="XML",
        help="print only what a guest with this definition would miss here",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the facts; 0 also where parts are unknown, for that is an answer."""
    from vmha.heartbeat.api.node_records import node_facts

    context = terminal.context(arguments, streams)
    streams.json(node_facts(context, arguments.config))
    return 0
