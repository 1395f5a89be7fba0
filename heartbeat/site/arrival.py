"""What makes a replica a guest of this site: its definition and its firmware's files.

Called by ``vmha site failover``. At home a guest keeps its own definition. At its
second site it gets one in the replica's folder, written anew at each arrival.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document, firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.disks import nvram_device
from vmha.heartbeat.domain.firmware import FirmwareSteps
from vmha.heartbeat.domain.hosts import Hosts, of_cluster
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import DEFINITION, NVRAM, TPM
from vmha.heartbeat.records.replicas import CONFIG, FILES, Pairing, Replica
from vmha.heartbeat.records.restores import Kind, Part
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.render.replica import sites
from vmha.heartbeat.site import definition, identities, paths, store, variables
from vmha.heartbeat.site.identities import Identity

_TPM_FILE = re.compile(rf"{TPM}/(tpm2|tpm1\.2)/(tpm2?-00\.\w+)")


class Arrival(NamedTuple):
    """A replica with the definition that it boots with here.

    ``firmware`` has the replica's file for each path that the guest reads.
    """

    replica: Replica
    parameters: Mapping[str, str]
    xml: str
    is_changed: bool = False
    firmware: Mapping[str, Path] = {}
    warnings: tuple[str, ...] = ()


def hosts_of(context: Context, paired: Pairing) -> Hosts:
    """Return the hosts of this site; raises AgentError."""
    if paired.is_single:
        return Hosts(Nodes(paired.own, context.environ), [paired.own], [paired.own])
    return of_cluster(context)


def is_visitor(paired: Pairing, parameters: Mapping[str, str]) -> bool:
    """Return whether the other site is the home of a guest with these parameters."""
    return Path(parameters.get("config", "")).parent.parent == paired.root


def planned(
    paired: Pairing, cib: Configuration, replica: Replica, networks: Mapping[str, str]
) -> Arrival:
    """Look, and change nothing; ``networks`` are the sender's. Raises AgentError."""
    guest = replica.guest
    place = paired.place(replica.uuid)
    parameters = cib.parameters(guest) or {"config": str(place / CONFIG)}
    if not replica.moment:
        raise Refused("its first transfer has not ended")
    if not replica.files:  # it ran here last, and nothing has come since
        return Arrival(replica, parameters, definition_of(guest, parameters).text)
    sent = store.files(place, replica).get(DEFINITION, b"").decode(errors="replace")
    named = sites(cib).get(paired.site, OtherSite()).networks
    networks = {**networks, **{there: here for here, there in named.items()}}
    local_images = {i.target: (i.path, i.kind) for i in replica.images}
    xml, lacks = definition.localized(sent, local_images, str(place / NVRAM), networks)
    warnings = [f"it lacks {what} here" for what in lacks]
    is_changed = True
    if parameters.get("config") != str(place / CONFIG):
        own = definition_of(guest, parameters)
        had = {disk.target: disk.source for disk in disks.chosen(own)[0]}
        warnings += _against_own(own, xml, had, local_images)
        reused = paths.writable(own, [image.path for image in replica.images])
        usable = {disk.target: disk.source for disk in reused}
        xml = definition.at_home(own.text, xml, {t: usable.get(t, "") for t in had})
        is_changed = xml != own.text
    local = document.parse(xml, guest)
    if declared_uuid(local) != replica.uuid:
        raise Refused(f"its definition does not have the UUID of the replica {place}")
    files = dict(_firmware(local, place, replica))
    arrival = Arrival(replica, parameters, xml, is_changed, files)
    return arrival._replace(warnings=(*warnings, *_effects(place, arrival)))


def _effects(place: Path, arrival: Arrival) -> Iterator[str]:
    """Name what is overwritten outside the replica's folder, and what must stay."""
    replaced = [*arrival.firmware]
    config = arrival.parameters.get("config", "")
    if arrival.is_changed:
        replaced.append(config or "its definition in libvirt")
    if outside := [path for path in replaced if Path(path).parent != place]:
        yield f"it overwrites {', '.join(outside)} on every node of this site"
    error = arrival.replica.merge_error
    if error and arrival.replica.is_promoted:
        yield (
            f"its last changes cannot be merged ({error}), so it runs on overlays in "
            f"{place}: keep its former images, which are their backing files"
        )
    elif error:
        yield f"the last merge has failed ({error}): it may have to run on overlays"


def _against_own(
    own: Document, xml: str, had: Mapping[str, str], now: definition.Images
) -> Iterator[str]:
    for target, (path, _) in now.items():
        if had.get(target) != path:
            disk = Definition.of(own).disk(target)
            text = f"its disk {target} is now {path}"
            if disk and disk.is_encrypted:
                text += ", and no longer encrypted"
            yield text
    for target in sorted({*had} - {*now}):
        yield f"its disk {target} was removed at the other site"
    with suppress(sizes.NoSize):
        if sizes.of_xml(own.text, own.source) != sizes.of_xml(xml, own.source):
            yield "it gets its former processors and memory: see vmha resize"


def _firmware(
    local: Document, place: Path, replica: Replica
) -> Iterator[tuple[str, Path]]:
    if NVRAM not in replica.files:  # an earlier failover may have left them
        variables.require_self_contained(local, place / NVRAM)
    for name in sorted({*replica.files} - {DEFINITION}):
        file = place / FILES / replica.files[name]
        path = ""
        if name == NVRAM and not nvram_device(local):
            path = firmware.nvram_path(local)
            variables.require_self_contained(local, file)
        elif (parts := _TPM_FILE.fullmatch(name)) and firmware.tpm_path(local):
            version = "" if firmware.tpm_source(local) else parts[1]
            path = str(Path(firmware.tpm_path(local), version, parts[2]))
        if not path:
            raise Refused(f"its definition here has no file for its {name}")
        yield path, file


def reserve(arrival: Arrival, known: list[Identity]) -> None:
    """Add a guest to those of this site; raises Refused if it clashes with one."""
    guest, uuid = arrival.replica.guest, arrival.replica.uuid
    name = document.parse(arrival.xml, guest).child("name")
    identities.reserve(Identity(guest, name, uuid), known)


def install(place: Path, arrival: Arrival, hosts: Hosts) -> list[str]:
    """Write the files of a guest that cannot run yet; return warnings. Repeatable.

    From then on its images count as changed by the guest.
    """
    files = dict(arrival.firmware)
    warnings = list[str]()
    config = arrival.parameters.get("config", "")
    steps = FirmwareSteps(hosts)
    with store.refusing(place):
        if arrival.is_changed:
            write_atomically(str(place / CONFIG), arrival.xml)
            if not config:
                warnings += _define(arrival, hosts)
            elif config != str(place / CONFIG):
                files[config] = place / CONFIG
        for path, file in files.items():
            former = str(place / f"former-{Path(path).name}.json")
            part = Part(Kind.FIRMWARE, path, str(file), former)
            steps.keep(part)
            warnings.append(steps.put(part))
    store.use(place)
    return list(filter(None, warnings))


def _define(arrival: Arrival, hosts: Hosts) -> Iterator[str]:
    script = virsh.define(arrival.parameters.get("hypervisor") or SYSTEM)
    for node in hosts.names:
        if not hosts.run(node, script, arrival.xml):
            yield f"{node} lacks its new definition: define it before it starts there"
