"""Brings a guest that is made from a copy into the cluster.

Called by ``vmha clone``. It gets disks of the kind that the original has, a definition
on every node, and a resource. ``apply.registration`` takes them back after a failure.
"""

from __future__ import annotations

import os
from functools import partial
from typing import NamedTuple, TypeVar

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply.change import Limits
from vmha.heartbeat.apply.register import CopiedChange, CopyChange
from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.backup import verification, volumes
from vmha.heartbeat.backup.clone import container, new_guest, resource, sysprep
from vmha.heartbeat.cluster.definitions import File, Persistent
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.records.copies import Copy, ancestors
from vmha.heartbeat.storage import kinds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.clone.new_guest import CloneOptions, NewGuest
    from vmha.heartbeat.backup.clone.resource import NewResource
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.runner import Consent
    from vmha.heartbeat.storage.allocation import Allocation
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
    store: Store,
    copy: Copy,
    options: CloneOptions,
    is_clone: bool,
) -> Newcomer:
    """Return the guest that a copy can become; raises Refused.

    It is defined as the original is, and needs as much beyond its own size.
    """
    original = Guest.of(cib, copy.guest)
    chain = ancestors(copy, store.read())
    if chain is None:
        raise Refused(f"a backup that {copy.name} needs is missing")
    folder = store.folder / copy.name
    storage = kinds.like(context, original.parameters, options.name)
    if storage.volumes:
        guest, new = new_guest.on_volumes(copy, folder, options, storage.volumes)
    else:
        guest = new_guest.planned(copy, folder, options, original.uri)
        new = []
    new_guest.allocation(guest, storage).require_free(guest.paths)
    if not new:
        new_guest.check_room(guest, chain)
    place: File | Persistent = Persistent(guest.uuid, original.uri)
    parameters = {"domain": options.name}
    if former := original.parameters.get("config"):
        path = os.path.join(os.path.dirname(former), f"{options.name}.xml")
        place = File(path, former)
        parameters = {"config": path}
    parameters.update(storage.parameters)
    own = sizes.of_xml(guest.xml, "the new definition")
    cpu, memory_mib = size(cib, copy.guest)
    if options.cpu is not None or not cpu:
        cpu = own.cpu
    if options.memory_mib is not None or not memory_mib:
        memory_mib = own.memory_mib
    wanted = resource.NewResource(options.name, parameters, cpu, memory_mib, is_clone)
    return Newcomer(copy, guest, place, wanted, storage, is_clone, tuple(new))


def change(new: Newcomer, kind: type[Change]) -> Change:
    """Return the change that gives it a resource like the original's."""
    added = partial(resource.added, original=new.copy.guest, wanted=new.wanted)
    return kind(Limits(FORECAST_S), new.wanted.name, added, new.storage.when_ready)


def join(context: Context, consent: Consent, new: Newcomer) -> str:
    """Make the guest and add it; raises AgentError.

    Returns why virt-sysprep has not renewed what is inside it, "" if it has.
    """
    name = new.wanted.name
    allocation = new_guest.allocation(new.guest, new.storage)
    registration = Registration(context, consent, name, allocation, new.place)
    try:
        with new_guest.alone(new.guest), registration.attempt(new.guest.paths):
            xml, not_renewed = _write(new, allocation, context.progress)
            registration.await_calm()
            registration.define(xml)
            adding = change(new, CopiedChange)
            adding.is_forced = "--force" in consent.overrides
            registration.register(lambda: adding)
    except OSError as error:
        raise Refused(f"{name} was not made: {error.strerror}") from error
    return not_renewed


def _write(new: Newcomer, allocation: Allocation, say: Say) -> tuple[str, str]:
    """Return its definition, and why it was not renewed."""
    guest = new.guest
    if storage := new.storage.volumes:
        made, not_renewed = _fill(new, storage, say)
        new_guest.make(guest, allocation, say)
        return volumes.defined(guest.xml, new.copy, storage.form, made), not_renewed
    checked = verification.checked(guest.place.parent, new.copy.name, say)
    renew = partial(_renew, new.is_clone, say)
    return guest.xml, new_guest.make(guest, allocation, say, checked, renew)


def _fill(new: Newcomer, storage: VolumeStorage, say: Say) -> tuple[list[Volume], str]:
    copy = new.copy
    place = new.guest.place
    made = storage.make([*volumes.contents(copy, place).values()])
    with storage.opened():
        with verification.checked(place.parent, copy.name, say):
            volumes.fill(made, copy, place, say)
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


def started(context: Context, name: str) -> str:
    """Wait until Pacemaker has started the guest; return its node, "" if it has not."""
    cib = Configuration(context.cluster.read(context.deadline(ANSWERS_S)))
    if cib.meta(name).get("target-role") == "Stopped":
        return ""
    nodes: list[str] = []

    def is_up() -> bool:
        state = context.state(context.deadline(ANSWERS_S)).resources.get(name)
        if state and state.role == STARTED and not state.is_failed:
            nodes.extend(state.nodes)
        return bool(nodes)

    return nodes[0] if context.deadline(STARTS_S).until(is_up, POLL_S) else ""
