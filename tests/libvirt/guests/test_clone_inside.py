"""A clone of a real Debian gets its own name, keys, machine id and address.

The original has booted once. cloud-init is the guest's own; virt-sysprep runs in a root
of its own, because its package would install a kernel here. Minutes: for long runs.
"""

from __future__ import annotations

import re
import sys
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest
from lab import Progress
from lab.backups import clones
from lab.commands import run
from lab.hosts import guests
from lab.images import root
from lab.images.cache import CACHE, scratch
from lab.images.guest import Image
from lab.waiting import until

from vmha.heartbeat.backup.clone import new_guest, sysprep
from vmha.heartbeat.records.copies import CopiedDisk, Copy

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab.hosts.host import Host

STEP_S = 600
KERNEL = "linux-image-cloud-amd64"
DEBIAN = ("systemd-sysv", "udev", "dbus", "ifupdown", "cloud-init", "openssh-server")
TOOLS = ("guestfs-tools", "systemd-sysv", "linux-image-amd64")
CARD = "<interface type='user'><model type='virtio'/></interface></devices>"
TELL = """#!/bin/sh
address=$(ip -o -4 address show scope global | awk '{print $4}')
key=$(cut -d' ' -f2 /etc/ssh/ssh_host_ed25519_key.pub)
echo "is $(uname -n) $(cat /etc/machine-id) $key ${address:-none} end" >/dev/ttyS0
sync; systemctl poweroff --force
"""
UNIT = """[Unit]
Wants=multi-user.target
After=multi-user.target cloud-init.service
[Service]
ExecStart=/bin/sh /tell
"""
CHROOT = """#!/bin/sh
export LIBGUESTFS_BACKEND_SETTINGS=force_tcg  # a nested KVM may hang
exec unshare --mount sh -ec '
mkdir -p {tools}{CACHE}
for one in /dev /proc {CACHE}; do mount --rbind $one {tools}$one; done
exec chroot {tools} virt-sysprep "$@"' sh "$@"
"""


@pytest.fixture
def folder(alpha: Host) -> Iterator[Path]:
    """A folder that the host may write as well, unlike the rest of the cache."""
    with scratch(CACHE) as made:
        made.chmod(0o755)
        alpha.run("mount", "--bind", str(made), str(made))
        alpha.run("mount", "-o", "remount,bind,rw", str(made))
        yield made
        alpha.run("umount", "--lazy", str(made))


def installed(folder: Path) -> None:
    """Write the disk and the definition of a Debian, as they are in a copy."""
    debian = root.base("bookworm", Progress(sys.stderr), wanted=(*DEBIAN, KERNEL))
    tree, raw, disk = folder / "tree", str(folder / "raw"), str(folder / "vda.qcow2")
    run(["cp", "-al", str(debian), str(tree)], STEP_S)
    (tree / "tell").write_text(TELL)
    (tree / "etc/systemd/system/tell.service").write_text(UNIT)
    run(["mke2fs", "-qt", "ext4", "-d", str(tree), raw, "2G"], STEP_S)
    run(["qemu-img", "convert", "-O", "qcow2", raw, disk], STEP_S)
    guest = guests.define("web1", append="root=/dev/vda rw systemd.unit=tell.service")
    image = Image(*((debian / name).resolve() for name in ("vmlinuz", "initrd.img")))
    xml = replace(guest, image=image, disk=disk, memory_mib=512).xml()
    xml = xml.replace("'raw'", "'qcow2'").replace("</devices>", CARD)
    (folder / "domain.xml").write_text(xml)


def told(host: Host, name: str, xml: str) -> list[str]:
    """Boot a guest once; return its host name, machine id, host key and address."""
    guest = guests.define(name)
    host.virsh("create", guests.put_config(host, guest, xml))
    try:
        until(STEP_S, lambda: " end" in guests.console(host, guest), "it does not boot")
        until(STEP_S, lambda: name not in host.virsh("list"), "it does not end")
    finally:
        host.virsh("destroy", name, check=False)
    return [
        *re.findall(r"is (\S+) (\S+) (\S+) (\S+) end", guests.console(host, guest))[0]
    ]


def cloned(folder: Path, options: new_guest.CloneOptions) -> new_guest.NewGuest:
    disk = CopiedDisk("vda", "vda.qcow2", str(folder / "vda.qcow2"), "qcow2", 0)
    guest = new_guest.planned(
        Copy("web1", "c1", 0.0, "alpha", (disk,), 0), folder, options
    )
    clones.make(guest)
    return guest


@pytest.mark.long
@pytest.mark.timeout(5 * STEP_S)
def test_cloud_init_and_virt_sysprep_each_make_a_clone_another_machine(
    alpha: Host, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    installed(folder)
    original = told(alpha, "web1", (folder / "domain.xml").read_text())

    network = sysprep.Network("192.0.2.7/24", "192.0.2.1", ("192.0.2.53",))
    guest = cloned(folder, new_guest.CloneOptions("web2", network=network))
    seeded = told(alpha, "web2", guest.xml)
    assert (seeded[0], seeded[-1]) == ("web2", network.address)
    assert not {*seeded} & {*original}

    tools = root.base("bookworm", Progress(sys.stderr), wanted=TOOLS)
    (folder / "sysprep").write_text(CHROOT.format(tools=tools, CACHE=CACHE))
    (folder / "sysprep").chmod(0o755)
    monkeypatch.setattr(sysprep, "SYSPREP", str(folder / "sysprep"))
    guest = cloned(folder, new_guest.CloneOptions("web3"))
    assert sysprep.renew("web3", guest.images) == ""
    prepared = told(alpha, "web3", guest.xml)
    assert prepared[0] == "web3"
    assert not {*prepared[:-1]} & {*original}
