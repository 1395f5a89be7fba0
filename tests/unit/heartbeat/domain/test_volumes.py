"""Disks that are named by pool and volume; libvirt's test driver has the pools."""

from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest

from vmha.heartbeat.domain.disks import chosen
from vmha.heartbeat.domain.lookup import definition_of

libvirt = pytest.importorskip("libvirt")

ISCSI = "<source><host name='san'/><device path='iqn.2020-01.example:a'/></source>"
NFS = "<source><host name='nas'/><dir path='/export'/></source>"
CEPH = "<source><name>rbd</name><host name='mon'/></source>"
LUN = "/dev/disk/by-path/lun-1"


def pool(kind, source, folder):
    target = f"<target><path>{folder}</path></target>"
    return f"<pool type='{kind}'><name>p</name>{source}{target}</pool>"


def source_of(tmp_path, pools, mode=""):
    """libvirt's test driver may crash on a file once lxml has parsed in two threads."""
    with ProcessPoolExecutor(1, get_context("spawn")) as fresh:
        return fresh.submit(read_source, tmp_path, pools, mode).result()


def read_source(tmp_path, pools, mode):
    (tmp_path / "node.xml").write_text(f"<node>{pools}</node>")
    (tmp_path / "db.xml").write_text(
        "<domain><devices><disk type='volume'>"
        f"<source pool='p' volume='v' {mode}/><target dev='vda'/>"
        "</disk></devices></domain>"
    )
    uri = f"test://{tmp_path}/node.xml"
    (disk,), _ = chosen(
        definition_of("db", {"config": f"{tmp_path}/db.xml", "hypervisor": uri})
    )
    return disk.source


@pytest.mark.parametrize(
    ("pools", "path"),
    [
        (pool("dir", "", "/srv"), "/srv/v"),
        (pool("netfs", NFS, "/mnt/nas"), "/mnt/nas/v"),
        (pool("logical", "<source><name>vg</name></source>", "/dev/vg"), "/dev/vg/v"),
        (pool("rbd", CEPH, ""), ""),
        ("", ""),
    ],
)
def test_a_volume_has_its_path_also_if_the_pool_does_not_list_it(tmp_path, pools, path):
    assert source_of(tmp_path, pools) == path


@pytest.mark.parametrize(("mode", "path"), [("", LUN), ("mode='direct'", "")])
def test_a_lun_has_the_path_that_libvirt_names_unless_qemu_logs_in(
    tmp_path, mode, path
):
    volume = (
        "<volume type='block'><name>v</name><capacity>1</capacity>"
        f"<target><path>{LUN}</path></target></volume></pool>"
    )
    pools = pool("iscsi", ISCSI, "/dev/disk/by-path").replace("</pool>", volume)
    assert source_of(tmp_path, pools, mode) == path
