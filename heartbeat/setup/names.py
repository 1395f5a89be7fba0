"""A new guest's name in the cluster, and whether the cluster has it under another.

Called by ``vmha add``. The name in libvirt is never changed.
"""

from __future__ import annotations

import re
import unicodedata
import zlib
from collections.abc import Iterable
from contextlib import suppress

from vmha.agents.domainxml import document, identity
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import BadOnThisNode
from vmha.agents.protocol.files import Unreadable, read_text
from vmha.heartbeat.clusterfile.schema import refused_guest_name
from vmha.heartbeat.render.model import GuestEntry

DEFINITION_S = 10.0


def resource_name(name: str) -> str:
    """Return a name for Pacemaker, which takes fewer than libvirt: 3cx is vm-3cx."""
    if not refused_guest_name(name):
        return name
    letters = unicodedata.normalize("NFKD", name.replace("ß", "ss"))
    plain = "".join(c for c in letters if not unicodedata.combining(c))
    stem = "-".join(re.findall(r"[A-Za-z0-9._]+", plain))
    if refused_guest_name(stem):
        return f"vm-{stem or format(zlib.crc32(name.encode()), '08x')}"
    return stem


def present_as(
    domain: document.Document, guests: Iterable[GuestEntry], deadline: Deadline
) -> str:
    """Return the guest with the same name or UUID in libvirt, "" for none.

    Two resources must never run one guest. A definition that this node lacks is left
    to the agent's own check. Raises Unreachable if a file system does not answer.
    """
    own = _identifiers(domain)
    driver = (identity.hypervisor(domain) or "qemu").partition(":")[0]
    for guest in guests:
        named = guest.domain or guest.name
        known = {named, identity.canonical_uuid(named)}
        if guest.config:
            with suppress(Unreadable, BadOnThisNode):
                text = read_text(guest.config, deadline.part(DEFINITION_S))
                known = _identifiers(document.parse(text, guest.config))
        if own & known and (guest.hypervisor or "qemu").startswith(driver):
            return guest.name
    return ""


def _identifiers(domain: document.Document) -> set[str]:
    return {identity.declared_name(domain), identity.declared_uuid(domain)} - {""}
