"""The decision tables: from the observed state to the result and the next step.

Pure; tested cell by cell. The state has two sources: libvirt (``State``) and the
process table (``Process``). The invariants: "unknown" never becomes "not running", and
a guest counts as gone only if no source that can see it still shows it.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping

from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import exitcodes

_GONE = (State.ABSENT, State.SHUT_OFF)
# Normal or temporary states: no policy applies.
_ALIVE_AND_WELL = (
    State.RUNNING,
    State.POSTCOPY,
    State.HELD,
    State.STARTING,
    State.SHUTTING_DOWN,
)
# Temporary states: a start waits for them.
_PASSING = (
    State.SILENT,
    State.SHUTTING_DOWN,
    State.STARTING,
    State.HELD,
    State.POSTCOPY,
)
# States that a policy parameter judges.
GOVERNED = {
    State.PAUSED: "paused_policy",
    State.HALTED: "paused_policy",
    State.IO_ERROR: "io_error_policy",
    State.NO_SPACE: "no_space_policy",
    State.WATCHDOG: "panic_policy",
    State.CRASHED: "panic_policy",
    State.SUSPENDED: "suspended_policy",
}
AUTO = "auto"  # of io_error_policy: degraded while a StorageGuard waits (``monitor``)
POLICIES = {
    "ok": exitcodes.OK,
    "degraded": exitcodes.DEGRADED,
    "fail": exitcodes.GENERIC,
    AUTO: exitcodes.GENERIC,
}
DEFAULT_POLICIES = {
    "paused_policy": "ok",
    "io_error_policy": AUTO,
    "no_space_policy": "degraded",
    "panic_policy": "fail",
    "suspended_policy": "fail",
}
LIVES = (exitcodes.OK, exitcodes.DEGRADED)
# A StorageGuard resumes these when their storage works again.
PAUSED_BY_DISK = (State.IO_ERROR, State.NO_SPACE)
# Only these may migrate. A guest that is paused for another reason would arrive as
# paused by an administrator, and the reason would be lost.
MIGRATABLE = (State.RUNNING, State.PAUSED)
# The states of a guest that has run on the node that shows it. Not HALTED: an
# incomplete guest may look like this after the target's libvirt died.
ARRIVED = (
    State.RUNNING,
    State.PAUSED,
    State.HELD,
    State.IO_ERROR,
    State.NO_SPACE,
    State.WATCHDOG,
    State.SHUTTING_DOWN,
    State.CRASHED,
    State.SUSPENDED,
)


class Process(enum.Enum):
    """What the process table shows of a guest's emulator."""

    PRESENT = "its {kind} process runs"
    NONE = "no {kind} process is left"
    UNREADABLE = "the process table does not show whether it runs"
    INAPPLICABLE = "it has no process of its own here"
    UNASKED = "the process table was not read"
    BEGUN = "libvirt may still start it"


# No process is visible; libvirt decides.
_NEEDS_LIBVIRT = (Process.INAPPLICABLE, Process.BEGUN)


class Presence(enum.Enum):
    """The three answers of an observation."""

    RUNNING = "running"
    NOT_RUNNING = "not running"
    UNKNOWN = "unknown"


class Phase(enum.Enum):
    """How far a stop has escalated."""

    GRACEFUL = "asking the guest"
    FORCE = "destroying through libvirt"
    KILL = "killing the emulator"


class Step(enum.Enum):
    """What a stop does next."""

    DONE = "proven absent"
    SHUT_DOWN = "ask the guest to shut down"
    RESUME = "resume the guest so that it can shut down"
    WAIT = "wait and look again"
    DESTROY = "destroy it through libvirt"
    KILL = "kill the emulator"


class StartStep(enum.Enum):
    """What a start does next."""

    ALREADY = "it is already running"
    CREATE = "create it"
    WAIT = "wait and look again"
    REFUSE = "start nothing"


class Arrival(enum.Enum):
    """What migrate_from finds on the target."""

    ARRIVED = "it has arrived"
    ON_ITS_WAY = "it may still arrive"
    MISSING = "it is not here"


class Verdict(enum.Enum):
    """The result of a migration, as both hosts show it."""

    ARRIVED = "it runs on the target"
    STAYED = "it still runs on the source"
    HALTED_AT_SOURCE = "it is paused on the source and not on the target"
    HALTED_AT_TARGET = "it arrived paused, and was not resumed"
    PENDING = "the result is not known yet"
    DOUBLE = "both hosts show it as running"
    LOST = "neither host has the complete guest"
    UNKNOWN = "a host did not answer"


def presence(state: State, process: Process) -> Presence:
    """Combine what libvirt and the process table show."""
    if state.is_active or process is Process.PRESENT:
        return Presence.RUNNING
    if process is Process.NONE:
        return Presence.NOT_RUNNING
    if process in _NEEDS_LIBVIRT and state in _GONE:
        return Presence.NOT_RUNNING
    return Presence.UNKNOWN


def monitor_code(
    state: State, process: Process, policies: Mapping[str, str] = DEFAULT_POLICIES
) -> int:
    """Return the exit code of a monitor or probe.

    After 7 Pacemaker may start the guest elsewhere, so 7 requires proof. After 1 it
    stops and starts the guest, which is right for one that exists but is unusable. 190
    counts as 0, also in a probe, and is shown. ``policies`` are values by parameter
    name.
    """
    seen = presence(state, process)
    if seen is Presence.NOT_RUNNING:
        return exitcodes.NOT_RUNNING
    if seen is Presence.UNKNOWN:
        return exitcodes.GENERIC
    if state in _ALIVE_AND_WELL or state is State.SILENT:
        return exitcodes.OK
    if state not in GOVERNED:
        return exitcodes.GENERIC
    code = POLICIES[policies[GOVERNED[state]]]
    # Perhaps nobody has paused it, and nobody will resume it: show it at least.
    unwanted = state is State.HALTED and code == exitcodes.OK
    return exitcodes.DEGRADED if unwanted else code


def start_step(
    state: State, process: Process, policies: Mapping[str, str] = DEFAULT_POLICIES
) -> StartStep:
    """Decide the next step of a start.

    The start fails if a monitor would fail as well: an emulator that libvirt does not
    know, an incompletely migrated guest, a guest paused by a dead disk. Pacemaker then
    stops the guest here with proof, and starts it again.
    """
    if state is State.RUNNING:
        return StartStep.ALREADY
    if state in _PASSING:
        return StartStep.WAIT
    if state in GOVERNED and monitor_code(state, process, policies) in LIVES:
        return StartStep.ALREADY
    if state in _GONE and process in (Process.NONE, *_NEEDS_LIBVIRT):
        return StartStep.CREATE
    # Any QEMU that is just ending makes the process table unreadable for a moment.
    if state in _GONE and process is Process.UNREADABLE:
        return StartStep.WAIT
    return StartStep.REFUSE


def stop_step(
    state: State, process: Process, phase: Phase, may_kill: bool = True
) -> Step:
    """Decide the next step of a stop.

    A guest that an administrator has paused is resumed so that it can shut down. After
    a disk error or a panic it could not shut down. Without ``may_kill`` its emulator is
    not ended, because its writes could outlive it (``storage``).
    """
    step = _stop_step(state, process, phase)
    return Step.WAIT if step in (Step.DESTROY, Step.KILL) and not may_kill else step


def _stop_step(state: State, process: Process, phase: Phase) -> Step:
    seen = presence(state, process)
    if seen is Presence.NOT_RUNNING:
        return Step.DONE
    if seen is Presence.UNKNOWN:
        return Step.WAIT
    if not state.is_active:
        return _stop_unmanaged(state, phase)
    if phase is Phase.KILL and process is Process.PRESENT:
        return Step.KILL
    if phase is not Phase.GRACEFUL:
        return Step.DESTROY
    return _stop_gracefully(state)


def migration_verdict(source: State, target: State) -> Verdict:
    """Return the result of an ended migration job, by the guest's state on both hosts.

    A paused guest arrives paused. After a failed post-copy the guest never runs on the
    source again, because its disks have changed since.
    """
    if target in ARRIVED:
        twice = source in (State.RUNNING, State.POSTCOPY)
        return Verdict.DOUBLE if twice else Verdict.ARRIVED
    if State.SILENT in (source, target):
        return Verdict.STAYED if source is State.RUNNING else Verdict.UNKNOWN
    if target.is_active:
        return Verdict.PENDING
    if source in (State.MIGRATING, State.PAUSED, State.HALTED):
        return Verdict.HALTED_AT_SOURCE
    if source in (State.TORN, State.ENDED):
        return Verdict.LOST
    return Verdict.STAYED if source.is_active else Verdict.LOST


def arrival_step(state: State) -> Arrival:
    """Decide whether the guest has arrived on the target.

    A guest that has run here has arrived, even if it failed since; the next monitor
    handles that.
    """
    if state in ARRIVED:
        return Arrival.ARRIVED
    return Arrival.MISSING if state in _GONE else Arrival.ON_ITS_WAY


def _stop_unmanaged(state: State, phase: Phase) -> Step:
    """Decide how to stop an emulator that libvirt does not show.

    If libvirt does not answer, wait, because only libvirt can shut the guest down
    gracefully. If it answers but does not know the emulator, that will not change.
    """
    if state is State.SILENT and phase is Phase.GRACEFUL:
        return Step.WAIT
    return Step.KILL


def _stop_gracefully(state: State) -> Step:
    if state in (State.RUNNING, State.POSTCOPY):
        return Step.SHUT_DOWN
    if state in (State.SHUTTING_DOWN, State.STARTING, State.HELD):
        return Step.WAIT
    return Step.RESUME if state is State.PAUSED else Step.DESTROY
