"""Looks for a guest on each host, or ends it, with the code of the agent's stop.

``here`` is what a host answers itself (``vmha node-fence``); ``ask`` asks the hosts.
The agent's record stays: Pacemaker's own stop follows, and cleans up.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.guests.fencing import decision
from vmha.heartbeat.guests.fencing.decision import OFF, ON, UNABLE, UNKNOWN, FenceAnswer
from vmha.heartbeat.operation.context import Context

LOOK, STOP = "look", "stop"
STEP_S = 10.0
LOGIN_S = 5.0


def ask(
    context: Context, cib: Configuration, state: Observed, step: str, guest: str
) -> FenceAnswer:
    """Take a step on all hosts that may have the guest; return what that proves."""
    deadline = context.deadline(STEP_S + LOGIN_S)
    nodes = context.nodes

    def on(host: str) -> FenceAnswer:
        if not decision.is_up(state, host):
            raise Refused("that host is neither online nor proven off")
        if host == nodes.own:
            return here(context, step, guest)
        said = nodes.call(host, ["node-fence", step, guest], deadline)
        return decision.ANSWER.read(said.stdout, "its answer")

    questions = {h: partial(on, h) for h in decision.suspects(cib, state, guest)}
    answers = {
        host: FenceAnswer(UNABLE, str(said)) if isinstance(said, AgentError) else said
        for host, said in together(questions, deadline).items()
    }
    return decision.verdict(cib, state, guest, answers)


def here(context: Context, step: str, guest: str) -> FenceAnswer:
    """Take a step on this host; raises AgentError."""
    deadline = context.deadline(STEP_S)
    cib = context.tools.read(deadline)
    if guest not in cib.guests("vmha", "VirtualMachine"):
        raise Refused(f"there is no guest {guest}")
    if step == STOP and not guest_clusters.hold(cib, guest):
        raise Refused(f"{guest} is not fenced")
    given = cib.parameters(guest)
    if given is None:
        raise Refused(f"rules decide on the parameters of {guest}")
    return _as_agent(step, guest, {**given, "force_stop": "true"}, deadline)


def _as_agent(
    step: str, guest: str, given: dict[str, str], deadline: Deadline
) -> FenceAnswer:
    try:
        from vmha.agents.vm import stop
        from vmha.agents.vm.migration.rehearsal import operation_of
        from vmha.agents.vm.presence import claims
        from vmha.agents.vm.presence.emulator import ProcessTable
        from vmha.agents.vm.presence.observation import Observer
        from vmha.agents.vm.presence.record import FENCED, STARTS, RecordStore
        from vmha.agents.vm.presence.states import Presence
    except ImportError as absent:
        raise NotInstalled(f"vmha-agents is not installed: {absent}") from absent
    operation = operation_of(guest, given, "", deadline)
    table = ProcessTable()
    store = RecordStore()
    observer = Observer(table)
    if step == STOP:
        with suppress(OSError):  # then a start cannot write its record either
            store.mark(guest, FENCED)  # for a start that cannot read the CIB
    # A start that takes this lock later sees the hold, and refuses.
    is_starting = store.is_held(guest, STARTS)
    stop.refuse_if_lost(store.read(guest), table)
    for identity in claims.of(operation, store).meant(operation.values, deadline):
        if step == STOP:
            is_gone, sentence = stop.stop_one(operation, observer, table, identity)
            if not is_gone:
                return FenceAnswer(UNKNOWN, sentence)
            continue
        seen = observer.look(identity, deadline)
        if seen.presence is not Presence.NOT_RUNNING:
            is_running = seen.presence is Presence.RUNNING
            return FenceAnswer(ON if is_running else UNKNOWN, str(seen))
        is_starting = is_starting or identity.pending
    if is_starting:
        return FenceAnswer(UNKNOWN, "a start of it has not ended")
    return FenceAnswer(OFF, "")
