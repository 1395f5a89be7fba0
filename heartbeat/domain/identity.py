"""Gives a guest's definition a new identity: a copy must never pass for the original.

Pure. Called for clones and for drills. With the old UUID a copy would look like the
guest itself to the agents, and with the old addresses to the network. What belongs to
the original or to the host is taken out: disks that several guests share, devices of
the host, folders, sockets, ports. Source of the format: libvirt's domain XML.
"""

from __future__ import annotations

import hashlib
import os
import uuid as uuids
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml import document, firmware
from vmha.heartbeat.domain.definition import MEDIA

MAC = "52:54:00"  # QEMU's
CHARACTERS = ("serial", "parallel", "console", "channel")
# These need no place on the host, or libvirt makes it anew for each guest.
_OWN_PLACE = ("pty", "null", "vc", "spicevmc", "spiceport", "qemu-vdagent", "dbus")

_FOREIGN = {
    "devices/hostdev": "a device of the host",
    "devices/interface[@type='hostdev' or @type='vdpa' or @type='vhostuser']": (
        "a network card that is a device of the host"
    ),
    "devices/interface[source/@mode='passthrough']": (
        "a network card that is a device of the host"
    ),
    "devices/input[@type='passthrough' or @type='evdev']": "the host's input device",
    "devices/smartcard[@mode='host']": "a smart card reader of the host",
    "devices/redirdev[@type='tcp']": "a redirected USB device",
    "devices/tpm[backend[@type='passthrough' or @type='external']]": "the host's TPM",
    "devices/filesystem": "a folder of the host",
    "devices/shmem": "memory that it shares with other guests",
    "devices/memory[@model='nvdimm' or @model='virtio-pmem']": "a persistent memory",
    "devices/rng[backend/@model='egd']": "a source of random numbers on a socket",
    "devices/lease": "a lease of the lock manager",
    "*[local-name()='commandline']": "arguments for QEMU itself",
}
"""What a copy does not get, as XPath, with its name for people."""
# The children of a <disk> that describe where its data is.
OF_THE_IMAGE = ("source", "backingStore", "mirror", "auth", "encryption")


class Identity(NamedTuple):
    """Who the copy is.

    ``images`` are the paths of its own images (qcow2), by the disks' names in it.
    ``nvram`` is the file of its UEFI variables; "": libvirt makes a new one.
    """

    name: str
    uuid: str
    images: Mapping[str, str]
    nvram: str = ""

    def mac(self, number: int) -> str:
        """Return the address of a network card; the same each time."""
        digest = hashlib.sha256(f"{self.uuid}/{number}".encode()).hexdigest()
        return ":".join([MAC, digest[:2], digest[2:4], digest[4:6]])


class Renewed(NamedTuple):
    """The definition of a copy, and what the original has and the copy lacks."""

    xml: str
    lacks: tuple[str, ...]


def new(name: str, images: Mapping[str, str], nvram: str = "") -> Identity:
    """Return an identity that nobody has had."""
    return Identity(name, str(uuids.uuid4()), images, nvram)


def renewed(definition: str, identity: Identity) -> Renewed:
    """Return the definition with a new identity; raises BadOnThisNode if it is none."""
    root = parsed(definition)
    lacks = [*_without_foreign(root), *_disks(root, identity.images)]
    _names(root, identity)
    _firmware(root, identity.nvram)
    _network_cards(root, identity)
    for kind in CHARACTERS:
        for one in root.iterfind(f"devices/{kind}"):
            _characters(one, identity.name, str(root.findtext("name")))
    _displays(root)
    _set_text(root, "name", identity.name)
    return Renewed(written(root), tuple(dict.fromkeys(lacks)))


def parsed(definition: str) -> etree._Element:
    """Return the element of a definition; raises BadOnThisNode."""
    text = document.parse(definition, "the definition in the backup").xml()
    return etree.fromstring(text.encode())


def written(root: etree._Element) -> str:
    """Return a definition as text, indented."""
    etree.indent(root)
    return f"{etree.tostring(root, encoding='unicode')}\n"


def _without_foreign(root: etree._Element) -> Iterator[str]:
    """Take out what is the host's or shared; yield what it was."""
    for path, what in _FOREIGN.items():
        for one in at(root, path):
            remove(one)
            yield what


def _names(root: etree._Element, identity: Identity) -> None:
    """Renew the numbers by which the host or the guest's software knows a machine."""
    for processor in at(root, "cpu[@check='full']"):
        processor.set("check", "partial")  # "full" is for a guest that arrives running
    strip(root, "id")
    _set_text(root, "uuid", identity.uuid)
    generation = root.find("genid")
    if generation is not None:  # tells Windows that it is a copy
        generation.text = str(uuids.uuid5(uuids.UUID(identity.uuid), "genid"))
    # libvirt refuses another UUID there than the guest's.
    for entry in at(root, "sysinfo/system/entry[@name='uuid']"):
        entry.text = identity.uuid
    for title in root.findall("title"):
        root.remove(title)
    # A label that is written down would let the copy read the original's files.
    for label in at(root, "seclabel[@type='static' and not(@model='dac')]"):
        root.remove(label)
    for label in at(root, "seclabel[@type='dynamic']/*[not(self::baselabel)]"):
        remove(label)
    for socket in root.iterfind("devices/vsock"):
        for number in socket.findall("cid"):
            number.attrib.clear()
            number.set("auto", "yes")


def _disks(root: etree._Element, images: Mapping[str, str]) -> Iterator[str]:
    """Give each disk its own image; yield those that the copy does not have."""
    for disk in root.findall("devices/disk"):
        target = disk.find("target")
        name = str(target.get("dev")) if target is not None else ""
        if name in images:
            _own_image(disk, images[name])
        elif disk.get("device") in MEDIA:
            for source in disk.findall("source"):
                disk.remove(source)
                yield f"the medium in {name}"
        elif disk.find("readonly") is None:
            remove(disk)
            yield f"disk {name}"


def _own_image(disk: etree._Element, path: str) -> None:
    """Put an image into a disk; what described the former one goes.

    The image in a copy has what the guest sees, so it is neither encrypted nor remote.
    """
    for tag in OF_THE_IMAGE:
        for one in disk.findall(tag):
            disk.remove(one)
    disk.set("type", "file")
    driver = disk.find("driver")
    if driver is None:
        driver = etree.SubElement(disk, "driver", name="qemu")
    driver.set("type", "qcow2")
    etree.SubElement(disk, "source", file=path)


def _firmware(root: etree._Element, nvram: str) -> None:
    """Give the guest its own UEFI variables, and TPM state where its UUID says."""
    for one in root.iterfind("os/nvram"):
        for child in list(one):
            one.remove(child)
        strip(one, "type")
        one.text = nvram or None
    for source in root.findall("devices/tpm/backend/source"):
        remove(source)
    firmware.set_tpm_volume(root, "")


def _network_cards(root: etree._Element, identity: Identity) -> None:
    for number, card in enumerate(root.iterfind("devices/interface")):
        address = card.find("mac")
        if address is None:
            address = etree.SubElement(card, "mac")
        address.attrib.clear()
        address.set("address", identity.mac(number))
        for target in card.findall("target"):  # the name of its device on the host
            card.remove(target)
        for source in card.findall("source"):
            strip(source, "portid")
        for port in card.iterfind("virtualport/parameters"):
            strip(port, "interfaceid")


def _characters(device: etree._Element, name: str, original: str) -> None:
    """Give a serial port, console or channel its own end on the host."""
    for log in device.findall("log"):
        device.remove(log)
    source = device.find("source")
    path = str(source.get("path") or "") if source is not None else ""
    if device.get("type") == "file" and source is not None:
        source.set("path", renamed(path, name, original))
        return
    if device.get("type") not in _OWN_PLACE:
        device.set("type", "unix" if device.tag == "channel" else "pty")
    strip(device, "tty")
    for tag in ("source", "protocol"):
        for one in device.findall(tag):
            device.remove(one)


def renamed(path: str, name: str, original: str) -> str:
    """Return the path of a copy's own file beside the original's."""
    folder, file = os.path.split(path)
    own = file.replace(original, name, 1) if original in file else f"{name}-{file}"
    return os.path.join(folder, own)


def _displays(root: etree._Element) -> None:
    """Have libvirt choose free ports for VNC and SPICE; a password stays."""
    for display in root.iterfind("devices/graphics"):
        strip(display, "port", "tlsPort", "websocket", "socket")
        if display.get("type") in ("vnc", "spice", "rdp"):
            display.set("autoport", "yes")
        for listen in display.findall("listen[@type='socket']"):
            display.remove(listen)


def link_down(definition: str) -> str:
    """Return the definition with the cables of all network cards unplugged.

    The guest has the addresses of the original in it.
    """
    root = parsed(definition)
    for card in root.iterfind("devices/interface"):
        link = card.find("link")
        if link is None:
            link = etree.SubElement(card, "link")
        link.set("state", "down")
    return written(root)


def link_up(definition: str) -> str:
    """Return the definition without ``link_down``: a template may be a clone.

    If only some cables are unplugged, that is on purpose, and they stay so.
    """
    root = parsed(definition)
    if at(root, "devices/interface[not(link/@state = 'down')]"):
        return definition
    for link in at(root, "devices/interface/link"):
        remove(link)
    return written(root)


def at(root: etree._Element, path: str) -> list[etree._Element]:
    """Return the elements at an XPath."""
    found = root.xpath(path)
    elements = found if isinstance(found, list) else []
    return [one for one in elements if isinstance(one, etree._Element)]


def strip(element: etree._Element, *names: str) -> None:
    """Remove attributes, if they are there."""
    for name in names:
        if name in element.attrib:
            del element.attrib[name]


def remove(element: etree._Element) -> None:
    """Take an element out of its parent."""
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)


def _set_text(root: etree._Element, tag: str, text: str) -> None:
    found = root.find(tag)
    if found is None:
        found = etree.SubElement(root, tag)
    for child in list(found):
        found.remove(child)
    found.text = text
