"""What keeping one node's copy means: its steps, its loss, what forbids it. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.mirror.state import NO_DISK
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.mirror import steps
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage.mirror_status import MirrorStatus
from vmha.heartbeat.text.sizes import size

CONSISTENT, INCONSISTENT = "Consistent", "Inconsistent"


class Copies(NamedTuple):
    """A guest's mirror as its nodes describe it now."""

    guest: str
    name: str
    sides: Mapping[str, MirrorStatus]
    has_fencing: bool = True
    gap: str = ""

    @property
    def judged(self) -> GuestMirror:
        """The judgement of these answers."""
        reports = {node: side.report for node, side in self.sides.items()}
        return GuestMirror(self.guest, self.name, reports, self.has_fencing, self.gap)

    @property
    def verified_s(self) -> float:
        """When both copies were last found equal, 0 for never."""
        return max(side.verified_s for side in self.sides.values())

    def as_json(self) -> dict[str, object]:
        """Return the judgement, and what each node has."""
        copies = {
            node: {"problem": side.problem}
            if side.problem
            else {
                "in_use": side.state.is_primary,
                "drbd": str(side.state),
                "out_of_sync_kib": side.state.out_of_sync_kib,
            }
            for node, side in self.sides.items()
        }
        return {
            **self.judged.as_json(),
            "copies": copies,
            "verified_s": self.verified_s or None,
            "remedies": dict(remedies(self)),
            "repairs": [choice._asdict() for choice in choices(self)],
        }


class Repair(NamedTuple):
    """``steps`` are nodes with their step; there is none if no repair fits."""

    steps: Sequence[tuple[str, str]] = ()
    loses: str = ""
    refusals: Sequence[Refusal] = ()


class RepairChoice(NamedTuple):
    """An action of ``vmha mirror`` for a node, and what to know before."""

    action: str
    node: str
    text: str


def is_diskless(side: MirrorStatus) -> bool:
    """Return whether the mirror is up, and lacks a disk."""
    return side.state.is_up and any(v.disk in NO_DISK for v in side.state.volumes)


def _is_torn(side: MirrorStatus) -> bool:
    return any(volume.disk == INCONSISTENT for volume in side.state.volumes)


def _refused(code: str, text: str) -> Repair:
    return Repair(refusals=[Refusal(code, text)])


def keeping(copies: Copies, node: str, is_peer_off: bool) -> Repair:
    """Return the repair that makes the copy on ``node`` the valid one."""
    guest = copies.guest
    kept = copies.sides[node]
    state = copies.judged.state
    peer, other = next(pair for pair in copies.sides.items() if pair[0] != node)
    if not kept.state.is_up or is_diskless(kept):
        why = kept.problem or kept.state
        return _refused("no-copy", f"{node} has no usable copy of {guest}: {why}")
    if state == mirrors.SPLIT_BRAIN and other.state.is_up and not _is_torn(kept):
        amount = size(other.state.out_of_sync_kib * 1024)
        has_met = kept.state.is_standalone or other.state.is_standalone
        repair = Repair(
            [
                (peer, steps.DISCARD if has_met else steps.INVALIDATE),
                (node, steps.CONNECT),
            ],
            f"All that {guest} has written on {peer} since the split is lost "
            f"(DRBD has marked {amount}).",
        )
    elif state == mirrors.DIFFERS and other.state.is_up:
        if kept.state.is_verifying:
            return _refused("verifying", "the verification still runs: wait for it")
        loses = f"Each disk of {guest} that differs is overwritten on {peer}."
        repair = Repair([(peer, steps.OVERWRITE)], loses)
    elif kept.state.is_up_to_date and state != mirrors.SPLIT_BRAIN:
        text = f"the copy on {node} is up to date already; {copies.judged.why}"
        return _refused("no-choice", text)
    else:
        return _trusting(copies, node, peer, is_peer_off)
    if other.state.is_primary:
        text = f"the copy on {peer} is in use: run vmha stop {shlex.quote(guest)} first"
        return repair._replace(refusals=[Refusal("in-use", text)])
    return repair


def _trusting(copies: Copies, node: str, peer: str, is_peer_off: bool) -> Repair:
    """Return the repair that runs a guest on data that may be old."""
    guest = copies.guest
    kept = copies.sides[node]
    other = copies.sides[peer]
    is_beaten = other.state.is_connected and not other.state.is_up_to_date
    is_useless = is_diskless(other) or _is_torn(other) or is_beaten
    if other.state.is_primary or not (other.problem or is_useless):
        text = (
            f"{peer} may have newer data of {guest}: bring it into service and repair "
            f"the link, and {'then choose' if kept.is_split else 'nothing is lost'}"
        )
        return _refused("peer-has-data", text)
    refusals = []
    if other.problem and not is_peer_off:
        text = (
            f"{peer} is not proven off, and may still run {guest}: bring it back, or "
            "switch it off and see vmha status"
        )
        refusals.append(Refusal("peer-unknown", text))
    if _is_torn(kept):
        text = (
            f"a resync to {node} was interrupted, so its copy is a mix of old and new "
            "blocks, and you will have to restore a backup"
        )
        refusals.append(Refusal("inconsistent", text, "--force"))
    is_unconfirmed = all(volume.disk == CONSISTENT for volume in kept.state.volumes)
    loses = mirrors.loss(guest, node, peer, is_unconfirmed and not kept.is_split)
    step = steps.CONNECT if kept.state.is_up_to_date else steps.TRUST
    if step == steps.TRUST and other.problem and not is_unconfirmed:
        loses += f" If {peer} returns with a split brain, repeat the command."
    return Repair([(node, step)], loses, refusals)


def remedies(copies: Copies) -> Iterator[tuple[str, str]]:
    """Yield each command that repairs the mirror, with what to know before."""
    for action, node, text in choices(copies):
        subjects = [copies.guest, node] if action == "keep" else [node]
        yield shlex.join(["vmha", "mirror", action, *subjects]), text


def choices(copies: Copies) -> Iterator[RepairChoice]:
    """Yield the repairs from which a person can choose."""
    if len(copies.sides) != 2:
        return
    for node, side in copies.sides.items():
        if is_diskless(side) or side.is_missing:
            first = "If the disk is new, first run vmha setup with --mirror again."
            yield RepairChoice("rebuild", node, first)
        elif (repair := keeping(copies, node, is_peer_off=True)).steps:
            but = "".join(f" But {refusal.text}." for refusal in repair.refusals)
            yield RepairChoice("keep", node, repair.loses + but)
