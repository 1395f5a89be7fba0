"""Start and stop of ``ocf:vmha:Mirror``. Neither touches a mirror that is in use."""

from __future__ import annotations

from contextlib import suppress

from vmha.agents import attributes
from vmha.agents.mirror import drbd, exchange, marks, published, resource, state
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import daemon, exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

POLL_S = 0.2
ANSWERS_S = 10.0
ONE_MIRROR_S = 30.0


def start(operation: Operation, keeper: list[str]) -> Outcome:
    """Bring the mirrors up and start the keeper; a bad mirror is only published."""
    deadline = operation.deadline
    if daemon.holder(marks.FOLDER):
        return Outcome(exitcodes.OK, "the mirrors are up already")
    drbd.load(deadline)
    _announce(Cluster(operation.environ), operation.node, deadline)
    for name in resource.names():
        _distrust(name, deadline)
        try:
            drbd.up(resource.read(name), deadline.part(ONE_MIRROR_S))
        except AgentError as error:
            operation.log.error(f"the mirror {name} is not up: {error}")
    marks.clear(marks.KEEPER, marks.PUBLISHED)
    daemon.begin(keeper)
    if not deadline.until(lambda: marks.has(marks.KEEPER, marks.PUBLISHED), POLL_S):
        raise Refused("the mirrors' process was started but does not work: see the log")
    return Outcome(exitcodes.OK, "the mirrors are up")


def _announce(cluster: Cluster, node: str, deadline: Deadline) -> None:
    """Send a message through Corosync, behind the record that this start is pending.

    The peer's handler then no longer takes this node's mirrors for stopped.
    """

    def has_returned() -> bool:
        with suppress(AgentError):
            return own in exchange.receive(cluster, deadline)
        return False

    own = node or cluster.node_name(deadline)
    exchange.send(cluster, (), deadline)
    if not deadline.until(has_returned, POLL_S):
        raise Refused("Pacemaker does not pass on this node's attributes")


def _distrust(name: str, deadline: Deadline) -> None:
    """Take down a mirror that has lost its peer while no keeper could be asked.

    The peer may have gone on. Attached again, the copy is only Consistent.
    """
    try:
        mirror = resource.read(name)
    except AgentError:  # no guest starts on it
        return
    now = state.read(mirror)
    if now.is_up and now.is_peer_unknown and not now.is_primary:
        drbd.down(mirror, deadline)


def stop(operation: Operation) -> Outcome:
    """End the keeper, and take down each mirror that is not primary.

    If one cannot be taken down, the stop fails and Pacemaker fences the node: the peer
    takes a successful stop as proof. A primary keeps its attributes and so its guest.
    """
    deadline = operation.deadline
    cluster = Cluster(operation.environ)
    daemon.end(marks.FOLDER, deadline.part(ANSWERS_S))
    in_use = {}
    keys = []
    for name in resource.names():
        try:
            mirror = resource.read(name)
            now = state.read(mirror)
        except AgentError as error:  # it may be up, so the peer gets no proof
            operation.log.warning(str(error))
            in_use[name] = published.Report(published.Condition.DOWN)
            continue
        if now.is_primary:
            in_use[name] = published.Report(published.Condition.DOWN)  # unobserved
        else:
            drbd.down(mirror, deadline)
            keys.append(published.DATA + name)
        keys.append(published.CONDITION + name)
    try:
        value = published.encode(in_use) or exchange.NOTHING
        cluster.set_private_attribute(published.REPORTS, value, deadline)
        cluster.remove_attribute(exchange.ATTRIBUTE, deadline)
        for key in keys:
            attributes.withdraw(cluster, key, deadline.part(ANSWERS_S))
    except (AgentError, OSError) as error:
        operation.log.warning(f"the mirrors' attributes are not removed: {error}")
    rest = f", except those in use: {', '.join(in_use)}" if in_use else ""
    return Outcome(exitcodes.OK, f"the mirrors are down{rest}")
