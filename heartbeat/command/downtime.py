"""The stop of a guest for a restore or a revert: what it costs, and the claim for it.

Called by ``restoring`` and ``snapshot``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

from vmha.agents import pacemaker
from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster.downtime import ANSWERS_S, Downtime
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.forecast.dependents import dependents
from vmha.heartbeat.operation import claim
from vmha.heartbeat.records import event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams

LONGEST_S = 24 * 3600.0  # a large block device is written meanwhile


def warn(guest: str, streams: Streams) -> None:
    """Name the resources that Pacemaker stops or moves with a guest."""
    deadline = Deadline(ANSWERS_S)
    others = dependents(Cluster(streams.environ).read(deadline), guest, deadline)
    if others:
        names = ", ".join(others)
        streams.say(
            f"warning: while {guest} is stopped, Pacemaker stops or moves {names}"
        )


class ClaimedDowntime(Downtime):
    """Keeps a guest stopped, and other operations out of the cluster meanwhile.

    A node that writes the disks of a stopped guest looks empty. Without the claim,
    maintenance could reboot it.
    """

    @contextmanager
    def stopped(self, is_whole: Callable[[], bool], command: str) -> Iterator[None]:
        """Keep the guest stopped as ``Downtime.stopped`` does; raises Claimed."""
        environ = self._caller
        with ExitStack() as held:
            if not environ.get("CIB_file"):  # a saved configuration has no nodes to ask
                own = pacemaker.Cluster({}).node_name(Deadline(ANSWERS_S))
                nodes = Nodes(own, environ)
                held.enter_context(claim.held("restore", nodes, LONGEST_S))
                # No refusal: a guest with a damaged disk may keep Pacemaker busy.
                Cluster(environ).settle(Deadline(ANSWERS_S))
                name = " ".join(command.split()[:2])
                events.add(event.COMMAND, self._guest, result=event.STOP, text=name)
            with super().stopped(is_whole, command):
                yield
