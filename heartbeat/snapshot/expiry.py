"""Deletes what ``running.expire`` does not see: all that is outside of qcow2 images.

Called by the timer, for the guests that run on this node. It also deletes the expired
files that no guest claims any more, after a removal or a move to another storage.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.cluster import clock
from vmha.heartbeat.domain.snapshot import RESUME, Snapshot, problems
from vmha.heartbeat.render import marks
from vmha.heartbeat.snapshot import resuming, shelf
from vmha.heartbeat.snapshot.catalog import Catalog, GuestCatalog


def expire(catalog: Catalog) -> tuple[dict[str, list[str]], dict[str, str]]:
    """Return the deleted snapshots and the failures, by guest."""
    deleted: dict[str, list[str]] = {}
    failures = {}
    store = RecordStore()
    folders: set[str] = set()
    for guest in catalog.cib.guests("vmha", "VirtualMachine"):
        if store.is_in_operation(guest) or marks.is_held(catalog.cib.meta(guest)):
            continue
        try:
            own = catalog.of(guest)
            folders |= {each.folder for each in own.shelves}
            for name in _expired(catalog, own):
                deleted.setdefault(guest, []).append(name)
        except (AgentError, OSError) as error:
            failures[guest] = str(error)
    for folder in sorted(folders):
        with suppress(AgentError, OSError):  # without proof they stay
            _delete_unclaimed(catalog, folder)
    return deleted, failures


def delete_files(own: GuestCatalog, wanted: Snapshot) -> None:
    """Delete what a snapshot has on a shelf."""
    kept = own.copies_shelf if wanted.is_copy else own.memory_shelf
    if kept and kept.place(wanted) in [place.path for place in own.places(kept)]:
        with kept.alone():
            shelf.delete(kept.place(wanted))


def _expired(catalog: Catalog, own: GuestCatalog) -> Iterator[str]:
    """Delete a guest's expired snapshots, and yield their names."""
    now_s = catalog.context.now_s()
    if ticket := catalog.cib.meta(own.guest.name).get(RESUME):
        resuming.withdraw(catalog.context, own, ticket)
    reasons = []
    if own.on_volumes:
        known = own.on_volumes.snapshots()
        reasons.append(problems(known))
        for ended in (s for s in known if s.ends_s <= now_s and not s.problem):
            _require_clock("")
            own.on_volumes.delete(ended)
            yield ended.name
    for kept in own.shelves:
        for path, name, ends_s, entry, problem in _places(catalog, own, kept):
            if problem:
                reasons.append(problem)
            elif entry is None:
                with suppress(Refused), kept.alone():  # unless it is being made
                    pass
            elif ends_s <= now_s:
                _require_clock(kept.folder)
                with kept.alone():
                    shelf.delete(path)
                if entry.copy:
                    yield name
    if any(reasons):
        raise Refused("; ".join(filter(None, reasons)))


def _places(
    catalog: Catalog, own: GuestCatalog, kept: shelf.Shelf
) -> list[shelf.Place]:
    """Without the backups' folder it only warns: the guest may have nothing there."""
    try:
        return own.places(kept)
    except AgentError as error:
        if kept != own.copies_shelf:
            raise
        text = f"warning: any copies of {own.guest.name} expire later: {error}"
        catalog.context.notice(text)
        return []


def _delete_unclaimed(catalog: Catalog, folder: str) -> None:
    now_s = catalog.context.now_s()
    ended = [
        place.path
        for place in catalog.places(folder)
        if place.ends_s <= now_s and not place.problem and vfs.exists(place.path)
    ]
    if not ended:
        return
    claimed: set[Path] = set()
    for guest in catalog.cib.guests("vmha", "VirtualMachine"):
        claimed |= {kept.path.resolve() for kept in catalog.of(guest).shelves}
    for path in ended:
        is_ours = path.parent.name.partition(".")[2] == name_for(catalog.cluster)
        if is_ours and path.parent.resolve() not in claimed:
            _require_clock(folder)
            shelf.delete(path)


def _require_clock(folder: str) -> None:
    if doubt := clock.doubt(folder):
        raise Refused(f"no snapshot is deleted, because {doubt}")
