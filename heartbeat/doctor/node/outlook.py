"""Looks at this node's storage, certificates and host devices. It writes nothing.

Called by ``facts`` and by the ledger's timer. Whatever hangs becomes a reason under
``unknown`` at the deadline, and takes nothing from the rest.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor

from vmha.agents.domainxml import devices, document
from vmha.agents.domainxml.document import Document
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import (
    AgentError,
    BadOnThisNode,
    NotInstalled,
    Unreachable,
)
from vmha.heartbeat.doctor import filling
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.node import (
    certificates,
    guests,
    passthrough,
    space,
    storages,
)
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.records.outlook import (
    CERTIFICATES,
    DEVICES,
    STORAGE,
    HostDevice,
    Outlook,
)
from vmha.heartbeat.render.backup import backed_up

DEFINITIONS_SHARE = 0.7
"""The rest of the time is for the storage of those that were read."""


def look(
    cib: Cib,
    node: str,
    before: Outlook,
    now_s: float,
    deadline: Deadline,
    keeps_certificates: bool = False,
) -> Outlook:
    """Return the outlook; ``before`` is the timer's last one."""
    signed = list(before.certificates)
    unsigned = list(before.unknown.get(CERTIFICATES, ()))
    with ThreadPoolExecutor() as threads:  # each call ends by the deadline
        pools = threads.submit(space.thin_pools, deadline)
        of_guests = threads.submit(_of_guests, cib, node, deadline)
        if not keeps_certificates:
            signed, unsigned = certificates.look(cib, node, deadline)
    seen, _ = of_guests.result()
    thin, unmeasured = pools.result()
    unknown = {
        STORAGE: (*seen.unknown[STORAGE], *unmeasured),
        CERTIFICATES: tuple(unsigned),
        DEVICES: seen.unknown[DEVICES],
    }
    seen = Outlook(now_s, (*seen.spaces, *thin), tuple(signed), seen.devices, unknown)
    return filling.judged(seen, before)


def of_storage(
    cib: Cib, node: str, before: Outlook, now_s: float, deadline: Deadline
) -> tuple[Outlook, set[str]]:
    """Return the spaces alone, and the guests whose storage this node has found."""
    thin, unmeasured = space.thin_pools(deadline.part(deadline.remaining_s() / 3))
    limit = deadline.part(deadline.remaining_s() / 3)
    own, silent = storages.on_own_disk(cib.configuration, limit)
    seen, located = _of_guests(cib, node, deadline)
    unknown = {STORAGE: (*seen.unknown[STORAGE], *unmeasured, *silent)}
    seen = Outlook(now_s, (*seen.spaces, *thin, *own), unknown=unknown)
    return filling.judged(seen, before), located


def _of_guests(cib: Cib, node: str, deadline: Deadline) -> tuple[Outlook, set[str]]:
    """Look at the named storages, and at what the guests that may run here use.

    The set has those whose definition is here, and also a file if they have any.
    """
    reading = deadline.part(deadline.remaining_s() * DEFINITIONS_SHARE)
    with ThreadPoolExecutor() as threads:
        of_names = threads.submit(storages.measured, cib.configuration, node, deadline)
        definitions, unread = _definitions(cib, node, reading)
        users, unresolved = _paths(cib, definitions, reading)
        spaces, unmeasured = space.filesystems(users, deadline)
    named, silent = of_names.result()
    unmeasured += [reason for reason in silent if reason not in unmeasured]
    assigned: list[HostDevice] = []
    invalid = []
    for guest, definition in definitions.items():
        try:
            assigned += passthrough.of(guest, definition)
        except ValueError:
            invalid.append(f"the address of a host device of {guest} is not a number")
    unknown = {
        STORAGE: (*unread, *unresolved, *unmeasured),
        DEVICES: (*unread, *invalid),
    }
    with_files = {guest for names in users.values() for guest in names}
    missing = with_files.difference(*(one.guests for one in spaces))
    seen = Outlook(
        0.0, storages.joined(spaces, named), (), tuple(dict.fromkeys(assigned)), unknown
    )
    return seen, set(definitions) - missing


def _definitions(
    cib: Cib, node: str, deadline: Deadline
) -> tuple[dict[str, Document], list[str]]:
    """Return the definitions, and why others are unknown."""
    libvirts = guests.Libvirts(deadline.part(deadline.remaining_s() / 2))
    points = space.mounts()
    definitions = {}
    unread = []
    silent = set()  # mounts and hypervisors: each is waited for only once
    for guest in cib.guests:
        uri = guest.parameters.get("hypervisor") or SYSTEM
        config = guest.parameters.get("config")
        source = space.mount_of(config, points) if config else uri
        if source in silent or node not in cib.allowed(guest.id):
            continue
        limit = deadline.part(deadline.remaining_s() / 2)
        try:
            text = guests.definition(guest, uri, libvirts, limit)
            definitions[guest.id] = document.parse(text, guest.id)
        except (NotInstalled, BadOnThisNode):
            continue  # it cannot start here, which guest-definition reports
        except AgentError as error:
            unread.append(f"the definition of {guest.id} cannot be read: {error}")
            if isinstance(error, Unreachable):
                silent.add(source)
    return definitions, unread


def _paths(
    cib: Cib, definitions: Mapping[str, Document], deadline: Deadline
) -> tuple[dict[str, set[str]], list[str]]:
    """Return the paths that grow, each with its guests, and why others are unknown."""
    users: dict[str, set[str]] = {
        backup.folder: set() for backup in backed_up(cib.configuration).values()
    }
    pools: dict[tuple[str, str], dict[str, str]] = {}
    uris = {g.id: g.parameters.get("hypervisor") or SYSTEM for g in cib.guests}
    for guest, definition in definitions.items():
        for path in filter(None, _written(Definition.of(definition))):
            users.setdefault(path, set()).add(guest)
        for pool, volume in devices.written_volumes(definition):
            pools.setdefault((uris[guest], pool), {})[guest] = volume
    unknown = []
    for (uri, pool), volumes in pools.items():
        try:
            path = _in_pool(uri, pool, list(volumes.values()), deadline)
            users.setdefault(path, set()).update(volumes)
        except AgentError as error:
            unknown.append(f"storage pool {pool} cannot be measured: {error}")
    return {path: users[path] for path in users if path.startswith("/")}, unknown


def _written(definition: Definition) -> Iterator[str]:
    for disk in definition.disks:
        if not disk.is_medium and not disk.is_read_only:  # a shareable disk grows too
            yield disk.source("file")
    for filesystem in definition.filesystems:
        if not filesystem.is_read_only:
            yield filesystem.source("dir")
            yield filesystem.source("file")


def _in_pool(uri: str, pool: str, volumes: list[str], deadline: Deadline) -> str:
    """Return the path of any of these volumes; "" if libvirt has none of them here."""
    guests.Libvirts(deadline).of(
        uri
    )  # raises, so that silence is not taken for absence
    for volume in volumes:
        result = process.run(virsh.volume_path(uri, pool, volume), deadline)
        if result.exit_code == 0:
            return result.stdout.strip()
    return ""
