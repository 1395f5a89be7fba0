"""A guest's definition, with its disks, interfaces and file systems. Pure.

All capabilities find these devices here, so that each reads them as libvirt does. An
edit of a device's ``element`` changes the tree that the definition was made from, and
keeps its layout. Source of the format: libvirt's domain XML.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.domainxml import devices, rbd
from vmha.agents.domainxml.document import Document

MEDIA = ("cdrom", "floppy")


class Disk(devices.Disk):
    """A disk, or a drive with or without a medium."""

    __slots__ = ("element",)

    def __init__(self, element: etree._Element) -> None:
        super().__init__(Document(element, "", "a disk"))
        self.element = element

    @property
    def device(self) -> str:
        """How the guest sees it: disk, cdrom, floppy or lun."""
        return str(self.element.get("device", "disk"))

    @property
    def is_medium(self) -> bool:
        """Whether it is a drive for removable media."""
        return self.device in MEDIA

    @property
    def is_read_only(self) -> bool:
        """Whether the definition says so; libvirt makes every CD drive read-only."""
        return self.element.find("readonly") is not None

    @property
    def is_shareable(self) -> bool:
        """Whether other guests may write to it too."""
        return self.element.find("shareable") is not None

    @property
    def is_encrypted(self) -> bool:
        """Whether libvirt encrypts it, or an image below it."""
        return self.has(".//encryption")

    @property
    def indirection(self) -> str:
        """What makes the guest see other data than QEMU's tools at its path; or ""."""
        if self.is_encrypted:
            return "<encryption>"
        tags = (tag for tag in ("slices", "dataStore") if self.has(f".//{tag}"))
        return next((f"<{tag}>" for tag in tags), "")

    @property
    def has_source(self) -> bool:
        """Whether it has a <source>; that of an empty drive may name nothing."""
        return self.has("source")

    @property
    def bus(self) -> str:
        """Such as virtio or sata; "" if libvirt chooses it."""
        return _attribute(self.element, "target", "bus")

    @property
    def serial(self) -> str:
        """The serial number that the guest sees, "" for none."""
        return str(self.element.xpath("string(serial)"))

    def has(self, path: str) -> bool:
        """Return whether it has an element at an ElementPath."""
        return self.element.find(path) is not None

    def source(self, name: str) -> str:
        """Return an attribute of its <source>, "" if it has none."""
        return _attribute(self.element, "source", name)

    def driver(self, name: str) -> str:
        """Return an attribute of its <driver>, "" if it has none."""
        return _attribute(self.element, "driver", name)

    def layers(self) -> list[etree._Element]:
        """Return its <source>, and those of the backing files that are declared."""
        return self.element.findall(".//source")


class Interface:
    """A network interface; ``kind`` is libvirt's type, such as bridge or network."""

    def __init__(self, element: etree._Element) -> None:
        self.element = element
        self.kind = str(element.get("type", ""))

    @property
    def mac(self) -> str:
        """Its hardware address in lower case; "" if libvirt chooses one."""
        return _attribute(self.element, "mac", "address").lower()

    @property
    def model(self) -> str:
        """Such as virtio or e1000e; "" if libvirt chooses it."""
        return _attribute(self.element, "model", "type")

    def source(self, name: str) -> str:
        """Return an attribute of its <source>, "" if it has none."""
        return _attribute(self.element, "source", name)


class Filesystem:
    """A directory or image that the guest mounts; ``kind`` is libvirt's type."""

    def __init__(self, element: etree._Element) -> None:
        self.element = element
        self.kind = str(element.get("type", "mount"))

    @property
    def target(self) -> str:
        """Where a container mounts it, or the tag by which a virtual machine does."""
        return _attribute(self.element, "target", "dir")

    @property
    def is_read_only(self) -> bool:
        """Whether the guest cannot write to it."""
        return self.element.find("readonly") is not None

    def source(self, name: str) -> str:
        """Return an attribute of its <source>, "" if it has none."""
        return _attribute(self.element, "source", name)


class Definition:
    """A ``<domain>``. Its devices are listed anew each time, in their order."""

    def __init__(self, root: etree._Element) -> None:
        self.root = root

    @classmethod
    def of(cls, document: Document) -> Definition:
        """Return the definition in a document, which no edit changes."""
        return cls(document.copied())

    @property
    def disks(self) -> list[Disk]:
        """All disks and drives."""
        return [Disk(element) for element in self.root.iterfind("devices/disk")]

    @property
    def interfaces(self) -> list[Interface]:
        """All network interfaces."""
        return [Interface(one) for one in self.root.iterfind("devices/interface")]

    @property
    def filesystems(self) -> list[Filesystem]:
        """All file systems."""
        return [Filesystem(one) for one in self.root.iterfind("devices/filesystem")]

    @property
    def locations(self) -> set[str]:
        """The files, devices and images in Ceph that any <source> names."""
        document = Document(self.root, "", "a definition")
        return {
            *document.attributes(".//source", "file"),
            *document.attributes(".//source", "dev"),
            *(image.path for image in rbd.images(document)),
        }

    def disk(self, target: str) -> Disk | None:
        """Return the disk that has this name in the guest; libvirt allows only one."""
        return next((disk for disk in self.disks if disk.target == target), None)


def _attribute(device: etree._Element, tag: str, name: str) -> str:
    child = device.find(tag)
    return "" if child is None else str(child.get(name, ""))
