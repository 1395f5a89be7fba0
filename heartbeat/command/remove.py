"""``vmha remove``: a guest out of the cluster and its file, which stops it."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import difference

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Remove a guest from the cluster, and from the cluster file. This shuts the guest down;
its definition and its disks stay. vmha first shows the change, as "vmha apply" does,
and asks for confirmation. "vmha undo" adds the guest to the cluster again.

Exit codes: 0 the guest is removed; 1 refused and nothing changed, or changed but
a start has failed or Pacemaker has not finished within --wait."""
EXAMPLES = """\
  vmha remove web
  vmha remove web --yes --wait 200"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="its name in the cluster")
    difference.add_edit(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Change cluster and file."""
    from vmha.heartbeat.api.remove import remove

    request = difference.request(arguments, streams)
    outcome = remove(*request, arguments.file, arguments.guest)
    return difference.ended(outcome, "applied", arguments, streams)
