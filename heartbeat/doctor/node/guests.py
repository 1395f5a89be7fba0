"""The cluster's guests, each looked at from this node: what would a start miss here?

It asks what ``ocf:vmha:NodeCapacity`` asks (``agents.capacity.guest``), and tells all
that is missing, by kind, instead of the first. A definition goes out as a digest only.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress

from vmha.agents.cib import guest_clusters
from vmha.agents.domainxml import comparison, document, identity, needs, panic, rbd
from vmha.agents.domainxml.devices import disks, display_ports, vlans
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.features import Features
from vmha.agents.domainxml.firmware import tpm_volume, with_kept_tpm
from vmha.agents.domainxml.needs import INTERFACES, Needs
from vmha.agents.hypervisor import domains, hosting, suitability, tuning
from vmha.agents.hypervisor.connection import Connection, connect
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.mirror import coverage
from vmha.agents.network import node
from vmha.agents.protocol import files, parameters, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import (
    AgentError,
    BadOnThisNode,
    NotInstalled,
    Unreachable,
)
from vmha.agents.tpm.record import has_saver
from vmha.agents.vm import firmware
from vmha.agents.vm.migration import rehearsal
from vmha.agents.vm.migration.options import MigrationOptions
from vmha.agents.vm.parameters import PARAMETERS
from vmha.agents.vm.presence import identity as identities
from vmha.heartbeat.cluster.disks import mounts, of_definition
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.doctor.node import drives
from vmha.heartbeat.domain.definition import Definition

STAT = "/usr/bin/stat"
MOUNTS = "/proc/mounts"
TELLING_S = 1.0
KINDS = ("definition", "disks", "pools", "networks", "machine", "cpu", "firmware")


class Libvirts:
    """The connections that guests need, each opened once."""

    def __init__(self, deadline: Deadline) -> None:
        self._deadline = deadline
        self._found: dict[str, Connection | AgentError] = {}

    def of(self, uri: str) -> Connection:
        """Return the connection; raises why there is none, without asking twice."""
        if uri not in self._found:
            try:
                self._found[uri] = connect(uri, self._deadline)
            except AgentError as error:
                self._found[uri] = error
        found = self._found[uri]
        if isinstance(found, AgentError):
            raise found
        return found


def tell(cib: Cib, deadline: Deadline) -> dict[str, object]:
    """Return what each guest of the cluster would find on this node."""
    # The guests that were looked at are reported, also when others came too late.
    deadline = deadline.part(max(0.0, deadline.remaining_s() - TELLING_S))
    libvirts = Libvirts(deadline)
    mounts = (one for one in cib.resources if one.agent.endswith(":Filesystem"))
    moving = [one.parameters.get("directory", "") for one in mounts]
    moving = [os.path.normpath(folder) for folder in moving if folder]
    with_drives = bool(guest_clusters.groups(cib.configuration))
    return {
        "guests": {
            guest.id: _untold()
            if deadline.expired()
            else look(guest, libvirts, deadline, moving, with_drives)
            for guest in cib.guests
        }
    }


def _untold() -> dict[str, object]:
    reasons = [f"{kind}: not checked, because the time was over" for kind in KINDS]
    return {"missing": {}, "unanswered": reasons}


def uris(cib: Cib) -> list[str]:
    """Return the local hypervisors' URIs that guests name."""
    return sorted({g.parameters.get("hypervisor") or SYSTEM for g in cib.guests})


def look(
    guest: Resource,
    libvirts: Libvirts,
    deadline: Deadline,
    moving: Sequence[str] = (),
    with_drives: bool = False,
) -> dict[str, object]:
    """Look at one guest; what cannot be asked is under "unanswered", by its kind.

    ``moving`` are the folders that the cluster mounts.
    """
    missing: dict[str, list[str]] = {kind: [] for kind in KINDS}
    found: dict[str, object] = {"missing": missing, "unanswered": []}
    unanswered: list[str] = []
    uri = guest.parameters.get("hypervisor") or SYSTEM
    try:
        text = definition(guest, uri, libvirts, deadline)
        parsed = document.parse(text, guest.id)
    except (NotInstalled, BadOnThisNode) as problem:
        missing["definition"].append(str(problem))
        return found
    except AgentError as silence:
        return {**found, "unanswered": [f"{kind}: {silence}" for kind in KINDS]}
    found.update(_described(text, parsed))
    if with_drives:
        with suppress(AgentError):  # the check reports their absence
            found["drives"] = list(drives.of(parsed, deadline.part(3.0)))
    wanted = needs.of(parsed)
    for kind, lack in _absent(wanted, guest, uri, libvirts, parsed, deadline):
        if isinstance(lack, AgentError):
            unanswered.append(f"{kind}: {lack}")
        elif lack:
            missing[kind].append(lack)
    try:
        missing["firmware"], found["immovable"] = _firmware(
            guest, parsed, moving, deadline
        )
        if device := tpm_volume(parsed):
            found["tpm_volume"] = device
            found["tpm_unsaved"] = _lacks_saver(parsed, libvirts.of(uri), deadline)
    except AgentError as silence:
        unanswered.append(f"firmware: {silence}")
    return {
        **found,
        "unanswered": unanswered,
        "shared_disks": _shared(parsed, deadline),
        "shares": [
            one._asdict() for one in of_definition(text, uri, mounts(), deadline)
        ],
    }


def _firmware(
    guest: Resource, parsed: Document, moving: Sequence[str], deadline: Deadline
) -> tuple[list[str], str]:
    """Return what its firmware loses in a failover, and why it cannot migrate."""
    if not guest.agent.endswith(":VirtualDomain"):
        parsed = with_kept_tpm(parsed)  # as our agent starts it
    found = firmware.look(parsed, deadline)
    is_transient = bool(guest.parameters.get("config"))
    moved = rehearsal.operation_of(guest.id, guest.parameters, "", deadline)
    return (
        firmware.losses(parsed, found, is_transient, moving),
        firmware.migration_problem(found)
        or rehearsal.tie(parsed, MigrationOptions(moved), deadline),
    )


def _lacks_saver(parsed: Document, connection: Connection, deadline: Deadline) -> bool:
    """Return whether it runs here, and nothing writes its TPM's state to the volume."""
    uuid = identity.declared_uuid(parsed)
    if has_saver(uuid):
        return False
    return domains.look(connection, deadline, "", uuid).state.is_active


def definition(
    guest: Resource, uri: str, libvirts: Libvirts, deadline: Deadline
) -> str:
    """Return a guest's XML; raises NotInstalled if this node has none."""
    values = parameters.read(PARAMETERS, dict(guest.parameters))
    who = identities.source_of(values)
    if values.given("config"):
        return identities.read_definition(values, deadline)
    connection = libvirts.of(uri)
    uuid = identity.canonical_uuid(who)
    sight = domains.look(connection, deadline, "" if uuid else who, uuid)
    if sight.domain is None:
        raise NotInstalled(f"domain {who} is not defined here")
    return hosting.definition(connection, deadline, sight.domain)


def _described(text: str, parsed: Document) -> dict[str, object]:
    try:
        size = sizes.of_xml(text, parsed.source)._asdict()
    except sizes.NoSize:  # libvirt adds up the memory of its NUMA cells
        size = None
    return {
        "size": size,
        "hash": comparison.fingerprint(text),
        "name": parsed.child("name"),
        "uuid": identity.canonical_uuid(parsed.child("uuid").strip()),
        "memory_mib": Features(parsed).memory_kib // 1024,
        "has_host_cpu": Features(parsed).is_host_cpu,
        "machine": needs.of(parsed).machine[2],
        "display_ports": [str(port) for port in display_ports(parsed)],
        "written_disks": coverage.written(parsed),
        "ceph_images": [image.path for image in rbd.images(parsed)],
        "has_panic": panic.has_device(parsed),
        "panic_obstacle": panic.obstacle(parsed),
        "passes_errors": passing_errors(parsed),
    }


def passing_errors(parsed: Document) -> list[str]:
    """Return the written disks whose errors QEMU gives to the guest.

    Without a policy for reads, that for writes counts for both (libvirt's domain XML).
    """
    found = []
    for disk in Definition.of(parsed).disks:
        policies = {disk.driver("error_policy"), disk.driver("rerror_policy")}
        is_paused = policies - {""} == {"stop"}
        if disk.has_source and disk.is_written and not is_paused:
            found.append(disk.target)
    return found


def _absent(
    wanted: Needs,
    guest: Resource,
    uri: str,
    libvirts: Libvirts,
    parsed: Document,
    deadline: Deadline,
) -> Iterator[tuple[str, str | AgentError]]:
    """Yield each kind of requirement and a sentence about what is missing."""
    devices = [path for path in wanted.paths if path.startswith(INTERFACES)]
    paths = [path for path in wanted.paths if not path.startswith(INTERFACES)]
    for path, problem in _missing_paths(paths, deadline):
        yield (
            "disks",
            problem if isinstance(problem, AgentError) else f"{path} {problem}",
        )
    for path, problem in _missing_paths(devices, deadline):
        name = path[len(INTERFACES) :]
        text = f"there is no bridge or device {name}"
        yield "networks", problem if isinstance(problem, AgentError) else text
    try:
        for text in _of_vlans(parsed, deadline.part(3.0)):
            yield "networks", text
    except AgentError as silence:
        yield "networks", silence
    try:
        connection = libvirts.of(uri)
        yield from _of_libvirt(wanted, guest, connection, parsed, deadline)
    except AgentError as silence:
        for kind in ("pools", "networks", "machine", "cpu"):
            yield kind, silence


def _of_vlans(parsed: Document, deadline: Deadline) -> Iterator[str]:
    """A bridge that the next start can make is not missing, unless guests are on it."""
    yield from node.obstacles(vlans(parsed), deadline)
    yield from node.risks(vlans(parsed), deadline)
    for vlan in node.cut_off(vlans(parsed), deadline):
        yield f"the guests in {vlan} have lost the network here: move them (vmha move)"


def _of_libvirt(
    wanted: Needs,
    guest: Resource,
    connection: Connection,
    parsed: Document,
    deadline: Deadline,
) -> Iterator[tuple[str, str]]:
    must_run = guest.parameters.get("start_resources", "").lower() not in parameters.YES
    for network in wanted.networks:
        yield (
            "networks",
            hosting.missing_network(connection, deadline, [network], must_run),
        )
    for pool in wanted.pools:
        yield "pools", hosting.missing_pool(connection, deadline, [pool], must_run)
    yield "pools", hosting.missing_volume(connection, deadline, wanted.volumes)
    for secret in wanted.secrets:
        yield "pools", hosting.missing_secret(connection, deadline, [secret])
    ask = hosting.impossible_machine
    yield "machine", ask(connection, deadline, wanted.machine)
    cpu = Features(parsed).cpu
    problem = suitability.processor_problem
    yield "cpu", problem(connection, deadline, wanted.machine, cpu)
    lacks = tuning.problems(connection, deadline, parsed)
    if lacks and _is_here(connection, parsed, deadline):
        lacks = tuning.problems(connection, deadline, parsed, is_here=True)
    if not lacks and parsed.has("memoryBacking/hugepages"):
        mounted = os.fsdecode(files.read_bytes(MOUNTS, deadline))
        lacks = tuning.unmounted(parsed, mounted)
    for lack in lacks:
        yield "cpu", lack


def _is_here(connection: Connection, parsed: Document, deadline: Deadline) -> bool:
    return domains.look(connection, deadline, parsed.child("name"), "").state.is_active


def _missing_paths(
    paths: list[str], deadline: Deadline
) -> Iterator[tuple[str, str | AgentError]]:
    """Look for files through a child that a dead mount may keep."""
    if not paths:
        return
    words = [STAT, "-L", "--printf", r"%n\0", "--", *paths]
    try:
        result = process.run(words, deadline.part(3.0))
    except AgentError as silence:
        yield paths[0], Unreachable(f"a file system does not answer: {silence}")
        return
    there = set(result.stdout.split("\0"))
    for path in (path for path in paths if path not in there):
        yield path, "is not there"


def _shared(parsed: Document, deadline: Deadline) -> list[str]:
    """Return the written disks whose file system several nodes can have mounted."""
    written = [d.path for d in disks(parsed) if d.path and d.is_written]
    limit = deadline.part(3.0)
    try:
        stores = {path: firmware.store_of(path, limit) for path in written}
    except AgentError:
        return []
    return [path for path, store in stores.items() if store and store.is_shared]
