"""``vmha import``: writes a cluster file from a cluster that exists."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, difference, terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Write a cluster file from an existing cluster, however it was configured: guests of
ocf:heartbeat:VirtualDomain and ocf:vmha:VirtualMachine, fence devices and levels,
utilization, constraints. What a cluster file cannot express is left out and listed at
its head and on standard error; so are passwords. The cluster is not changed. To let
vmha manage it afterwards, see "vmha diff FILE --adopt"."""

EXAMPLES = """\
  vmha import -o vmha.yaml
  vmha import --cib saved.xml --corosync corosync.conf -o vmha.yaml
  vmha import --cib saved.xml --json             # for programs
  vmha import --capacity 32,65536 -o vmha.yaml   # for nodes that have no size"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--cib", metavar="XML", help="a saved CIB instead of the running cluster"
    )
    parser.add_argument(
        "--corosync",
        metavar="CONF",
        help="default: this node's, or none with a saved CIB",
    )
    parser.add_argument(
        "--capacity",
        metavar="CPU,MEMORY",
        type=amounts.cpu_and_mib,
        help="the size of nodes that have none in the CIB",
    )
    parser.add_argument("-o", "--output", metavar="PATH", help="write to this file")
    parser.add_argument("--json", action="store_true", help="print JSON")
    difference.add_timeout(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Write the file; 0 also where something could not be taken over, and is listed."""
    from vmha.heartbeat.api.importing import imported

    context = terminal.context(arguments, streams)
    given = (arguments.cib, arguments.corosync, arguments.capacity, arguments.output)
    text, left_out, shown = imported(context, *given, arguments.timeout)
    if arguments.json:
        path = arguments.output
        answer = {"path": path, "text": None if path else text}
        streams.json({**answer, "not_taken_over": left_out})
        return 0
    for line in shown:
        streams.say(f"not taken over: {line}")
    if arguments.output is None:
        streams.out.write(text)
    return 0
