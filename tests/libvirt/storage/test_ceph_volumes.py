"""A guest's images in a real Ceph: kills, other clients, a full or silent pool."""

import itertools
import subprocess
from contextlib import contextmanager, suppress
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext, Killed
from lab.commands import run
from lab.hosts import lone_node
from lab.waiting import until
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.domain import direct
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.storage import images, rbd_pool
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.rbd import RbdStorage
from vmha.heartbeat.storage.work import Stalled

pytestmark = pytest.mark.long

MIB = 1 << 20
STEP_S = 120


def storage_in(ceph, owner="web", cluster="north", pool="guests"):
    entry = f"rbd:{pool},user:libvirt,conf:{ceph.conf}"
    cib = lone_node.cib({"vmha-storage-fast": entry, "cluster-name": cluster})
    reader = SimpleNamespace(read=lambda _: etree.fromstring(cib))
    context = FakeContext(reader, SimpleNamespace(own="alpha"))
    return RbdStorage(context, f"fast/{owner}")


@pytest.fixture
def storage(ceph):
    with ceph.reachable():
        yield storage_in(ceph)
    ceph.shell("ceph osd pool set-quota guests max_bytes 0")
    ceph.empty()


@pytest.fixture
def paths(storage):
    made = storage.make([MIB, MIB])
    storage.keep_volumes()
    return [volume.path for volume in made]


def write(path, byte, kind="raw", length="4k"):
    run(["qemu-io", "-f", kind, "-c", f"write -P {byte} 0 {length}", path], STEP_S)


def firsts(paths):
    return [images.read_bytes(path)[0] for path in paths]


@contextmanager
def writer(path):
    argv = ["qemu-io", "-f", "raw", "-c", "write -P 9 0 4k", "-c", "sleep 600000", path]
    with subprocess.Popen(argv) as client:
        try:
            until(STEP_S, lambda: firsts([path]) == [9], "it does not write")
            yield
        finally:
            client.kill()


def kills(work):
    """Do the work again and again, and yield after a kill before each change."""
    real = rbd_pool.Pool._argv
    for count in itertools.count():
        context = FakeContext()
        context.dies_after = count

        def argv(pool, words, context=context):
            if {"create", "put", "rm"} & {*words}:
                context.effect(words)
            return real(pool, words)

        with pytest.MonkeyPatch.context() as patch, suppress(Killed):
            patch.setattr(rbd_pool.Pool, "_argv", argv)
            work()
            assert count > 2
            return
        yield


def test_what_a_killed_command_has_made_is_discarded(storage, ceph):
    for _ in kills(lambda: (storage.make([MIB, 540672]), storage.keep_volumes())):
        assert storage.is_lost()
        storage.discard_volumes()
        assert ceph.shell("rbd ls guests") == ""
    assert not storage.is_lost()
    assert [*map(storage.size_bytes, storage.space().existing())] == [MIB, 540672]


def test_only_its_own_cluster_deletes_finished_images(storage, paths, ceph):
    with pytest.raises(Refused, match="earlier web"):
        storage.make([MIB])
    other = storage_in(ceph, cluster="south")
    with pytest.raises(Refused, match="cluster north") as refusal:
        other.delete_volumes()
    for name in ("we", "web-disk0"):
        assert storage_in(ceph, name).find(paths[0]) is None
        storage_in(ceph, name).delete_volumes()
    ceph.shell(str(refusal.value).rpartition("run ")[2])
    with pytest.raises(Refused, match="earlier web"):
        other.discard_volumes()
    assert storage.volume_paths() == paths
    other.delete_volumes()
    assert storage.volume_paths() == []


def test_a_deletion_that_was_killed_inside_ceph_is_finished(storage, ceph):
    # Without an object map each possible object is deleted, which takes a while.
    ceph.shell("""
        rbd create --size 20G --image-feature layering guests/vmha-web-disk0
        rbd rm guests/vmha-web-disk0 2>progress &
        until grep -q complete progress; do sleep 0.01; done; kill -KILL $!""")
    (path,) = storage.volume_paths()
    assert storage.find(path) is None
    storage.delete_volumes()
    assert ceph.shell("rbd ls guests; rbd trash ls --all guests") == ""


def test_a_snapshot_is_whole_or_cannot_be_used(storage, paths, ceph):
    snapshots, notes = storage.snapshots, {"definition": "ä" * 200_000}
    for path in paths:
        write(path, 1)
    for _ in kills(lambda: snapshots.take("b:1", paths, notes)):
        assert not any(snapshot.is_whole for snapshot in snapshots.listing())
        with pytest.raises(Refused, match="incomplete"):
            snapshots.roll_back("b:1")
        snapshots.delete("b:1")
    storage.grow(storage.find(paths[0]), 2 * MIB)
    write(paths[1], 2)
    snapshots.take("a", paths, {})
    ceph.shell("rbd snap create guests/vmha-web-disk1@theirs")
    listed = [("b:1", (*paths,), notes, True), ("a", (*paths,), {}, True)]
    for name, expected, size in (("b:1", [1, 1], MIB), ("a", [1, 2], 2 * MIB)):
        snapshots.roll_back(name)
        assert firsts(paths) == expected
        assert images.virtual_bytes(paths[0], "raw") == size
    with pytest.raises(Refused, match="@theirs"):
        storage.delete_volumes()
    assert snapshots.listing() == listed
    ceph.shell("rbd snap rm guests/vmha-web-disk1@theirs")
    storage.delete_volumes()
    assert "vmha" not in ceph.shell("rados --pool guests ls")


@pytest.mark.parametrize(
    "features", ["exclusive-lock,object-map,fast-diff", "layering"]
)
def test_a_revert_that_was_killed_inside_ceph_is_finished(storage, ceph, features):
    image = "guests/vmha-web-disk0"
    ceph.shell(f"rbd create -s 8M --object-size 4K --image-feature {features} {image}")
    (path,) = storage.volume_paths()
    storage.snapshots.take("a", [path], {})
    write(path, 1, length="8M")
    ceph.shell(f"""
        : >progress
        rbd snap rollback --rbd-concurrent-management-ops 1 {image}@vmha-a 2>progress &
        until grep -q complete progress; do sleep 0.01; done; kill -KILL $!""")
    objects = "rados --pool guests stat $(rados --pool guests ls | grep '0007ff$')"
    assert "size 4096" in ceph.shell(objects)
    storage.snapshots.roll_back("a")
    run(["qemu-io", "-r", "-f", "raw", "-c", "read -P 0 0 8M", path], STEP_S)


def test_a_living_client_is_refused_and_a_dead_one_awaited(storage, paths, monkeypatch):
    storage.snapshots.take("a", paths, {})
    write(paths[0], 1)
    with writer(paths[1]):
        monkeypatch.setattr(rbd_pool, "WATCH_ENDS_S", 0)
        assert images.lock(paths[1])
        with pytest.raises(GaveWay):
            direct.stamp({"vda": paths})
        for change in (
            storage.delete_volumes,
            lambda: storage.snapshots.roll_back("a"),
        ):
            with pytest.raises(Refused, match="in use"):
                change()
        assert firsts(paths) == [1, 9]
        monkeypatch.setattr(rbd_pool, "WATCH_ENDS_S", STEP_S)
    assert images.lock(paths[1]) == ""
    assert not images.has_writer(paths[1])  # although its lock is still there
    storage.snapshots.roll_back("a")
    assert firsts(paths) == [0, 0]


def test_a_quota_counts_and_a_full_pool_can_be_emptied(storage, ceph, tmp_path):
    (volume,) = storage.make([32 * MIB])
    storage.snapshots.take("a", [volume.path], {})
    write(volume.path, 1, length="2M")
    ceph.shell(f"ceph osd pool set-quota guests max_bytes {16 * MIB}")
    assert storage.capacity(storage.settings, Deadline(STEP_S)).free_bytes <= 16 * MIB
    with pytest.raises(Refused, match="free"):
        storage.planned([17 * MIB])
    images.create(backup := str(tmp_path / "vda.qcow2"), 32 * MIB)
    write(backup, 2, "qcow2", "17M")
    with pytest.raises(Refused, match="free"):
        images.fill(backup, volume.path, Watch("", print), is_zeroed=True)
    ceph.shell(f"""
        ceph osd pool set-quota guests max_bytes {MIB}
        until ceph osd pool ls detail | grep -q full_quota; do sleep 1; done""")
    storage.delete_volumes()
    assert storage.volume_paths() == []


def test_a_silent_or_missing_pool_is_no_lost_guest(paths, ceph, monkeypatch, tmp_path):
    missing = storage_in(ceph, pool="other")
    with pytest.raises(Refused, match="other"):
        missing.is_lost()
    with pytest.raises(Refused, match="other"):
        missing.find_lost(paths[0].replace("guests/", "other/"))
    monkeypatch.setattr(rbd_pool, "ANSWERS_S", 2)
    watch = Watch("", print)
    watch.stalls_s = 60  # longer than Ceph's idle threads need to look busy
    with ceph.frozen():
        with pytest.raises(Unreachable):
            storage_in(ceph).is_lost()
        with pytest.raises(Stalled):
            images.copy(paths[0], "raw", str(tmp_path / "copy"), watch)


def test_a_program_that_needs_files_changes_the_images(paths):
    with images.as_files(paths, "raw") as (files, kind):
        assert not any(map(images.is_on_network, files))
        write(files[1], 4, kind)
    assert firsts(paths) == [0, 4]
