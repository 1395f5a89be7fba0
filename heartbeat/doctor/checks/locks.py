"""Locks on the guests' images: how long a failover waits for those of a dead node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from vmha.heartbeat.cluster import shares
from vmha.heartbeat.cluster.shares import Share
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.checks.operations import timeout_s
from vmha.heartbeat.doctor.evidence import Evidence, Reading
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.render import timeouts
from vmha.heartbeat.text.durations import duration

BEARABLE_S = 30
"""A lease up to this is only a hint: some appliances have it as their default."""


@check(
    "lock-wait",
    "Failover that waits for the locks of the dead node",
    Severity.WARNING,
    "QEMU locks a guest's images. After a node has died, its guests start elsewhere "
    "only when the storage server has freed these locks.",
    "The storage server sets this time: GlusterFS by network.ping-timeout, NFS by its "
    "lease. "
    f"On a Linux NFS server, write the lines [nfsd], lease-time={shares.SHORT_LEASE_S} "
    "and grace-time=90 (at least the old lease) into /etc/nfs.conf.d/vmha.conf, then "
    "run systemctl restart nfs-server. The lease applies to all its clients. Instead "
    "of NFS 3, mount with vers=4.2. For other servers see docs/how-to/nfs.md.",
    (CIB, FACTS + "guests"),
)
def lock_wait(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at each share that has images of guests; a short lease is no finding."""
    for share, (guests, nodes) in _used(evidence).items():
        subject = f"storage {share.directory}" if share.directory else "the storage"
        text = f"a failover of {listed(guests)} waits: {share.cause}"
        if share.locks == shares.UNTIL_BOOT:
            yield Finding(subject, text, Severity.ERROR)
        elif share.has_long_lease and (share.wait_s or 0) > BEARABLE_S:
            yield Finding(subject, text)
        elif share.has_long_lease or share.locks == shares.PING:
            yield Finding(subject, text, Severity.INFO)
        elif share.wait_s is None:
            reason = f"on {listed(nodes)}, for {listed(guests)}: {share.cause}"
            yield Unknown(subject, reason)


@check(
    "start-timeout",
    "Timeout of start shorter than the wait for locks",
    Severity.ERROR,
    "A start waits until the storage server has freed the locks of the dead node. If "
    "its timeout ends first, the start fails, and Pacemaker does not try that node "
    "again.",
    "Set a longer timeout: pcs resource update GUEST op start timeout=…. Repeat "
    "start-delay and on-fail if they are set, because pcs replaces the whole entry.",
    (CIB, FACTS + "guests"),
)
def start_timeout(evidence: Evidence) -> Iterator[Finding]:
    """Compare each guest's timeout with the longest wait of its shares."""
    waits_s: defaultdict[str, int] = defaultdict(int)
    for share, (guests, _) in _used(evidence).items():
        for name in guests:
            waits_s[name] = max(waits_s[name], share.wait_s or 0)
    for guest in evidence.cib.guests:
        wait_s = waits_s[guest.id]
        given_s = timeout_s(evidence.cib, guest, "start")
        needed_s = wait_s + timeouts.AFTER_LOCKS_S
        if wait_s and given_s < needed_s:
            yield Finding(
                f"guest {guest.id}",
                f"the timeout of start is {duration(given_s, exact=True)}; with a "
                f"wait of {duration(wait_s, exact=True)} for locks it must be at "
                f"least {duration(needed_s, exact=True)}",
            )


@check(
    "locks-local",
    "NFS mount whose locks stay on the node",
    Severity.WARNING,
    "With nolock or local_lock, other nodes do not see QEMU's lock on an image. A "
    "failover does not wait, but the lock does not stop a second copy of the guest "
    "either. The same applies to virtlockd on this mount.",
    "Mount the export with vers=4.2, and give the server a short lease "
    "(docs/how-to/nfs.md).",
    (CIB, FACTS + "guests"),
)
def locks_local(evidence: Evidence) -> Iterator[Finding]:
    """Look for images on mounts that do not send locks to the server."""
    for share, (guests, nodes) in _used(evidence).items():
        if share.locks == shares.LOCAL:
            text = f"on {listed(nodes)}, for {listed(guests)}: {share.cause}"
            yield Finding(f"storage {share.directory}", text)


def _used(evidence: Evidence) -> dict[Share, tuple[list[str], list[str]]]:
    """Return each share with the guests that have locks on it, and who reports it."""
    found: defaultdict[Share, set[tuple[str, str]]] = defaultdict(set)
    for guest, node, one in evidence.hosted():
        for share in _shares(one):
            found[share].add((guest, node))
    return {
        share: (sorted({g for g, _ in pairs}), sorted({n for _, n in pairs}))
        for share, pairs in found.items()
    }


def _shares(guest: Reading) -> Iterator[Share]:
    """Yield what a node says; an older vmha, or one that ran out of time, does not."""
    may_have = guest.texts("shared_disks") or guest.texts("unanswered")
    if "shares" not in guest.raw and may_have:
        yield Share("", "", shares.UNKNOWN)
    for one in guest.objects("shares"):
        wait_s = one.number("wait_s")
        whole_s = None if wait_s is None else round(wait_s)
        # Nodes may name one server differently, which is no second finding.
        yield Share(one.text("directory"), "", one.text("locks"), whole_s)
