"""The snapshots in disk images, through qemu-img.

Called to list them, and by ``reverting`` and ``stopped``. Only images of a guest that
is proven stopped are changed.
"""

from __future__ import annotations

import json
import os
from typing import Any

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import snapshot
from vmha.heartbeat.storage.images import QEMU_IMG, QEMU_IO

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.heartbeat.domain.disks import SourceDisk
    from vmha.heartbeat.domain.snapshot import Snapshot

HELD = snapshot.HELD
ASIDE = ".vmha-snapshotting"
"""Like HELD, while an image gets or loses a snapshot; its data stay as they are."""
ANSWERS_S = 10.0
LONGEST_S = 3600.0  # qemu-img must not be ended in the middle only because it is slow


def snapshots(disks: Iterable[SourceDisk]) -> list[Snapshot]:
    """Return the snapshots in a guest's disks, the newest first; raises Refused."""
    found = {}
    for disk in disks:
        can_have = disk.kind == snapshot.QCOW2
        if can_have and disk.pool:
            raise Refused(
                f"disk {disk.target} cannot be read: storage pool {disk.pool} has no "
                "file for it on this node; look at virsh pool-list --all"
            )
        found[disk.target] = tags(disk.source) if can_have and disk.source else {}
    return snapshot.read(found)


def obstacle(path: str) -> str:
    """Return why qemu-img could not revert an image, "" if it can.

    It opens the backing files that the image names, and has no keys.
    """
    words = ["info", "-U", "--backing-chain", "--output=json", "-f", "qcow2"]
    try:
        chain = json.loads(_run([*words, place(path)], ANSWERS_S))
    except Refused as error:
        return f"{path} cannot be opened without libvirt: {error}"
    for image in chain:
        if image.get("encrypted"):
            return f"{image['filename']} is encrypted"
    if "data-file" in chain[0].get("format-specific", {}).get("data", {}):
        return f"{path} has its data in another file"
    return ""


def tags(path: str) -> dict[str, int]:
    """Return the snapshots in an image with their times; also while a guest uses it."""
    found = _info(path).get("snapshots", ())
    return {str(one["name"]): int(one["date-sec"]) for one in found}


def place(path: str) -> str:
    """Return where an image is now: a command that changes it has renamed it."""
    names = (path, path + HELD, path + ASIDE, os.path.realpath(path) + HELD)
    return next(filter(os.path.exists, names), path)


def create(path: str, tag: str) -> None:
    """Make a snapshot of an image."""
    _run(["snapshot", "-c", tag, place(path)], LONGEST_S)


def change(path: str, option: str, tag: str, lock: str) -> None:
    """Create (-c) or delete (-d) a snapshot in an image that is ASIDE.

    qemu-img has the ``lock`` of this node for as long as it lives, also if we die.
    """
    _run(["snapshot", option, tag, path + ASIDE], LONGEST_S, ("flock", lock))


def repair(path: str) -> None:
    """Correct what qemu-img has left behind when it was killed; raises Refused.

    Its repair deletes all snapshots of an image with bitmaps (QEMU 7.2 and 10.0): it
    marks them as in use, and so writes the header before it has read the snapshots.
    Such an image needs no repair, for ``apply`` removes them before it changes data.
    """
    facts = _qcow2_facts(path)
    if facts.get("bitmaps"):
        return
    if not facts.get("corrupt"):  # else a writer has had it, and no other may open it
        _drop_unlisted_bitmaps(path)
    _run(["check", "-q", "-r", "all", "-f", "qcow2", place(path)], LONGEST_S)


def apply(path: str, tag: str) -> None:
    """Give an image the data of a snapshot; can be repeated after a kill.

    Records of changes (bitmaps) go first: they would not include this one. So the next
    backup copies everything.
    """
    for bitmap in _qcow2_facts(path).get("bitmaps", ()):
        _run(["bitmap", "--remove", place(path), str(bitmap["name"])], ANSWERS_S)
    _run(["snapshot", "-a", tag, place(path)], LONGEST_S)


def _drop_unlisted_bitmaps(path: str) -> None:
    """A kill while QEMU opens an image hides its bitmaps; any writer drops those."""
    words = [QEMU_IO, "-f", "qcow2", "-c", "quit", place(path)]
    answer = process.run(words, Deadline(LONGEST_S))
    if answer.exit_code != 0:
        raise Refused(" ".join(answer.stderr.split()).removeprefix("qemu-io: "))


def _qcow2_facts(path: str) -> dict[str, Any]:
    return dict(_info(path).get("format-specific", {}).get("data", {}))


def _info(path: str) -> dict[str, Any]:
    words = ["info", "-U", "--output=json", "-f", "qcow2", place(path)]
    return dict(json.loads(_run(words, ANSWERS_S)))


def _run(words: list[str], within_s: float, through: tuple[str, ...] = ()) -> str:
    answer = process.run([*through, QEMU_IMG, *words], Deadline(within_s))
    if answer.exit_code != 0:
        raise Refused(" ".join(answer.stderr.split()).removeprefix("qemu-img: "))
    return answer.stdout
