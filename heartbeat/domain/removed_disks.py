"""The disks that were removed from a guest, as noted in its definition. Pure.

``vmha resize`` moves a disk into <metadata>, which libvirt keeps and ignores. So the
disk can come back with all its settings, and these never leave the node. The XML is
stored as text: nothing that searches a definition for sources may find it.
"""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml.document import Document, parse
from vmha.agents.domainxml.identity import declared_uuid
from vmha.heartbeat.domain.definition import Definition

NAMESPACE = "urn:vmha:removed-disks"
LIST = f"{{{NAMESPACE}}}disks"
_NOTE = f"{{{NAMESPACE}}}disk"


class RemovedDisk(NamedTuple):
    """``source`` is where its data is, as ``vmha show`` names that.

    ``position`` is the number of drives that came before it in the definition.
    """

    source: str
    xml: str
    position: int | None = None

    def definition(self) -> Definition:
        """Return a definition with only this disk; raises AgentError."""
        text = f"<domain><devices>{self.xml}</devices></domain>"
        return Definition.of(parse(text, f"the note of {self.source}"))


def read(root: etree._Element) -> dict[str, RemovedDisk]:
    """Return the disks that the guest can get back, by their names.

    A copy of the definition, such as a clone's, has the notes but not the disks.
    """
    removed = {}
    for note in root.iterfind(f"metadata/{LIST}/{_NOTE}"):
        name = str(note.get("target", ""))
        if note.get("owner") == _owner(root) and Definition(root).disk(name) is None:
            source, number = (str(note.get(key, "")) for key in ("source", "position"))
            position = int(number) if number.isdecimal() else None
            removed[name] = RemovedDisk(source, note.text or "", position)
    return removed


def remember(root: etree._Element, name: str, disk: RemovedDisk) -> None:
    """Note a disk, in the place of an earlier one with this name."""
    forget(root, name)
    metadata = root.find("metadata")
    if metadata is None:
        metadata = etree.SubElement(root, "metadata")
    notes = metadata.find(LIST)
    if notes is None:  # libvirt keeps only one element of each namespace there
        notes = etree.SubElement(metadata, LIST, nsmap={"removed": NAMESPACE})
    facts = {"target": name, "source": disk.source, "owner": _owner(root)}
    if disk.position is not None:
        facts["position"] = str(disk.position)
    etree.SubElement(notes, _NOTE, facts).text = disk.xml


def forget(root: etree._Element, name: str) -> None:
    """Delete the note of a disk, and the elements that only it has needed."""
    for metadata in root.findall(f"metadata[{LIST}]"):
        for notes in metadata.findall(LIST):
            notes[:] = [note for note in notes if note.get("target") != name]
            if not len(notes):
                metadata.remove(notes)
        if not len(metadata):
            root.remove(metadata)


def _owner(root: etree._Element) -> str:
    document = Document(root, "", "the definition")
    return declared_uuid(document) or document.child("name")
