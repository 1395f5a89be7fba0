"""Which guests this site has, by name and UUID, and whether a replica clashes with one.

A failover asks each host's libvirt. The survey must wait for no host, so it reads the
lists that their timers leave in the folder for replicas. Both then call ``reserve``.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import durable, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, write_atomically
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.hosts import ANSWERS_S, Hosts
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.records import lags, replicas
from vmha.heartbeat.records.replicas import Pairing, Replica

LISTS = "domains"


class Identity(NamedTuple):
    """A guest's name and UUID in libvirt; ``resource`` is "" if it has none."""

    resource: str
    name: str
    uuid: str


def listing() -> str:
    """Return the script that lists the guests that a host has defined or runs."""
    return f"set -e\n{virsh.persistent(SYSTEM)}\n{virsh.active(SYSTEM)}"


def of_resources(cib: Configuration, limit: Deadline | None = None) -> list[Identity]:
    """Return the resources whose definition this node can read.

    Without a ``limit``, definitions that hang keep no other one from being read.
    """

    def read(guest: str) -> Identity:
        own = definition_of(guest, cib.parameters(guest) or {})
        return Identity(guest, own.child("name"), declared_uuid(own))

    questions = {guest: partial(read, guest) for guest in cib.of_agents(GUEST_AGENTS)}
    deadline = limit or Deadline(ANSWERS_S * len(questions))
    answers = together(questions, deadline, at_once=4).values()
    return [answer for answer in answers if isinstance(answer, Identity)]


def asked(cib: Configuration, hosts: Hosts) -> list[Identity]:
    """Return this site's guests as its hosts answer now; raises AgentError."""
    return _with_unmanaged(of_resources(cib), hosts.ask(listing()).values())


def noted(cib: Configuration, paired: Pairing, deadline: Deadline) -> list[Identity]:
    """Return this site's guests as its hosts have last noted them."""
    if paired.is_single:  # it has no ledger's timer, and no other host to wait for
        with suppress(AgentError, OSError):
            note(cib, paired, deadline)
    return _with_unmanaged(of_resources(cib, deadline), _lists(paired))


def _with_unmanaged(resources: list[Identity], lists: Iterable[str]) -> list[Identity]:
    managed = {identity.uuid for identity in resources}
    rows = (row for listed in lists for row in virsh.uuids(listed).items())
    return resources + [Identity("", *row) for row in rows if row[1] not in managed]


def _lists(paired: Pairing) -> Iterator[str]:
    """A failover does without a host that stays silent, so its list expires."""
    for file in sorted(vfs.glob(paired.root / LISTS, "*.txt")):
        with suppress(FileNotFoundError):
            if time.time() - file.stat().st_mtime < lags.SILENT_S:
                yield file.read_text("utf-8", "replace")


def note(cib: Configuration, paired: Pairing, deadline: Deadline) -> None:
    """Leave the list of this host's guests; raises AgentError and OSError.

    It omits a replica's own guest, which may have left when the list is read.
    """
    stored, _ = replicas.read(paired, deadline)
    if all(replica.is_promoted for replica in stored):
        return
    result = process.run(["/bin/sh", "-c", listing()], deadline)
    if result.exit_code:  # the former list stays
        return
    own = {r.uuid for r in stored if r.is_promoted or r.guest in cib.primitives}
    rows = virsh.uuids(result.stdout).items()
    text = "".join(f"{uuid} {name}\n" for name, uuid in rows if uuid not in own)
    file = paired.root / LISTS / f"{name_for(os.uname().nodename)}.txt"
    file.parent.mkdir(mode=0o700, exist_ok=True)
    durable.sync_name(file.parent)
    write_atomically(str(file), text)


def reserve(guest: Identity, known: list[Identity]) -> None:
    """Add a guest to the known ones; with another's UUID it would get its TPM state."""
    for other in known:
        is_alike = guest.name == other.name or guest.uuid == other.uuid
        if is_alike and other.resource != guest.resource:
            whose = other.resource or f"libvirt's guest {other.name}"
            raise Refused(f"{whose} has the same name or UUID at the replica's site")
    known.append(guest)


def require_recorded(cib: Configuration, replica: Replica) -> None:
    """Raise Refused unless a replica's name means the replica's guest at this site."""
    record = ownership.of(cib, replica.guest)
    if record is None and replica.guest in cib.primitives:
        raise Refused("the replica's site has another guest of that name")
    if record and record.uuid not in ("", replica.uuid):
        images = ", ".join(image.path for image in replica.images)
        raise Refused(
            f"it has the UUID {record.uuid}, and the replica is of another guest, "
            f"{replica.uuid}; that guest's images stay as they are: {images}"
        )


def used_ids(cib: Configuration) -> set[str]:
    """Return the names that no new resource can have."""
    elements = cib.root.iterfind("configuration//*[@id]")
    return {*cib.hosts, *(str(element.get("id")) for element in elements)}


def require_free_id(guest: str, used: set[str]) -> None:
    """Raise Refused if a guest's name is among the ``used_ids``."""
    if guest in used:
        raise Refused("the cluster at the replica's site uses that name already")
