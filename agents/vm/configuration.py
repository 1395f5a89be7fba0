"""Writes a guest's definition back to its file, at stop and before a migration.

Called by stop and by migrate_to if ``save_config_on_stop`` is set, never by a monitor.
What libvirt adds at the start (addresses, aliases, defaults) is not a change: the
definition is recorded when the guest starts, and written only if it differs from that
record. Nothing here can fail or delay a stop: each step has its own time limit, and a
failure is logged.
"""

from __future__ import annotations

import _thread
import os

from vmha.agents.hypervisor import definitions
from vmha.agents.protocol import files, process
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm.presence.record import SWITCHES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from vmha.agents.protocol.agent import Operation
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.vm.presence.observation import Observation
    from vmha.agents.vm.presence.record import RecordStore

ANSWERS_S = 2.5
WRITES_S = 3.0
SYNCS_S = 10.0
SHARE = 0.05  # of the operation's time, for each step; a stop needs the rest
SYNC_SHARE = 0.1
CSYNC2 = "csync2"
OTHERS = 0o007  # the mode bits for other users


def note(operation: Operation, seen: Observation, store: RecordStore) -> None:
    """Record the definition of a guest that has started here; never raises."""
    if not wanted(operation) or seen.connection is None:
        return
    try:
        bound = _part(operation, ANSWERS_S)
        xml = definitions.persistent_xml(seen.connection, bound, seen.sight.domain)
        store.note_definition(operation.instance, xml)
    except (AgentError, OSError) as error:
        operation.log.warning(
            f"the definition of {seen.identity} cannot be recorded, so its changes "
            f"will not be saved: {error}"
        )


def save(operation: Operation, seen: Observation, store: RecordStore) -> None:
    """Write the running guest's definition to ``config`` if it changed; never raises.

    Call it while the guest still runs, because libvirt forgets a transient guest that
    stops.
    """
    if not wanted(operation):
        return
    try:
        _save(operation, seen, store)
    except (AgentError, OSError) as error:
        operation.log.warning(
            f"the definition of {seen.identity} is not saved: {error}"
        )


def wanted(operation: Operation) -> bool:
    """Return whether the parameters request it; an invalid value means no."""
    values = operation.values
    try:
        both = ("save_config_on_stop", "sync_config_on_stop")
        return values.given("config") and any(values.flag(name) for name in both)
    except AgentError as problem:
        operation.log.warning(f"{problem}; the definition is not saved")
        return False


def _save(operation: Operation, seen: Observation, store: RecordStore) -> None:
    from vmha.agents import copied
    from vmha.agents.domainxml import comparison, document, identity, secrets
    from vmha.agents.restore import overlay

    if seen.connection is None or not seen.state.is_active:
        raise Unreachable(f"libvirt does not show it running: {seen}")
    if store.is_marked(operation.instance, SWITCHES):
        raise Refused("vmha move may have given it disks that are not current")
    begun = store.noted_definition(operation.instance)
    if not begun:
        raise Refused("its definition at the start is unknown")
    path = operation.values.text("config")
    bound = _part(operation, ANSWERS_S)
    xml = definitions.persistent_xml(seen.connection, bound, seen.sight.domain)
    if comparison.same(xml, begun):
        return
    if any(overlay.served(document.parse(text, path)) for text in (begun, xml)):
        raise Refused("it has started during a live restore, with other backing files")
    old = files.read_text(path, _part(operation, WRITES_S))
    if comparison.same(xml, old):
        return
    there = document.parse(old, path)
    same_uuid = identity.declared_uuid(there) in ("", seen.sight.uuid)
    if identity.declared_name(there) != seen.sight.name or not same_uuid:
        raise Refused(f"{path} now belongs to another guest")
    withheld = OTHERS if secrets.has_secret(document.parse(xml, path)) else 0
    narrowed: list[str] = []
    is_copied = bool(copied.received(path))

    def replace() -> None:
        if is_copied:  # first, so that a kill leaves no change that only this host has
            copied.mark_saved(path)
        if write(path, xml, withheld):
            narrowed.append(path)

    bounded(replace, _part(operation, WRITES_S), f"write {path}")
    if narrowed:
        operation.log.warning(
            f"the definition of {seen.identity} contains a secret: {path} is no longer "
            "readable by all users"
        )
    store.note_definition(operation.instance, xml)
    operation.log.info(
        f"{seen.identity} had changed: its definition was written to {path}"
    )
    _pass_on(operation, path, is_copied)


def _pass_on(operation: Operation, path: str, is_copied: bool) -> None:
    from vmha.agents import copied

    if is_copied:
        bound = _part(operation, SYNCS_S, SYNC_SHARE)
        try:
            copied.send_saved(path, operation.environ, bound)
        except AgentError as error:
            operation.log.warning(f"not all hosts have the saved {path}: {error}")
    elif operation.values.flag("sync_config_on_stop"):
        _sync(operation, path)


def _sync(operation: Operation, path: str) -> None:
    """Copy the file to the other nodes with csync2."""
    bound = _part(operation, SYNCS_S, SYNC_SHARE)
    answer = process.run([CSYNC2, "-x", path], bound)
    if answer.exit_code:
        said = (answer.stderr or answer.stdout).strip().splitlines()
        raise Refused(f"it is in {path}, but csync2 failed: {said[-1] if said else ''}")


def write(path: str, xml: str, withheld: int = 0) -> bool:
    """Replace a definition in one step; what stays is as for ``files.rewrite``.

    Removes the mode bits ``withheld``; returns whether there were any.
    """
    old = os.stat(path)
    files.rewrite(path, xml, withheld)
    return bool(old.st_mode & withheld)


def bounded(function: Callable[[], None], bound: Deadline, what: str) -> None:
    """Run a function that a hung mount may block, in a thread that can be abandoned.

    Raises Unreachable if it has not ended in time, and its OSError.
    """
    done = _thread.allocate_lock()
    done.acquire()
    outcome: list[OSError | None] = []

    def work() -> None:
        try:
            function()
            outcome.append(None)
        except OSError as error:
            outcome.append(error)
        finally:
            done.release()

    _thread.start_new_thread(work, ())
    done.acquire(timeout=bound.remaining_s())
    if not outcome:
        raise Unreachable(f"could not {what} within {bound.timeout_s:.1f} s")
    if outcome[0] is not None:
        raise outcome[0]


def _part(operation: Operation, most_s: float, share: float = SHARE) -> Deadline:
    """Return a time limit that leaves a stop enough time."""
    return operation.deadline.part(min(most_s, operation.deadline.timeout_s * share))
