"""The networks and storage pools that a guest needs active, its disks, host devices.

Source of the format: libvirt's domain XML, ``interface type='network'``, ``disk
type='volume'`` and ``disk`` in general.
"""

from __future__ import annotations

from collections.abc import Collection

from vmha.agents.domainxml.document import Document
from vmha.agents.network import vlan


def networks(document: Document) -> list[str]:
    """Return the names of the virtual networks that the interfaces use."""
    return document.attributes("devices/interface[@type='network']/source", "network")


def vlans(document: Document) -> list[vlan.Vlan]:
    """Return the VLANs whose bridges the node must make for the interfaces."""
    path = "devices/interface[@type='bridge']/source"
    return vlan.among(document.attributes(path, "bridge"))


def pools(document: Document) -> list[str]:
    """Return the names of the storage pools that the disks use."""
    return document.attributes("devices/disk[@type='volume']/source", "pool")


def display_ports(document: Document, fixed_only: bool = True) -> list[int]:
    """Return the ports of VNC and SPICE: only fixed ones, or all.

    The definition of a running guest also has the ports that libvirt has chosen
    (autoport='yes').
    """
    found = []
    for display in document.parts("devices/graphics"):
        if not (fixed_only and display.attribute("autoport") == "yes"):
            texts = map(display.attribute, ("port", "tlsPort", "websocket"))
            found += [int(text) for text in texts if text.isdigit() and int(text)]
    return found


def assigned(document: Document) -> list[str]:
    """Return the devices of the host that a guest has for itself, in words.

    libvirt migrates no guest with them. One that is exchanged for a virtual device
    during the migration (``teaming``) does not count. Source: libvirt's domain XML,
    "Host device assignment", "Teaming a virtio/hostdev NIC pair".
    """
    found = document.parts("devices/hostdev")
    found += document.parts("devices/interface[@type='hostdev']")
    kinds = [
        element.attribute("type")
        for element in found
        if "transient" not in element.attributes("teaming", "type")
    ]
    return [
        "a network card" if kind == "hostdev" else f"a {kind} device" for kind in kinds
    ]


def pci_addresses(document: Document) -> list[Document]:
    """Return the <address> of each PCI device of the host that a guest gets."""
    return [
        *document.parts("devices/hostdev[@type='pci']/source/address"),
        *document.parts("devices/interface[@type='hostdev']/source/*[@type='pci']"),
    ]


def folders(document: Document) -> list[str]:
    """Return the host's folders that a guest mounts; not every libvirt migrates it."""
    return document.attributes("devices/filesystem/source", "dir")


class Disk:
    """A disk or medium.

    ``kind`` is libvirt's type (file, block, network, volume …). ``path`` is the path of
    a file or block device, else "". ``target`` is the name in the guest, such as vda.
    ``location`` is what qemu-img opens: the ``path``, or that of an image of ``rbd``.
    ``is_written`` is False for a read-only or shareable disk, which is never copied.
    ``is_optional``: the guest can start without it (startupPolicy).
    """

    __slots__ = ("is_optional", "is_written", "kind", "location", "path", "target")

    def __init__(self, element: Document) -> None:
        self.kind = element.attribute("type") or "file"  # libvirt's default
        # Of both, libvirt reads that of the type (virDomainStorageSourceParse).
        names = ("dev", "file") if self.kind == "block" else ("file", "dev")
        paths = [path for name in names for path in element.attributes("source", name)]
        self.path = paths[0] if paths and self.kind in ("file", "block") else ""
        self.location = _image(element) if self.kind == "network" else self.path
        targets = element.attributes("target", "dev")
        self.target = targets[0] if targets else ""
        medium = element.attribute("device") in ("cdrom", "floppy")
        kept = element.has("readonly") or element.has("shareable")
        self.is_written = not (kept or medium)
        policies = element.attributes("source", "startupPolicy")
        self.is_optional = policies in (["optional"], ["requisite"])


def _image(element: Document) -> str:
    from vmha.agents.domainxml import rbd  # few guests need what it loads

    image = rbd.of(element)
    return image.path if image else ""


def written_volumes(document: Document) -> list[tuple[str, str]]:
    """Return the pool and the name of each volume that only this guest writes."""
    return [
        (source.attribute("pool"), source.attribute("volume"))
        for element in document.parts("devices/disk[@type='volume']")
        if Disk(element).is_written
        for source in element.parts("source")
    ]


def isos(document: Document) -> list[str]:
    """Return the files in the CD drives."""
    return document.attributes("devices/disk[@device='cdrom']/source", "file")


def disks(document: Document) -> list[Disk]:
    """Return all disks that have a source."""
    found = [e for e in document.parts("devices/disk") if e.has("source")]
    return [Disk(element) for element in found]


def newest_paths(running: Document, disks: Collection[str]) -> list[str]:
    """Return the paths of these disks; during a block copy, that of its target."""
    paths: list[str] = []
    for disk in running.parts("devices/disk"):
        if disk.attributes("target", "dev")[0] in disks:
            source = "mirror/source" if disk.has("mirror") else "source"
            paths += disk.attributes(source, "file") or disk.attributes(source, "dev")
    return paths
