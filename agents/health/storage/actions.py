"""Start, stop, monitor and validate-all of StorageGuard.

Called by ``main``. They manage only the agent's two processes. Failing storage is no
failure of the agent: a restart would not help. Nothing here touches the storage.
"""

from __future__ import annotations

import time

from vmha.agents.health.storage.parameters import require_storage
from vmha.agents.protocol import daemon, exitcodes, files
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import resource_of
from vmha.agents.vm.storage import (
    GUARD,
    PROBER,
    VERDICT,
    Condition,
    folder_of,
    notes_of,
)

AGAIN_S = 0.05
FROZEN_S = 15.0  # a round takes less, even if the cluster hangs
ENDS_S = 4.0
FIRST_PROBE_S = 5.0
CLUSTER_ANSWERS_S = 3.0


def start(operation: Operation, guard: list[str]) -> Outcome:
    """Start the guard by its command line, and wait for its first round.

    It succeeds whatever the storage does: a failed start would ban the guard from this
    node until a cleanup. It gives the first probe a moment, because a monitor follows
    at once, and Pacemaker would keep its "degraded" as a failed action.
    """
    require_storage(operation.values)
    name = _name(operation)
    began_s = time.monotonic()
    if not daemon.holder(folder_of(name, GUARD)):
        daemon.begin(guard)
    while _said(name)[0] < began_s:
        if operation.deadline.expired():
            raise Refused("the guard was started but does not work: see the log")
        operation.deadline.sleep(AGAIN_S)
    left_s = operation.deadline.remaining_s()
    patience = operation.deadline.part(min(FIRST_PROBE_S, left_s / 2))
    while _said(name)[1] == Condition.UNCLEAR.name and not patience.expired():
        patience.sleep(AGAIN_S)
    return Outcome(exitcodes.OK, f"the guard runs: {_said(name)[2]}")


def stop(operation: Operation) -> Outcome:
    """End the guard, and wait a moment for its prober; the guests are not touched.

    It never fails: Pacemaker would fence the node with all its guests. The prober ends
    by itself, but not while the storage hangs. It is not killed, although that works
    with NFS: by its lock the guests' agent sees that the storage hangs.
    """
    from vmha.agents.health.storage.exchange import Exchange  # not for each monitor
    from vmha.agents.pacemaker import Cluster

    name = _name(operation)
    daemon.end(folder_of(name, GUARD), operation.deadline.part(ENDS_S))
    patience = operation.deadline.part(ENDS_S)
    while (pid := daemon.holder(folder_of(name, PROBER))) and not patience.expired():
        patience.sleep(AGAIN_S)
    if pid:
        operation.log.warning(f"the storage hangs, and with it process {pid}")
    cluster = Cluster(operation.environ)
    try:
        deadline = operation.deadline.part(CLUSTER_ANSWERS_S)
        Exchange(cluster, name, operation.node).end(deadline)
    except AgentError as error:
        operation.log.warning(f"the node's attribute is not removed: {error}")
    return Outcome(exitcodes.OK, "the guard has ended")


def monitor(operation: Operation) -> Outcome:
    """Read the guard's note; without a new one it has failed, and is replaced.

    Anything but working storage is only degraded: the guard acts, not Pacemaker.
    """
    name = _name(operation)
    pid = daemon.holder(folder_of(name, GUARD))
    if not pid:
        return Outcome(exitcodes.NOT_RUNNING, "no guard runs here")
    if operation.is_probe:
        return Outcome(exitcodes.OK, "a guard runs here")
    at_s, condition, sentence = _said(name)
    if time.monotonic() - at_s > FROZEN_S:
        return Outcome(exitcodes.GENERIC, f"the guard, process {pid}, does not work")
    works = condition == Condition.WORKS.name
    return Outcome(exitcodes.OK if works else exitcodes.DEGRADED, sentence)


def validate(operation: Operation) -> Outcome:
    """Check the parameters."""
    require_storage(operation.values)
    return Outcome(exitcodes.OK, "the parameters are valid")


def _name(operation: Operation) -> str:
    return files.name_for(resource_of(operation.instance))


def _said(name: str) -> tuple[float, str, str]:
    """Return the guard's last round: when, the storage's condition, a sentence."""
    said = notes_of(name).read(VERDICT) or {}
    return (
        float(said.get("at") or 0),
        said.get("condition", ""),
        said.get("sentence", ""),
    )
