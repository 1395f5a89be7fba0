"""The end of a start: does the new guest execute, and does it keep running?

Called by ``start``. QEMU may die just after libvirt has reported it started. If
GuestWatch promises to check that, the start ends at once and frees its place in
Pacemaker's queue. Otherwise the start itself waits (docs/decisions/0044).
"""

from __future__ import annotations

import os
from contextlib import suppress

from vmha.agents.hypervisor import journal
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm import configuration, watch_socket
from vmha.agents.vm.policies import policies
from vmha.agents.vm.presence.observation import (
    Observation,
    Observer,
    host_name,
    write_record,
)
from vmha.agents.vm.presence.record import FAILED
from vmha.agents.vm.presence.states import Presence, StartStep, start_step

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.vm.presence.claims import Claims
    from vmha.agents.vm.presence.identity import Identity

POLL_S = 0.1


def confirmed(
    operation: Operation, observer: Observer, ours: Claims, guest: Identity
) -> Outcome:
    """Observe until the guest runs, and a moment longer unless GuestWatch does that.

    A paused guest is a failed start, even if a policy accepts that state later.
    """
    staying: Deadline | None = None
    while True:
        seen = observer.look(guest, operation.deadline)
        runs = seen.state is State.RUNNING
        if staying and seen.state is State.SILENT:  # the guest does not end by that
            runs = seen.presence is Presence.RUNNING
        if runs and staying is None:
            staying = operation.deadline.part(watch_socket.STAYS_S)
            write_record(operation, ours.store, seen)
            configuration.note(operation, seen, ours.store)
            if _is_watched(operation, ours):
                break
        elif runs and staying and staying.expired():
            with suppress(OSError):
                ours.store.forget(operation.instance, FAILED)
            break
        elif not runs and (
            _has_failed(operation, seen) or operation.deadline.expired()
        ):
            return Outcome(exitcodes.GENERIC, _failure(guest, seen))
        operation.deadline.sleep(POLL_S)
    return Outcome(exitcodes.OK, f"{guest} runs on {host_name()}: {seen}")


def _is_watched(operation: Operation, ours: Claims) -> bool:
    """Return whether GuestWatch will report the guest if it does not keep running.

    A guest that has failed here is waited for. Only a failed start makes Pacemaker try
    another node; after a failed monitor it may restart the guest here without end.
    """
    if ours.store.is_marked(operation.instance, FAILED):
        return False
    try:
        if ours.configuration().has_on_fail(ours.resource):
            return False
    except AgentError:
        return False
    environ = {os.fsencode(n): os.fsencode(v) for n, v in operation.environ.items()}
    question = watch_socket.STARTED + watch_socket.question(environ)
    return watch_socket.ask(watch_socket.SOCKET, question) == watch_socket.WATCHED


def _has_failed(operation: Operation, seen: Observation) -> bool:
    """Return whether it is useless to wait for a guest that was just created."""
    if seen.presence is Presence.NOT_RUNNING:
        return True
    step = start_step(seen.state, seen.process, policies(operation))
    return seen.state.is_active and step is not StartStep.WAIT


def _failure(guest: Identity, seen: Observation) -> str:
    """Return the message for a guest that did not keep running after its start."""
    said = journal.last_lines(guest.driver, guest.name)
    if seen.presence is Presence.NOT_RUNNING:
        return f"{guest} died at once on {host_name()}: {said or 'its log is empty'}"
    log = f"; its log ends with: {said}" if said else ""
    return f"{guest} does not execute on {host_name()}: {seen}{log}"
