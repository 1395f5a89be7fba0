"""Gives a guest the disks of a snapshot, under the cluster's control.

Called by ``vmha snapshot revert``. The guest is stopped on all nodes first. What it had
until then becomes a snapshot as well, so that a revert can be taken back.

If qemu-img is killed, an image may look whole, and the guest's next writes damage its
snapshots. So the images have another name meanwhile. Until all are done, the guest's
definition names a file that does not exist, and no node can start it. After a kill the
next revert finishes the work.
"""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Callable

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.domain import removed_disks, snapshot
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.snapshot import KEPT_S, Snapshot, Stopped
from vmha.heartbeat.snapshot import stored
from vmha.heartbeat.storage import images

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from vmha.heartbeat.snapshot.resuming import Resuming

MIXED = (
    "the guest stays stopped, because its disks do not belong together: {}; repair "
    "that, then repeat the command"
)


def skipped(guest: str, definition: Document, wanted: Snapshot) -> Iterator[str]:
    """Yield a sentence for each removed disk that is, or may be, part of a snapshot."""
    for name, removed in removed_disks.read(Definition.of(definition).root).items():
        text = f"disk {name} was removed, and is not reverted"
        try:
            tags = (
                stored.tags(removed.source) if os.path.isabs(removed.source) else None
            )
        except AgentError:
            tags = None
        if tags is None:
            yield text
        elif wanted.tag in tags:
            yield (
                f"{text}: if the reverted system needs it, run vmha resize {guest} "
                f"--attach-disk {name} before the revert"
            )


def require_all_disks(wanted: Snapshot) -> None:
    """Raise Refused for a snapshot that lacks one of the guest's disks."""
    if wanted.missing:
        raise Refused(
            f"nothing was changed: snapshot {wanted.name} does not have disk "
            f"{', '.join(wanted.missing)}, so the disks would not belong together"
        )


class Reverting:
    """The reverts of one guest; ``paths`` are its images.

    ``stopped`` keeps the guest stopped on all nodes while the context is open
    (``domain.downtime``).
    """

    def __init__(
        self,
        paths: Iterable[str],
        stopped: Stopped,
        say: Callable[[str], None],
        resuming: Resuming | None = None,
    ) -> None:
        self._resuming = resuming
        self._paths = list(paths)
        self._stopped = stopped
        self._say = say
        self._is_change_done = False

    def check(self, wanted: Snapshot) -> None:
        """Raise Refused if the images cannot be reverted to a snapshot."""
        require_all_disks(wanted)
        for path in self._paths:
            with vfs.refusing():
                is_replaced = vfs.exists(path) and vfs.exists(path + stored.HELD)
            if is_replaced:
                raise Refused(
                    f"{path} was replaced after a killed revert: delete it, or "
                    f"{path}{stored.HELD}, whichever is not needed"
                )
        if not self._is_whole():  # it is repaired first
            return
        for path in self._paths:
            obstacle = stored.obstacle(path)
            if obstacle:
                raise Refused(f"nothing was changed: {obstacle}")

    def revert(self, wanted: Snapshot) -> Snapshot:
        """Revert to a snapshot; return the one that has what the guest had until now.

        Raises Refused. The guest then runs on as it was, or stays stopped if its disks
        do not belong together; the text says which.
        """
        self.check(wanted)
        self._say("stopping the guest")
        lock = Path(f"{os.path.realpath(self._paths[0])}.vmha-lock")
        with exclusive(lock), self._stopped(self._may_start):
            self._check_unused()
            before = self._kept()
            if self._resuming:
                self._resuming.keep(before)
            self._say(f"reverting to {wanted.name}")
            try:
                self._change(wanted)
            except (OSError, AgentError) as error:
                self._take_back(before, error)
            if self._resuming:
                self._resuming.offer()
        return before

    def _is_whole(self) -> bool:
        with vfs.refusing():
            return not any(vfs.exists(path + stored.HELD) for path in self._paths)

    def _may_start(self) -> bool:
        """A failed lookup does not keep a guest down whose disks all have changed."""
        try:
            return self._is_whole()
        except Refused:
            return self._is_change_done

    def _check_unused(self) -> None:
        for path in self._paths:
            holder = images.lock(stored.place(path))
            if holder:
                raise Refused(f"{path} may still be in use: {holder}")

    def _kept(self) -> Snapshot:
        """Keep what the guest has now; a revert that was killed has done that."""
        is_whole = self._is_whole()
        if not is_whole:
            self._say("repairing the disks after a revert that was killed")
            for path in self._paths:
                stored.repair(path)
        known = snapshot.read({path: stored.tags(path) for path in self._paths})
        for one in known:
            is_kept = one.name.startswith(snapshot.BEFORE_REVERT) and not one.missing
            if is_kept and not is_whole:
                return one
        now_s = max([time.time(), *(one.made_s + 1 for one in known)])
        before = snapshot.before_revert(now_s, now_s + KEPT_S)
        for path in self._paths:
            stored.create(path, before.tag)
        return before

    def _change(self, wanted: Snapshot) -> None:
        """Give all images the data of a snapshot; can be repeated after a kill."""
        self._is_change_done = False
        for path in self._paths:
            if vfs.exists(path):
                durable.rename(path, path + stored.HELD)
        for path in self._paths:
            stored.apply(path, wanted.tag)
        if self._resuming:
            self._resuming.put(wanted)
        for path in self._paths:
            durable.rename(path + stored.HELD, path)
        self._is_change_done = True

    def _take_back(self, before: Snapshot, reason: Exception) -> None:
        """Give all disks their newest data again; raises Refused in any case."""
        try:
            self._change(before)
        except (OSError, AgentError) as error:
            raise Refused(MIXED.format(error)) from error
        raise Refused(f"the guest was not changed: {reason}") from reason
