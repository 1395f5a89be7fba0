"""Start, stop, monitor, reload-agent and validate-all of NodeHealth.

Called by ``main``. start, monitor and reload-agent do one round: they read the sources,
decide, and publish what has changed. A sick node is no failure of this agent: its
monitor returns 0, and the verdict is in the node's attributes.
"""

from __future__ import annotations

import time

from vmha.agents import attributes
from vmha.agents.health.node import published, verdict
from vmha.agents.health.node.findings import LEAVE, VERDICTS
from vmha.agents.health.node.parameters import limits
from vmha.agents.protocol import events, exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError, BadParameter, Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.health.node.collector import Collectors
    from vmha.agents.health.node.published import Health
    from vmha.agents.health.node.records import Records
    from vmha.agents.health.node.verdict import State
    from vmha.agents.pacemaker import Cluster

STATE = "node"  # the record of this agent
STARTED = "is_started"
SOURCES_ANSWER_S = 15.0
CLUSTER_ANSWERS_S = 5.0
AGAIN_S = 0.5
STRATEGY, BASE = "node-health-strategy", "node-health-base"  # Pacemaker's options


def start(
    operation: Operation, cluster: Cluster, sources: Collectors, records: Records
) -> Outcome:
    """Publish the node's health, whatever was published before.

    Pacemaker may place guests here at once. So this waits a moment for the slow
    sources, and longer for a cluster that is just starting.
    """
    _require_good(operation)
    sources.reports(operation.deadline)
    half_s = operation.deadline.remaining_s() / 2
    patience = operation.deadline.part(min(SOURCES_ANSWER_S, half_s))
    while not (sources.are_done() or patience.expired()):
        patience.sleep(AGAIN_S)
    patience = operation.deadline.part(operation.deadline.remaining_s() / 2)
    while True:
        try:
            for name in (published.SCORE, published.REASONS):
                attributes.keep(name, operation.deadline)
            return _round(operation, cluster, sources, records, is_first=True)
        except AgentError:
            if patience.expired():
                raise
        patience.sleep(AGAIN_S)


def stop(operation: Operation, cluster: Cluster, records: Records) -> Outcome:
    """Remove the attributes: what nobody checks any more is unknown, not sick.

    It never fails: Pacemaker would fence the node with all its guests. Collectors end
    by themselves.
    """
    kept = {"left_s": records.read(STATE).get("left_s")}
    try:
        records.write(STATE, {**kept, STARTED: False})
        for name in (published.SCORE, published.REASONS):
            attributes.withdraw(cluster, name, operation.deadline)
    except (AgentError, OSError) as problem:
        operation.log.warning(f"the node's health is still published: {problem}")
    return Outcome(exitcodes.OK, "the node's health is not checked any more")


def monitor(
    operation: Operation, cluster: Cluster, sources: Collectors, records: Records
) -> Outcome:
    """Do a round, unless this is a probe or the agent was not started.

    Health that cannot be published is only degraded, because a restart would not help.
    """
    if not records.read(STATE).get(STARTED):
        return Outcome(exitcodes.NOT_RUNNING, "not started on this node")
    if operation.is_probe:
        return Outcome(exitcodes.OK, "started on this node")
    try:
        return _round(operation, cluster, sources, records)
    except AgentError as problem:
        return Outcome(exitcodes.DEGRADED, f"{problem}; the earlier health is kept")


def reload_agent(
    operation: Operation, cluster: Cluster, sources: Collectors, records: Records
) -> Outcome:
    """Apply changed parameters at once.

    Always returns 0: a restart would not help. An invalid value is logged.
    """
    try:
        return _round(operation, cluster, sources, records)
    except AgentError as problem:
        operation.log.error(f"{problem}; the next monitor tries again")
        return Outcome(exitcodes.OK, "the parameters will be applied")


def validate(operation: Operation) -> Outcome:
    """Check the parameters."""
    _require_good(operation)
    return Outcome(exitcodes.OK, "the parameters are valid")


def _require_good(operation: Operation) -> None:
    """Raise BadParameter for an invalid value, or for scores that contradict."""
    values = operation.values
    values.require_good()
    if values.number("leave_score") <= values.number("no_new_guests_score"):
        accepted = "it must be larger than no_new_guests_score"
        raise BadParameter("leave_score", values.text("leave_score"), accepted)


def _round(
    operation: Operation,
    cluster: Cluster,
    sources: Collectors,
    records: Records,
    is_first: bool = False,
) -> Outcome:
    """Read the sources, decide, publish; raises AgentError if it is not published."""
    deadline = operation.deadline
    operation.watchdog.say("the node's hardware or the cluster gave no answer")
    node = operation.node or cluster.node_name(deadline)
    noted = records.read(STATE)
    before = verdict.State(noted.get("left_s"))
    if not is_first and noted.get(STARTED):
        before = verdict.recorded(noted)
    everybody = _everybody(cluster, operation)
    others = None
    if everybody is not None:
        others = {name: one for name, one in everybody.items() if name != node}
    now = verdict.Round(
        node,
        time.monotonic(),
        sources.reports(deadline),
        others,
        limits(operation.values.text("verdict_limits")),
        is_first,
    )
    after = verdict.judge(before, now)
    known = (everybody or {}).get(node)
    if is_first or not _can_wait(operation, cluster, after.health, known):
        _publish(operation, cluster, after.health, known)
    _log(operation, before, after, node)
    try:
        records.write(STATE, {**verdict.record(after), STARTED: True})
    except OSError as error:
        raise Refused(f"a record cannot be written: {error}") from error
    return Outcome(exitcodes.OK, f"the health of {node} is {after.health.verdict}")


def _everybody(cluster: Cluster, operation: Operation) -> dict[str, Health] | None:
    """Return what each node publishes, None if that is unknown.

    The query also fails while no node has published anything. Then this node does.
    """
    try:
        texts = cluster.attribute_of_all(published.REASONS, operation.deadline)
    except AgentError as problem:
        operation.log.debug(f"the other nodes' health is unknown: {problem}")
        return None
    found = {node: published.read(text) for node, text in texts.items()}
    return {node: health for node, health in found.items() if health is not None}


def _can_wait(
    operation: Operation, cluster: Cluster, health: Health, known: Health | None
) -> bool:
    """Return whether a change is left to a later round, because guests move now.

    It could restart them (see ``attributes``), and their arrival is a usual cause of
    pressure. That guests should leave this node is published at once, also if they
    cannot: else more guests would be sent here.
    """
    if known is None or health.says_the_same(known):
        return False
    if health.is_sick and not known.is_sick:
        return False
    is_same_verdict = (health.verdict, health.wants) == (known.verdict, known.wants)
    if health.wants == LEAVE and not is_same_verdict:
        return False
    try:
        return cluster.moves_guests(operation.deadline.part(CLUSTER_ANSWERS_S))
    except AgentError:
        return False


def _publish(
    operation: Operation, cluster: Cluster, health: Health, known: Health | None
) -> None:
    """Write what differs from what the cluster has."""
    deadline = operation.deadline
    if not health.says_the_same(known):
        text = published.written(health)
        cluster.set_attribute(published.REASONS, text, deadline)
    score = published.score(health.verdict, operation.values)
    if score and _stops_guests(cluster.read(deadline), score):
        operation.log.warning(
            "Pacemaker does not get the node's health, because guests would stop if "
            f"all nodes were sick: set {STRATEGY}=progressive, and {BASE} above "
            "leave_score"
        )
        score = 0
    wanted = str(score)
    try:
        node = operation.node or cluster.node_name(deadline)
        present = cluster.attribute_of_all(published.SCORE, deadline).get(node)
    except AgentError:
        present = None
    if present != wanted:
        cluster.set_attribute(published.SCORE, wanted, deadline)


def _stops_guests(configuration: Configuration, score: int) -> bool:
    """Return whether Pacemaker would run nothing on a node with this score."""
    from vmha.agents.cib import number  # only for a sick node

    strategy = configuration.options.get(STRATEGY, "none")
    base = configuration.options.get(BASE, "0") if strategy == "progressive" else "0"
    return strategy not in ("none", "custom") and number(base) + score < 0


def _log(operation: Operation, before: State, after: State, node: str) -> None:
    """Log a changed verdict with its reasons, and why guests that should leave stay."""
    old = before.health
    new = after.health
    if not new.says_the_same(old):
        reasons = "; ".join(one.text for one in new.findings) or "nothing is wrong"
        text = f"health of {node}: {new.verdict}, because {reasons}"
        is_worse = VERDICTS.index(new.verdict) > VERDICTS.index(old.verdict)
        (operation.log.warning if is_worse else operation.log.info)(text)
        if new.verdict != old.verdict:
            events.add("health", node, result=new.verdict, text=reasons)
    if after.waits != before.waits and after.waits:
        reason = verdict.WAITS[after.waits]
        operation.log.warning(f"guests should leave {node}, but stay: {reason}")
