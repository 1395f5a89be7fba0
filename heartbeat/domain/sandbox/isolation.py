"""The definition with which a copy boots for a restore drill, shut in. Pure.

Called by ``boot`` after ``identity`` has made it another guest. Its network cards end
at a bridge that leads nowhere; its disks are overlays above read-only devices; it takes
no processors and no memory that are reserved for others. Its QEMU runs as the user that
libvirt is configured with.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from lxml import etree

from vmha.heartbeat.domain.identity import at, parsed, remove, strip, written

Chains = Mapping[str, Sequence[tuple[str, str]]]

LOCAL = "127.0.0.1"
CONSOLE = "console{}.log"
"""The end of the name of the file with what a serial port says."""
# What a guest's software sees of a network card.
_SEEN = ("mac", "model", "address", "boot")
_RESERVED = ("cputune", "numatune", "memtune", "blkiotune", "memoryBacking")


def isolated(definition: str, bridge: str, logs: str, chains: Chains) -> str:
    """Return the definition of a guest that reaches nobody and leaves nothing.

    ``logs`` begins the paths of its consoles. ``chains`` has, by the path of each
    overlay, the block devices below it and their formats, the newest first.
    """
    root = parsed(definition)
    for card in root.iterfind("devices/interface"):
        for child in [child for child in card if child.tag not in _SEEN]:
            card.remove(child)
        card.attrib.clear()
        card.set("type", "bridge")
        etree.SubElement(card, "source", bridge=bridge)
    _consoles(root, logs)
    _backing_stores(root, chains)
    for display in root.iterfind("devices/graphics[@autoport]"):
        for listen in display.findall("listen"):
            display.remove(listen)
        display.set("listen", LOCAL)
    for driver in root.iterfind("devices/disk[source]/driver[@type='qcow2']"):
        strip(driver, "io")
        driver.set("cache", "unsafe")  # nobody needs its disks after a power failure
    for tag in _RESERVED:
        for one in root.findall(tag):
            root.remove(one)
    for processor in at(root, "cpu[@check]"):
        processor.set("check", "none")  # the node may lack a feature that others have
    for one in at(root, "vcpu | cpu/numa/cell"):
        strip(one, "cpuset", "memAccess")
    _default_user(root)
    return written(root)


def with_addresses(definition: str, original: str) -> str:
    """Give the cards the original's MAC addresses, by which guests configure them."""
    root = parsed(definition)
    cards = "devices/interface"
    for card, former in zip(root.iterfind(cards), parsed(original).iterfind(cards)):
        for own, address in zip(card.findall("mac"), former.findall("mac")):
            card.replace(own, address)
    return written(root)


def _backing_stores(root: etree._Element, chains: Chains) -> None:
    for disk in root.iterfind("devices/disk"):
        source = disk.find("source")
        devices = () if source is None else chains.get(str(source.get("file")), ())
        above = disk
        for device, kind in devices:
            above = etree.SubElement(above, "backingStore", type="block")
            etree.SubElement(above, "format", type=kind)
            etree.SubElement(above, "source", dev=device)
        if devices:  # the end: libvirt would follow the image to the copy's files
            etree.SubElement(above, "backingStore")


def _default_user(root: etree._Element) -> None:
    """Drop the original's own user; the read-only disks that both have stay its."""
    if at(root, "seclabel[@model='dac' and @type='static']"):
        for source in at(root, "devices/disk[readonly]//source"):
            for label in source.findall("seclabel[@model='dac']"):
                source.remove(label)
            etree.SubElement(source, "seclabel", model="dac", relabel="no")
    for label in root.findall("seclabel[@model='dac']"):
        root.remove(label)


def _consoles(root: etree._Element, logs: str) -> None:
    """Keep what the guest writes to its serial ports: it says how far a boot got."""
    for console in root.findall("devices/console"):
        target = console.find("target")
        if target is None or target.get("type") in (None, "serial"):
            remove(console)  # libvirt makes it again from the serial port
    for number, port in enumerate(root.iterfind("devices/serial")):
        for source in port.findall("source"):
            port.remove(source)
        port.set("type", "file")
        etree.SubElement(port, "source", path=f"{logs}{CONSOLE.format(number)}")
