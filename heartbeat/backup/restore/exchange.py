"""The steps by which a disk gets its new content, and its previous one again.

Called by ``restoring`` while the guest is stopped. The record says which step is next.
A killed command may have begun that step, so each one can be repeated. It ends
with a flush also if the killed command has done all the rest.

An image is renamed: ``PATH`` becomes ``PATH.vmha-former``, and ``PATH.vmha-new``
becomes ``PATH``. A block device cannot be renamed, so its content is copied.
"""

from __future__ import annotations

import os
import shlex
import shutil
import stat
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from vmha.agents.protocol import durable, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import volumes
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.records.restores import Kind, Part, Step
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.interface import Volume, VolumeStorage
from vmha.heartbeat.storage.progress import Say, Watch

FORMER = "vmha-former"
RAW = "raw"
ACCESS = ("system.posix_acl_access", "system.nfs4_acl", "security.selinux")


class Steps(Protocol):
    """The steps for one kind of part; each raises OSError or AgentError."""

    def check(self, part: Part) -> None:
        """Raise Refused if the part must not be changed now."""

    def keep(self, part: Part) -> bool:
        """Keep what it has; return False if it has nothing."""

    def put(self, part: Part) -> str:
        """Give it the new content; return what is left undone, "" for nothing."""

    def take_back(self, part: Part) -> str:
        """Give it the previous content; return what is left undone, "" for nothing."""


class ImageSteps:
    """For an image in a file."""

    def check(self, part: Part) -> None:
        """Raise Refused while an emulator of any node has the image open."""
        if vfs.exists(part.path):
            _check_unused(part.path)

    def keep(self, part: Part) -> bool:
        """Rename the image, unless it is lost."""
        if not vfs.exists(part.new):
            raise Refused(f"{part.new} is gone")
        if vfs.lexists(part.path) and not vfs.lexists(part.former):
            os.rename(part.path, part.former)
        durable.sync_name(part.path)
        return vfs.lexists(part.former)

    def put(self, part: Part) -> str:
        """Rename the new image; never over another one."""
        if vfs.lexists(part.new):
            _check_free(part)
            if part.kind is Kind.IMAGE:
                _give_access(part)
                durable.sync_file(part.new)
            os.rename(part.new, part.path)
        elif not vfs.exists(part.path):
            raise Refused(f"{part.new} is gone")
        elif part.has_former and not vfs.lexists(part.former):
            raise Refused(f"{part.new} and {part.former} are gone")
        durable.sync_name(part.path)
        return ""

    def take_back(self, part: Part) -> str:
        """Rename the previous image; one that was lost is missing again."""
        is_away = vfs.lexists(part.former) or not part.has_former
        if part.step is Step.KEPT and is_away and vfs.lexists(part.new):
            _check_free(part)
        if vfs.lexists(part.former):
            os.rename(part.former, part.path)
        elif part.has_former and not vfs.exists(part.path):
            raise Refused(f"{part.former} is gone")
        elif not part.has_former and part.step is not Step.OLD:
            Path(part.path).unlink(missing_ok=True)
        durable.sync_name(part.path)
        return ""


class FolderSteps(ImageSteps):
    """For the folder of a container, which is renamed like an image."""

    def check(self, part: Part) -> None:
        """Raise Refused if something is mounted in it."""
        folders.check_replaceable(part.path, {})

    def take_back(self, part: Part) -> str:
        """Move the restored tree away first: no rename replaces a tree."""
        is_away = vfs.lexists(part.former) or not part.has_former
        is_put = part.step is not Step.OLD and not vfs.lexists(part.new)
        if is_away and is_put and vfs.lexists(part.path):
            durable.rename(part.path, part.new)
        return super().take_back(part)


class DeviceSteps:
    """For a raw block device or volume; ``storage`` may make a lost one anew."""

    def __init__(self, say: Say, storage: VolumeStorage | None = None) -> None:
        self._say = say
        self._storage = storage

    def _lost(self, part: Part) -> Volume | None:
        return self._storage.find_lost(part.path) if self._storage else None

    def check(self, part: Part) -> None:
        """Raise Refused if this node lacks the device, or it is in use."""
        if self._lost(part):
            return
        if not is_device(part.path):
            raise Refused(f"this node has no block device {part.path} now")
        _check_unused(part.path)
        words = ["/bin/sh", "-c", mounts_script(part.path)]
        answer = process.run(words, Deadline(images.ANSWERS_S))
        if answer.exit_code:
            raise Refused(f"it is unknown if {part.path} is mounted: {answer.stderr}")
        require_unmounted(part.path, "this node", answer.stdout)

    def keep(self, part: Part) -> bool:
        """Copy its content to an image in the folder of copies."""
        Path(part.former).unlink(missing_ok=True)
        if self._lost(part):
            return False
        watch = Watch(f"keeping what {part.path} has", self._say)
        try:
            images.copy(part.path, RAW, part.former, watch)
        except BaseException:
            Path(part.former).unlink(missing_ok=True)  # the record needs the room
            raise
        return True

    def put(self, part: Part) -> str:
        """Write the copy's disk to it."""
        if self._storage and (lost := self._lost(part)):
            self._storage.add(lost, volumes.size_bytes(part.new))
        volumes.write(part.new, part.path, self._say)
        return ""

    def take_back(self, part: Part) -> str:
        """Write its previous content to it, unless it was never written to."""
        if part.step is Step.OLD:
            return ""
        storage = self._storage
        if storage and not part.has_former:  # it was lost, and is missing again
            if volume := storage.find(part.path):
                storage.prune(volume)
            return ""
        if storage and (lost := self._lost(part)):
            storage.add(lost, images.size_bytes(part.former))
        images.fill(part.former, part.path, Watch(f"writing {part.path}", self._say))
        return ""


def is_device(path: str) -> bool:
    """Return whether a path leads to a block device of this node, or one of Ceph."""
    try:
        return images.is_on_network(path) or stat.S_ISBLK(os.stat(path).st_mode)
    except OSError:
        return False


def mounts_script(device: str) -> str:
    """Return the script that prints where a device, or one on top of it, is mounted.

    A mount takes none of QEMU's locks. O_EXCL would also fail for the partitions that
    multipath maps by itself.
    """
    path = shlex.quote(device)
    return f"[ ! -b {path} ] || lsblk --noheadings --output MOUNTPOINT {path}"


def require_unmounted(device: str, node: str, mounts: str) -> None:
    """Raise Refused if ``mounts_script`` has printed any: they would write into it."""
    if places := mounts.split():
        raise Refused(f"{device} is mounted at {places[0]} on {node}: unmount it first")


def _check_unused(path: str) -> None:
    holder = images.lock(path)
    if holder:
        raise Refused(f"{path} may still be in use: {holder}")


def _check_free(part: Part) -> None:
    """Raise Refused if somebody has put a file in the place of the renamed image."""
    if vfs.lexists(part.path):
        raise Refused(
            f"{part.path} has appeared since the exchange began: move it away"
        )


def _give_access(part: Part) -> None:
    """Give the new image the owner, mode, ACL and label of the one that it replaces.

    Only now: while the guest ran, libvirt had given its image to QEMU's user.
    """
    if part.has_former:
        status = os.stat(part.former)
        os.chown(part.new, status.st_uid, status.st_gid)
        # With an ACL, the group's bits of the mode are the ACL's mask (acl(5)).
        for name in ACCESS:
            with suppress(OSError):  # it has none
                os.setxattr(part.new, name, os.getxattr(part.former, name))
        if os.stat(part.new).st_mode != status.st_mode:  # NFS 4 would drop the ACL
            os.chmod(part.new, stat.S_IMODE(status.st_mode))
        return
    user, group = (int(n) if n.isdecimal() else n for n in part.owner.split(":"))
    try:
        shutil.chown(part.new, user, group)
    except LookupError:  # unknown here: it stays root's, and libvirt hands it to QEMU
        return
    os.chmod(part.new, part.mode)
