"""What the nodes have in common, and so can give a new guest. Changes nothing.

Sources: libvirt's capabilities and domain capabilities, and QEMU's descriptions of
firmware (docs/interop/firmware.json). Functions raise Refused.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatch
from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.hypervisor import virsh
from vmha.agents.network import bridges
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.create.choices import Networks
from vmha.heartbeat.guests.create.definition import MOST_CPU, Platform
from vmha.heartbeat.guests.create.machine import BIOS, Q35, SECURE_BOOT, Machine
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.text.sizes import of_mib

BRIDGES = r"""
for bridge in /sys/class/net/*/bridge; do
    [ ! -e "$bridge" ] || echo "bridge=$(basename "${bridge%/*}")"
done; printf '\0'
for port in /sys/class/net/*/brif/*; do echo "$port"; done; printf '\0'
grep -slx DEVTYPE=vlan /sys/class/net/*/uevent || :; printf '\0'
"""
_LOOK = r"""
[ ! -d {folder} ] || findmnt -fno TARGET -T {folder}; printf '\0'
findmnt -fno TARGET -T {tpm} || :; printf '\0'
command -v swtpm_setup || :; printf '\0'
stat -Lc %s {iso} 2>/dev/null || :
for file in /usr/share/qemu/firmware/*.json; do
    printf '\0'; [ ! -e "$file" ] || cat "$file"
done"""
OWN_DISK = ("", "/", "/var")
# Source: x86_64-rh-devices.mak of RHEL 9's qemu-kvm. libvirt does not list the models.
RHEL_MODELS = ("virtio-scsi", "virtio", "e1000", "e1000-82540em", "e1000e", "rtl8139")


class Host(NamedTuple):
    """One node. A mount is "" if its folder is missing."""

    capabilities: etree._Element
    for_guests: etree._Element
    networks: Networks
    storage_mount: str
    tpm_mount: str
    has_swtpm: bool
    iso_size: str
    firmware: list[str]


Hosts = Mapping[str, Host]


def ask(context: Context, nodes: Iterable[str], folder: str, iso: str) -> Hosts:
    """Ask each node."""
    paths = {"folder": shlex.quote(folder), "iso": shlex.quote(iso), "tpm": TPM_FOLDER}
    script = virsh.offers() + BRIDGES + _LOOK.format(**paths)

    def of_node(node: str) -> Host:
        parts = map(str.strip, inventory.run(context, node, script).split("\0"))
        host, guests, names, ports, vlans, *files = parts
        storage, tpm, swtpm, iso_size, *firmware = files
        try:
            documents = etree.fromstring(host), etree.fromstring(guests)
        except etree.XMLSyntaxError as error:
            raise Refused(f"libvirt's capabilities are not XML: {error}") from error
        networks = networks_of(names, ports, vlans)
        return Host(*documents, networks, storage, tpm, bool(swtpm), iso_size, firmware)

    return inventory.of_each(context, nodes, of_node)


def networks_of(names: str, ports: str, vlans: str) -> Networks:
    """``ports`` has lines .../BRIDGE/brif/PORT, and ``vlans`` .../NAME/uevent."""
    tagging = {path.split("/")[-2] for path in vlans.splitlines()}
    tagged = set()
    own = set(filter(None, names.splitlines()))
    inner = {name for name in own if name.startswith("bridge=")}
    for path in ports.splitlines():
        *_, bridge, _, port = path.split("/")
        if bridges.leads_out(port):
            inner.discard(f"bridge={bridge}")
        if port in tagging:
            tagged.add(f"bridge={bridge}")
    return Networks(own, inner, frozenset(tagged))


def require_files(hosts: Hosts, own: str, machine: Machine, folder: str) -> None:
    """Refuse a folder or an ISO that not all nodes have."""
    unshared = OWN_DISK if len(hosts) > 1 else ("",)
    for node, host in hosts.items():
        if host.storage_mount in unshared:
            state = "on the node's own disk" if host.storage_mount else "missing"
            raise Refused(
                f"on {node} the folder {folder} is {state}: mount the shared storage "
                "there, or name another folder with --storage"
            )
        if host.iso_size != hosts[own].iso_size:
            raise Refused(
                f"{node} does not have the ISO {machine.iso}: copy it to {folder}, and "
                "name that copy"
            )


def require_tpm(hosts: Hosts, needs_folder: bool) -> None:
    """Refuse a TPM that not all nodes could give a guest."""
    for node, host in hosts.items():
        if not host.has_swtpm:
            raise Refused(f"{node} cannot emulate a TPM: install swtpm-tools there")
        if needs_folder and host.tpm_mount in OWN_DISK:
            raise Refused(
                f"a failover would empty the guest's TPM, because {TPM_FOLDER} on "
                f"{node} is not shared: mount it as "
                "docs/how-to/firmware.md shows, or choose "
                "a storage with block devices"
            )


def without_kvm(hosts: Hosts) -> list[str]:
    """Return the nodes that can only emulate a processor."""
    return [n for n, h in hosts.items() if h.for_guests.findtext("domain") != "kvm"]


def platform(context: Context, hosts: Hosts, machine: Machine) -> Platform:
    """Return the newest machine type and the best processor that all nodes have."""
    emulating = without_kvm(hosts)
    if 0 < len(emulating) < len(hosts):
        raise Refused(
            f"there is no KVM on {listed(emulating)}: enable virtualization in the "
            "server's firmware"
        )
    kind = "qemu" if emulating else "kvm"
    version = machine_type(hosts, machine.chipset)
    if "-rhel" in version:
        _require_rhel_devices(machine)
    offered = (etree.tostring(h.for_guests, encoding="unicode") for h in hosts.values())
    script = virsh.baseline(kind, version)
    nodes = context.nodes
    try:
        processor = nodes.run(nodes.own, script, context.deadline(), "".join(offered))
    except Refused as error:
        raise Refused(
            f"the nodes have no processor model in common: {error}"
        ) from error
    cells = [h.capabilities.findall("host/topology/cells/cell") for h in hosts.values()]
    cpu = [sum(len(cell.findall("cpus/cpu")) for cell in own) for own in cells]
    mib = [sum(int(c.findtext("memory") or 0) for c in own) // 1024 for own in cells]
    if machine.memory_mib > max(mib):
        raise Refused(f"no node has {of_mib(machine.memory_mib)}: give less --memory")
    if machine.cpu > MOST_CPU:
        raise Refused(f"a new guest has at most {MOST_CPU} processors: give less --cpu")
    uefi = _uefi(hosts, machine, version)
    return Platform(kind, version, processor, min(cpu), min(mib), uefi)


def machine_type(hosts: Hosts, chipset: str) -> str:
    """Return a version such as pc-q35-7.2: "q35" alone changes with each upgrade."""
    form = re.compile(rf"pc-{Q35 if chipset == Q35 else 'i440fx'}-(?:rhel)?([\d.]+)")
    path = "guest/arch[@name='x86_64']//machine"
    names = [
        {str(m.text) for m in h.capabilities.iterfind(path)} for h in hosts.values()
    ]
    common = list(filter(None, map(form.fullmatch, set.intersection(*names))))
    if not common:
        raise Refused(
            f"the nodes have no version of the machine type {chipset} in common: "
            "install the same QEMU on all"
        )
    return max(common, key=lambda match: [int(n) for n in match[1].split(".")])[0]


def _require_rhel_devices(machine: Machine) -> None:
    """Refuse a foreign guest that could not start, before its disks are copied."""
    models = {card.model for card in machine.cards}
    if any(disk.bus == "scsi" for disk in machine.disks):
        models.add(machine.scsi_model)
    if lacking := sorted(models.difference(RHEL_MODELS)):
        raise Refused(
            f"RHEL's QEMU lacks {listed(lacking)}: first change the guest to VirtIO "
            "SCSI and virtio cards on its former host"
        )
    if machine.firmware != BIOS and machine.chipset != Q35:
        raise Refused(
            "RHEL has UEFI only for the machine type q35: first change the guest to "
            "it on its former host"
        )


def _uefi(hosts: Hosts, machine: Machine, version: str) -> tuple[str, str]:
    if machine.firmware == BIOS:
        return "", ""
    is_secure = machine.firmware == SECURE_BOOT
    builds = {n: list(_builds(h, is_secure, version)) for n, h in hosts.items()}
    for build in next(iter(builds.values())):
        if all(build in own for own in builds.values()):
            return build
    lacking = [node for node, own in builds.items() if not own] or list(builds)
    raise Refused(
        f"the firmware {machine.firmware} for {version} is missing on "
        f"{listed(lacking)}: install the same package ovmf (edk2-ovmf) on all nodes"
    )


def _builds(host: Host, is_secure: bool, version: str) -> Iterator[tuple[str, str]]:
    """Yield code and variables of each suitable UEFI, the preferred one first."""
    secure = {"secure-boot", "enrolled-keys", "requires-smm"}
    for text in host.firmware:
        with suppress(ValueError, LookupError):  # empty, or a build without variables
            build = json.loads(text)
            files = [build["mapping"][key] for key in ("executable", "nvram-template")]
            targets = [t for t in build["targets"] if t["architecture"] == "x86_64"]
            if (
                any(fnmatch(version, form) for t in targets for form in t["machines"])
                and secure & set(build["features"]) == (secure if is_secure else set())
                and all(file["format"] == "raw" for file in files)
            ):
                yield files[0]["filename"], files[1]["filename"]
