"""``vmha node-lvm``: run over ssh by the node that changes a shared volume group."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Take a request from standard input as JSON: activate or deactivate volumes of a shared
volume group on this node. Print the answer as JSON."""
EXAMPLES = ""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare no arguments."""


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do it; 0 also for a step that was refused, for that is an answer."""
    from vmha.heartbeat.api.node_lvm import node_lvm

    streams.json(node_lvm(terminal.context(arguments, streams), sys.stdin.read()))
    return 0
