"""What in a node's outlook needs a person, in sentences. Pure.

Called by the checks and by the ledger's timer, so that both say the same.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from vmha.heartbeat.doctor.check import Severity
from vmha.heartbeat.doctor.filling import DAY_S, URGENT
from vmha.heartbeat.records.outlook import (
    CERTIFICATES,
    DEVICES,
    STORAGE,
    THIN_DATA,
    THIN_METADATA,
    Certificate,
    HostDevice,
    Outlook,
    Space,
)
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

EXPIRY_S = 30 * DAY_S
FORESEEN_S = 90 * DAY_S
REMEDIES = {
    STORAGE: "Enlarge the storage, or delete what is not needed, such as old snapshots "
    "and backups.",
    CERTIFICATES: "Renew the certificate, or remove an unused one from the CA file. "
    "If the ca_file of a fence device has a copy, "
    "add the new one to that file on all nodes first.",
    DEVICES: "Install the same device at the same address, or keep the guest off that "
    "node: add the rule {avoid: [GUEST], nodes: [NODE]} with vmha edit. For a guest "
    "that is not in the cluster file: pcs constraint location GUEST avoids NODE.",
}
_KINDS = {THIN_DATA: "thin pool", THIN_METADATA: "metadata of thin pool"}


class Concern(NamedTuple):
    """One thing to act on. ``name`` is the same on all nodes only if it is shared."""

    topic: str
    name: str
    severity: Severity
    subject: str
    text: str


def of(outlook: Outlook, node: str) -> Iterator[Concern]:
    """Yield all of a node."""
    for space in outlook.spaces:
        if space.stage:
            yield _filling(space, node)
    for certificate in outlook.certificates:
        left_s = certificate.expires_s - outlook.at_s
        if left_s <= EXPIRY_S:
            yield _expiring(certificate, left_s, node)
    for device in outlook.devices:
        if not device.is_present:
            name = _name(device, node)
            text = f"it cannot start on {node}, which lacks its {device.name}"
            subject = f"guest {device.guest}"
            yield Concern(DEVICES, name, Severity.WARNING, subject, text)


def messages(
    outlooks: Mapping[str, Outlook], topic: str, before: Mapping[str, str]
) -> dict[str, str]:
    """Return these nodes' warnings by key. Each new key is one message.

    So a former key stays for what could not be looked at. That of a hint stays until
    the concern is over: getting better is no news.
    """
    current: list[Concern] = []
    observed = set()
    for node, outlook in outlooks.items():
        current += [concern for concern in of(outlook, node) if concern.topic == topic]
        for part in outlook.spaces + outlook.certificates + outlook.devices:
            observed.add(_name(part, node))
    lasting = {concern.name for concern in current}
    has_gaps = any(outlook.unknown.get(topic) for outlook in outlooks.values())
    texts = {}
    for key, text in before.items():
        severity, _, name = key.partition(" ")
        is_unknown = name not in observed and has_gaps
        if is_unknown or (name in lasting and severity == Severity.INFO.value):
            texts[key] = text
    for concern in current:
        subject = concern.subject[0].upper() + concern.subject[1:]
        text = f"{subject}: {concern.text}. {REMEDIES[topic]}"
        texts[f"{concern.severity.value} {concern.name}"] = text
    return texts


def _name(part: Space | Certificate | HostDevice, node: str) -> str:
    is_shared = not isinstance(part, HostDevice) and part.is_shared
    return part.key if is_shared else f"{part.key}@{node}"


def _filling(space: Space, node: str) -> Concern:
    name = _name(space, node)
    subject = f"{_KINDS.get(space.kind, 'storage')} {space.name}"
    if not space.is_shared:
        subject += f" on {node}"
    text = f"it is {space.level * 100:.0f} % full, with {size(space.free_bytes)} free"
    if space.full_in_s and space.full_in_s < FORESEEN_S:
        text += f"; at its recent growth it is full in {duration(space.full_in_s)}"
    severity = Severity.WARNING if space.stage == URGENT else Severity.INFO
    return Concern(STORAGE, name, severity, subject, text)


def _expiring(certificate: Certificate, left_s: float, node: str) -> Concern:
    name = _name(certificate, node)
    subject = f"certificate of {certificate.name}"
    if not certificate.is_shared:
        subject = f"certificate {certificate.name} on {node}"
    which = "one of its CA certificates" if certificate.is_by_issuer else "it"
    severity = Severity.WARNING
    when = f"expires in {duration(left_s)}"
    if left_s <= 0:
        severity = Severity.ERROR
        when = f"expired {duration(-left_s)} ago"
    text = f"{which} {when}, and {certificate.use} depends on it"
    return Concern(CERTIFICATES, name, severity, subject, text)
