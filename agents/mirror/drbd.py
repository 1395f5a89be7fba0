"""The commands that change a mirror on this node (drbdsetup(8), version 8.4).

Each raises AgentError with DRBD's message. ``drbdadm up``, ``adjust`` and ``connect``
are never used, because they put the secret on a command line.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Sequence

from vmha.agents.mirror import marks, netlink, resource, state
from vmha.agents.mirror.resource import Mirror, Volume
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused

AGAIN_S = 0.3
CLOSES_S = 5.0  # udev opens a device for a moment after each writer
PEER_LEAVES_S = 15.0  # DRBD has noticed a dead primary by then


def load(deadline: Deadline) -> None:
    """Load the module; raises NotInstalled unless it is DRBD 8.4."""
    if not os.path.exists(state.PROC):
        try:
            _run(deadline, "modprobe", "drbd")
        except Refused as error:
            raise NotInstalled(f"this kernel has no DRBD: {error}") from error
    state.minors()


def create_metadata(mirror: Mirror, volume: Volume, deadline: Deadline) -> None:
    """Make a logical volume an empty half of a mirror, whatever it holds."""
    load(deadline)
    _run(deadline, "drbdadm", "--force", "create-md", _named(mirror, volume))


def blank_metadata(volume: Volume, deadline: Deadline) -> None:
    """Do the same for a volume that is in no file yet."""
    place = (str(volume.minor), "v08", volume.metadata, "flex-external")
    _run(deadline, "drbdmeta", "--force", *place, "create-md")


def up(mirror: Mirror, deadline: Deadline) -> None:
    """Attach and connect what is not yet; a failed disk does not prevent the rest."""
    load(deadline)
    marks.put(mirror.name, marks.UNSURE)  # a short resync can end unobserved
    known = state.minors()
    failures = []
    if not any(volume.minor in known for volume in mirror.volumes):
        _run(deadline, "drbdsetup", "new-resource", mirror.resource)
    for volume, now in zip(mirror.volumes, state.of(mirror, known).volumes):
        if volume.minor not in known:
            numbers = str(volume.minor), str(volume.number)
            _run(deadline, "drbdsetup", "new-minor", mirror.resource, *numbers)
        try:
            if now.disk == "Diskless":
                _run(deadline, "drbdadm", "attach", _named(mirror, volume))
        except Refused as error:
            failures.append(error)
    _look_for_peer(mirror, deadline)
    if failures:
        raise failures[0]


def down(mirror: Mirror, deadline: Deadline) -> None:
    """Take the mirror out of the kernel; refused while a device is open."""
    if {volume.minor for volume in mirror.volumes} & state.minors().keys():
        _run(deadline, "drbdsetup", "down", mirror.resource)
    marks.clear(mirror.name, marks.SURPLUS)


def add_volume(mirror: Mirror, volume: Volume, deadline: Deadline) -> None:
    """Attach an empty volume that is not in the mirror's file yet."""
    minor = str(volume.minor)
    meta = volume.metadata
    options = (f"--{option.replace(' ', '=')}" for option in resource.DISK)
    blank_metadata(volume, deadline)
    _run(deadline, "drbdsetup", "new-minor", mirror.resource, minor, str(volume.number))
    _each([volume], deadline, "attach", volume.backing, meta, "flexible", *options)


def remove_other_volumes(mirror: Mirror, deadline: Deadline) -> None:
    """Take the volumes out of the kernel that are not in the mirror's file."""
    shown = process.run(["drbdsetup", "show", mirror.resource], deadline).stdout
    listed = {str(volume.minor) for volume in mirror.volumes}
    for minor in {*re.findall(r"device\s+minor (\d+);", shown)} - listed:
        for verb in ("detach", "del-minor"):
            _run(deadline, "drbdsetup", verb, minor)


def connect(mirror: Mirror, deadline: Deadline, discards: bool = False) -> None:
    """Look for the peer; ``discards`` gives up this side of a split brain."""
    if discards:
        disconnect(mirror, deadline)
    if state.read(mirror).is_standalone:
        marks.clear(mirror.name, marks.SPLIT)
    _look_for_peer(mirror, deadline, discards)


def _look_for_peer(mirror: Mirror, deadline: Deadline, discards: bool = False) -> None:
    now = state.read(mirror)
    if now.is_standalone or not now.is_up:
        netlink.connect(mirror, resource.secret_of(mirror.name), discards, deadline)


def disconnect(mirror: Mirror, deadline: Deadline) -> None:
    """Leave the peer. ``ocf:vmha:Mirror`` soon connects again, except after a split."""
    if not state.read(mirror).is_standalone:
        _run(deadline, "drbdsetup", "disconnect", *_addresses(mirror))


def promote(mirror: Mirror, deadline: Deadline) -> None:
    """Make this node the only primary; refused unless its data is up to date."""

    def attempt() -> None:
        now = state.read(mirror)
        is_unsure = now.is_peer_unknown and marks.has(mirror.name, marks.UNSURE)
        if is_unsure or not now.is_up_to_date:
            raise Refused(
                f"the mirror {mirror.name} is not up to date on {mirror.own.node} "
                f"({now}): see vmha mirror"
            )
        if now.is_peer_primary:
            raise Refused(f"the mirror {mirror.name} is in use on {mirror.peer.node}")
        set_role(mirror, "primary", deadline)

    with marks.held(mirror.name, marks.ROLE, deadline):
        marks.clear(mirror.name, marks.SURPLUS)
        is_hopeful = state.read(mirror).is_up_to_date
        _repeat(attempt, deadline.part(PEER_LEAVES_S if is_hopeful else 0))


def demote(mirror: Mirror, deadline: Deadline) -> None:
    """Make this node secondary. If that is refused, ``ocf:vmha:Mirror`` keeps trying.

    It also waits for a promotion that a killed process has left in the kernel.
    """
    if not state.read(mirror).is_up:
        return
    marks.put(mirror.name, marks.SURPLUS)
    with marks.held(mirror.name, marks.ROLE, deadline):
        patience = deadline.part(min(CLOSES_S, deadline.remaining_s() / 2))
        _repeat(lambda: set_role(mirror, "secondary", deadline), patience)
        marks.clear(mirror.name, marks.SURPLUS)


def set_role(mirror: Mirror, role: str, deadline: Deadline) -> None:
    """Try once, with DRBD's checks only; the caller holds ``marks.ROLE``."""
    _each(mirror.volumes, deadline, role)


def allow_two_primaries(mirror: Mirror, allows: bool, deadline: Deadline) -> None:
    """Set the option; DRBD passes it on to a connected peer."""
    now = state.read(mirror)
    if now.is_up and not now.is_standalone:
        option = f"--allow-two-primaries={'yes' if allows else 'no'}"
        _run(deadline, "drbdsetup", "net-options", *_addresses(mirror), option)


def allows_two_primaries(mirror: Mirror, deadline: Deadline) -> bool:
    """Return whether the option is set in the kernel."""
    shown = process.run(["drbdsetup", "show", mirror.resource], deadline)
    if shown.exit_code:  # its output may have the secret
        raise Refused(f"drbdsetup show {mirror.resource} failed")
    return bool(re.search(r"allow-two-primaries\s+yes;", shown.stdout))


def declare_equal(volume: Volume, deadline: Deadline) -> None:
    """Skip the first resync of a new, connected volume that is zeroed on both nodes."""
    _each([volume], deadline, "new-current-uuid", "--clear-bitmap")


def declare_current(mirror: Mirror, deadline: Deadline) -> None:
    """Call this copy up to date without proof, on a person's word.

    A forced promotion without the peer begins two generations (Linux, drbd_set_role()
    and after_state_ch()). DRBD then forgets the one that the peer has, and reports a
    split brain at its return. So the handler agrees instead, where that is enough.
    """
    before = state.read(mirror)
    with marks.held(mirror.name, marks.ROLE, deadline):
        if not before.is_primary:  # after a kill, the keeper demotes it
            marks.put(mirror.name, marks.SURPLUS)
        for volume, now in zip(mirror.volumes, before.volumes):
            if now.is_unconfirmed:
                with marks.held(mirror.name, marks.TRUSTED, deadline):
                    _each([volume], deadline, "primary")
            else:
                _each([volume], deadline, "primary", "--force")
    if not before.is_primary:
        demote(mirror, deadline)


def outdate(mirror: Mirror, deadline: Deadline) -> None:
    """Mark the copy of a disconnected secondary as outdated, until its next resync."""
    pairs = zip(mirror.volumes, state.read(mirror).volumes)
    _each([v for v, now in pairs if now.disk == state.UP_TO_DATE], deadline, "outdate")


def invalidate(mirror: Mirror, deadline: Deadline) -> None:
    """Overwrite this node's whole copy with the peer's."""
    _each(mirror.volumes, deadline, "invalidate")


def repeat_state(mirror: Mirror, deadline: Deadline) -> None:
    """Make DRBD send its state to the peer again."""
    try:
        _each(mirror.volumes, deadline, "pause-sync")
    finally:
        _each(mirror.volumes, deadline, "resume-sync")


def resume(mirror: Mirror, deadline: Deadline) -> None:
    """Thaw frozen I/O; only with proof that the peer is excluded."""
    _each(mirror.volumes, deadline, "resume-io")


def resize(volume: Volume, deadline: Deadline, is_zeroed: bool = False) -> None:
    """Use the new size of both logical volumes; run it on one node."""
    _each([volume], deadline, "resize", *(["--assume-clean"] if is_zeroed else []))


def verify(mirror: Mirror, deadline: Deadline) -> None:
    """Begin to compare both copies; differences show as ``out_of_sync_kib``."""
    _each(mirror.volumes, deadline, "verify", "--start=0")


def _repeat(attempt: Callable[[], None], patience: Deadline) -> None:
    while True:
        try:
            return attempt()
        except Refused:
            patience.sleep(AGAIN_S)
            if patience.expired():
                raise


def _named(mirror: Mirror, volume: Volume) -> str:
    return f"{mirror.resource}/{volume.number}"


def _addresses(mirror: Mirror) -> list[str]:
    return [
        f"ipv6:[{ip}]:{mirror.port}" if ":" in ip else f"ipv4:{ip}:{mirror.port}"
        for ip in (mirror.own.address, mirror.peer.address)
    ]


def _each(volumes: Sequence[Volume], limit: Deadline, verb: str, *options: str) -> None:
    for volume in volumes:
        _run(limit, "drbdsetup", verb, str(volume.minor), *options)


def _run(deadline: Deadline, *words: str) -> None:
    result = process.run(words, deadline)
    if result.exit_code:
        said = " ".join((result.stderr or result.stdout).split())
        raise Refused(f"{' '.join(words)} failed: {said or result.exit_code}")
