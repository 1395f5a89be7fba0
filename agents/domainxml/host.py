"""Reads libvirt's description of the host: ``<capabilities>``.

Called by ``hypervisor.capabilities`` and the doctor. Source of the format: libvirt's
page "Driver capabilities XML format".
"""

from __future__ import annotations

from lxml import etree


def announces_live_migration(text: str) -> bool:
    """Return whether capabilities contain ``host/migration_features/live``."""
    root = _parsed(text)
    return root is not None and root.find("host/migration_features/live") is not None


def architecture(text: str) -> str:
    """Return the host's architecture, "" if capabilities do not have it."""
    root = _parsed(text)
    return "" if root is None else str(root.findtext("host/cpu/arch") or "")


def processor(text: str) -> str:
    """Return libvirt's model name for the host's processor, "" if there is none."""
    root = _parsed(text)
    return "" if root is None else str(root.findtext("host/cpu/model") or "")


def machines(text: str) -> list[str]:
    """Return the machine types of the host's own architecture, sorted."""
    root = _parsed(text)
    if root is None:
        return []
    arch = root.findtext("host/cpu/arch")
    found = [a for a in root.iterfind("guest/arch") if a.get("name") == arch]
    return sorted({str(m.text) for a in found for m in a.iter("machine") if m.text})


def security(text: str) -> dict[str, str]:
    """Return the security models, each with the label of QEMU: dac has +UID:+GID."""
    root = _parsed(text)
    models = () if root is None else root.iterfind("host/secmodel")
    return {m.findtext("model", ""): m.findtext("baselabel", "") for m in models}


def pages(text: str) -> dict[int, dict[int, int]]:
    """Return each NUMA cell with its number of pages by their size in KiB."""
    root = _parsed(text)
    cells = () if root is None else root.iterfind("host/topology/cells/cell")
    return {
        int(cell.get("id", "0")): {
            int(one.get("size", "0")): int(one.text or "0")
            for one in cell.iterfind("pages")
        }
        for cell in cells
    }


def most_vcpus(text: str) -> int:
    """Return the limit in ``<domainCapabilities>``, 0 if they name none."""
    root = _parsed(text)
    said = "" if root is None else str(root.xpath("string(vcpu/@max)"))
    return int(said) if said.isdecimal() else 0


def has(text: str, path: str) -> bool:
    """Return whether capabilities have an element at an ElementPath."""
    root = _parsed(text)
    return root is not None and root.find(path) is not None


def _parsed(text: str) -> etree._Element | None:
    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        return etree.fromstring(text.encode(), parser)
    except etree.XMLSyntaxError:
        return None
