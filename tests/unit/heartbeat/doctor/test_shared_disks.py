"""Which of a guest's disks a node reports as shared."""

from __future__ import annotations

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm import firmware
from vmha.heartbeat.doctor.cib import Resource
from vmha.heartbeat.doctor.node import guests

DOMAIN = """\
<domain type='test'><name>db</name><memory>65536</memory><devices>
<disk type='file'><source file='{}'/><target dev='vda'/></disk></devices></domain>
"""


@pytest.mark.parametrize(
    ("kind", "is_shared"),
    [("fuse.glusterfs", True), ("nfs4", True), ("fuseblk", False)],
)
def test_the_type_of_the_mount_behind_a_link_decides(
    tmp_path, monkeypatch, kind, is_shared
):
    disk, mounts, config = (tmp_path / name for name in ("disk", "mounts", "db.xml"))
    (tmp_path / "srv").mkdir()
    (tmp_path / "srv/db.img").touch()
    disk.symlink_to("srv/db.img")
    mounts.write_text(f"51 25 0:60 / {tmp_path}/srv rw - {kind} n3:/guests rw\n")
    monkeypatch.setattr(firmware, "MOUNTS", str(mounts))
    config.write_text(DOMAIN.format(disk))
    given = {"config": str(config), "hypervisor": "test:///default"}
    guest, limit = Resource("db", "", given, {}, {}, ()), Deadline(300)
    found = guests.look(guest, guests.Libvirts(limit), limit)
    assert found["shared_disks"] == [str(disk)] * is_shared
