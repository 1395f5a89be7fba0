"""``vmha node-events``: what this node has written down, for ``vmha history``.

Run over ssh by other nodes; a person may run it to see what its logs hold.
"""

from __future__ import annotations

import argparse
import time

from vmha.heartbeat.command import amounts, history, terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print what this node has recorded about the cluster: events of vmha's agents and of
Pacemaker's alerts, fencings, operations of resources, and losses of nodes. A source
that cannot be read is under "unknown", with the reason. Nothing is changed."""
EXAMPLES = """\
  vmha node-events --json --since 1798000000"""
LIMIT_S = 20.0


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    moment = "seconds since 1970, or a time as for vmha history (default: a day ago)"
    parser.add_argument("--since", type=_since, metavar="TIME", help=moment)
    limit = f"answer within this time (default: {LIMIT_S:.0f})"
    parser.add_argument(
        "--limit", type=amounts.timeout, default=LIMIT_S, metavar="SECONDS", help=limit
    )
    shape = "print JSON, which is the only format"
    parser.add_argument("--json", action="store_true", help=shape)


def _since(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return history.since(text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the events; 0 also where a source is unknown, for that is an answer."""
    began_s = time.time()
    from vmha.heartbeat.api.node_records import node_events

    context = terminal.context(arguments, streams)
    streams.json(node_events(context, arguments.since, arguments.limit, began_s))
    return 0
