"""Reads disks and backups with qemu-img, and finds the blocks that they lack."""

from __future__ import annotations

from lab.images import numbered

from .judge import LOST, Violation

BACKUPS = "/srv/backup"
BACKING = "/dev/vmha/disk0-{guest}"  # the volume below a mirror


def reach(host, image, options=""):
    """Return the block up to which an image has all; -1 if it cannot be read."""
    inside, outside = host.exchange
    convert = f"qemu-img convert -U -t writethrough -Oraw {options}"
    if not host.shell(f"{convert} {image} {inside}").ok:
        return -1
    return numbered.reach(outside.read_bytes())


def of_guest(host, guest, confirmed):
    """Each disk that it runs on has every block that it had confirmed before."""
    table = host.shell(f"virsh -q domblklist {guest} --details").stdout.splitlines()
    images = [row.split()[3] for row in table if row.split()[1] == "disk"]
    if not images:
        yield Violation(LOST, f"{host.name} shows no disk of {guest}")
    for image in images:
        if (last := reach(host, image)) < confirmed:
            text = f"{guest} has confirmed block {confirmed}; {image} ends at {last}"
            yield Violation(LOST, text)


def of_mirror(host, guest, confirmed):
    """This host's copy has every confirmed block. DRBD writes past the page cache."""
    last = reach(host, BACKING.format(guest=guest), "-fraw -Tnone")
    if last < confirmed:
        text = f"{guest} has confirmed block {confirmed}; {host.name}'s copy has {last}"
        yield Violation(LOST, text)


def of_backups(host, guest, owed):
    """One backup with its record has both disks, up to that block at least."""
    listing = host.shell(f"find {BACKUPS}/{guest} -name record.json -size +0").stdout
    for record in sorted(listing.split(), reverse=True):
        folder = record.rpartition("/")[0]
        if all(reach(host, f"{folder}/{t}.qcow2") >= owed for t in numbered.TARGETS):
            return
    yield Violation(LOST, f"{guest} was backed up to block {owed}; no backup has that")
