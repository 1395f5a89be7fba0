"""Reads a restore that was begun with the first format, and gives it today's record.

Called by ``restoring``. That format has the copy, the paths and whether the command had
ended. How far it came shows only in its files, so they are looked at this once. No
agent kept the guest from starting meanwhile.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.restore.exchange import FORMER
from vmha.heartbeat.records.restores import (
    FILE,
    FORCE,
    Kind,
    Part,
    Phase,
    Restore,
    Step,
)
from vmha.heartbeat.storage.images import NEW
from vmha.heartbeat.text.record import Record

DEVICE = ".vmha-device"
"""A block device had a link with this ending in the guest's folder of copies."""
TPM_STATE = ".permall"


class FirstRestore(NamedTuple):
    """A restore in the first format; ``done_s`` is 0.0 until its command has ended."""

    copy: str
    paths: tuple[str, ...]
    done_s: float = 0.0
    is_confirmed: bool = False


FORMAT = Record("first restore journal", FirstRestore, remedy=FORCE)


def read(folder: Path, nvram: str, is_held: bool) -> Restore | None:
    """Return the restore in a guest's folder, None if there is none; raises Refused.

    ``nvram`` is the file of the guest's UEFI variables. ``is_held``: a killed command
    has left the guest stopped.
    """
    try:
        text = (folder / FILE).read_text("utf-8")
        copy, paths, done_s, is_confirmed = FORMAT.read(text, folder / FILE)
        parts = [_part(path) for path in paths]
    except FileNotFoundError as error:
        if error.filename == str(folder / FILE):
            return None
        raise _unreadable(folder) from error
    except (OSError, ValueError) as error:
        raise _unreadable(folder) from error
    local = [one for one in parts if one.path == nvram or one.path.endswith(TPM_STATE)]
    disks = [one for one in parts if one not in local]
    is_done = bool(done_s)
    if is_confirmed:
        # The previous images may be deleted by now, which would look like a revert.
        restored = tuple(part._replace(step=Step.NEW) for part in parts)
        return Restore(copy, Phase.CLEANING, restored, converted=text)
    if is_held or not is_done:
        _check_present(disks)
    # Firmware files were exchanged on one node alone, which may be another one.
    unseen = [one for one in local if not (one.has_former or os.path.exists(one.new))]
    return Restore(
        copy,
        _phase(disks, is_done, is_held),
        tuple(one for one in parts if one not in unseen),
        tuple(f"{one.path} was exchanged on another node only" for one in unseen),
        may_have_run=not is_held,
        converted=text,
    )


def check_converted(folder: Path, restore: Restore) -> None:
    """Raise Refused if a node with an older vmha has begun a second restore."""
    with suppress(FileNotFoundError):
        if (folder / FILE).read_text("utf-8", "replace") != restore.converted:
            raise Refused(
                f"a node with an older vmha has begun another restore ({folder / FILE})"
                ": confirm or revert that one there first"
            )


def _unreadable(folder: Path) -> Refused:
    return Refused(f"{folder / FILE} cannot be read; {FORCE}")


def _part(path: str) -> Part:
    new = f"{path}.{NEW}"
    former = f"{path}.{FORMER}"
    has_former = vfs.lexists(former)
    step = Step.KEPT if vfs.lexists(new) else Step.NEW
    part = Part(Kind.IMAGE, path, new, former)
    if path.endswith(DEVICE):
        part = Part(Kind.DEVICE, os.readlink(path), os.path.realpath(new), former)
    return part._replace(step=step if has_former else Step.OLD, has_former=has_former)


def _check_present(disks: Sequence[Part]) -> None:
    for one in disks:
        if not (one.has_former or os.path.exists(one.path)):
            raise Refused(
                f"this node does not have {one.path} of the open restore: mount its "
                "storage; if that is lost, begin a new restore with --force"
            )


def _phase(disks: Sequence[Part], is_done: bool, is_held: bool) -> Phase:
    steps = {one.step for one in disks}
    if steps == {Step.NEW}:
        return Phase.RESTORED
    if not is_done:
        return Phase.PREPARING if steps == {Step.OLD} else Phase.EXCHANGING
    # A killed revert leaves the guest stopped, or a device half written. Otherwise
    # somebody has deleted previous images by hand.
    return Phase.REVERTING if is_held or Step.KEPT in steps else Phase.RESTORED


def remove_links(folder: Path) -> None:
    """Delete what stood for block devices, when the restore has ended."""
    for link in vfs.glob(folder, f"*{DEVICE}*"):
        link.unlink()
