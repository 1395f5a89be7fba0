"""Builds a definition for this site from the one that came with a replica. Pure.

Called by everything that boots or judges a replica. The guest keeps its name, UUID and
addresses. A guest definition has the power of root, and the key of the line must
not give that. So no element of the sender is passed on: a new tree gets what the
``vocabulary`` lists, and then the paths that are chosen here. It has no namespaces,
because libvirt ignores the prefix of an attribute.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator, Mapping

from lxml import etree

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.domain import identity, removed_disks
from vmha.heartbeat.domain.definition import MEDIA, Definition, Disk
from vmha.heartbeat.domain.identity import Renewed, at, remove
from vmha.heartbeat.site import host_ends, vocabulary
from vmha.heartbeat.site.vocabulary import TEXT, WORD

Images = Mapping[str, tuple[str, str]]
"""The local path and format of each disk, by its name in the guest."""

LOGS = "/var/log/libvirt/qemu"
_DISPENSABLE = re.compile(r"sysinfo|devices/(?!disk$)\w+")
"""These are left out whole for a value that is not allowed. The rest is refused."""


class _NotAllowed(Exception):
    """A listed attribute has a value outside its pattern; the text shows both."""


def localized(
    xml: str, images: Images, nvram: str, networks: Mapping[str, str] | None = None
) -> Renewed:
    """Return the definition for this site, and what the guest lacks here.

    ``networks`` has this site's name for each of the sender's. Raises AgentError.
    """
    sent = _checked(xml)
    etree.strip_elements(sent, removed_disks.LIST)  # these stay at the other site
    firmware.set_tpm_volume(sent, "")  # its state comes as a file
    logs = f"{LOGS}/{name_for(_text(at(sent, 'name')[0]))}-"
    lacks = [*_without_disks(sent, images)]
    lacks += host_ends.detach(sent, networks or {}, logs)
    try:
        root = _built(sent, "", lacks)
    except _NotAllowed as error:
        raise Refused(f"the replica's definition may not have {error}") from None
    lacks += _add_images(root, images)
    lacks += _add_firmware(root, nvram)
    _add_ends(root, logs)
    return Renewed(identity.written(root), tuple(dict.fromkeys(lacks)))


def at_home(own: str, local: str, replicated: Mapping[str, str]) -> str:
    """Return the guest's own definition with the disks and cards that it has by now.

    ``local`` is the result of ``localized``, ``replicated`` has the path of each disk
    of ``own`` that travels. Without a difference the text is returned as it is.
    """
    root, other = identity.parsed(own), identity.parsed(local)
    has = {disk.target: disk.element for disk in Definition(root).disks}
    needs = {d.target: d.element for d in Definition(other).disks if d.has_source}
    same = {name for name in needs if _path(needs[name]) == replicated.get(name)}
    gone = [has[name] for name in replicated if name not in same]
    if clash := sorted({*needs} & {*has} - {*replicated}):
        raise Refused(f"its new disk {clash[0]} has the name of another one here")
    new = [disk for name, disk in needs.items() if name not in same]
    addresses = [card.mac for card in Definition(root).interfaces]
    if all(addresses):  # otherwise libvirt has chosen some, and none can be recognized
        cards = Definition(other).interfaces
        new += [card.element for card in cards if card.mac not in addresses]
    for device in gone:
        remove(device)
    for device in map(copy.deepcopy, new):
        if _target(device) not in replicated:  # a device here may have its slot
            etree.strip_elements(device, "address", "alias")
        # It keeps the boot order of its home; libvirt refuses a mixture of two.
        etree.strip_elements(device, "boot")
        if _target(device) in replicated:
            device.extend(has[_target(device)].findall("boot"))
        at(root, "devices")[0].append(device)
    ranks = [boot for device in gone for boot in device.findall("boot")]
    if ranks:
        _keep_bootable(root, other, ranks[0])
    return identity.written(root) if gone or new else own


def _keep_bootable(
    root: etree._Element, other: etree._Element, rank: etree._Element
) -> None:
    """Pass a removed disk's <boot> on to the disk that booted at the other site."""

    def order(disk: Disk) -> float:
        number = str(disk.element.xpath("string(boot/@order)"))
        return float(number if number.isdecimal() else "inf")

    disks = [disk for disk in Definition(other).disks if not disk.is_medium]
    booted = min(disks, key=order, default=None)
    heir = Definition(root).disk(booted.target) if booted else None
    if heir and not heir.has("boot"):
        heir.element.append(rank)


def _checked(xml: str) -> etree._Element:
    if "<!DOCTYPE" in xml:
        raise Refused("the replica's definition has a DOCTYPE")
    try:
        root = identity.parsed(xml)
    except etree.XMLSyntaxError:  # a DOCTYPE in another encoding
        raise Refused("the replica's definition has entities") from None
    etree.strip_tags(root, etree.Comment, etree.ProcessingInstruction)
    if root.get("type") not in ("kvm", "qemu"):
        raise Refused("only guests of QEMU can run from a replica")
    names = [_text(element) for element in at(root, "name")]
    uuids = [canonical_uuid(_text(element)) for element in at(root, "uuid")]
    if len(names) != 1 or len(uuids) != 1 or not (names[0].strip() and uuids[0]):
        raise Refused("the replica's definition has no valid name or UUID")
    if at(root, "devices/tpm/backend/encryption"):
        raise Refused("its TPM state is encrypted with a secret of the other site")
    for path in map(_text, at(root, "os/loader | os/kernel | os/initrd")):
        _require_boot_file(path.strip())
    for variables in at(root, "os/nvram"):
        _require_boot_file(variables.get("template", ""))
    return root


def _require_boot_file(path: str) -> None:
    if path and not re.fullmatch(vocabulary.BOOT_FILE, path):
        raise Refused(
            f"it boots from the host's file {path!r}: a replica may use only "
            f"packaged firmware and files in {vocabulary.KERNELS}"
        )


def _without_disks(root: etree._Element, images: Images) -> Iterator[str]:
    disks = _disks(root)
    if unused := sorted({*images} - {*map(_target, disks)}):
        raise Refused(f"the replica's definition lacks its disk {unused[0]}")
    for disk in disks:
        if (name := _target(disk)) in images:
            continue
        if not re.fullmatch(WORD, name):
            name = repr(name[:40])
        if disk.get("device") not in MEDIA:
            remove(disk)
            yield f"disk {name}"
        elif at(disk, "source[@file or @dev or @name or @volume or @dir]"):
            yield f"the medium in {name}"


def _built(sent: etree._Element, path: str, lacks: list[str]) -> etree._Element:
    """Return a new element with the listed parts; ``lacks`` gets the others."""
    element = etree.Element(str(sent.tag))
    listed = vocabulary.elements()[path].split()
    for name in listed:
        value = _value(sent, path, name)
        if name == TEXT:
            element.text = value
        elif value is not None:
            element.set(name, value)
    for name in map(str, sent.keys()):
        if name not in listed:
            lacks.append(f"the attribute {_shown(name)} of {_tags(path)}")
    for child in sent:
        below = f"{path}/{child.tag}".removeprefix("/")
        if below not in vocabulary.elements():
            inside = "" if path in ("", "devices") else f" in {_tags(path)}"
            lacks.append(f"<{_shown(str(child.tag))}>{inside}")
            continue
        of_child: list[str] = []
        try:
            element.append(_built(child, below, of_child))
        except _NotAllowed as error:
            if not _DISPENSABLE.fullmatch(below):
                raise
            of_child = [f"the whole <{child.tag}> that has {error}"]
        lacks += of_child
    return element


def _value(sent: etree._Element, path: str, name: str) -> str | None:
    """Return an attribute or the text, None if it is absent; raises _NotAllowed."""
    key = f"{path}@{name}"
    if name != TEXT:
        value = sent.get(name, "" if key in vocabulary.kinds() else None)
    elif not (value := _text(sent)).strip():
        return None
    if value is None:
        return None
    for form in (value, value.strip()):
        if re.fullmatch(vocabulary.values().get(key, WORD), form):
            return form
    if name == TEXT:
        raise _NotAllowed(f"{value[:60]!r} in <{sent.tag}>")
    raise _NotAllowed(f"<{sent.tag} {name}={value[:60]!r}>")


def _add_images(root: etree._Element, images: Images) -> Iterator[str]:
    for disk in _disks(root):
        path, kind = images.get(_target(disk), ("", "raw"))
        is_device = re.match("/dev/(?!shm/)", path)
        disk.set("type", "block" if is_device else "file")
        for driver in disk.findall("driver") or [etree.SubElement(disk, "driver")]:
            driver.attrib.update({"name": "qemu", "type": kind})
        if not path:
            continue
        if (device := disk.get("device", "disk")) != "disk":
            yield f"the device type {device} of disk {_target(disk)}"
        disk.set("device", "disk")
        etree.SubElement(disk, "source", {"dev" if is_device else "file": path})


def _add_firmware(root: etree._Element, nvram: str) -> Iterator[str]:
    for loader in at(root, "os/loader[text() or @readonly]"):
        if loader.get("readonly") == "no":
            yield "write access to its firmware"
        loader.set("readonly", "yes")
    if not nvram:
        return
    uefi = "@firmware='efi' or loader/@type='pflash'"
    for system in at(root, f"os[({uefi}) and not(nvram or loader/@stateless='yes')]"):
        etree.SubElement(system, "nvram")
    for variables in at(root, "os/nvram"):
        variables.text = nvram


def _add_ends(root: etree._Element, logs: str) -> None:
    for tag in vocabulary.PORTS:
        for number, port in enumerate(root.iterfind(f"devices/{tag}")):
            if port.get("type") == "file":
                path = f"{logs}{tag}{number}.log"
                etree.SubElement(port, "source", path=path, append="on")
    for display in at(root, "devices/graphics[not(listen)]"):
        display.set("autoport", "yes")
    for backend in root.iterfind("devices/tpm/backend"):
        backend.set("persistent_state", "yes")


def _text(element: etree._Element) -> str:
    return str(element.xpath("string()"))


def _shown(name: str) -> str:
    """Return the name of an element or attribute without its namespace."""
    return name.rpartition("}")[2][:40]


def _tags(path: str) -> str:
    tags = path.removeprefix("devices/") or "domain"
    return "".join(f"<{tag}>" for tag in tags.split("/"))


def _target(disk: etree._Element) -> str:
    return str(disk.xpath("string(target/@dev)"))


def _path(disk: etree._Element) -> str:
    return str(disk.xpath("string(source/@file | source/@dev)"))


def _disks(root: etree._Element) -> list[etree._Element]:
    return [disk.element for disk in Definition(root).disks]
