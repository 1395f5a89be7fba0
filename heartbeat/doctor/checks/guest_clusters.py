"""Clusters inside guests: their placement, their fencing, their shared disks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations

from vmha.agents.cib import INFINITY, guest_clusters, is_false, is_true
from vmha.agents.cib.constraints import colocations
from vmha.heartbeat.cluster import fence_keys
from vmha.heartbeat.doctor.check import (
    CIB,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence, Reading

UNCACHED = ("none", "directsync")


@check(
    "guest-cluster-spread",
    "Guests of a guest cluster may share a host",
    Severity.ERROR,
    "If two guests of a guest cluster run on one host, they fail together.",
    "Add the rule {spread: [GUEST, GUEST]} with all its guests: vmha edit.",
    (CIB,),
)
def guest_cluster_spread(evidence: Evidence) -> Iterator[Finding]:
    """Look for an anti-affinity between each two guests of a group."""
    cib = evidence.cib.configuration
    groups = guest_clusters.groups(cib)
    if not groups:
        return
    scores: dict[frozenset[str], int] = {}
    for rule in colocations(cib):
        for first in cib.reached([rule.resource]):
            for second in cib.reached([rule.with_resource]):
                pair = frozenset((first, second))
                scores[pair] = min(scores.get(pair, 0), rule.score)
    for name, guests in groups.items():
        subject = f"guest cluster {name}"
        for first, second in combinations(guests, 2):
            score = scores.get(frozenset((first, second)), 0)
            text = f"rule keeps {first} and {second} apart"
            if score == 0:
                yield Finding(subject, f"no {text}")
            elif score > -INFINITY:
                yield Finding(subject, f"only a soft {text}", Severity.WARNING)


@check(
    "guest-cluster-fencing",
    "A guest cluster cannot fence safely",
    Severity.ERROR,
    "A cluster inside guests takes over a service only after it has fenced the failed "
    "guest. That needs managed guests, and its key on the hosts, for fencing only.",
    "Give it two managed guests and a key that is used for nothing else: vmha edit. To "
    "install a missing key on a host, run vmha node-fence keys there.",
    (CIB,),
)
def guest_cluster_fencing(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at the groups, and at each host's authorized_keys."""
    cib = evidence.cib.configuration
    groups = guest_clusters.groups(cib)
    valid = fence_keys.configured(cib)
    for name, guests in groups.items():
        subject = f"guest cluster {name}"
        if len(guests) == 1:
            yield Finding(subject, f"{guests[0]} is its only guest", Severity.WARNING)
        for guest in guests:
            meta = cib.meta(guest)
            keys = guest_clusters.keys(cib, guest)
            if not keys:  # it may fence by other means, as Windows does
                yield Finding(subject, f"no key may fence {guest}", Severity.INFO)
            elif any(valid.get(key) != name for key in keys):
                yield Finding(subject, f"a key of {guest} is invalid, or of two groups")
            elif is_false(meta.get("is-managed")) or is_true(meta.get("maintenance")):
                yield Finding(subject, f"{guest} is unmanaged, and cannot be fenced")
    for node, part in evidence.parts("fence_keys"):
        for name in part.raw:
            yield Finding(f"guest cluster {name}", f"{node}: {part.text(name)}")
    if valid and (evidence.was_asked or evidence.facts):
        for node, why in evidence.silent("fence_keys"):
            yield Unknown(f"node {node}", why)


@check(
    "guest-cluster-disks",
    "A disk of a guest cluster is not shared safely",
    Severity.ERROR,
    "Guests on different hosts see each other's writes only if the disk is raw, on "
    "shared storage, and not cached by a host. A guest outside of the guest cluster "
    "cannot be fenced before another one takes the disk over.",
    "Give the disk <shareable/> and <driver name='qemu' type='raw' cache='none'/>, "
    "with the same source in each guest of the guest cluster and in no other guest.",
    (CIB,),
)
def guest_cluster_disks(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare the writable disks of each group's guests with those of all guests."""
    groups = guest_clusters.groups(evidence.cib.configuration)
    if not groups or not (evidence.was_asked or evidence.facts):
        return
    users: dict[str, list[tuple[str, Reading]]] = {}
    read = set()
    for guest, _, facts in evidence.hosted():
        if "drives" in facts.raw:
            read.add(guest)
        for drive in facts.objects("drives"):
            users.setdefault(drive.text("source"), []).append((guest, drive))
    for name, guests in groups.items():
        subject = f"guest cluster {name}"
        for guest in sorted({*guests} - read):
            yield Unknown(subject, f"no node has reported the disks of {guest}")
        for source, drives in users.items():
            for text, severity in _faults([g for g in guests if g in read], drives):
                yield Finding(subject, f"{source} {text}", severity)


def _faults(
    group: Sequence[str], drives: Sequence[tuple[str, Reading]]
) -> Iterator[tuple[str, Severity | None]]:
    """Yield what is wrong with one disk, which these guests have."""
    users = {guest for guest, _ in drives}
    is_shared = len(users) > 1 or any(d.flag("is_shareable") for _, d in drives)
    if not is_shared or not users & {*group}:
        return
    for guest in sorted({*group} - users):
        yield f"is missing in {guest}", Severity.WARNING
    for guest, drive in drives:
        if guest not in group:
            yield f"is also a disk of {guest}, which is not in the group", None
            continue
        if not drive.flag("is_shareable"):
            yield f"is not shareable in {guest}", None
        if drive.text("format") != "raw":
            yield f"has the format {drive.text('format')} in {guest}", None
        if drive.text("cache") not in UNCACHED:
            yield f"is cached by the host of {guest}", None
        if drive.flag("is_local"):
            yield "is on a file system that is not known to be shared", None
