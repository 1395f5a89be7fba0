"""Whether a mirror has all disks that its guest writes to: the one home of that rule.

A disk elsewhere is safe only on shared storage. The other node may have a file or
device of the same name, but it does not get the writes. Called by ``vmha add``, ``vmha
check`` and the verdict that all commands show. Each node has its own definition, so the
monitor of ``ocf:vmha:Mirror`` publishes what it finds in this node's.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document, firmware
from vmha.agents.domainxml.devices import disks
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.mirror import resource
from vmha.agents.mirror.published import UNMIRRORED
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import files, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable

UNREADABLE = "its definition cannot be read"
ONE_GUEST_S = 3.0


def configured(cib: Configuration) -> dict[str, str]:
    """Return the name of each mirrored guest's mirror."""
    if cib.root.find("configuration/resources//nvpair[@name='mirror']") is None:
        return {}
    guests = sorted(cib.guests("vmha", "VirtualMachine"))
    return {g: name for g in guests for name in cib.every_value(g, "mirror")}


def written(definition: Document) -> list[str]:
    """Return the written disks that are not on the network, if possible by path.

    The volume of a TPM counts as one.
    """
    paths = [
        disk.path or f"the {disk.kind} disk {disk.target}"
        for disk in disks(definition)
        if disk.is_written and disk.kind != "network"
    ]
    if tpm := firmware.tpm_volume(definition):
        paths.append(tpm)
    return paths


def outside(
    written_disks: Iterable[str], mirrored: Collection[str], shared: Collection[str]
) -> list[str]:
    """Return the disks whose content a failover would lose."""
    return [d for d in written_disks if d not in mirrored and d not in shared]


def gap(definition: Document, name: str, deadline: Deadline) -> str:
    """Say which disks the mirror ``name`` lacks, "" for none; raises AgentError."""
    mirrored = [volume.device for volume in resource.read(name).volumes]
    others = outside(written(definition), mirrored, ())
    if tpm := firmware.tpm_path(definition):
        others.append(tpm)
    from vmha.agents.vm.firmware import store_of  # only vmha-agents has it

    stores = {d: store_of(d, deadline) for d in others if d.startswith("/")}
    shared = [disk for disk, store in stores.items() if store and store.is_shared]
    lost = outside(others, mirrored, shared)
    verb = "are" if len(lost) > 1 else "is"
    return f"{', '.join(lost)} {verb} not on its mirror" if lost else ""


def definition_of(cib: Configuration, guest: str, deadline: Deadline) -> Document:
    """Return this node's definition of a guest; raises AgentError."""
    if paths := sorted(cib.every_value(guest, "config")):
        return document.parse(files.read_text(paths[0], deadline), paths[0])
    given = cib.parameters(guest) or {}
    uri = given.get("hypervisor") or SYSTEM
    domain = given.get("domain", "")
    uuids = virsh.uuids(_output(virsh.listing(uri), deadline))
    uuid = canonical_uuid(domain) or uuids.get(domain, "")
    if uuid not in uuids.values():
        raise Refused(f"domain {domain} is not defined here")
    return document.parse(_output(virsh.definition(uri, uuid), deadline), domain)


def _output(words: list[str], deadline: Deadline) -> str:
    result = process.run(words, deadline)
    if result.exit_code != 0:
        raise Unreachable(f"{words[0]} failed: {result.stderr.strip()}")
    return result.stdout


def publish(cluster: Cluster, node: str, deadline: Deadline) -> None:
    """Bring this node's attributes up to date unless guests move; raises AgentError."""
    from vmha.agents import attributes  # only vmha-agents has it

    cib = cluster.read(deadline)
    old = {k: v for k, v in cib.attributes(node).items() if k.startswith(UNMIRRORED)}
    new = _attributes(cib, old, deadline)
    if new == old or attributes.may_disturb(cluster, deadline):
        return
    for key in sorted(old.keys() - new.keys()):
        cluster.remove_attribute(key, deadline)
    for key, text in sorted(new.items() - old.items()):
        cluster.set_attribute(key, text, deadline)


def _attributes(
    cib: Configuration, old: Mapping[str, str], deadline: Deadline
) -> dict[str, str]:
    """A definition that does not answer changes nothing."""
    texts = {}
    for guest, name in configured(cib).items():
        key = UNMIRRORED + name
        limit = deadline.part(ONE_GUEST_S)
        texts[key] = old.get(key, "")
        try:
            definition = definition_of(cib, guest, limit)
        except Unreachable:
            continue
        except AgentError:
            texts[key] = UNREADABLE
            continue
        with suppress(AgentError):  # the keeper publishes a mirror without its file
            texts[key] = " ".join(gap(definition, name, limit).split())
    return {key: text for key, text in texts.items() if text}
