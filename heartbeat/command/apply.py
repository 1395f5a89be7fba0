"""``vmha apply``: makes the cluster what the file says, in one step, or not at all."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import difference
from vmha.heartbeat.command.streams import Streams

TYPE_CHECKING = False
if TYPE_CHECKING:
    pass

DESCRIPTION = """\
Configure the cluster as the file says. vmha first shows the change and its effect on
the guests, and asks for confirmation. It refuses if a guest would stay down, a node
could not be fenced, or the cluster would survive fewer failures than policy.tolerate
requires; --force overrides that. It changes only what vmha wrote, in one step.
Every node gets the file, as the cluster's own. "vmha undo" reverts the change.

Exit codes: 0 the cluster is configured as the file says; 1 refused and nothing changed,
or changed and, with --wait, a start has failed or Pacemaker has not finished."""

EXAMPLES = """\
  vmha apply vmha.yaml                    # shows the change and asks
  vmha apply vmha.yaml --yes --wait 120   # asks nothing, waits until guests run
  vmha apply vmha.yaml --against 0.31.7   # only if unchanged since that diff"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    difference.add_file(parser)
    parser.add_argument(
        "--against",
        metavar="VERSION",
        help="apply only if the configuration still has this version (see vmha diff "
        "--json)",
    )
    text = "apply FILE although it reverts later changes to the cluster's file"
    parser.add_argument("--overwrite", action="store_true", help=text)
    difference.add_change(parser, "apply it despite the objections that are listed")
    difference.add_no_restart(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Apply the file."""
    from vmha.heartbeat.api.apply import apply
    from vmha.heartbeat.apply.comparison import Scope

    request = difference.request(arguments, streams)
    scope = Scope(arguments.adopt, arguments.remove)
    outcome = apply(*request, arguments.file, scope, arguments.against)
    return difference.ended(outcome, "applied", arguments, streams)
