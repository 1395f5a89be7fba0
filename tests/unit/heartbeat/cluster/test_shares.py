"""What a node's mounts say about a dead node's locks, and which guests that affects."""

from __future__ import annotations

from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lab.clusters.mountstats import ROOT, nfs

from vmha.agents.cib import parse
from vmha.heartbeat.cluster import disks, shares
from vmha.heartbeat.cluster.shares import LEASE, LOCAL, PING, UNKNOWN, UNTIL_BOOT

GLUSTER = "device n3:/guests mounted on /srv/guests with fstype fuse.glusterfs\n"
MOUNT = """<primitive id="m" class="ocf" provider="heartbeat" type="Filesystem">
    <instance_attributes id="m-i"><nvpair id="m-t" name="fstype" value="nfs"/>
    <nvpair id="m-d" name="directory" value="{}/"/></instance_attributes></primitive>"""


@pytest.mark.parametrize(
    ("mount", "locks", "wait_s"),
    [
        (nfs(), LEASE, 90),
        (nfs(lease_s=10, version="4.0"), LEASE, 10),
        (nfs(lease_s=None), UNKNOWN, None),
        (nfs(lease_s=0), UNKNOWN, None),
        (nfs(version="3"), UNTIL_BOOT, None),
        (nfs(version="3", local_lock="flock"), UNTIL_BOOT, None),
        (nfs(version="3", local_lock="posix"), LOCAL, 0),
        (nfs(version="3", local_lock="all"), LOCAL, 0),
        (GLUSTER, PING, 42),
    ],
)
def test_each_kind_of_mount_has_its_wait(mount, locks, wait_s):
    mounts = shares.read(ROOT + mount + nfs("/other", 77))
    assert shares.around("/srv/guests/web.qcow2", mounts)[2:] == (locks, wait_s)


def test_the_mounts_of_a_real_node_are_read():
    """Recorded on Debian 12, with two exports of a server that has its defaults."""
    path = Path(__file__).resolve().parents[3] / "data/doctor/mountstats-linux-6.1.txt"
    assert list(filter(None, shares.read(path.read_text()).values())) == [
        ("/srv/backup", "nas:/backup", LEASE, 90),
        ("/srv/guests", "192.0.2.50:/guests", LEASE, 90),
    ]


def test_the_innermost_and_latest_mount_counts():
    mounts = shares.read(
        ROOT
        + "device systemd-1 mounted on /srv/guests with fstype autofs\n"
        + nfs()
        + "no device mounted on /srv/guests/local with fstype tmpfs\n"
        + nfs(r"/srv/more\040guests", 20)
    )
    assert shares.around("/srv/guests/a", mounts).wait_s == 90
    assert shares.around("/srv/more guests/a", mounts).wait_s == 20
    assert shares.around("/srv/guests/local/a", mounts) is None
    assert shares.around("/srv/guests2/a", mounts) is None


@pytest.fixture
def share(tmp_path, monkeypatch):
    """A folder that the kernel is said to have mounted with a lease of 90 s."""
    (tmp_path / "mountstats").write_text(ROOT + nfs(str(tmp_path / "nfs")))
    monkeypatch.setattr(shares, "MOUNTSTATS", str(tmp_path / "mountstats"))
    return tmp_path / "nfs"


def disk(path, more=""):
    return f"<devices><disk type='file'><source file='{path}'/>{more}</disk></devices>"


def waiting(folder, definitions, more=""):
    """Return the guests by kind of locks; a definition of None is missing."""
    for name, inner in definitions.items():
        if inner is not None:
            (folder / f"{name}.xml").write_text(f"<domain>{inner}</domain>")
        more += (
            f'<primitive id="{name}"><instance_attributes id="{name}-i"><nvpair '
            f'id="{name}-c" name="config" value="{folder}/{name}.xml"/>'
            "</instance_attributes></primitive>"
        )
    cib = parse(
        f"<cib><configuration><resources>{more}</resources></configuration></cib>"
    )
    found = disks.of_guests(cib, definitions, deadline())
    return {one.locks: guests for one, guests in found.items()}


def test_guests_wait_for_the_files_that_qemu_locks_for_them(share, tmp_path):
    (tmp_path / "images").symlink_to(share)
    definitions = {
        "plain": disk(share / "a"),
        "linked": disk(tmp_path / "images/b"),
        "uefi": f"<os><nvram>{share}/vars</nvram></os>",
        "tpm": "<devices><tpm><backend type='emulator'>"
        f"<source type='dir' path='{share}/tpm'/></backend></tpm></devices>",
        "reader": disk(share / "c", "<readonly/>"),
        "local": disk(tmp_path / "d"),
        "diskless": "",
    }
    locking = ["linked", "plain", "tpm", "uefi"]
    assert waiting(tmp_path, definitions) == {LEASE: locking}


def test_libvirt_is_asked_where_a_volume_is(share, tmp_path, monkeypatch):
    virsh = tmp_path / "virsh"
    virsh.write_text(f'#!/bin/sh\n[ "$7" = images ] && echo "{share}/$9"\n')
    virsh.chmod(0o755)
    monkeypatch.setattr(disks.virsh, "PROGRAM", str(virsh))
    xml = "<devices><disk type='volume'><source pool='{}' volume='a'/></disk></devices>"
    found = waiting(tmp_path, {"web": xml.format("images"), "db": xml.format("gone")})
    assert found == {LEASE: ["web"], UNKNOWN: ["db"]}


def test_what_cannot_be_read_is_unknown(share, tmp_path):
    assert waiting(tmp_path, {"web": None}) == {UNKNOWN: ["web"]}
    (tmp_path / "mountstats").unlink()
    assert waiting(tmp_path, {"web": disk(share / "a")}) == {UNKNOWN: ["web"]}


def test_a_share_of_the_cluster_that_is_not_mounted_here_is_unknown(share, tmp_path):
    web, mount = {"web": disk(share / "a")}, MOUNT.format(share)
    assert waiting(tmp_path, web, mount) == {LEASE: ["web"]}
    (tmp_path / "mountstats").write_text(ROOT)
    assert waiting(tmp_path, web, mount) == {UNKNOWN: ["web"]}
    assert waiting(tmp_path, {"web": None}) == {}
