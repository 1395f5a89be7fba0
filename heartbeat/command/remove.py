"""``vmha remove``: a guest out of the cluster and its file, which stops it."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import add as adding
from vmha.heartbeat.command import apply
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.render.model import ClusterFile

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
    adding.add_file(parser)
    parser.set_defaults(remove=True)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Change cluster and file."""
    from vmha.heartbeat.clusterfile import editing, reading
    from vmha.heartbeat.clusterfile.guesses import Guesser

    text, file = adding.read(arguments.file)
    names = [guest.name for guest in file.guests]
    if arguments.guest not in names:
        guess = Guesser().meant(arguments.guest, names)
        said = f"{arguments.file} has no guest {arguments.guest}{guess}"
        raise CannotDo(said, "GUEST")
    _check_others(file, arguments, streams)
    try:
        new = editing.without_guest(text, arguments.guest)
    except editing.Unfit as error:
        raise CannotDo(str(error), "--file") from error
    if new == text:  # it comes from a merge key
        raise CannotDo(str(editing.Unfit()), "--file")
    changed = reading.parse(new, arguments.file)
    return apply.configure(
        changed, arguments, streams, lambda: adding.write(arguments.file, new)
    )


def _check_others(
    file: ClusterFile, arguments: argparse.Namespace, streams: Streams
) -> None:
    """Raise CannotDo if the change would stop another guest: the file lacks it too."""
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.forecast.guests import AGENTS
    from vmha.heartbeat.render.marks import MARK, MARKED

    cib = Configuration(Cluster(streams.environ).read(Deadline(arguments.timeout)))
    marked = {n for n in cib.of_agents(AGENTS) if cib.meta(n).get(MARK) == MARKED}
    others = sorted(marked - {guest.name for guest in file.guests})
    if others:
        raise CannotDo(
            f"{arguments.file} also lacks {', '.join(others)}, which would be stopped "
            "too: bring the file up to date first (vmha diff)",
            "--file",
        )
