"""``vmha check``: the doctor. It looks for what will go wrong and says what to do.

The exit codes are those that monitoring systems read of a plugin (Nagios, Icinga): 0
nothing found (hints do not count), 1 a warning, 2 an error, 3 nothing found and
something could not be asked. A file that was named and cannot be used is bad input, 2;
a cluster that does not answer is not known, 3.
"""

from __future__ import annotations

import argparse

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Find faults in a cluster before they affect a guest: fencing, quorum, capacity, rules,
timeouts, and what guests would miss on other nodes. Without FILE, --cib and --facts
vmha checks the cluster of this node, and contacts the other nodes over ssh as root. If
something could not be checked, the output says so.

Exit codes, as of a monitoring plugin: 0 nothing found, 1 warnings, 2 errors or an
unusable file, 3 nothing found, but something could not be checked."""
EXAMPLES = """\
  vmha check
  vmha check vmha.yaml
  vmha check --cib saved.xml --facts node1.json node2.json
  vmha check --list"""
UNKNOWN = 3


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("file", nargs="?", metavar="FILE", help="a cluster file")
    parser.add_argument(
        "--cib", metavar="FILE", help="a saved CIB; - is standard input"
    )
    parser.add_argument(
        "--facts",
        metavar="FILE",
        nargs="+",
        default=[],
        help="output of vmha node-facts --json, one file for each node",
    )
    live = "check the running cluster, too"
    parser.add_argument("--live", action="store_true", help=live)
    quiet = "contact no other node; check only the cluster's configuration and status"
    parser.add_argument("--no-ask", action="store_true", help=quiet)
    whole = "list all checks with their explanations and remedies"
    parser.add_argument("--list", action="store_true", help=whole)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Look, show, and return the exit code for a monitoring system."""
    from vmha.heartbeat.api.check import check
    from vmha.heartbeat.doctor import output
    from vmha.heartbeat.doctor.source import Request

    if arguments.list:
        if arguments.json:
            streams.json(output.catalogue_json())
        else:
            for line in output.listed(streams.width):
                streams.line(line)
        return 0
    request = Request(
        arguments.file or "",
        arguments.cib or "",
        arguments.facts,
        arguments.live,
        not arguments.no_ask,
    )
    try:
        report, evidence = check(terminal.context(arguments, streams), request)
    except AgentError as problem:
        if arguments.json:
            error = {"line": None, "path": "", "message": str(problem)}
            streams.json({"errors": [error]})
        streams.say(f"vmha check: {problem}")
        return UNKNOWN  # monitoring must not read "critical" where nothing was seen
    if arguments.json:
        streams.json(output.as_json(report))
    else:
        for line in output.text(report, evidence, streams.width):
            streams.line(line)
    return report.exit_code
