"""Linux guests that have used their memory, and freed half of it.

The kits' guests differ only in the balloon: that of ``vmha create``, or that of a
definition which virt-install has written.
"""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

from lxml import etree

from lab import Lab
from lab.benchmarks.failover.kits import OURS
from lab.checkout.builds import ROOT
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.guest import Guest, Image

MEMORY_MIB = 1024
FOLDER = Path("/shared/half-freed")
OF_CREATE = "<memballoon model='virtio' freePageReporting='on'/>"
OF_VIRT_INSTALL = ROOT / "tests/data/definitions/debian.xml"


def define(lab: Lab, small: Guest, kit: str) -> None:
    """Replace a guest's definition on all nodes."""
    shared = lab.nodes[0].path(str(FOLDER))
    if not shared.exists():
        shutil.copytree(initramfs.cached(CACHE, initramfs.half_freed()), shared)
    guest = replace(
        small,
        image=Image(FOLDER / "vmlinuz", FOLDER / "initrd.img"),
        memory_mib=MEMORY_MIB,
        append=f"freed_mib={MEMORY_MIB // 2}",
    )
    xml = guest.xml().replace("<memballoon model='none'/>", _balloon(kit))
    for node in lab.nodes:
        node.path(lab.guest_file(guest.name)).write_text(xml)


def _balloon(kit: str) -> str:
    if kit == OURS:
        return OF_CREATE
    element = etree.parse(OF_VIRT_INSTALL).find("devices/memballoon")
    return etree.tostring(element, encoding="unicode")
