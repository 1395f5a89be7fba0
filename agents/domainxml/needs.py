"""What a guest needs on a node: files, devices, interfaces, secrets, a machine type.

Used by NodeCapacity on nodes where the guest does not run, and before a migration.
Source of the format: libvirt's domain XML (``disk``, ``filesystem``, ``os``,
``interface``).
"""

from __future__ import annotations

from vmha.agents.domainxml import devices, rbd
from vmha.agents.domainxml.document import Document

_PATH_ATTRIBUTES = {"file": "file", "block": "dev", "dir": "dir"}  # by a disk's type
INTERFACES = "/sys/class/net/"


class Needs:
    """What a guest needs.

    ``paths`` are files and devices. ``networks`` and ``pools`` belong to libvirt;
    ``volumes`` are pairs of pool and volume. ``machine`` has the arguments of
    getDomainCapabilities: emulator, architecture, machine type, virtualization type
    (each "" for libvirt's choice). ``secrets`` are the keys that libvirt keeps for it:
    ("uuid", UUID), or a type ("ceph", "iscsi", "passphrase") and its usage.
    """

    __slots__ = ("machine", "networks", "paths", "pools", "secrets", "volumes")

    def __init__(
        self,
        paths: list[str],
        networks: list[str],
        pools: list[str],
        volumes: list[tuple[str, str]],
        machine: tuple[str, str, str, str],
        secrets: list[tuple[str, str]],
    ) -> None:
        self.paths = paths
        self.networks = networks
        self.pools = pools
        self.volumes = volumes
        self.machine = machine
        self.secrets = secrets


def of(document: Document) -> Needs:
    """Return what a guest needs on its node."""
    pools = devices.pools(document)
    return Needs(
        _paths(document),
        devices.networks(document),
        pools,
        [(pool, volume) for pool in pools for volume in _volumes(document, pool)],
        (
            document.text_at("devices/emulator"),
            _first(document.attributes("os/type", "arch")),
            _first(document.attributes("os/type", "machine")),
            document.attribute("type"),
        ),
        _secrets(document),
    )


def _paths(document: Document) -> list[str]:
    """Return the paths that must exist.

    Without the UEFI variables, which libvirt creates from a template, and without media
    that the guest can start without (startupPolicy). Also without the bridges of VLANs,
    which are made on demand: see ``devices.vlans``.
    """
    found = []
    for kind, attribute in _PATH_ATTRIBUTES.items():
        for element in document.parts("devices/disk"):
            disk = devices.Disk(element)
            if disk.kind == kind and not disk.is_optional:
                found += element.attributes("source", attribute)
    found += document.attributes("devices/filesystem[@type='mount']/source", "dir")
    found += document.attributes("devices/filesystem[@type='block']/source", "dev")
    found += [document.text_at(f"os/{tag}") for tag in ("loader", "kernel", "initrd")]
    found += [document.text_at("devices/emulator")]
    found += [image.login.conf for image in rbd.images(document)]
    for kind, attribute in (("bridge", "bridge"), ("direct", "dev")):
        path = f"devices/interface[@type='{kind}']/source"
        found += [INTERFACES + name for name in document.attributes(path, attribute)]
    on_demand = {INTERFACES + vlan.bridge for vlan in devices.vlans(document)}
    found = [path for path in found if path not in on_demand]
    return list(dict.fromkeys(path for path in found if path.startswith("/")))


def _secrets(document: Document) -> list[tuple[str, str]]:
    """Return the secrets for logins to storage, and for encrypted disks and TPMs.

    Without those that are made on demand: see ``agents.ceph``.
    """
    found = [
        ("uuid", secret.attribute("uuid"))
        if secret.attribute("uuid")
        else (secret.attribute("type"), secret.attribute("usage"))
        for holder in ("auth", "encryption")
        for secret in document.parts(f"devices//{holder}/secret")
    ]
    on_demand = {("ceph", image.login.usage) for image in rbd.images(document)}
    found = [secret for secret in found if secret not in on_demand]
    tpms = document.attributes("devices/tpm/backend/encryption", "secret")
    return list(dict.fromkeys([*found, *(("uuid", uuid) for uuid in tpms)]))


def _first(texts: list[str]) -> str:
    return texts[0] if texts else ""


def _volumes(document: Document, pool: str) -> list[str]:
    sources = "devices/disk[@type='volume']/source"
    # ElementPath cannot escape a quote, so the volumes of such a pool are not checked.
    if "'" in pool:
        return []
    return document.attributes(f"{sources}[@pool='{pool}']", "volume")
