"""Brings the guests that are made from one copy into the cluster: all, or none.

Called by ``vmha clone``. Each gets disks of the original's kind, a definition
on every node, and a resource. ``apply.registration`` takes them back after a failure.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from typing import NamedTuple, TypeVar

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply.change import Limits
from vmha.heartbeat.apply.register import CopiedChange, CopyChange
from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.backup import tpm, verification, volumes
from vmha.heartbeat.backup.clone import (
    batch,
    container,
    destination,
    new_guest,
    resource,
    sysprep,
)
from vmha.heartbeat.cluster.definitions import File, Persistent
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.clone.new_guest import CloneOptions, NewGuest
    from vmha.heartbeat.backup.clone.original import Original
    from vmha.heartbeat.backup.clone.resource import NewResource
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.runner import Consent
    from vmha.heartbeat.storage.interface import Storage, Volume, VolumeStorage
    from vmha.heartbeat.storage.progress import Say

ANSWERS_S = 60.0
FORECAST_S = 600.0
STARTS_S = 300.0
POLL_S = 1.0
STARTED = "Started"
UNCHANGED = "a restore changes nothing"
RENEWING = "renewing host name, host keys and machine id"

Change = TypeVar("Change", bound=CopyChange)


class Newcomer(NamedTuple):
    """A guest that is to come: its files, where its definition goes, its resource.

    A restored guest is no clone: nothing inside it is changed. ``volumes`` are those
    that it would get now.
    """

    copy: Copy
    guest: NewGuest
    place: File | Persistent
    wanted: NewResource
    storage: Storage
    is_clone: bool = False
    volumes: tuple[Volume, ...] = ()

    @property
    def written(self) -> list[str]:
        """Return where its data goes."""
        return [*(volume.backing for volume in self.volumes), *self.guest.paths]


def planned(
    context: Context,
    cib: Configuration,
    source: Original,
    options: CloneOptions,
    is_clone: bool,
) -> Newcomer:
    """Return the guest that a copy can become; raises Refused.

    On the original's storage it is defined in the same way. It needs as much beyond its
    own size.
    """
    copy = source.chain[0]
    folder = source.place
    original = Guest.of(cib, copy.guest)
    storage, takes_all = destination.chosen(
        context, cib, original, options.folder, options.name
    )
    if takes_all and storage.has_shared_files:
        destination.require_shared(context, cib, copy.guest, storage.folder)
    options = options._replace(folder=storage.folder)
    if storage.volumes:
        guest, new = new_guest.on_volumes(copy, folder, options, storage.volumes)
    else:
        guest = new_guest.planned(copy, folder, options, original.uri, takes_all)
        new = []
    if takes_all:
        destination.require_tpm_folder(context, cib, copy.guest, guest.xml)
    new_guest.allocation(guest, storage).require_free(guest.paths)
    place: File | Persistent = Persistent(guest.uuid, original.uri)
    parameters = {"domain": options.name}
    former = original.parameters.get("config", "")
    mounts = None
    if former or takes_all:
        home = storage.folder if takes_all else os.path.dirname(former)
        path = os.path.join(home, f"{options.name}.xml")
        mounts = destination.mounts(cib, path, guest.xml) if takes_all else None
        place = File(path, former)
        parameters = {"config": path}
    parameters.update(storage.parameters)
    own = sizes.of_xml(guest.xml, "the new definition")
    cpu, memory_mib = size(cib, copy.guest)
    if options.cpu is not None or not cpu:
        cpu = own.cpu
    if options.memory_mib is not None or not memory_mib:
        memory_mib = own.memory_mib
    wanted = resource.NewResource(
        options.name, parameters, cpu, memory_mib, is_clone, mounts
    )
    return Newcomer(copy, guest, place, wanted, storage, is_clone, tuple(new))


def check_room(guests: Sequence[Newcomer], source: Original) -> None:
    """Raise Refused unless all fit, and also the copy if it is still to be made."""
    first = guests[0]
    if storage := first.storage.volumes:
        if len(guests) > 1:
            sizes_bytes = volumes.sizes(storage.form, first.copy, source.place)
            storage.require_room(sizes_bytes * len(guests))
        return
    count = len(guests) if first.copy.name else len(guests) + 1
    new_guest.check_room(first.guest, source.chain, count)


def change(guests: Sequence[Newcomer], kind: type[Change]) -> Change:
    """Return the one change that gives each a resource like the original's."""

    def added(cib: etree._Element) -> etree._Element:
        for new in guests:
            cib = resource.added(cib, new.copy.guest, new.wanted)
        return cib

    def when_ready(cib: etree._Element) -> etree._Element:
        for new in guests:
            cib = new.storage.when_ready(cib)
        return cib

    first, *further = (new.wanted.name for new in guests)
    return kind(Limits(FORECAST_S), first, added, when_ready, further)


class _Attempt:
    """The way of one guest up to the change of the CIB."""

    def __init__(self, context: Context, consent: Consent, new: Newcomer) -> None:
        self.new = new
        self.xml = new.guest.xml
        self.allocation = new_guest.allocation(new.guest, new.storage)
        self.registration = Registration(
            context, consent, new.wanted.name, self.allocation, new.place
        )

    def fill(self, storage: VolumeStorage, say: Say) -> str:
        """Make its volumes and its seed, and return why it was not renewed."""
        new = self.new
        made, not_renewed = _fill(new, storage, say)
        self.write(say)
        new_guest.publish(new.guest, self.allocation)
        self.xml = volumes.defined(new.guest.xml, new.copy, storage.form, made)
        return not_renewed

    def write(
        self, say: Say, written: Mapping[str, str] | None = None
    ) -> dict[str, str]:
        """Write its files; see ``new_guest.write``."""
        return new_guest.write(self.new.guest, self.allocation, say, written)

    def publish(self, say: Say) -> str:
        """Renew and publish its files, and return why it was not renewed."""
        renew = partial(_renew, self.new.is_clone, say)
        return new_guest.publish(self.new.guest, self.allocation, renew)

    def define(self, _: Say) -> None:
        """Give all hosts its definition."""
        self.registration.define(self.xml)


def join(context: Context, consent: Consent, *guests: Newcomer) -> list[str]:
    """Make the guests and add them; raises AgentError or OSError.

    Returns for each why virt-sysprep has not renewed what is inside it, "" if it has.
    """
    attempts = [_Attempt(context, consent, new) for new in guests]
    first, *further = (attempt.registration for attempt in attempts)
    with ExitStack() as undoing:
        for attempt in attempts:
            guest = attempt.new.guest
            undoing.enter_context(new_guest.alone(guest))
            undoing.enter_context(attempt.registration.attempt(guest.paths))
        not_renewed = _write(attempts, context.progress)
        first.await_calm()
        batch.each(_Attempt.define, attempts, context.progress)
        adding = change(guests, CopiedChange)
        adding.is_forced = "--force" in consent.overrides
        first.register(lambda: adding, further=further)
    return not_renewed


def _write(attempts: Sequence[_Attempt], say: Say) -> list[str]:
    """Volumes are made one after the other: they would race for their numbers.

    No guest is renewed before all are written: the others share the first one's blocks.
    """
    first, *further = attempts
    new = first.new
    if new.storage.volumes:
        return [
            attempt.fill(storage, say)
            for attempt in attempts
            if (storage := attempt.new.storage.volumes)
        ]
    with verification.checked(new.guest.place.parent, new.copy.name, say):
        written = first.write(say)
    batch.each(partial(_Attempt.write, written=written), further, say)
    return batch.each(_Attempt.publish, attempts, say)


def _fill(new: Newcomer, storage: VolumeStorage, say: Say) -> tuple[list[Volume], str]:
    copy = new.copy
    place = new.guest.place
    made = storage.make(volumes.sizes(storage.form, copy, place))
    with storage.opened():
        with verification.checked(place.parent, copy.name, say):
            volumes.fill(made, copy, place, say)
        tpm.give_new(storage.form, made, new.guest.xml)
        if not new.is_clone:
            return made, UNCHANGED
        say(f"{new.guest.name}: {RENEWING}")
        disks = [volume.path for volume in made[: len(copy.disks)]]
        return made, sysprep.renew(new.guest.name, disks, storage.form.format)


def _renew(is_clone: bool, say: Say, guest: NewGuest) -> str:
    if not is_clone:
        return UNCHANGED
    say(f"{guest.name}: {RENEWING}")
    if guest.folders:
        return container.renew(guest.name, guest.uuid, guest.folders)
    return sysprep.renew(guest.name, guest.images)


def started(context: Context, names: Sequence[str]) -> dict[str, str]:
    """Wait until Pacemaker has started the guests; return where they run."""
    cib = Configuration(context.insist(context.cluster.read, ANSWERS_S))
    awaited = [name for name in names if cib.meta(name).get("target-role") != "Stopped"]
    nodes: dict[str, str] = {}

    def are_up() -> bool:
        resources = context.insist(context.state, ANSWERS_S).resources
        for name in awaited:
            state = resources.get(name)
            if state and state.role == STARTED and state.nodes and not state.is_failed:
                nodes[name] = state.nodes[0]
        missing = [name for name in awaited if name not in nodes]
        if missing:
            limit = duration(STARTS_S)
            context.progress(
                f"{listed(missing)}: waiting for the start, at most {limit}"
            )
        return not missing

    context.deadline(STARTS_S).until(are_up, POLL_S)
    return nodes
