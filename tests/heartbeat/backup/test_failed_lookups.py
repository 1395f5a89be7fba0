"""One lookup that fails with EIO is not taken for a missing file."""

import errno
import itertools
from contextlib import suppress
from functools import partial
from unittest.mock import Mock

import pytest
from lab.backups.commands import RESTORE, REVERT, done, then_and_now
from lab.storage.lookups import fail_once

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import direct
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.disks import SourceDisk
from vmha.heartbeat.storage import images

NO_DEVICES = document.parse("<domain><name>db1</name></domain>", "db1.xml")


@pytest.mark.parametrize("faulty", [RESTORE, REVERT], ids=["restore", "revert"])
def test_the_previous_disks_come_back_whichever_lookup_of_theirs_fails(
    nodes, tmp_path, faulty
):
    then, now = then_and_now(nodes)
    failed = tmp_path / "failed"
    for number in itertools.count(1):
        if faulty == REVERT:
            done(nodes, *RESTORE)
        fault = partial(fail_once, setattr, "vda.img.vmha-former", number, failed.touch)
        nodes.vmha(*faulty, prepare=fault)
        nodes.vmha(*REVERT)
        assert {*nodes.starts()} <= {then, now}, number
        assert (nodes.node(), nodes.content()) == ("n1", now), number
        assert nodes.leftovers() == [], number
        if not failed.exists():
            break
        failed.unlink()
    assert number > 3


def test_a_stray_previous_disk_is_not_overlooked(nodes):
    _, now = then_and_now(nodes)
    stray = nodes.images["vda"].with_name("vda.img.vmha-former")
    stray.write_bytes(b"stale")
    answer = nodes.vmha(*RESTORE, prepare=partial(fail_once, setattr, stray.name))
    assert answer.code == 2, answer.said
    assert (nodes.node(), nodes.content(), nodes.starts()) == ("n1", now, [])


def test_an_image_is_not_called_complete_unseen(tmp_path, monkeypatch):
    disk = SourceDisk("vda", str(tmp_path / "vda.qcow2"), "qcow2")
    fail_once(monkeypatch.setattr, disk.source)
    with pytest.raises(Refused, match="Input/output error"):
        direct.against(NO_DEVICES, disk)

    fail_once(monkeypatch.setattr, disk.source)
    with pytest.raises(Refused, match="Input/output error"):
        images.is_truncated(disk.source, [])


def test_an_image_that_only_qemu_may_see_is_no_unfinished_restore(monkeypatch):
    disk = SourceDisk("vda", "/srv/squashed/vda.qcow2", "qcow2")
    fail_once(monkeypatch.setattr, disk.source, code=errno.EACCES)
    assert direct.against(NO_DEVICES, disk) == ""


def test_no_folder_of_a_container_is_left_out(tmp_path, monkeypatch):
    mounts = ""
    for name, target in (("root", "/"), ("data", "/data")):
        (tmp_path / name).mkdir()
        mounts += (
            f"<filesystem type='mount'><source dir='{tmp_path / name}'/>"
            f"<target dir='{target}'/></filesystem>"
        )
    text = f"<domain type='lxc'><devices>{mounts}</devices></domain>"
    definition = document.parse(text, "box.xml")
    whole = folders.chosen(definition, {})
    assert (len(whole[0]), whole[1]) == (2, [])
    for number in itertools.count(1):
        failed = Mock()
        with monkeypatch.context() as patch, suppress(OSError):
            fail_once(patch.setattr, str(tmp_path / "data"), number, failed)
            assert folders.chosen(definition, {}) == whole, number
        if not failed.called:
            break
