"""``vmha stop``: stops a guest through Pacemaker."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import lifecycle
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = f"""\
Shut a guest down, and wait until it has stopped. It stays stopped until vmha start,
also after vmha apply. It is refused if other resources would stop with it. It may run
beside another operation, such as maintenance. For a guest that ignores the power
button, use vmha power-off. Several guests stop side by side.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha stop web1 web2
  vmha stop db1 --yes --force   # with the guests that need it"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    lifecycle.add(parser, "other guests stop or restart")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Stop the guest."""
    from vmha.heartbeat.api.lifecycle import stop, stop_all

    return lifecycle.run(stop, arguments, streams, stop_all)
