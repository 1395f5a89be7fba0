"""The guests that run on this node, and the backup of one of them from end to end.

Called by ``vmha backup create``, by hand or by its timer. One backup at a time on a
node: two would slow down each other and the guests.

``completed`` is all of a backup that needs no libvirt. It is given the maker of the
copy, which chooses its base by ``chain.base`` and gets its folder from ``hold.begun``.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Callable

from vmha.agents.domainxml import document
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.backups import Backups
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.uri import LXC
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for
from vmha.agents.protocol.formats import BadRecord
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.heartbeat.backup import schedule
from vmha.heartbeat.backup.create import container, stopped
from vmha.heartbeat.backup.create.copying import Copier, Site
from vmha.heartbeat.backup.create.pruning import prune
from vmha.heartbeat.backup.selection import configuration
from vmha.heartbeat.backup.store import in_folders
from vmha.heartbeat.cluster import precedence
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain.errors import NotHere
from vmha.heartbeat.domain.freeze import Safeguard, Standstill
from vmha.heartbeat.domain.lookup import definition_of, disks_of_others
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import attempts, protection
from vmha.heartbeat.records import copies as records
from vmha.heartbeat.storage.progress import Say

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.records.copies import Copy

LOCK = "/run/vmha/backup.lock"
ANSWERS_S = 20.0

Maker = Callable[[Site, Sequence["Copy"]], "Copy"]
"""Makes a verified copy; it gets the guest's own copies, the newest first."""


def runs_here(guest: str) -> bool:
    """Return whether the agent has recorded the guest on this node."""
    return RecordStore().read(guest) is not None


def due_here(stores: Mapping[str, Store], say: Callable[[str], None]) -> Iterator[str]:
    """Yield the guests of this node whose time has come, the most overdue one first.

    It looks again every few minutes: copying takes hours, and guests come and go.
    """
    done: set[str] = set()
    waiting: list[str] = []
    looked_s = -math.inf
    while True:
        if time.monotonic() - looked_s > schedule.SLACK_S:
            waiting = _due(stores, say)
            looked_s = time.monotonic()
        waiting = [one for one in waiting if one not in done and runs_here(one)]
        if not waiting:
            return
        done.add(waiting[0])
        yield waiting[0]


def _due(stores: Mapping[str, Store], say: Callable[[str], None]) -> list[str]:
    known = copies_here(stores, say)
    here = {guest: stores[guest].settings for guest in known}
    try:
        failed = attempts.read()
    except BadRecord as error:  # backups go on, without a pause after a failure
        say(str(error))
        failed = {}
    return schedule.due(here, known, failed, time.time())


def copies_here(
    stores: Mapping[str, Store], say: Callable[[str], None]
) -> dict[str, list[Copy]]:
    """Return the own copies of each guest of this node.

    Guests whose folder cannot be read are left out, and the others get their backup.
    """
    here = {guest: one for guest, one in stores.items() if runs_here(guest)}
    return {
        guest: [copy for copy in every if here[guest].owner.owns(copy)]
        for guest, every in in_folders(here, say).items()
    }


def back_up(store: Store, maker: AbstractContextManager[Maker], say: Say) -> Copy:
    """Copy a guest, verify the copy, and delete what is not kept.

    Raises NotHere, GaveWay if the cluster or the guest had precedence, or AgentError.
    """
    guest = store.guest
    try:
        with maker as make:
            copy = _backed_up(store, make, say)
    except NotHere:
        raise
    except AgentError as error:
        _note(guest, str(error))
        raise
    except OSError as error:
        reason = f"{error.filename or store.folder}: {error.strerror}"
        failure = Refused(f"the backup cannot be written: {reason}")
        _note(guest, str(failure))
        raise failure from error
    _note(guest, copy.damage)
    return copy


def _note(guest: str, reason: str) -> None:
    """Note how a backup has ended, unless this node's disk is full."""
    with suppress(OSError, BadRecord):  # vmha check names a bad record
        attempts.note(guest, reason)


def _backed_up(store: Store, make: Maker, say: Say) -> Copy:
    guest = store.guest
    store.owner = store.identified()  # the timer's run may have begun hours ago
    folder = guest_folder(store.settings.folder, guest)
    site = Site(folder, os.uname().nodename, store.owner)
    if store.settings.compression != "none":
        site = site._replace(compression=store.settings.compression)
    copy = completed(store, partial(make, site), say)
    with suppress(OSError, AgentError):
        protection.note(store.settings.folder, guest, store.owner, store.read())
    return copy


@contextmanager
def of_running(
    context: Context, guest: str, parameters: Mapping[str, str], wants_full: str = ""
) -> Iterator[Maker]:
    """Yield what copies a guest that runs here; raises NotHere."""
    say = context.progress
    with _connected(guest) as (record, backups):

        def make(site: Site, known: Sequence[Copy]) -> Copy:
            _clear(site.scratch.folder)
            if record.driver == LXC:
                standstill = Standstill(guest, record)
                taken = disks_of_others(configuration(context), guest)
                definition = backups.definition()
                running = document.parse(backups.running_definition(), guest)
                return container.copy(
                    site, guest, definition, running, standstill, taken, known, say
                )
            guard = Safeguard(guest, record, site.scratch.mark)
            try:
                stored = definition_of(guest, parameters)
            except AgentError as error:  # the backup then has the only definition
                stored = None
                context.notice(
                    f"warning: {guest} is backed up as it runs, perhaps without an "
                    f"optional disk: {error}"
                )
            with precedence.taken(record.name):
                copier = Copier(guest, site, backups, guard, say)
                return copier.copy(stored, known, wants_full)

        yield make


def of_stopped(context: Context, guest: str) -> AbstractContextManager[Maker]:
    """Do the same for a stopped guest."""
    return nullcontext(partial(stopped.copy, context, guest))


def turn(say: Say) -> AbstractContextManager[int]:
    """Wait until no other backup runs on this node."""
    return locked(LOCK, "waiting for another backup on this node", say)


@contextmanager
def _connected(guest: str) -> Iterator[tuple[Record, Backups]]:
    record = RecordStore().read(guest)
    node = os.uname().nodename
    if record is None:
        raise NotHere(f"guest {guest} does not run on {node}")
    deadline = Deadline(ANSWERS_S)
    connection = connect(record.uri, deadline)
    try:
        seen = domains.look(connection, deadline, record.name, record.uuid)
        if seen.domain is None or not seen.state.is_active:
            raise NotHere(f"guest {guest} is {seen.state.value} on {node}")
        yield record, Backups(connection, seen.domain)
    finally:
        connection.close(Deadline(ANSWERS_S))


def completed(
    store: Store, make: Callable[[Sequence[Copy]], Copy], say: Callable[[str], None]
) -> Copy:
    """Have a copy made, and delete the copies that are not kept.

    ``make`` gets the guest's own copies, the newest first, and returns the new one,
    verified. The result has ``damage`` also if a copy that it needs is damaged. Raises
    AgentError or OSError.
    """
    if store.owner.uuid is None:
        raise Refused(store.unknown)
    copy = make(store.own())
    left = prune(store, say, proven=copy.name)
    return copy._replace(damage=records.flaw(copy, left))


def _clear(scratch: Path) -> None:
    """Remove what a node that lost power has left: libvirt would refuse to begin.

    No other backup runs on this node. A job that a killed one has left still has its
    files open, and is ended next. Replicas have a folder of their own below.
    """
    for file in vfs.glob(scratch, "*-*"):
        file.unlink(missing_ok=True)


def guest_folder(root: str, guest: str) -> Path:
    """Return the guest's folder, made if it is missing; raises Refused."""
    folder = Path(root, name_for(guest))
    try:
        require_mounted(root)
        folder.mkdir(mode=0o700, exist_ok=True)
    except OSError as error:
        raise Refused(f"{folder} cannot be made: {error.strerror}") from error
    return folder


def require_mounted(root: str) -> None:
    """Raise Refused or OSError if copies would go to this node's own disk."""
    protection.check_declared_mounts(root)
    if os.stat(root).st_dev == os.stat("/").st_dev:
        raise Refused(
            f"{root} is on this node's root file system: mount the shared storage "
            "for the backups there"
        )
