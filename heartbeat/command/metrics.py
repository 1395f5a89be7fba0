"""``vmha metrics``: the cluster in numbers, for Prometheus."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Print metrics for Prometheus: outages and what the SLA has left, the last failover, the
last proof of each node's fencing, the age of backups, how many nodes may fail. With
--write, as each minute by vmha-ledger.timer, vmha also keeps the ledger of outages.

Exit codes: 0 success, 1 the ledger or the file could not be written."""
EXAMPLES = """\
  vmha metrics
  vmha metrics --write
  vmha metrics --write /var/lib/node_exporter/vmha.prom"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--write",
        metavar="FILE",
        nargs="?",
        const="",
        help="keep the ledger, and write the metrics to FILE (default: vmha.prom in "
        "the folder of the node exporter, if there is one)",
    )


def only_reads(arguments: argparse.Namespace) -> bool:
    """Return whether the ledger is left alone; it must get nothing of a saved CIB."""
    return arguments.write is None


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the metrics, or write them down."""
    from vmha.heartbeat.api.metrics import metrics, write_metrics

    context = terminal.context(arguments, streams)
    if arguments.write is None:
        streams.out.write(metrics(context))
        return 0
    problems = write_metrics(context, arguments.write)
    for problem in problems:
        streams.say(f"vmha metrics: {problem}")
    return terminal.NO if problems else 0
