"""``vmha restart``: stops a guest and starts it from its definition."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import lifecycle
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = f"""\
Shut a guest down and start it again on its node, so that a changed definition takes
effect. If this command is killed, the guest still starts again. vmha reboot restarts
only the operating system. Several guests restart one after the other.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha restart web1"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    lifecycle.add(parser, "other guests restart, or the definition is unchecked")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Restart the guest."""
    from vmha.heartbeat.api.lifecycle import restart

    return lifecycle.run(restart, arguments, streams)
