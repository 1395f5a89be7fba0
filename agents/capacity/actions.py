"""Start, stop, monitor, reload-agent and validate-all of NodeCapacity.

Called by ``main``. start, monitor and reload-agent do the same: they compare the node
with the cluster's configuration, and write what differs. stop keeps the published
values: Pacemaker places no guest on a node without a capacity, and without its
attribute 0 a guest could be placed where it cannot start.
"""

from __future__ import annotations

from vmha.agents.capacity import advertised
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError, BadParameter, Refused, Unreachable
from vmha.agents.protocol.notes import Notes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.capacity.host import Host
    from vmha.agents.cib import Configuration
    from vmha.agents.pacemaker import Cluster
    from vmha.agents.protocol.deadline import Deadline

KIND = "capacity"
LOCAL_LEVEL = 10
AGAIN_S = 1.0


def start(operation: Operation, cluster: Cluster, host: Host, notes: Notes) -> Outcome:
    """Publish the values; wait for a cluster that is just starting.

    A failed start bans the agent from this node until a cleanup, so the wait may take
    half of the time.
    """
    operation.values.require_good()
    patience = operation.deadline.part(operation.deadline.remaining_s() / 2)
    while True:
        problem = _keep(operation, cluster, host, notes)
        if problem is None:
            return Outcome(
                exitcodes.OK, f"the capacity of {_self(operation)} is published"
            )
        if patience.expired():
            raise problem
        patience.sleep(AGAIN_S)


def stop(operation: Operation, notes: Notes) -> Outcome:
    """Stop checking; the published values are kept."""
    try:
        notes.forget(instance_of(operation))
    except OSError as error:
        raise Refused(f"the note cannot be removed: {error}") from error
    return Outcome(exitcodes.OK, "no more checks; the published values are kept")


def monitor(
    operation: Operation, cluster: Cluster, host: Host, notes: Notes
) -> Outcome:
    """Check again, unless this is a probe or the agent was not started.

    A value that cannot be published is only degraded, because a restart would not help.
    """
    if notes.read(instance_of(operation)) is None:
        return Outcome(exitcodes.NOT_RUNNING, "not started on this node")
    if operation.is_probe:
        return Outcome(exitcodes.OK, "started on this node")
    problem = _keep(operation, cluster, host, notes)
    if problem is not None:
        stays = "the earlier values are kept"
        return Outcome(exitcodes.DEGRADED, f"{problem}; {stays}")
    return Outcome(exitcodes.OK, f"the capacity of {_self(operation)} is published")


def reload_agent(
    operation: Operation, cluster: Cluster, host: Host, notes: Notes
) -> Outcome:
    """Apply changed parameters at once.

    Always returns 0: a restart would not help. An invalid value is logged.
    """
    problem = _keep(operation, cluster, host, notes)
    if problem is not None:
        operation.log.error(f"{problem}; the next monitor tries again")
    return Outcome(exitcodes.OK, "the parameters are applied")


def validate(operation: Operation, cluster: Cluster) -> Outcome:
    """Check the parameters, and from level 10 that can_host names guests."""
    operation.values.require_good()
    if operation.check_level >= LOCAL_LEVEL and operation.values.given("can_host"):
        from vmha.agents.capacity import watch

        names = operation.values.text("can_host")
        configuration = cluster.read(operation.deadline)
        if unknown := watch.unknown(configuration, names):
            accepted = f"{unknown[0]} is not an ocf:vmha:VirtualMachine resource"
            raise BadParameter("can_host", names, accepted)
    return Outcome(exitcodes.OK, "the parameters are valid")


def instance_of(operation: Operation) -> str:
    """Return the agent's resource id, without the instance number of a clone."""
    return operation.instance.partition(":")[0]


def _keep(
    operation: Operation, cluster: Cluster, host: Host, notes: Notes
) -> AgentError | None:
    """Update the cluster's configuration; return what prevented it."""
    instance = instance_of(operation)
    noted = notes.read(instance) or {}
    operation.watchdog.say("the cluster or a guest's storage gave no answer")
    try:
        deadline = operation.deadline
        configuration = cluster.read(deadline)
        node = operation.node or cluster.node_name(deadline)
        _advertise(operation, cluster, host, configuration.capacity(node), node)
        noted = _update_guests(operation, cluster, configuration, node, noted)
    except AgentError as problem:
        return problem
    try:
        notes.write(instance, noted)
    except OSError as error:
        return Refused(f"a note cannot be written: {error}")
    return None


def _advertise(
    operation: Operation,
    cluster: Cluster,
    host: Host,
    published: dict[str, str],
    node: str,
) -> None:
    for name, value in _figures(operation, host).items():
        before = published.get(name)
        if before == str(value):
            continue
        cluster.set_capacity(node, name, value, operation.deadline)
        was = f", it was {before}" if before is not None else ""
        operation.log.info(f"capacity of {node}: {name}={value}{was}")


def _figures(operation: Operation, host: Host) -> dict[str, int]:
    """Return the values to publish; an invalid parameter leaves its value unchanged."""
    values = operation.values
    figures = {}
    try:
        reserved, ratio = values.number("reserve_cpu"), values.text("cpu_ratio")
        figures["cpu"] = advertised.cpu(host.online_cpus(), reserved, ratio)
    except BadParameter as problem:
        operation.log.error(f"{problem}; cpu is not changed")
    try:
        reserved = values.number("reserve_memory")
        memory_mib = advertised.memory_mib(host.memory_mib(), reserved)
        figures |= dict.fromkeys(advertised.MEMORY, memory_mib)
    except BadParameter as problem:
        operation.log.error(f"{problem}; memory is not changed")
    try:
        slots = values.number("guest_slots")
        figures |= {"guests": slots} if slots else {}
    except BadParameter as problem:
        operation.log.error(f"{problem}; guests is not changed")
    return figures


def _update_guests(
    operation: Operation,
    cluster: Cluster,
    configuration: Configuration,
    node: str,
    noted: dict[str, str],
) -> dict[str, str]:
    """Update the guests' attributes and return the notes to keep."""
    names = operation.values.text("can_host")
    is_used = names or any(
        a.startswith("vmha-") for a in configuration.attributes(node)
    )
    if not is_used:
        return {}
    try:
        from vmha.agents.capacity import watch
        from vmha.agents.vm.presence.record import RecordStore
    except ImportError as error:
        raise Unreachable(f"guests cannot be checked: {error}") from error
    bound = _bound(operation)
    round_ = watch.Round(cluster, configuration, node, noted, operation.log)
    round_.keep(names, RecordStore(), bound)
    return round_.noted


def _bound(operation: Operation) -> Deadline:
    """Return the deadline of a round; the last check may take longer."""
    return operation.deadline.part(operation.deadline.remaining_s() * 0.6)


def _self(operation: Operation) -> str:
    return operation.node or "this node"
