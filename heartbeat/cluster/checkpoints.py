"""Removes the bitmaps that backups and replicas have left in a guest's images.

Called by these and by ``vmha resize``. A bitmap is in the image; its checkpoint is in
the libvirt of one node, and ends there with the guest. QEMU resizes no image with a
bitmap that a killed QEMU has left. libvirt removes any bitmap, also a broken one, if it
is first given a checkpoint of that name (qemu_checkpoint.c). So QEMU's monitor, which
would taint the guest, is not needed. Bitmaps of other programs are never touched.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress

from lxml import etree

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from vmha.agents.hypervisor.backups import Backups

PREFIX = "vmha-"
"""With the name of a copy it makes that of its checkpoint and bitmaps."""
QEMU_IMG = "/usr/bin/qemu-img"
ANSWERS_S = 20.0
_BACKUPS = re.compile(rf"{PREFIX}\d{{4}}-\d\d-\d\dT\d{{6}}Z")
REPLICA = f"{PREFIX}replica-"
"""The same with the name of a replica's moment."""
_REPLICAS = re.compile(rf"{REPLICA}[0-9a-f]*")


def keep_only(
    backups: Backups, images: Mapping[str, str], kept: str, last: str = ""
) -> list[str]:
    """Remove all bitmaps of its kind but ``kept``; return why some may have stayed.

    The kind is the replica's if ``kept`` begins with ``REPLICA``, else the backups'.
    ``images`` has the paths of the qcow2 images by disk, "" for one on the network.
    That cannot be listed, so ``last`` names the bitmap that it is likely to have.
    """
    problems = []
    kind = _REPLICAS if kept.startswith(REPLICA) else _BACKUPS
    try:
        for name in _own(backups.checkpoints(), kind) - {kept}:
            _delete(backups, name)
        for disk, path in images.items():
            stored = _own(_stored(path), kind) - {kept} if path else set()
            problems += [_remove(backups, disk, name) for name in sorted(stored)]
            if last not in ("", kept, *stored):
                _remove(backups, disk, last)  # mostly it is gone already
    except AgentError as error:
        problems.append(str(error))
    return [problem for problem in problems if problem]


def remove_broken(backups: Backups, disk: str, path: str) -> bool:
    """Remove vmha's broken bitmaps from a qcow2 image; return whether there was one.

    The image marks whole ones as "in-use" too, so libvirt is asked. Raises AgentError.
    """
    is_removed = False
    known = backups.checkpoints()
    for name in sorted(_own(_stored(path), _BACKUPS, _REPLICAS)):
        try:
            backups.restore_checkpoint(_checkpoint(name, disk))
        except Refused:
            is_removed |= not _remove(backups, disk, name)
        if name not in known:
            backups.forget_checkpoint(name)
    return is_removed


def remove_broken_of_stopped(path: str) -> None:
    """Do the same for an image that nobody uses: there "in-use" means broken."""
    broken = [name for name, flags in _stored(path).items() if "in-use" in flags]
    for name in sorted(_own(broken, _BACKUPS, _REPLICAS)):
        _qemu_img("bitmap", "--remove", "-f", "qcow2", path, name)


def is_whole(backups: Backups, disks: Iterable[str], name: str) -> bool:
    """Give libvirt a checkpoint, if all these disks have its bitmap without a gap."""
    try:
        backups.restore_checkpoint(_checkpoint(name, *disks))
    except Refused:
        return False
    return True


def _delete(backups: Backups, name: str) -> None:
    """Delete a checkpoint that libvirt has; it refuses if one disk lacks the bitmap."""
    with suppress(Refused):
        backups.delete_checkpoint(name)
    backups.forget_checkpoint(name)


def _remove(backups: Backups, disk: str, name: str) -> str:
    """Remove one bitmap of one disk; return libvirt's reason if it refuses."""
    try:
        backups.restore_checkpoint(_checkpoint(name, disk), is_checked=False)
        backups.delete_checkpoint(name)
    except Refused as error:
        backups.forget_checkpoint(name)
        return str(error)
    return ""


def _checkpoint(name: str, *disks: str) -> str:
    root = etree.Element("domaincheckpoint")
    etree.SubElement(root, "name").text = name
    etree.SubElement(root, "creationTime").text = "0"
    listed = etree.SubElement(root, "disks")
    for disk in disks:
        etree.SubElement(listed, "disk", name=disk, checkpoint="bitmap", bitmap=name)
    return etree.tostring(root, encoding="unicode")


def _stored(path: str) -> dict[str, list[str]]:
    """Return an image's bitmaps with their flags; QEMU stores new ones when it ends."""
    said = _qemu_img("info", "-U", "--output=json", "-f", "qcow2", path)
    facts = json.loads(said).get("format-specific", {}).get("data", {})
    return {bitmap["name"]: bitmap["flags"] for bitmap in facts.get("bitmaps", ())}


def _qemu_img(*words: str) -> str:
    answer = process.run([QEMU_IMG, *words], Deadline(ANSWERS_S))
    if answer.exit_code != 0:
        raise Refused(" ".join(answer.stderr.split()))
    return answer.stdout


def _own(names: Iterable[str], *kinds: re.Pattern[str]) -> set[str]:
    return {name for name in names if any(kind.fullmatch(name) for kind in kinds)}
