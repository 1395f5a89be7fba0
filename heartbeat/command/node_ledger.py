"""``vmha node-ledger``: exchange the ledger's lines with another node.

Run over ssh by the designated controller (DC), each time it has written something.
"""

from __future__ import annotations

import argparse
import sys
import time

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

DESCRIPTION = """\
Take lines of the ledger from standard input, and print all lines that this node has.
Lines are only added."""
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """There are no arguments."""
    del parser


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Take and give."""
    from vmha.heartbeat.history.keeping import exchanged
    from vmha.heartbeat.history.ledger import Ledger

    del arguments
    texts = sys.stdin.read().splitlines()
    try:
        for line in exchanged(Ledger(), texts, time.time()):
            streams.line(line)
    except OSError as error:
        raise CannotDo(f"the ledger cannot be written: {error}") from error
    return 0
