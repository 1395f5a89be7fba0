"""What fails later: full storage, expired certificates, absent host devices.

The ledger's timer announces the same ``concerns`` through the alerts.
"""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.doctor import concerns
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.records.outlook import CERTIFICATES, DEVICES, STORAGE

NEEDS = (CIB, FACTS + "outlook")


@check(
    "storage-filling",
    "Storage that is nearly full, or will be within a week",
    Severity.WARNING,
    "Disk images and thin volumes grow as their guests write. On full storage the "
    "guests pause or get disk errors, and backups fail. A failover does not help.",
    concerns.REMEDIES[STORAGE],
    NEEDS,
)
def storage_filling(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at the level and the trend of each file system and thin pool."""
    return _results(evidence, STORAGE)


@check(
    "certificate-expiry",
    "Certificate that expires within 30 days",
    Severity.WARNING,
    "With an expired certificate a Redfish controller cannot fence, guests are "
    "restarted instead of migrated, or the witness refuses the next connection.",
    concerns.REMEDIES[CERTIFICATES],
    NEEDS,
)
def certificate_expiry(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at the certificates that the configuration uses."""
    return _results(evidence, CERTIFICATES)


@check(
    "guest-passthrough",
    "Host device of a guest missing on a node",
    Severity.WARNING,
    "A guest cannot start on a node that lacks a device which is passed through. If "
    "another device has that PCI address, libvirt takes it from the node instead.",
    concerns.REMEDIES[DEVICES],
    NEEDS,
)
def guest_passthrough(evidence: Evidence) -> Iterator[CheckResult]:
    """Look for absent devices, and for different ones at one address."""
    yield from _results(evidence, DEVICES)
    models: dict[tuple[str, str], dict[str, list[str]]] = {}
    for node, outlook in evidence.outlooks():
        for device in outlook.devices:
            if device.model:
                own = models.setdefault((device.guest, device.name), {})
                own.setdefault(device.model, []).append(node)
    for (guest, name), own in models.items():
        if len(own) > 1:
            each = (f"{model} on {', '.join(nodes)}" for model, nodes in own.items())
            yield Finding(f"guest {guest}", f"its {name} is {' but '.join(each)}")


def _results(evidence: Evidence, topic: str) -> Iterator[CheckResult]:
    """Yield a topic's findings; for what nodes share, only the most serious one."""
    findings = []
    for node, outlook in evidence.outlooks():
        for reason in outlook.unknown.get(topic, ()):
            yield Unknown(f"node {node}", reason)
        findings += [c for c in concerns.of(outlook, node) if c.topic == topic]
    reported = set()
    for concern in sorted(findings, key=lambda c: list(Severity).index(c.severity)):
        if concern.name not in reported:
            reported.add(concern.name)
            yield Finding(concern.subject, concern.text, concern.severity)
