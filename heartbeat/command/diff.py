"""``vmha diff``: what applying a cluster file would change; changes nothing."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import difference, terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Show what "vmha apply" would change in the cluster, and what Pacemaker would then do
with the guests: start, stop, move or restart them. Nothing is changed.

Exit codes: 0 nothing to change, 1 there are differences."""

EXAMPLES = """\
  vmha diff                     # the cluster against its own file
  vmha diff vmha.yaml
  vmha diff vmha.yaml --cib saved.xml
  vmha diff vmha.yaml --json    # its "version" is what "vmha apply --against" takes"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    difference.add_file(parser)
    parser.add_argument(
        "--cib",
        metavar="XML",
        help="a saved CIB (cibadmin --query) instead of the running cluster",
    )
    difference.add_output(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the difference."""
    from vmha.heartbeat.api.diff import diff
    from vmha.heartbeat.apply.comparison import Scope

    context = terminal.context(arguments, streams)
    scope = Scope(arguments.adopt, arguments.remove)
    proposal = diff(context, arguments.file, scope, arguments.cib, arguments.timeout)
    if arguments.json:
        streams.json(proposal.as_json())
    else:
        difference.show(proposal, streams, arguments.verbose)
    return 1 if proposal.changes or proposal.conflicts or proposal.reverts else 0
