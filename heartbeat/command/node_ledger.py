"""``vmha node-ledger``: exchange the ledger's lines with another node.

Run over ssh by the designated controller (DC), each time it has written something.
"""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Take lines of the ledger from standard input, and print all lines that this node has.
Lines are only added."""
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """There are no arguments."""
    del parser


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Take and give."""
    from vmha.heartbeat.api.node_records import node_ledger

    context = terminal.context(arguments, streams)
    for line in node_ledger(context, sys.stdin.read().splitlines()):
        streams.line(line)
    return 0
