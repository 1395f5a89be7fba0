"""Which cluster a forecast is about: a cluster file, or the running one.

Called by plan and whatif. Whatever it comes from, it is a CIB with a status.
"""

from __future__ import annotations

import argparse
from typing import NamedTuple

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

READ_S = 60.0
MOST_TOLERATED = 8

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.forecast.failures import Forecast
    from vmha.heartbeat.forecast.outcome import Plan


class Source(NamedTuple):
    """A cluster: its name, CIB and votes, how many losses are to be survived.

    ``warnings`` are of its origin. ``overhead_mib`` is what each guest of a file needs
    besides its memory; ``is_ours`` says that vmha has set the guests' priorities.
    """

    name: str
    cib: etree._Element
    votes: Quorum
    tolerate: int = 1
    warnings: tuple[str, ...] = ()
    overhead_mib: int = 0
    is_ours: bool = False
    is_file: bool = False
    outgrown: tuple[tuple[str, str], ...] = ()

    def limited(self, plan: Plan, changed: str | None = None) -> Plan:
        """Return a plan without its promise if a guest is larger than it is counted.

        The guest ``changed`` gets a new size, or is removed.
        """
        from vmha.heartbeat.doctor.sizes import unknown

        why = unknown(one for one in self.outgrown if one[1] != changed)
        return (
            plan._replace(tolerates=0, unknown=why) if why and plan.tolerates else plan
        )

    def forecast(self, deadline: Deadline) -> Forecast:
        """Return the forecast; in a file's cluster, what runs nowhere starts first."""
        from vmha.heartbeat.forecast.failures import Forecast

        found = Forecast(self.cib, self.votes, deadline)
        return found.settled() if self.is_file else found


def add(parser: argparse.ArgumentParser) -> None:
    """Declare FILE and --live."""
    parser.add_argument(
        "file",
        metavar="FILE",
        nargs="?",
        help='a cluster file (vmha.yaml); "-" is standard input (default: the '
        "running cluster)",
    )
    parser.add_argument(
        "--live",
        action="store_true",
        help="use the running cluster, as without FILE",
    )
    parser.add_argument(
        "--tolerate",
        metavar="N",
        type=_tolerated,
        help="number of node failures to survive (default: policy.tolerate of the "
        "file; 1 for a running cluster)",
    )


def add_answer(parser: argparse.ArgumentParser) -> None:
    """Declare how the answer is given."""
    parser.add_argument(
        "--all", action="store_true", help="show all guests, also in long lists"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")
    # They switched off steps that no longer exist; scripts may still give them.
    for flag in ("--no-confirm", "--no-could-place"):
        parser.add_argument(flag, action="store_true", help=argparse.SUPPRESS)


def _tolerated(text: str) -> int:
    if text.isascii() and text.isdecimal() and int(text) <= MOST_TOLERATED:
        return int(text)
    raise argparse.ArgumentTypeError(
        f"{text!r} is not a whole number from 0 to {MOST_TOLERATED}"
    )


def read(arguments: argparse.Namespace, streams: Streams) -> Source:
    """Return the cluster that the arguments name; raises for bad ones."""
    if arguments.live and arguments.file:
        raise BadUsage("give FILE or --live, not both", "--live")
    found = _of_file(arguments.file) if arguments.file else _live(streams)
    if arguments.tolerate is None:
        return found
    return found._replace(tolerate=arguments.tolerate)


def _of_file(path: str) -> Source:
    from vmha.heartbeat.clusterfile.ineffective import sizes_not_counted
    from vmha.heartbeat.clusterfile.reading import read as read_file
    from vmha.heartbeat.corosync import quorum
    from vmha.heartbeat.forecast.state import of_file

    file = read_file(path)
    return Source(
        f"cluster {file.name}",
        of_file(file),
        quorum.of_file(file),
        file.policy.tolerate,
        tuple(one for one in file.warnings if one not in sizes_not_counted(file)),
        file.policy.guest_overhead_mib,
        is_ours=True,
        is_file=True,
    )


def _live(streams: Streams) -> Source:
    """Read the running cluster; raises what Pacemaker's tools answer.

    Whether two nodes have Corosync's two_node, and an arbiter, stands in corosync.conf.
    """
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.corosync import qdevice, quorum, reading
    from vmha.heartbeat.doctor import sizes
    from vmha.heartbeat.doctor.cib import Cib
    from vmha.heartbeat.render.marks import MARK, MARKED

    deadline = Deadline(READ_S)
    document = Cluster(streams.environ).read(deadline)
    cib = Configuration(document)
    is_saved = bool(streams.environ.get("CIB_file"))
    conf, unread = reading.read_own(deadline, set(cib.members) if is_saved else None)
    has_own = any(cib.meta(name).get(MARK) == MARKED for name in cib.primitives)
    return Source(
        "the running cluster",
        document,
        quorum.of(conf) if is_saved else qdevice.counted(quorum.of(conf), deadline),
        warnings=(*unread, *_waits(cib, is_saved, deadline)),
        is_ours=has_own,
        outgrown=() if is_saved else sizes.look(Cib(document)),
    )


def _waits(cib: Configuration, is_saved: bool, deadline: Deadline) -> list[str]:
    """Say which guests wait for locks; this machine's mounts are not a saved CIB's."""
    from vmha.heartbeat.cluster import disks
    from vmha.heartbeat.forecast import locks
    from vmha.heartbeat.forecast.guests import AGENTS

    if is_saved:
        named = disks.configured(cib).values()
        return [locks.sentence(one, "guests") for one in named if one]
    return locks.waits(disks.of_guests(cib, cib.of_agents(AGENTS), deadline))
