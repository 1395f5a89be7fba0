"""Where the kernel counts for an active guest, by libvirt's ``<domstatus>`` record.

Called for the load of guests. The format is private to libvirt, as ``status`` explains.
"""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml import allocation, identity
from vmha.agents.domainxml.document import Document

# virDomainPausedReason; the source of a migration has the first for its last moment.
_ARRIVING = ("migration", "starting up")


class Port(NamedTuple):
    """The host's device of an interface, "" if it has none.

    A tap or veth device sends what the guest receives; a macvtap is not reversed.
    """

    device: str
    is_reversed: bool


class ActiveGuest(NamedTuple):
    """``disks`` are paths, and "" for a disk that QEMU reaches over the network."""

    uuid: str
    pid: int
    is_arriving: bool
    cpus: int
    memory_kib: int
    disks: list[str]
    ports: list[Port]


def parse(text: bytes) -> ActiveGuest | None:
    """Return the guest of a record; None if the text is not one."""
    parser = etree.XMLParser(
        resolve_entities=False, no_network=True, load_dtd=False, remove_blank_text=True
    )
    try:
        root = etree.fromstring(text, parser)
    except etree.XMLSyntaxError:
        return None
    domain = root.find("domain")
    uuid = identity.canonical_uuid(root.findtext("domain/uuid") or "")
    pid = root.get("pid", "")
    if domain is None or not uuid or not pid.isdecimal():
        return None
    definition = Document(domain, "", uuid)
    if domain.get("type") == "lxc":
        memory_kib = allocation.memory_kib(definition)
    else:  # <memory> is only the maximum of a guest with a balloon
        memory_kib = allocation.current_kib(definition)
    sources = domain.iterfind("devices/disk/source")
    return ActiveGuest(
        uuid=uuid,
        pid=int(pid),
        is_arriving=root.get("state") == "paused" and root.get("reason") in _ARRIVING,
        cpus=allocation.cpu(definition),
        memory_kib=memory_kib,
        disks=[path for path in map(_path, sources) if path is not None],
        ports=[_port(card) for card in domain.iterfind("devices/interface")],
    )


def _path(source: etree._Element) -> str | None:
    disk = source.getparent()
    if disk is None or disk.get("device") in ("cdrom", "floppy"):
        return None
    if disk.get("type") == "volume":  # only its pool knows the path
        return "" if source.get("mode") == "direct" else None
    return source.get("file") or source.get("dev") or ""


def _port(card: etree._Element) -> Port:
    target = card.find("target")
    actual = card.find("actual")
    kind = (card if actual is None else actual).get("type")
    if target is None or kind == "vhostuser":
        return Port("", False)
    return Port(target.get("dev", ""), kind != "direct")
