"""A container's tree outlasts a power cut on a FUSE mount, such as GlusterFS."""

from functools import partial

import pytest
from lab.storage import mounted

from vmha.heartbeat.backup.clone import container
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.domain.container.folders import ROOT, Folder
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work


@pytest.fixture
def served(tmp_path):
    point = tmp_path / "a point"
    with mounted(point, tmp_path / "server") as storage:
        (point / "tree").mkdir()
        storage.flush()
        yield storage, point / "tree"


def test_a_flushed_tree_is_whole(served):
    storage, tree = served
    (tree / "etc").mkdir()
    (tree / "etc/hostname").write_text("db1")
    (tree / "name").symlink_to("etc/hostname")
    Work(partial(trees.flush_files, str(tree))).wait(Watch("flushing", print))
    storage.cut_power()
    assert (tree / "name").read_text() == "db1"


def test_a_clone_keeps_its_own_machine_id(served):
    storage, tree = served
    files = [tree / "etc/machine-id", tree / "var/lib/dbus/machine-id"]
    for file in files:
        file.parent.mkdir(parents=True)
        file.write_text("original\n")
    storage.flush()
    assert container.renew("db2", "12-34", [Folder(ROOT, str(tree))]) == ""
    storage.cut_power()
    assert [file.read_text() for file in files] == ["1234\n", "1234\n"]
