"""``vmha ups``: the state of the UPS; also the service, and upsmon's SHUTDOWNCMD."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Show whether this node's UPS has mains power, and whether the node is set up to shut the
cluster down on battery. The UPS is the one in NUT's upsmon.conf.

Exit codes: 0 ready; 1 problems were found; 2 NUT is not set up."""
EXAMPLES = """\
  vmha ups                           # check the set-up of this node
  systemctl enable --now vmha-ups    # on every node; options: /etc/default/vmha-ups"""
TIMES = (
    ("--unimportant-after", 60, "on battery until the less important guests stop"),
    ("--all-after", 300, "on battery until all guests stop"),
    ("--start-after", 120, "on mains power until the guests start again"),
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    mode = parser.add_mutually_exclusive_group()
    for flag, text in (
        ("--service", "follow the UPS, as vmha-ups.service does"),
        (
            "--power-off",
            "for upsmon: if the power has failed, stop all guests of the cluster, "
            "then this node",
        ),
    ):
        mode.add_argument(flag, action="store_true", help=text)
    for flag, default_s, text in TIMES:
        told = f"with --service: the time {text} (default: %(default)s)"
        parser.add_argument(
            flag, type=amounts.wait, default=default_s, metavar="S", help=told
        )
    parser.add_argument(
        "--important",
        type=int,
        metavar="PRIORITY",
        help="with --service: the lowest priority of an important guest (default: the "
        "highest of all running guests)",
    )
    consent.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the state, or act on it."""
    from vmha.heartbeat.api import ups

    context = terminal.context(arguments, streams)
    if arguments.service:
        times = arguments.unimportant_after, arguments.all_after, arguments.start_after
        ups.serve(context, ups.Policy(*times, arguments.important))
    if arguments.power_off:
        ups.power_off(context, terminal.consent(arguments, streams))
        return 0
    readiness = ups.look(context)
    if arguments.json:
        streams.json(readiness._asdict())
    else:
        ready = "The UPS has mains power, and this node follows it."
        streams.line("\n".join(readiness.problems) or ready)
    return terminal.NO if readiness.problems else 0
