"""Snapshots that are copies, on a ``site.Site``: its second disk is raw."""

from lab.backups.commands import done
from vmha.heartbeat.api import snapshot  # noqa: F401 - once, and not in each command
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.snapshot import running
from vmha.heartbeat.storage import progress

CREATE = ("snapshot", "create", "db1", "update")
REVERT = ("snapshot", "revert", "db1", "update", "--yes")
DELETE = ("snapshot", "delete", "db1", "update")
EXPIRE = ("snapshot", "expire")


def without_libvirt(monkeypatch):
    """Let the commands work with a site's small storage, and without its libvirt."""
    monkeypatch.setattr(progress, "SPARE_BYTES", 0)
    monkeypatch.setattr(StopProof, "_ask_hosts", lambda *_: None)
    monkeypatch.setattr(running, "expire", lambda _: ({}, {}))


def names(site):
    """Return the guest's snapshots, the newest first."""
    return [known["name"] for known in done(site, "snapshot", "list")["guests"]["db1"]]


def places(site):
    """Return the folders of all snapshots, also of unfinished ones."""
    return sorted(site.folder.parent.glob(".vmha-snapshots/*/*"))


def kept(site):
    """Return the disks in each finished snapshot, as qemu-img reads them."""
    whole = [place for place in places(site) if (place / "snapshot.json").exists()]
    return [site.copied(next(place.glob("*Z"))) for place in whole]
