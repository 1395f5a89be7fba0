"""``vmha power-off``: stops a guest without waiting for its shutdown."""

from __future__ import annotations

import argparse
from functools import partial

from vmha.heartbeat.command import lifecycle
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = f"""\
Switch off a guest that ignores the power button. It loses what it has not yet written
to its disks, and stays stopped until vmha start. If its stop is already under way, that
stop is only cut short: a restart or a restore goes on, and starts the guest again.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha power-off web1"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    lifecycle.add(parser, "other guests stop or restart")
    text = "refuse unless its stop is under way"
    parser.add_argument("--if-stopping", action="store_true", help=text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Power the guest off."""
    from vmha.heartbeat.api.power_off import power_off

    operation = partial(power_off, only_if_stopping=arguments.if_stopping)
    return lifecycle.run(operation, arguments, streams)
