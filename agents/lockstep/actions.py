"""Start, demote, stop and validate-all.

Demote and stop return 0 only if libvirt and the process table prove that the emulator
is gone, whatever the relay has answered. A failed demote is followed by a stop, and a
failed stop by fencing.
"""

from __future__ import annotations

import copy

from vmha.agents.hypervisor.state import State
from vmha.agents.lockstep import control, host, published, roles, strays, validation
from vmha.agents.lockstep.instance import PROMOTED, Instance
from vmha.agents.lockstep.monitor import monitor
from vmha.agents.protocol import daemon, exitcodes
from vmha.agents.protocol.agent import Outcome
from vmha.agents.protocol.errors import AgentError, BadOnThisNode, Refused
from vmha.agents.vm import leftovers, storage
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.emulator import ProcessTable
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observer
from vmha.agents.vm.presence.record import Record
from vmha.agents.vm.stop import refuse_if_lost, stop_one
from vmha.agents.vm.validate import LOCAL_LEVEL

POLL_S = 0.2
RESUMES_S = 2.0


def validate(instance: Instance) -> Outcome:
    """Check the parameters; without a level or from 10 on, also definition and node."""
    operation = instance.operation
    operation.values.require_good()
    if operation.has_level and operation.check_level < LOCAL_LEVEL:
        return Outcome(exitcodes.OK, "the parameters are valid")
    host.allowed_definition(operation)
    return Outcome(exitcodes.OK, f"the guest can run in lockstep on {instance.node}")


def start(instance: Instance) -> Outcome:
    """Start the relay, which waits for a primary. The guest is not started."""
    if not instance.is_started:
        _record(instance)
    instance.relay(instance.share(0.75))
    outcome = monitor(instance)
    if outcome.exit_code not in (exitcodes.OK, exitcodes.PROMOTED):
        return Outcome(exitcodes.GENERIC, outcome.sentence)
    return Outcome(exitcodes.OK, outcome.sentence)


def _record(instance: Instance) -> None:
    operation = instance.operation
    node = instance.node
    if problems := operation.values.problems():  # 6 would stop the primary too
        raise BadOnThisNode(str(problems[0]))
    host.allowed_definition(operation)
    cib = instance.cluster.read(instance.share(0.25))
    host.require_clone(cib, instance.name, node)
    guest = identities.from_parameters(operation.values, operation.deadline)
    if not strays.is_gone(instance, guest, operation.deadline.remaining_s() / 2):
        raise Refused(f"{guest} may run on {node} without lockstep: stop it first")
    for claim in instance.store.claims():
        if guest.is_same(claim.record):
            raise Refused(f"{guest} belongs to resource {claim.resource}")
    connection = Observer().connect(guest.uri, operation.deadline)
    leftovers.before_start(operation, connection, guest, node)
    instance.add_nodes(list(cib.members))
    record = Record(guest.name, guest.uuid, guest.driver, guest.uri, guest.source)
    instance.store.write(instance.name, record)


def demote(instance: Instance) -> Outcome:
    """End the primary: leave the guest to its secondary, or shut it down."""
    if not instance.is_started:
        return monitor(instance)
    state = _state(instance)
    if not instance.is_promoted and state and state.phase in roles.UNPROMOTED:
        return Outcome(exitcodes.OK, f"it is not promoted on {instance.node}")
    instance.publish(published.READY)
    sentence = _end_primary(instance, state)
    control.demote(instance.folder, instance.operation.deadline)
    instance.store.forget(instance.name, PROMOTED)
    return Outcome(exitcodes.OK, sentence)


def stop(instance: Instance) -> Outcome:
    """End the relay and this node's half of the guest."""
    if not instance.is_started:
        stray = strays.find(instance)
        sentence = _end(instance, stray) if stray else "nothing runs here"
        instance.forget()
        return Outcome(exitcodes.OK, sentence)
    instance.publish(None)
    if instance.is_promoted:
        _end_primary(instance, _state(instance))
    try:
        control.stop(instance.folder, instance.share(0.4))
    except AgentError as error:
        instance.operation.log.warning(f"the relay has not cleaned up: {error}")
        daemon.end(instance.folder, instance.share(0.25))
    sentence = _end(instance, identities.from_record(instance.record), at_once=True)
    instance.forget()
    return Outcome(exitcodes.OK, sentence)


def _state(instance: Instance) -> control.State | None:
    try:
        return instance.relay(instance.share(0.2))
    except AgentError as error:
        instance.operation.log.warning(f"continuing without the relay: {error}")
        return None


def _end_primary(instance: Instance, state: control.State | None) -> str:
    guest = identities.from_record(instance.record)
    _await_storage(instance)
    is_handed_over = False
    try:
        if state and _has_successor(instance, state):
            is_handed_over = control.hand_over(instance.folder, instance.share(0.25))
        if state and state.phase in roles.WORKING and not is_handed_over:
            control.unprotect(instance.folder, instance.share(0.25))
            _await_resume(instance, guest)
    except AgentError as error:
        instance.operation.log.warning(f"continuing without the relay: {error}")
    sentence = _end(instance, guest, at_once=is_handed_over)
    return f"handed over to its secondary; {sentence}" if is_handed_over else sentence


def _has_successor(instance: Instance, state: control.State) -> bool:
    promoted, stopped = map(instance.notified, ("promote_uname", "stop_uname"))
    if not roles.hands_over(state, instance.node, promoted, stopped):
        return False
    try:
        cib = instance.cluster.read(instance.share(0.1))
    except AgentError:  # promote asks again
        return True
    return not validation.missing_fencing(cib, instance.name)


def _await_storage(instance: Instance) -> None:
    """A primary is never ended while its storage hangs: see ``vm.storage``."""
    table = ProcessTable()
    deadline = instance.operation.deadline
    while hanging := [s for s in storage.of_guest(instance.record.uuid) if s.hangs]:
        refuse_if_lost(instance.record, table)
        if deadline.expired():
            raise Refused(f"the guest is not stopped: {storage.sentence(hanging)}")
        deadline.sleep(POLL_S)


def _await_resume(instance: Instance, guest: Identity) -> None:
    """While libvirt still shows the last checkpoint's pause, a stop would use force."""
    observer = Observer()
    deadline = instance.operation.deadline
    deadline.part(RESUMES_S).until(
        lambda: observer.look(guest, deadline).state is State.RUNNING, POLL_S
    )


def _end(instance: Instance, guest: Identity, at_once: bool = False) -> str:
    """Stop the emulator as VirtualMachine does; raises Refused without the proof."""
    operation = copy.copy(instance.operation)
    table = ProcessTable()
    operation.deadline = instance.share(0.95)
    if at_once:
        operation.values = operation.values.having("force_stop", "true")
    is_gone, sentence = stop_one(operation, Observer(table), table, guest)
    if not is_gone:
        raise Refused(sentence)
    return sentence
