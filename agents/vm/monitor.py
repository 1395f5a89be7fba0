"""Probe and recurring monitor: they observe the guest and change nothing.

It writes only the identity record of a guest that ran before vmha managed it, the
history of check level 10, and marks if the guest has failed or is paused. A probe
removes those of a guest that is gone (``vanished``). It reports a guest that does not
execute (``pause``). A recurring monitor of a running guest reads the record, makes two
libvirt calls and ends.

Check levels: 0 is the guest's state, 10 also checks whether it is alive inside
(``checkup``), 20 also runs the user's scripts. Without a level: state and scripts, as
with VirtualDomain. A probe always checks the state only. Before, it fetches a
definition of which this host has missed a change (``copied``).
"""

from __future__ import annotations

from vmha.agents.hypervisor import uri as uris
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import crashes, exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import Newer
from vmha.agents.vm import inside
from vmha.agents.vm.policies import policies
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.identity import Identity, Known
from vmha.agents.vm.presence.observation import Observation, Observer, host_name
from vmha.agents.vm.presence.record import (
    BROKEN,
    FAILED,
    HALTED,
    HEALTH,
    LOST,
    MOVES,
    PAUSED,
    STARTS,
    STILL,
    SUSPENDS,
    SWITCHES,
    SWITCHES_S,
    UNCHECKED,
    Record,
    RecordStore,
)
from vmha.agents.vm.presence.states import (
    AUTO,
    GOVERNED,
    LIVES,
    PAUSED_BY_DISK,
    Presence,
    Process,
    monitor_code,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.vm.presence.claims import Claims

TRANSIENT_S = 0.5
ENDING_POLL_S = 0.05
MOVES_S = 5.0
QEMU_ANSWERS_S = 2.5
_CAUSES = {State.CRASHED: crashes.PANIC, State.WATCHDOG: crashes.HANG}
# A paused guest, if its policy accepts it, cannot pass a check from inside.
_WORKING = (State.RUNNING, State.POSTCOPY, State.SILENT)


def monitor(operation: Operation, observer: Observer, store: RecordStore) -> Outcome:
    """Return 0, 190, 7 or 1 for the resource's guest on this node."""
    if operation.is_probe:
        _catch_up(operation)
    held = _is_held(operation, store)
    outcome = _monitor(operation, observer, store)
    # Check again, because a start may have begun meanwhile. Not covered: a start whose
    # process has not locked the resource yet.
    held = held or _is_held(operation, store)
    if held and outcome.exit_code == exitcodes.NOT_RUNNING:
        return Outcome(
            exitcodes.GENERIC,
            f"a start or migration of it is under way here; {outcome.sentence}",
        )
    if outcome.exit_code not in LIVES and _is_end_expected(operation, store):
        # With 0 Pacemaker starts it nowhere. The stop that follows proves its end.
        return Outcome(exitcodes.OK, f"vmha is stopping it; {outcome.sentence}")
    is_probed = operation.is_probe and outcome.exit_code != exitcodes.GENERIC
    if is_probed and store.is_marked(operation.instance, UNCHECKED):
        from vmha.agents.vm import unchecked

        unchecked.end(operation, store)
    if not operation.is_probe and outcome.exit_code not in LIVES:
        _mark_failed(operation, store)
    elif operation.guest_node and not operation.is_probe:
        from vmha.agents.vm import booting

        booting.expire(operation, store)
    if is_probed and store.read(operation.instance):
        return _probed_with_record(operation, store, outcome)
    return outcome


def _probed_with_record(
    operation: Operation, store: RecordStore, outcome: Outcome
) -> Outcome:
    """Deal with a guest that has ended unnoticed."""
    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        outcome = role.probed(operation, outcome)
    # Only the scheduler names the node. A probe by hand is followed by a stop.
    if outcome.exit_code == exitcodes.NOT_RUNNING and operation.node:
        from vmha.agents.vm import vanished

        return vanished.probed(operation, store, outcome)
    return outcome


def _catch_up(operation: Operation) -> None:
    """Fetch a missed definition: a probe precedes each migration to a new host."""
    from vmha.agents import copied

    limit = operation.deadline.part(operation.deadline.remaining_s() / 2)
    source = identities.source_if_any(operation.values)
    try:
        copied.require_current(source, operation.environ, limit)
    except Refused as error:
        operation.log.warning(f"{error}; a start tries again")


def _is_end_expected(operation: Operation, store: RecordStore) -> bool:
    """See ``early_shutdown``; the loss of its storage is reported all the same."""
    instance = operation.instance
    if not store.is_shutting_down(instance) or store.is_marked(instance, LOST):
        return False
    return not store.is_in_operation(instance)


def _mark_failed(operation: Operation, store: RecordStore) -> None:
    """Let the next start here wait for the guest itself (``confirmation``)."""
    try:
        store.mark(operation.instance, FAILED)
    except OSError as error:
        operation.log.warning(f"the failure cannot be marked: {error}")


def _is_held(operation: Operation, store: RecordStore) -> bool:
    return any(store.is_held(operation.instance, a) for a in (STARTS, MOVES))


def _lost_storage(operation: Operation, store: RecordStore) -> str:
    """Return why a StorageGuard has reported the guest, "" if that no longer holds."""
    if operation.is_probe or not store.is_marked(operation.instance, LOST):
        return ""
    from vmha.agents.vm import storage

    if record := store.read(operation.instance):
        failing = storage.failing(storage.of_guest(record.uuid))
        if lost := [one for one in failing if one.is_lost]:
            return f"guest {record.name} on {host_name()}: {storage.sentence(lost)}"
    store.forget(operation.instance, LOST)
    return ""


def _monitor(operation: Operation, observer: Observer, store: RecordStore) -> Outcome:
    if loss := _lost_storage(operation, store):
        return Outcome(exitcodes.GENERIC, loss)
    known_well = identities.recorded(operation.values, store, operation.instance)
    if known_well is not None and not operation.is_probe:
        table = _needs_table(operation, known_well)
        seen = observer.look(known_well, operation.deadline, with_processes=table)
        if _code(operation, store, seen) in LIVES:
            return _answer(operation, store, known_well, seen)
    from vmha.agents.vm.presence import (
        claims,  # not needed by a monitor of a running guest
    )

    ours = claims.of(operation, store)
    known = ours.resolve(operation.values, operation.deadline)
    if not known.identities and known.problem is None:
        return Outcome(
            exitcodes.NOT_RUNNING, f"not this resource's guest: {known.whose}"
        )
    if not known.identities:
        return _monitor_unknown(operation, observer, ours, known)
    declared, recorded = known.identities[0], known.identities[-1]
    if recorded is not declared:
        seen = observer.look(recorded, operation.deadline)
        if seen.presence is not Presence.NOT_RUNNING:
            if not declared.is_same(recorded):
                return _wrong_guest(declared, seen)
            # hypervisor was changed: the guest is where it was started.
            return _monitor_one(operation, observer, ours, recorded)
    return _monitor_one(operation, observer, ours, declared)


def _monitor_one(
    operation: Operation, observer: Observer, ours: Claims, guest: Identity
) -> Outcome:
    seen = _settled(operation, observer, guest)
    if seen.presence is Presence.RUNNING:
        from vmha.agents.vm.presence import claims

        owner = claims.preferred_owner(operation, ours)
        if owner:
            return Outcome(
                exitcodes.NOT_RUNNING,
                f"{guest} belongs to resource {owner}, which has the same definition",
            )
    return _answer(operation, ours.store, guest, seen)


def _answer(
    operation: Operation, store: RecordStore, guest: Identity, seen: Observation
) -> Outcome:
    if seen.state is State.HALTED:
        _find_panic(operation, seen)
    if seen.state is State.PAUSED and _is_in_snapshot(operation, store):
        seen.sight.state = State.HELD
    if _is_switching(operation, store, seen):
        return _answer_switch(operation, store, guest)
    code = _code(operation, store, seen)
    cause = _CAUSES.get(seen.state, "")
    sentence = crashes.labelled(cause, f"{guest} on {host_name()}: {seen}")
    if code not in LIVES:
        return Outcome(
            code, crashes.labelled(cause, _why(operation, code, guest, seen))
        )
    if seen.silence:
        operation.log.warning(f"{sentence}; the guest counts as running")
    _adopt(operation, store, guest, seen)
    if inside.is_due(operation) and seen.state is not State.RUNNING:
        store.forget(operation.instance, HEALTH)
    if operation.is_probe and seen.connection:
        from vmha.agents.vm import leftovers  # a recurring monitor does not pay for it

        leftovers.notice(operation, seen.connection, guest, host_name())
    if seen.state in PAUSED_BY_DISK:
        _mark_paused(operation, store)
    _report_pause(operation, store, seen.state, code)
    if code == exitcodes.DEGRADED:
        name = GOVERNED[seen.state]
        return Outcome(
            code,
            f"{sentence}; Pacemaker does not restart it because of {name}, so check it",
        )
    if operation.is_probe or seen.state not in _WORKING:
        return Outcome(code, sentence)
    return inside.check(operation, store, seen, sentence)


def _is_in_snapshot(operation: Operation, store: RecordStore) -> bool:
    """Return whether a snapshot pauses the guest, or did when this monitor began."""
    instance = operation.instance
    if store.is_held(instance, SUSPENDS):
        return True
    return store.is_marked_since(instance, STILL, operation.deadline.elapsed_s() + 1)


def _is_switching(operation: Operation, store: RecordStore, seen: Observation) -> bool:
    is_paused = seen.state in (State.PAUSED, State.HALTED)
    return is_paused and store.is_marked(operation.instance, SWITCHES)


def _answer_switch(
    operation: Operation, store: RecordStore, guest: Identity
) -> Outcome:
    """No policy applies. After a failure Pacemaker restarts it on its current disks."""
    if store.is_marked_since(operation.instance, SWITCHES, SWITCHES_S):
        return Outcome(exitcodes.OK, f"vmha move is switching the disks of {guest}")
    return Outcome(exitcodes.GENERIC, f"vmha move has left {guest} paused")


def _find_panic(operation: Operation, seen: Observation) -> None:
    """Correct the state of a guest whose panic libvirt shows as a mere pause."""
    if seen.connection is None or seen.identity.driver != uris.QEMU:
        return
    from vmha.agents.hypervisor.health import has_panicked

    limit = operation.deadline.part(QEMU_ANSWERS_S)
    if has_panicked(seen.connection, limit, seen.sight.domain):
        seen.sight.state = State.CRASHED
        seen.sight.reason = "(its kernel panicked)"


def _needs_table(operation: Operation, guest: Identity) -> bool:
    """Return whether only the process table gives ``checkup`` the guest's process."""
    return inside.is_due(operation) and uris.is_session(guest.uri)


def _code(operation: Operation, store: RecordStore, seen: Observation) -> int:
    """Return the exit code for an observation; read policies only if needed."""
    if seen.state not in GOVERNED:
        return monitor_code(seen.state, seen.process)
    chosen = policies(operation)
    is_open = seen.state is State.IO_ERROR and chosen[GOVERNED[seen.state]] == AUTO
    if is_open and _is_guarded(operation, store, seen):
        return exitcodes.DEGRADED
    return monitor_code(seen.state, seen.process, chosen)


def _is_guarded(operation: Operation, store: RecordStore, seen: Observation) -> bool:
    """Return whether a StorageGuard will resume the guest.

    A restart would not help: other nodes may have lost the storage as well. Once the
    guard has given up, a restart is worth a try, because it opens the disks again.
    """
    if store.is_marked(operation.instance, BROKEN):
        return False
    from vmha.agents.vm import storage  # only for a guest with a disk error

    return bool(storage.of_guest(seen.sight.uuid))


def _mark_paused(operation: Operation, store: RecordStore) -> None:
    """Let a StorageGuard know that it may resume the guest."""
    if store.is_marked(operation.instance, PAUSED):
        return
    try:
        store.mark(operation.instance, PAUSED)
    except OSError as error:
        operation.log.warning(f"no StorageGuard will resume the guest: {error}")


def _report_pause(
    operation: Operation, store: RecordStore, state: State, code: int
) -> None:
    """Tell the cluster that the guest does not execute, or that it does again."""
    has_ended = state is State.RUNNING and store.is_marked(operation.instance, HALTED)
    if state not in GOVERNED and not has_ended:
        return
    from vmha.agents.vm.pause import Pause

    pause = Pause(operation.instance, store, operation.environ)
    deadline = operation.deadline
    if has_ended:
        pause.record(state, deadline)
        pause.end(deadline)
    elif pause.report(state, deadline):
        pause.record(state, deadline)
        if code == exitcodes.OK:  # else Pacemaker calls the alert agent itself
            pause.alert(state, operation.node or host_name(), deadline)


def _settled(operation: Operation, observer: Observer, guest: Identity) -> Observation:
    """Return what is seen of the guest; look again if the state is temporary.

    libvirt notices the end of a process some milliseconds later, and an emulator that
    is just ending makes the process table unreadable for as long. A guest that an
    administrator migrates is paused for a moment at the end.
    """
    table = _needs_table(operation, guest)
    seen = observer.look(guest, operation.deadline, with_processes=table)
    moving = operation.deadline.part(MOVES_S)
    while seen.state is State.MIGRATING and not moving.expired():
        moving.sleep(TRANSIENT_S)
        seen = observer.look(guest, operation.deadline, with_processes=table)
    ending = operation.deadline.part(TRANSIENT_S)
    while _may_be_ending(seen) and not ending.expired():
        ending.sleep(ENDING_POLL_S)
        seen = observer.look(guest, operation.deadline)
    return seen


def _may_be_ending(seen: Observation) -> bool:
    is_orphan = seen.process is Process.PRESENT and not seen.state.is_active
    if seen.state is State.ENDED or seen.process is Process.UNREADABLE:
        return True
    return is_orphan and not seen.silence


def _adopt(
    operation: Operation, store: RecordStore, guest: Identity, seen: Observation
) -> None:
    """Record a running guest that has no record yet."""
    name = (
        seen.sight.name or guest.name or (seen.emulator.name if seen.emulator else "")
    )
    uuid = (
        seen.sight.uuid or guest.uuid or (seen.emulator.uuid if seen.emulator else "")
    )
    if not (name and uuid and guest.uri):
        return
    record = Record(name, uuid, guest.driver, guest.uri, guest.source)
    try:
        if warning := store.write(operation.instance, record):
            operation.log.warning(warning)
    except (OSError, Newer) as error:
        operation.log.warning(f"the record of {guest} cannot be written: {error}")


def _monitor_unknown(
    operation: Operation, observer: Observer, ours: Claims, known: Known
) -> Outcome:
    """Return the outcome if neither the parameters nor a record identify the guest.

    7 only if no running guest could be it; else 1, because after "not running"
    Pacemaker could start a second copy elsewhere.
    """
    running = unclaimed(operation, observer, ours)
    if running == []:
        return Outcome(exitcodes.NOT_RUNNING, f"nothing runs here; {known.problem}")
    what = "what runs here is unknown"
    if running:
        what = f"{', '.join(running)} run(s) here without a record and may be the guest"
    return Outcome(exitcodes.GENERIC, f"{known.problem}; {what}")


def unclaimed(
    operation: Operation, observer: Observer, ours: Claims
) -> list[str] | None:
    """Return the running guests that belong to no other resource, None if unknown."""
    uri = identities.uri_if_any(operation.values)
    return observer.unclaimed(uri, ours, operation.deadline)


def _wrong_guest(declared: Identity, replaced: Observation) -> Outcome:
    """Return 1, so that Pacemaker replaces the recorded guest by the declared one."""
    return Outcome(
        exitcodes.GENERIC,
        f"restart the resource: it runs {replaced.identity}, but its parameters now "
        f"name {declared} ({replaced})",
    )


def _why(operation: Operation, code: int, guest: Identity, seen: Observation) -> str:
    """Return the message for a guest that is not running here, or is unusable."""
    node = host_name()
    if seen.presence is Presence.UNKNOWN:
        return f"{guest} may run on {node}, check libvirt there: {seen}"
    if code != exitcodes.NOT_RUNNING:
        return f"{guest} on {node} is unusable, Pacemaker restarts it: {seen}"
    if seen.sight.stranger:
        other = seen.sight.stranger.label
        return f"{guest} does not run on {node}; another guest does, {other}"
    if operation.is_probe:
        return f"{guest} does not run on {node}: {seen}"
    from vmha.agents.hypervisor import journal

    said = journal.last_lines(guest.driver, guest.name)
    log = f"; its log ends with: {said}" if said else ""
    return f"{guest} is gone from {node}: {seen}{log}"
