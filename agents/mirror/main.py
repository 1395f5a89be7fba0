"""``ocf:vmha:Mirror``: its declaration, and its other entries.

The executable in ``resource.d`` is also the keeper, and the handler that DRBD calls.
"""

from __future__ import annotations

import os
import sys

from vmha.agents.mirror import marks
from vmha.agents.protocol import daemon, exitcodes, parameters
from vmha.agents.protocol.agent import (
    PREFIX,
    Action,
    Agent,
    Operation,
    Outcome,
    execute,
)
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.log import Log
from vmha.agents.protocol.parameters import INTEGER, Parameter

NAME = "Mirror"
SHORTDESC = "Brings up the DRBD mirrors of guests and publishes their state"
LONGDESC = """\
Attaches and connects each mirror that vmha has made on this node, and sets two node
attributes for it. vmha-data-NAME is "current" where its guest may run. vmha-mirror-NAME
is its condition. A mirror that fails is no failure of this resource. A third attribute,
vmha-unmirrored-NAME, exists while the guest has a written disk outside the mirror.

The guest's resource owns the role: see the parameter mirror of VirtualMachine. If the
other node has lost the connection and asks for it, this agent marks the local copy as
outdated. A stop leaves a mirror up while its guest uses it.

Create one resource, as a plain clone. It needs DRBD 8.4, and working fencing."""
PARAMETERS = (
    Parameter(
        "reconnect_after",
        INTEGER,
        "Seconds until a disconnected mirror is connected again",
        "For how many seconds a mirror may stay StandAlone, after drbdadm disconnect "
        "or a refused connection. After a split brain it is never connected again "
        "automatically.",
        default="15",
        minimum=5,
        maximum=86400,
    ),
)
KEEP = "keep"
HANDLERS = ("fence-peer", "resume", "split-brain")
SILENT_S = 60.0  # no step of the keeper takes this long
COMPARED = "compared"  # a mark of the monitor
COMPARE_EVERY_S = 45.0


def main() -> int:
    """Run the action, the keeper or a handler."""
    words = sys.argv[1:]
    if words == [KEEP]:
        _keep()
    if len(words) == 2 and words[0] in HANDLERS:
        return _handle(*words)
    return execute(AGENT)


def _keep() -> None:
    from vmha.agents.mirror.keeper import ANSWERS_S, Keeper
    from vmha.agents.pacemaker import Cluster

    daemon.detach()
    log = Log(NAME, os.environ)
    cluster = Cluster(os.environ)
    daemon.log_errors(log)
    daemon.take_lock(marks.FOLDER)
    node = os.environ.get(f"{PREFIX}CRM_meta_on_node")
    node = node or cluster.node_name(Deadline(ANSWERS_S))
    values = parameters.read(PARAMETERS, os.environ, PREFIX)
    Keeper(cluster, node, log, values.number("reconnect_after")).run()


def _handle(event: str, name: str) -> int:
    if event == "resume":
        daemon.detach()
    log = Log(f"{NAME}({name})", os.environ)
    daemon.log_errors(log)  # exits with 1, which leaves I/O frozen
    if event == "split-brain":
        marks.put(name, marks.SPLIT)
        log.error("split brain: both nodes have written alone; see vmha mirror")
        return 0
    from vmha.agents.mirror.handler import fence_peer

    return fence_peer(name, log, resumes=event == "resume")


def _start(operation: Operation) -> Outcome:
    from vmha.agents.mirror import actions

    operation.values.require_good()
    return actions.start(operation, [os.path.abspath(sys.argv[0]), KEEP])


def _stop(operation: Operation) -> Outcome:
    from vmha.agents.mirror import actions

    return actions.stop(operation)


def _monitor(operation: Operation) -> Outcome:
    pid = daemon.holder(marks.FOLDER)
    if not pid:
        return Outcome(exitcodes.NOT_RUNNING, "the mirrors' process does not run here")
    if not operation.is_probe:
        if not marks.has(marks.KEEPER, marks.ALIVE, SILENT_S):
            text = f"the mirrors' process {pid} does not work"
            return Outcome(exitcodes.GENERIC, text)
        _compare_definitions(operation)
    return Outcome(exitcodes.OK, "the mirrors' process runs")


def _compare_definitions(operation: Operation) -> None:
    """Publish the disks outside a mirror; that never fails the monitor.

    The keeper must answer its peer in time, so it does not read definitions.
    """
    if marks.has(marks.KEEPER, COMPARED, COMPARE_EVERY_S):
        return
    from vmha.agents.mirror import coverage
    from vmha.agents.pacemaker import Cluster

    cluster = Cluster(operation.environ)
    limit = operation.deadline.part(operation.deadline.remaining_s() / 3)
    try:
        marks.put(marks.KEEPER, COMPARED)
        coverage.publish(cluster, operation.node or cluster.node_name(limit), limit)
    except (AgentError, OSError) as error:
        operation.log.warning(f"the guests' disks are not checked: {error}")


def _validate(operation: Operation) -> Outcome:
    operation.values.require_good()
    return Outcome(exitcodes.OK, "the parameters are valid")


AGENT = Agent(
    NAME,
    SHORTDESC,
    LONGDESC,
    PARAMETERS,
    (
        Action("start", 120, _start),
        Action("stop", 120, _stop),
        Action("monitor", 30, _monitor, interval_s=10, depth=0),
        Action("validate-all", 10, _validate, depth=0),
        Action("meta-data", 5),
    ),
)
