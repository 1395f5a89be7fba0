"""A container's tree outlasts a power cut on a FUSE mount, such as GlusterFS."""

from lab.storage import mounted

from vmha.heartbeat.domain.container import trees


def test_a_flushed_tree_is_whole(tmp_path):
    point = tmp_path / "a point"
    with mounted(point, tmp_path / "server") as storage:
        (point / "tree").mkdir()
        storage.flush()
        with trees.flushed(str(point / "tree")):
            (point / "tree/etc").mkdir()
            (point / "tree/etc/hostname").write_text("db1")
            (point / "tree/name").symlink_to("etc/hostname")
        storage.cut_power()
        assert (point / "tree/name").read_text() == "db1"
