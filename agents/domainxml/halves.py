"""The definitions of the two halves of a guest in lockstep.

Called by the relay. The primary's is made from the ordinary definition, the secondary's
from the running primary's. They name no path that libvirt does not know, so they need
no rule for AppArmor.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import BadOnThisNode

NAMESPACE = "http://libvirt.org/schemas/domain/qemu/1.0"
QEMU = f"{{{NAMESPACE}}}"
ALIAS = "ua-lockstep"
_INCOMING = f"{QEMU}commandline/{QEMU}arg[@value='-incoming']"


def disk(xml: str) -> tuple[str, str]:
    """Return the path and the format of the only writable disk."""
    element = _disk(_parsed(xml))
    path = str(_child(element, "source").get("file"))
    return path, _child(element, "driver").get("type", "raw")


def copy_of(xml: str) -> str:
    """Return the disk of a domain that began as a secondary, else ""."""
    return "" if _parsed(xml).find(_INCOMING) is None else disk(xml)[0]


def interfaces(xml: str) -> int:
    """Return the number of network cards."""
    return len(_parsed(xml).findall("devices/interface"))


def primary(xml: str, monitor: str) -> str:
    """Return a definition whose frames can be held, with a monitor at that path."""
    root = _parsed(xml)
    devices = _child(root, "devices")
    for interface in devices.iterfind("interface"):
        _child(interface, "driver").set("name", "qemu")  # vhost bypasses the filters
    for panic in devices.findall("panic"):  # it would stop one half of a checkpoint
        devices.remove(panic)
    # libvirt and QEMU would add these, and a checkpoint does not reset them.
    if devices.find("controller[@type='usb']") is None:
        etree.SubElement(devices, "controller", type="usb", model="none")
    _child(devices, "memballoon", model="none")
    _child(_child(root, "features"), "smm", state="off")
    _add_monitor(root, monitor)
    return etree.tostring(root, encoding="unicode")


def secondary(xml: str, monitor: str, copy: str) -> str:
    """Return the primary's hardware on a copy of its disk, waiting for its memory."""
    root = _parsed(xml)
    element = _disk(root)
    _child(element, "source").set("file", copy)
    _child(element, "driver").set("discard", "unmap")  # so the copy stays sparse
    _child(element, "backingStore").clear()
    for source in root.iterfind(f"devices/*/alias[@name='{ALIAS}']/../source"):
        source.set("path", monitor)
    if root.find(_INCOMING) is None:
        _add_arguments(root, "-incoming", "defer")
    return etree.tostring(root, encoding="unicode")


def _add_monitor(root: etree._Element, path: str) -> None:
    """Have libvirt open a socket for a debug port, and give it to a monitor instead.

    libvirt has no element for a second monitor. The guest's port leads nowhere.
    """
    devices = _child(root, "devices")
    if devices.find("serial") is None:  # else the debug port would become the console
        console = devices.find("console")
        if console is not None:
            target = _child(console, "target")
            if target.get("type", "serial") == "serial":
                console.tag = "serial"
                console.remove(target)
    port = etree.SubElement(devices, "serial", type="unix")
    etree.SubElement(port, "source", mode="bind", path=path)
    etree.SubElement(port, "target", type="isa-debug")
    etree.SubElement(port, "alias", name=ALIAS)
    etree.SubElement(port, "address", type="isa", iobase="0xe9")
    _add_arguments(root, "-chardev", "null,id=nowhere")
    _add_arguments(root, "-mon", f"chardev=char{ALIAS},mode=control")
    override = _child(root, f"{QEMU}override")
    device = etree.SubElement(override, f"{QEMU}device", alias=ALIAS)
    frontend = _child(device, f"{QEMU}frontend")
    _child(frontend, f"{QEMU}property", name="chardev", type="string", value="nowhere")


def _add_arguments(root: etree._Element, *arguments: str) -> None:
    for value in arguments:
        etree.SubElement(_child(root, f"{QEMU}commandline"), f"{QEMU}arg", value=value)


def _disk(root: etree._Element) -> etree._Element:
    disks = [
        element
        for element in root.iterfind("devices/disk")
        if element.find("readonly") is None and element.get("device") != "cdrom"
    ]
    if len(disks) != 1 or disks[0].find("source[@file]") is None:
        raise BadOnThisNode("lockstep needs exactly one writable disk, in a file")
    return disks[0]


def _child(parent: etree._Element, tag: str, **defaults: str) -> etree._Element:
    """Return a child; if there is none, it is made with these attributes."""
    child = parent.find(tag)
    if child is None:
        prefixes = {"qemu": NAMESPACE} if tag.startswith(QEMU) else None
        return etree.SubElement(parent, tag, defaults, prefixes)
    return child


def _parsed(xml: str) -> etree._Element:
    return document.parse(xml, "the guest's definition")._root
