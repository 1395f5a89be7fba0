"""The note of the addresses that ``vmha address`` has replaced in a guest. Pure.

A guest's agent names such an address first for as long as the guest has it, and does
not say that it expires. The note is in the <metadata> of the running guest only: it
migrates with the guest, and outlasts its stop only in a copy of that definition. It
changes the order of the addresses and hides none, so an outdated one does no harm.
"""

from __future__ import annotations

from collections.abc import Iterable

from lxml import etree

from vmha.agents.domainxml.document import Document

NAMESPACE = "urn:vmha:addresses"
PREFIX = "addresses"
NOTE = f"{{{NAMESPACE}}}replaced"


def note(addresses: Iterable[str]) -> str:
    """Return the element; libvirt adds its namespace."""
    element = etree.Element("replaced")
    element.text = " ".join(sorted(addresses))
    return etree.tostring(element, encoding="unicode")


def of(definition: Document) -> list[str]:
    """Return the addresses in the note of a running guest."""
    return definition.text_at(f"metadata/{NOTE}").split()
