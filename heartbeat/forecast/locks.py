"""The wait for a dead node's locks in words, and the commands that shorten it. Pure.

vmha never logs in to a storage server.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.heartbeat.cluster import shares
from vmha.heartbeat.cluster.shares import Share
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.text.durations import duration

DEFAULT_LEASE_S = 90  # of Linux's server
_VERBS = {shares.LOCAL: "does not wait", shares.UNKNOWN: "may wait"}


def sentence(share: Share, guests: str) -> str:
    """Say what a share means for the failover of some guests."""
    verb = _VERBS.get(share.locks, "waits")
    place = share.directory or "the storage"
    return f"A failover of {guests} {verb} for {place}: {share.cause}."


def waits(found: Mapping[Share, list[str]]) -> list[str]:
    """Return one sentence for each share that guests wait for, or may."""
    return [
        sentence(share, listed(guests))
        for share, guests in found.items()
        if share.locks != shares.LOCAL
    ]


def advice(share: Share, guests: str) -> Iterator[str]:
    """Yield what a share means for a failover, and what would be better."""
    said = sentence(share, guests)
    if share.locks in (shares.UNTIL_BOOT, shares.LOCAL):
        said += " Mount it with vers=4.2 (docs/how-to/nfs.md)."
    yield said
    if share.has_long_lease:
        yield from _shorten(share.source.partition(":/")[0], share.wait_s or 0)


def advice_before_mount() -> Iterator[str]:
    """Yield what to do about the lease of an NFS server that is not mounted yet."""
    yield (
        "If you put the guests on NFS, a failover also waits for the server's lease, "
        f"by default {duration(DEFAULT_LEASE_S, exact=True)}."
    )
    yield from _shorten("the NFS server", DEFAULT_LEASE_S)


def _shorten(server: str, lease_s: int) -> Iterator[str]:
    """Yield the commands for the server, which has a lease of ``lease_s`` now.

    After the restart, clients need as long as the old lease to reclaim their locks.
    """
    yield (
        f"To shorten the lease to {duration(shares.SHORT_LEASE_S, exact=True)} for "
        f"all its clients, run this on {server} (if it is not Linux: "
        "docs/how-to/nfs.md):"
    )
    grace_s = max(lease_s, DEFAULT_LEASE_S)
    settings = rf"[nfsd]\nlease-time={shares.SHORT_LEASE_S}\ngrace-time={grace_s}\n"
    yield f"  printf '{settings}' >/etc/nfs.conf.d/vmha.conf"
    yield "  systemctl restart nfs-server"
