"""Pools in Ceph. Only a cluster that has some needs the nodes' facts about them."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import storages
from vmha.heartbeat.doctor.check import (
    CIB,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence, Reading

PART = "ceph"


@check(
    "ceph-pool",
    "Host that cannot use a pool in Ceph",
    Severity.ERROR,
    "No guest on that storage can start on the host, or move there.",
    "The host needs ceph-common, QEMU's driver for RBD, ceph.conf, the keyring of the "
    "storage's user, and a route to Ceph: see docs/how-to/ceph.md.",
    (CIB,),
)
def ceph_pool(evidence: Evidence) -> Iterator[CheckResult]:
    """It is an error only where a guest of that storage may run."""
    cib = evidence.cib
    if not _names(evidence) or not (evidence.was_asked or evidence.facts):
        return
    for node, why in evidence.silent(PART):
        yield Unknown(f"node {node}", why)
    holdings = storages.holdings(cib.configuration)
    for (node, name), pool in _pools(evidence).items():
        guests = [guest for guest, own in holdings.items() if own.storage == name]
        if problem := pool.text("problem"):
            severity = Severity.INFO if guests else Severity.WARNING
            if any(node not in cib.banned(guest) for guest in guests):
                severity = Severity.ERROR
            yield Finding(f"node {node}", f"storage {name}: {problem}", severity)
        elif "images" not in pool.raw:
            why = pool.text("unknown") or "the node does not know it yet"
            yield Unknown(f"node {node}", f"storage {name}: {why}")


@check(
    "ceph-images",
    "Disk that is not in the guest's pool",
    Severity.ERROR,
    "Without its image the guest cannot start. If the storage has another pool or user "
    "than the guest's definition, vmha cannot restore or resize the guest.",
    "If the image is lost, run vmha backup restore GUEST. Otherwise give the storage "
    "its former settings with vmha edit.",
    (CIB,),
)
def ceph_images(evidence: Evidence) -> Iterator[Finding]:
    """Compare each definition with what the same node finds in the pool."""
    holdings = storages.holdings(evidence.cib.configuration)
    listed = {
        key: set(pool.texts("images"))
        for key, pool in _pools(evidence).items()
        if "images" in pool.raw
    }
    missing: dict[tuple[str, str], list[str]] = {}
    for guest, node, facts in evidence.hosted():
        if guest in holdings and (key := (node, holdings[guest].storage)) in listed:
            for path in sorted(set(facts.texts("ceph_images")) - listed[key]):
                missing.setdefault((guest, path), []).append(node)
    for (guest, path), nodes in missing.items():
        yield Finding(f"guest {guest}", f"{path} is not found on {', '.join(nodes)}")


def _names(evidence: Evidence) -> list[str]:
    configured = storages.configured(evidence.cib.configuration)
    return [name for name, own in configured.items() if own.kind == storages.RBD]


def _pools(evidence: Evidence) -> dict[tuple[str, str], Reading]:
    """Return the facts by node and storage."""
    names = _names(evidence)
    return {
        (node, name): part.part(name) or Reading({})
        for node, part in evidence.parts(PART)
        for name in names
    }
