"""Mirrored disks. Only a cluster that has some needs the nodes' facts about them."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.mirror import coverage
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    STATUS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.checks.guests import is_moving
from vmha.heartbeat.doctor.evidence import Evidence, Reading
from vmha.heartbeat.storage.mirror_status import VERIFY_EVERY_S
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

PART = "mirrors"
LEAST_FREE = 0.1
UNVERIFIED_S = 1.5 * VERIFY_EVERY_S


@check(
    "mirror-state",
    "Guest that its mirror does not protect",
    Severity.ERROR,
    "A guest starts only on a copy that is up to date. Until both copies are, it does "
    "not survive the loss of the node that has the good one.",
    "A resync ends by itself. Otherwise vmha mirror shows each side and the repair.",
    (STATUS,),
)
def mirror_state(evidence: Evidence) -> Iterator[CheckResult]:
    """Report the judgement that status shows."""
    judged = evidence.mirrors or mirrors.look(evidence.cib.configuration, None)
    for mirror in mirrors.unprotected(judged):
        severity = Severity.WARNING if mirror.state == mirrors.RESYNC else None
        yield Finding(f"guest {mirror.guest}", mirror.reason, severity)


@check(
    "mirror-files",
    "Resource file of a mirror that is missing or differs",
    Severity.ERROR,
    "A node brings a mirror up from its file in /etc/drbd.d. If the two files do not "
    "match, the mirror may not connect after the next reboot.",
    "Undo the change. Both files have the same lines, but each has the section 'on' of "
    "its own node first.",
    (CIB,),
)
def mirror_files(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare digests, since the files hold a secret."""
    yield from _silent(evidence)
    digests: dict[str, str] = {}
    for guest, node, side in _sides(evidence):
        if not (digest := side.text("digest")):
            why = side.text("problem") or "the resource file is missing"
            yield Finding(f"guest {guest}", f"on {node}: {why}")
        elif digests.setdefault(guest, digest) != digest:
            yield Finding(
                f"guest {guest}", "its resource files differ between the nodes"
            )


@check(
    "mirror-disks",
    "Disk of a mirrored guest that is not on its mirror",
    Severity.ERROR,
    "The other node does not get what the guest writes to that disk, even if it has a "
    "file or device of the same name.",
    "Add a mirrored disk with vmha resize, copy the data inside the guest, and remove "
    "the other disk.",
    (CIB, FACTS + "guests"),
)
def mirror_disks(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare the written disks of each definition with the mirror's devices."""
    yield from _silent(evidence)
    devices = {(g, node): side.texts("devices") for g, node, side in _sides(evidence)}
    for guest, node, facts in evidence.hosted():
        if own := devices.get((guest, node)):
            written, shared = facts.texts("written_disks"), facts.texts("shared_disks")
            for path in coverage.outside(written, own, shared):
                yield Finding(f"guest {guest}", f"{path} is not on its mirror")


@check(
    "mirror-primaries",
    "Mirror that allows two primaries outside a migration",
    Severity.ERROR,
    "DRBD then does not prevent a second writer.",
    "Run drbdadm secondary vmha-NAME on the node where the guest does not run. Then "
    "move the guest with vmha move: the end of a migration resets the option.",
    (STATUS,),
)
def mirror_primaries(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at the roles and at the option."""
    yield from _silent(evidence)
    for guest, node, side in _sides(evidence):
        if is_moving(evidence, guest):
            continue
        if side.flag("two_primaries"):
            yield Finding(f"guest {guest}", "its mirror is primary on both nodes")
        elif side.flag("allows_two"):
            text = f"allow-two-primaries is still set on {node}"
            yield Finding(f"guest {guest}", text, Severity.WARNING)


@check(
    "mirror-verified",
    "Mirror without a recent verification",
    Severity.WARNING,
    "A disk can change data without an error. Only a comparison finds that before the "
    "guest fails over to it.",
    "Run vmha mirror verify. The timer logs to journalctl -u vmha-mirror-verify.",
    (CIB,),
)
def mirror_verified(evidence: Evidence) -> Iterator[CheckResult]:
    """The newer record of the two nodes counts."""
    yield from _silent(evidence)
    ages_s: dict[str, float] = {}
    for guest, _, side in _sides(evidence):
        if (age_s := side.number("unverified_s")) is not None:
            ages_s[guest] = min(age_s, ages_s.get(guest, age_s))
    for guest, age_s in ages_s.items():
        if age_s > UNVERIFIED_S:
            text = f"its mirror has not been verified for {duration(age_s)}"
            yield Finding(f"guest {guest}", text)


@check(
    "mirror-room",
    "Little room for mirrors",
    Severity.INFO,
    "Running guests have all their room. A new guest or a larger disk needs more on "
    "both nodes.",
    "Add a disk to the volume group: vgextend vmha DEVICE.",
    (CIB,),
)
def mirror_room(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare what is free with what the mirrors take."""
    yield from _silent(evidence)
    for node, part in evidence.parts(PART):
        used = sum(side.number("size_bytes") or 0 for _, side in part.members("sides"))
        if (free := part.number("free_bytes")) is None:
            yield Unknown(f"node {node}", part.text("problem"))
        elif free < LEAST_FREE * (used + free):
            yield Finding(
                f"node {node}", f"its volume group has {size(int(free))} free"
            )


def _silent(evidence: Evidence) -> Iterator[Unknown]:
    if mirrors.configured(evidence.cib.configuration):
        yield from (Unknown(f"node {n}", why) for n, why in evidence.silent(PART))


def _sides(evidence: Evidence) -> Iterator[tuple[str, str, Reading]]:
    """Yield guest, node and the node's side, which is empty without a file."""
    for node, part in evidence.parts(PART):
        sides = dict(part.members("sides"))
        for guest, name in mirrors.configured(evidence.cib.configuration).items():
            yield guest, node, sides.get(name, Reading({}))
