"""The DRBD role of a guest with the parameter ``mirror`` (docs/decisions/0049).

Primary from start to stop; two primaries only inside migrate_to. The actions import
this module only for such a guest.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from vmha.agents.mirror import drbd, marks, resource, state
from vmha.agents.mirror.resource import Mirror
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError, Refused

POLL_S = 0.1
PEER_ANSWERS_S = 30.0
RELEASES_S = 10.0
RECOVERS_S = 30.0  # a guest gets so long after frozen I/O to answer again


def take(operation: Operation) -> None:
    """Become primary for a start; raises AgentError unless the data is up to date."""
    mirror = _mirror(operation)
    if marks.has(mirror.name, marks.SPLIT) and not state.read(mirror).is_connected:
        raise Refused(f"the mirror {mirror.name} has a split brain: see vmha mirror")
    drbd.promote(mirror, operation.deadline)


def require_own(operation: Operation, devices: Iterable[str]) -> None:
    """Raise Refused for a device that may be another guest's by now."""
    mirror = _mirror(operation)
    if foreign := mirror.foreign(devices):
        own = ", ".join(volume.device for volume in mirror.volumes)
        raise Refused(
            f"{foreign[0]} is not of the mirror {mirror.name}, which has {own}: "
            "correct the guest's definition"
        )


def release(operation: Operation) -> None:
    """Become secondary, after the guest is proven gone.

    A failure is only logged: fencing would restart all other guests. DRBD refuses a
    start on the peer meanwhile, and the keeper demotes as soon as it can.
    """
    limit = operation.deadline.part(RELEASES_S)
    try:
        mirror = _mirror(operation)
        drbd.demote(mirror, limit)
        drbd.allow_two_primaries(mirror, False, limit)
    except (AgentError, OSError) as error:
        operation.log.warning(f"the guest's mirror is not released: {error}")


def keep(operation: Operation) -> None:
    """Stay primary for a guest that has arrived."""
    marks.clear(operation.values.text("mirror"), marks.SURPLUS)


def require_in_sync(operation: Operation) -> None:
    """Raise Refused unless the mirror allows a live migration to the target."""
    mirror = _mirror(operation)
    target = operation.migrate_target
    if target != mirror.peer.node:
        raise Refused(f"{target} has no copy of the mirror {mirror.name}")
    if not (now := state.read(mirror)).is_in_sync:
        raise Refused(
            f"the mirror {mirror.name} is not in sync ({now}): see vmha mirror"
        )


def hand_over(operation: Operation, migrate: Callable[[], Outcome]) -> Outcome:
    """Migrate with two primaries.

    The target is primary on request. When the request ends, even by a kill, the target
    steps down unless the guest has the disks open there.
    """
    mirror = _mirror(operation)
    deadline = operation.deadline
    if not state.read(mirror).is_primary:  # an earlier migrate_to has moved the guest
        return migrate()
    require_in_sync(operation)

    def has_followed() -> bool:
        require_in_sync(operation)
        return all(v.peer_role == state.PRIMARY for v in state.read(mirror).volumes)

    has_left = False
    try:
        drbd.allow_two_primaries(mirror, True, deadline)
        with marks.held(mirror.name, marks.PROMOTE, deadline):
            if not deadline.part(PEER_ANSWERS_S).until(has_followed, POLL_S):
                raise Refused(
                    f"{mirror.peer.node} has not opened the mirror {mirror.name}: "
                    "check that ocf:vmha:Mirror runs on both nodes"
                )
            outcome = migrate()
            if has_left := outcome.exit_code == exitcodes.OK:
                release(operation)
            return outcome
    finally:
        if not has_left:
            _end_two_primaries(operation, mirror)


def _end_two_primaries(operation: Operation, mirror: Mirror) -> None:
    """If the target is still primary, it resets the option when it steps down."""
    try:
        if not state.read(mirror).is_peer_primary:
            limit = operation.deadline.part(RELEASES_S)
            drbd.allow_two_primaries(mirror, False, limit)
    except AgentError as error:
        operation.log.warning(f"{error}; the stop that follows repeats it")


def is_frozen(operation: Operation) -> bool:
    """Return whether DRBD holds back the guest's I/O."""
    return _state(operation).is_frozen


def was_frozen(operation: Operation) -> bool:
    """Return whether frozen I/O explains a guest that does not answer."""
    since_s = operation.deadline.elapsed_s() + RECOVERS_S
    try:
        name = operation.values.text("mirror")
    except AgentError:
        return False
    return is_frozen(operation) or marks.has(name, marks.THAWED, since_s)


def probed(operation: Operation, outcome: Outcome) -> Outcome:
    """Make Pacemaker stop a guest that has ended unnoticed, and so release the role."""
    if outcome.exit_code == exitcodes.NOT_RUNNING and _state(operation).is_primary:
        sentence = f"its mirror is still primary here; {outcome.sentence}"
        return Outcome(exitcodes.GENERIC, sentence)
    return outcome


def _state(operation: Operation) -> state.MirrorState:
    """A mirror that cannot be read fails no monitor."""
    try:
        return state.read(_mirror(operation))
    except AgentError:
        return state.MirrorState((state.VolumeState(),))


def _mirror(operation: Operation) -> Mirror:
    return resource.read(operation.values.text("mirror"))
