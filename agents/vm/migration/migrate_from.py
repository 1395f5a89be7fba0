"""migrate_from: confirms on the target that the guest has arrived.

Called by ``main`` on the target, after migrate_to has succeeded on the source. It waits
for a guest that is still arriving, but not for one that is missing. If the guest that
this node's definition describes did not arrive, only the source knows which one did:
its UUID is in a node attribute (``announcement``). That guest is recorded, so that the
stop that follows the failure finds it. No other guest is ever treated as this
resource's.
"""

from __future__ import annotations

from contextlib import suppress

from vmha.agents.hypervisor import uri as uris
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm import configuration
from vmha.agents.vm.frozen import Frozen
from vmha.agents.vm.migration import announcement, cold
from vmha.agents.vm.presence import claims
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import (
    Observation,
    Observer,
    host_name,
    running_one,
    write_record,
)
from vmha.agents.vm.presence.record import FROZEN, UNNAMED, RecordStore
from vmha.agents.vm.presence.states import Arrival, Presence, arrival_step

POLL_S = 0.2
ARRIVES_S = 4.0


def migrate_from(
    operation: Operation, observer: Observer, store: RecordStore
) -> Outcome:
    """Confirm on the target that the guest has arrived, and record it."""
    values, deadline = operation.values, operation.deadline
    try:
        known = claims.of(operation, store).meant(values, deadline)
    except AgentError as error:
        return _another(operation, observer, store, None, str(error))
    guest = running_one(observer, known, deadline)
    if cold.is_allowed(operation) and cold.is_needed(guest):
        return cold.arrive(operation, observer, store)
    settling = deadline.part(ARRIVES_S)
    while True:
        seen = observer.look(guest, deadline)
        step = arrival_step(seen.state)
        if step is Arrival.ARRIVED:
            return _arrived(operation, store, seen)
        if seen.sight.stranger or deadline.expired():
            break
        if settling.expired() and step is Arrival.MISSING:
            break
        deadline.sleep(POLL_S)
    problem = f"{guest} has not arrived on {host_name()}: {seen}"
    return _another(operation, observer, store, guest, problem)


def _arrived(operation: Operation, store: RecordStore, seen: Observation) -> Outcome:
    write_record(operation, store, seen)
    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        role.keep(operation)
    configuration.note(operation, seen, store)
    if announcement.is_frozen(operation):
        _thaw(operation, store, seen)
    source = operation.migrate_source or "its source"
    return Outcome(
        exitcodes.OK, f"{seen.identity} arrived on {host_name()} from {source}"
    )


def _thaw(operation: Operation, store: RecordStore, seen: Observation) -> None:
    """Thaw a guest that has arrived; a failure is reported, and does not restart it."""
    with suppress(OSError):
        store.mark(operation.instance, FROZEN)
    frozen = Frozen(operation.instance, store, operation.environ)
    problem = seen.silence
    if seen.connection is not None:
        problem = frozen.thaw(seen.connection, seen.sight.domain, operation.deadline)
    if problem:
        operation.log.warning(f"{seen.identity} may be frozen: {problem}")
        frozen.report(seen.sight.uuid, operation.deadline)


def _another(
    operation: Operation,
    observer: Observer,
    store: RecordStore,
    meant: Identity | None,
    problem: str,
) -> Outcome:
    """Find the guest that the source sent instead of the expected one.

    After a failure Pacemaker stops the guest on both nodes and starts it once. That
    stop must find the guest that arrived, so it is recorded here, or an unknown arrival
    is noted.
    """
    try:
        uuid = announcement.read(operation)
    except AgentError as error:
        uuid, problem = "", f"{problem}; {error}"
    if not uuid:
        return _failed(f"{problem}{_unnamed(operation, observer, store)}")
    values = operation.values
    uri = identities.uri_if_any(values)
    source = identities.source_if_any(values)
    came = Identity("", uuid, uris.driver(uri), uri, source)
    seen = observer.look(came, operation.deadline)
    if seen.presence is Presence.NOT_RUNNING:
        return _failed(f"{problem}; the guest that arrived has ended since")
    if (
        meant is not None
        and meant.uuid == uuid
        and arrival_step(seen.state) is (Arrival.ARRIVED)
    ):
        # Its definition was renamed while it ran.
        return _arrived(operation, store, seen)
    write_record(operation, store, seen)
    return _failed(
        f"{problem}; guest {seen.sight.name} with UUID {uuid} arrived instead: make "
        "the definition files of the two nodes the same"
    )


def _unnamed(operation: Operation, observer: Observer, store: RecordStore) -> str:
    """Note that an unknown guest may have arrived; return a clause for the message."""
    store.mark(operation.instance, UNNAMED)
    ours = claims.of(operation, store)
    uri = identities.uri_if_any(operation.values)
    try:
        seen = observer.recent_arrivals(uri, ours, operation.deadline)
    except AgentError as error:
        return f"; the source did not report which guest it sent, and {error}"
    if not seen:
        return ""
    names = ", ".join(sight.label for sight in seen)
    return (
        f"; the source did not report which guest it sent, and {names} arrived by "
        "migration and may be the guest: if so, stop it manually, else make it a "
        "resource"
    )


def _failed(problem: str) -> Outcome:
    tail = "Pacemaker stops it on both nodes and starts it once"
    return Outcome(exitcodes.GENERIC, f"{problem}; {tail}")
