"""``vmha check``: the doctor. It looks for what will go wrong and says what to do.

The exit codes are those that monitoring systems read of a plugin (Nagios, Icinga): 0
nothing found (hints do not count), 1 a warning, 2 an error, 3 nothing found and
something could not be asked. A file that was named and cannot be used is bad input, 2;
a cluster that does not answer is not known, 3.
"""

from __future__ import annotations

import argparse

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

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
    from vmha.heartbeat.cluster.saved import Unusable
    from vmha.heartbeat.command.plan import shown as progress_of
    from vmha.heartbeat.doctor import examination, shown
    from vmha.heartbeat.doctor.catalogue import checks
    from vmha.heartbeat.doctor.source import Request, gather
    from vmha.heartbeat.history.alerts import delivery

    if arguments.list:
        if arguments.json:
            streams.json(shown.catalogue_json())
        else:
            for line in shown.listed(streams.width):
                streams.line(line)
        return examination.OK
    request = Request(
        arguments.file or "",
        arguments.cib or "",
        arguments.facts,
        arguments.live,
        not arguments.no_ask,
    )
    streams.progress("reading the cluster")
    try:
        evidence = gather(
            request,
            streams.environ,
            progress_of(streams),
            lambda cib: delivery.of_nodes(
                cib.root, [n for n in cib.nodes if n not in cib.down], streams.environ
            ),
        )
    except Unusable as problem:
        raise CannotDo(str(problem)) from problem
    except AgentError as problem:
        # Monitoring must not read "critical" where nothing at all was seen.
        return _unseen(problem, arguments, streams)
    streams.progress("running the checks")
    report = examination.examine(evidence, checks())
    if arguments.json:
        streams.json(shown.as_json(report))
    else:
        for line in shown.text(report, evidence, streams.width):
            streams.line(line)
    return report.exit_code


def _unseen(
    problem: AgentError, arguments: argparse.Namespace, streams: Streams
) -> int:
    if arguments.json:
        error = {"line": None, "path": "", "message": str(problem)}
        streams.json({"errors": [error]})
    streams.say(f"vmha check: {problem}")
    return UNKNOWN
