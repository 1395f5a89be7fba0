"""``ocf:vmha:VolumeGroup``: its declaration and its actions.

docs/decisions/0064 says why ``ocf:heartbeat:LVM-activate`` is not used.
"""

from __future__ import annotations

from vmha.agents import blockdevices
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Action, Agent, Operation, Outcome, execute
from vmha.agents.protocol.errors import BadParameter
from vmha.agents.protocol.parameters import STRING, Parameter
from vmha.agents.vm.declared.checks import one_word

NAME = "VolumeGroup"
SHORTDESC = "Activates the guests' volumes in a shared LVM volume group"
LONGDESC = """\
Starts the locks of a volume group that vmha setup --lvm has made, and activates all its
volumes in shared mode. The monitor succeeds while any volume is active, and never reads
the LUN: StorageGuard does that.

A stop waits until no guest has a volume open, and kills other processes that have one
open. It also works on a node that has lost the LUN.

vmha creates one clone for each volume group, and starts it after dlm and lvmlockd."""
GROUP = "volume_group"
PARAMETERS = (
    Parameter(
        GROUP,
        STRING,
        "LVM volume group",
        "Name of the shared LVM volume group.",
        required=True,
        unique_group="group",
        check=one_word,
    ),
)
START_S, STOP_S, MONITOR_S, INTERVAL_S = 180, 600, 60, 60


def main() -> int:
    """Run the action."""
    return execute(AGENT)


def _start(operation: Operation) -> Outcome:
    from vmha.agents.lvm import activation

    operation.values.require_good()
    group = _group(operation)
    if why := activation.start(group, operation.deadline):
        operation.log.warning(f"not all volumes of {group} are active: {why}")
    return Outcome(exitcodes.OK, f"the volume group {group} is active")


def _stop(operation: Operation) -> Outcome:
    """A failure has the node fenced: only that frees its locks."""
    from vmha.agents.lvm import activation

    if group := _group(operation):
        activation.stop(group, operation.deadline)
    return Outcome(exitcodes.OK, "the volume group is not active")


def _monitor(operation: Operation) -> Outcome:
    """A guest keeps its own volumes active, so a failure restarts no running guest."""
    if blockdevices.logical_volumes(_group(operation)):
        return Outcome(exitcodes.OK, "the volume group is active")
    return Outcome(exitcodes.NOT_RUNNING, "the volume group is not active")


def _validate(operation: Operation) -> Outcome:
    operation.values.require_good()
    return Outcome(exitcodes.OK, "the parameters are valid")


def _group(operation: Operation) -> str:
    """Return "" for an invalid name, with which nothing can have been started."""
    try:
        return operation.values.text(GROUP)
    except BadParameter:
        return ""


AGENT = Agent(
    NAME,
    SHORTDESC,
    LONGDESC,
    PARAMETERS,
    (
        Action("start", START_S, _start),
        Action("stop", STOP_S, _stop),
        Action("monitor", MONITOR_S, _monitor, interval_s=INTERVAL_S, depth=0),
        Action("validate-all", 10, _validate, depth=0),
        Action("meta-data", 5),
    ),
)
