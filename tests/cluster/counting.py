"""A guest that counts on its disk: each boot says from which number it goes on."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest
from lab.images import guest as guests
from lab.images.guest import Guest, Image

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.node import Node

GUEST, DISK = "data1", "/shared/data1.qcow2"
# A loss of power may leave half a line before it; without its end it is not whole yet.
COUNT = re.compile(r"disk (\d+)\r?\n")


def definition(lab: Lab, name: str, disk: str) -> Guest:
    """Return a guest with a kernel and an initramfs that write to its disk."""
    own = guests.image(writes=True)
    folder = lab.directory / "shared/writing"
    if not folder.exists():
        shutil.copytree(own.kernel.parent, folder)
    inside = lab.image().kernel.parent.parent / "writing"
    image = Image(inside / own.kernel.name, inside / own.initrd.name)
    return Guest(name, image, f"/var/log/vmha-lab/{name}.serial", disk=disk)


@pytest.fixture
def counting(lab: Lab) -> Iterator[Lab]:
    """A lab with the guest, whose disk is a qcow2 image that all nodes share."""
    text = definition(lab, GUEST, DISK).xml().replace("type='raw'", "type='qcow2'")
    lab.cluster.speaker().run(["qemu-img", "create", "-q", "-f", "qcow2", DISK, "64M"])
    for node in lab.nodes:
        node.path(lab.guest_file(GUEST)).write_text(text)
    lab.cluster.add_guest(GUEST, lab.guest_file(GUEST))
    # The nodes share the folder, which libvirt takes for one of each node's own.
    lab.cluster.pcs("resource", "update", GUEST, "migrate_options=--unsafe")
    lab.cluster.wait_running(GUEST)
    yield lab
    lab.recover()
    lab.cluster.pcs("resource", "delete", GUEST, timeout_s=120)
    lab.wait_idle()
    lab.cluster.speaker().run(["rm", "-f", DISK])


def home(lab: Lab) -> Node:
    """Return the node where the guest runs."""
    return lab.node(lab.cluster.wait_running(GUEST))
