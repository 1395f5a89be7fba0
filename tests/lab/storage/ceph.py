"""A real Ceph on one node of a lab: a monitor, and one OSD with BlueStore on a file.

Clients need a key (cephx). The daemons end with the node. Source of the steps: Ceph's
"Manual Deployment". The manager only counts the free space: it has no modules.
"""

from __future__ import annotations

import uuid
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from lab.embedded.node import Node

PACKAGES = ("ceph-mgr", "ceph-mon", "ceph-osd")
STARTS_S = 600.0
# What differs from Ceph's defaults: one copy of the data, on a small disk.
CONF = """\
[global]
fsid = {fsid}
mon_host = {address}
public_addr = {address}
osd_pool_default_size = 1
osd_pool_default_pg_num = 8
mgr_module_path = /var/lib/ceph/mgr/ceph-a
mgr_initial_modules =
[osd]
bluestore_block_size = 2G
"""
START = """
cd /etc/ceph
ceph-authtool --create-keyring ceph.client.admin.keyring --gen-key --name client.admin \
    --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
ceph-authtool --create-keyring /tmp/mon.keyring --gen-key --name mon. \
    --cap mon 'allow *' --import-keyring ceph.client.admin.keyring
monmaptool --create --fsid {fsid} --addv a '[v2:{address}:3300,v1:{address}:6789]' \
    /tmp/monmap
ceph-mon --id a --mkfs --monmap /tmp/monmap --keyring /tmp/mon.keyring
ceph-mon --id a

mkdir -p /var/lib/ceph/mgr/ceph-a
ceph auth get-or-create mgr.a mon 'profile mgr' osd 'allow *' \
    >/var/lib/ceph/mgr/ceph-a/keyring
ceph-mgr --id a

mkdir /var/lib/ceph/osd/ceph-0
ceph osd new {osd}
ceph auth get-or-create osd.0 mon 'profile osd' mgr 'profile osd' osd 'allow *' \
    >/var/lib/ceph/osd/ceph-0/keyring
ceph-osd --id 0 --mkfs --osd-uuid {osd}
ceph-osd --id 0
until ceph osd stat | grep -q ' 1 up'; do sleep 1; done
"""


def serve(node: Node, address: str) -> None:
    """Start Ceph at one of the node's addresses; the node gets the admin key."""
    names = {"address": address, "fsid": uuid.uuid4(), "osd": uuid.uuid4()}
    node.path("/etc/ceph/ceph.conf").write_text(CONF.format(**names))
    node.run(["sh", "-euc", START.format(**names)], STARTS_S)
