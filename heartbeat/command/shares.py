"""The wait for a dead node's locks in words, and the commands that shorten it.

Called by setup, add, plan and drill. vmha never logs in to a storage server.
"""

from __future__ import annotations

from vmha.heartbeat.cluster import shares
from vmha.heartbeat.command.tables import paragraph
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.cluster.shares import Share
    from vmha.heartbeat.command.streams import Streams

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


def advise(streams: Streams, share: Share, guests: str) -> None:
    """Write what a share means for a failover, and what would be better."""
    said = sentence(share, guests)
    if share.locks in (shares.UNTIL_BOOT, shares.LOCAL):
        said += " Mount it with vers=4.2 (docs/storage.md)."
    paragraph(streams, said)
    if share.has_long_lease:
        _shorten(streams, share.source.partition(":/")[0], share.wait_s or 0)


def advise_before_mount(streams: Streams) -> None:
    """Write what to do about the lease of an NFS server that is not mounted yet."""
    paragraph(
        streams,
        "If you put the guests on NFS, a failover also waits for the server's lease, "
        f"by default {duration(DEFAULT_LEASE_S, exact=True)}.",
    )
    _shorten(streams, "the NFS server", DEFAULT_LEASE_S)


def _shorten(streams: Streams, server: str, lease_s: int) -> None:
    """Write the commands for the server, which has a lease of ``lease_s`` now.

    After the restart, clients need as long as the old lease to reclaim their locks.
    """
    paragraph(
        streams,
        f"To shorten the lease to {duration(shares.SHORT_LEASE_S, exact=True)} for "
        f"all its clients, run this on {server} (if it is not Linux: docs/storage.md):",
    )
    grace_s = max(lease_s, DEFAULT_LEASE_S)
    settings = rf"[nfsd]\nlease-time={shares.SHORT_LEASE_S}\ngrace-time={grace_s}\n"
    streams.line(f"  printf '{settings}' >/etc/nfs.conf.d/vmha.conf")
    streams.line("  systemctl restart nfs-server")
