"""The receiving end of replication, with real images and a real receiver."""

import fcntl
import itertools
import math
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
from lab.processes import mount_source
from lab.receiving import KIB, KILL, MIB, NEW, OLD, UUID, South, commit, noise
from lab.storage.lookups import fail_once

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Image, Replica
from vmha.heartbeat.site import connection as lines
from vmha.heartbeat.site import nbd, staging, store
from vmha.heartbeat.site.connection import Cycle, SiteConnection
from vmha.heartbeat.site.owners import Owners


@pytest.fixture
def south(tmp_path, monkeypatch):
    monkeypatch.setattr(lines, "RETRIES", 0)
    return South(tmp_path, monkeypatch)


def await_unlocked(place):
    """The qemu-nbd of a killed receiver dies a moment later, and has its locks."""
    for image in place.glob("*.qcow2"):
        with image.open("r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)


def test_disks_are_added_removed_grown_and_shrunk_and_only_root_reads_them(south):
    south.faulty("os.umask(0)")
    south.send("old", OLD)
    south.send("new", NEW, OLD)
    assert south.disks() == NEW
    assert south.images() == ["vda.qcow2", "vdb.qcow2", "vdd.qcow2"]
    assert len(list((south.place / "files").iterdir())) == 1
    assert south.place.stat().st_mode & 0o777 == 0o711
    assert not [file for file in south.place.rglob("*") if file.stat().st_mode & 0o077]
    assert 100 <= store.load(south.place).age_s() < math.inf


@pytest.mark.long
@pytest.mark.parametrize("stays_dead", [True, False])
def test_a_receiver_that_is_killed_at_any_point_leaves_one_whole_moment(
    south, stays_dead
):
    """Either a failover follows, or the sender reaches another node."""
    south.north = south.north._replace(hosts=("south1", "south2"))
    south.send("old", OLD)
    saved, dead, moments = south.folder / "saved", south.folder / "dead", []
    shutil.copytree(south.place, saved)
    for count in itertools.count():
        south.faulty(KILL.format(dead=str(dead), count=count, stays_dead=stays_dead))
        is_confirmed = False
        with suppress(*[AgentError] * stays_dead):
            is_confirmed = bool(south.send("new", NEW, OLD))
        await_unlocked(south.place)
        moments.append(store.load(south.place).moment)
        wanted = {"old": OLD, "new": NEW}[moments[-1]]
        assert wanted is NEW or not is_confirmed, count
        assert south.disks() == wanted, count
        replica = store.promote(south.place)
        assert south.disks() == wanted, count
        assert store.files(south.place, replica) == {"domain.xml": moments[-1].encode()}
        assert south.images() == [f"{target}.qcow2" for target in wanted], count
        if not dead.exists():
            break
        dead.unlink()
        shutil.rmtree(south.place)
        shutil.copytree(saved, south.place)
    print(f"{count} points")
    assert count > 50
    assert set(moments) == ({"old", "new"} if stays_dead else {"new"})


def test_a_failover_finishes_a_merge_that_was_killed_halfway(south):
    south.send("old", OLD)
    south.faulty(
        "merge = staging.blocks.merge\n"
        "staging.blocks.merge = lambda *a: (merge(*a), os.kill(os.getpid(), 9))"
    )
    south.send("new", NEW, OLD)
    assert store.load(south.place).images[1].deltas
    assert not any(image.deltas for image in store.promote(south.place).images)
    assert south.disks() == NEW
    with pytest.raises(Refused, match="was started here"):
        south.send("late", OLD)


@pytest.mark.parametrize("number", [1, 2])
def test_a_failed_lookup_does_not_empty_the_image_of_a_resumed_cycle(
    tmp_path, monkeypatch, number
):
    cycle = Cycle(UUID, "db1", 1, "new", "", {"vda": 64 * KIB}, ("vda",))
    with staging.Staging(tmp_path, cycle, lambda: None) as first:
        first.begin(is_resumed=False)
        first.put("vda", 0, 0, noise(1, 64))
        first.verify()
    (image,) = store.staged(tmp_path).images
    fail_once(monkeypatch.setattr, image.path, number)
    resumed = staging.Staging(tmp_path, cycle, lambda: None)
    with resumed, pytest.raises(OSError, match="Input/output error"):
        resumed.begin(is_resumed=True)
    assert noise(1, 64) in Path(image.path).read_bytes()


def test_no_server_starts_for_a_process_that_has_died_meanwhile(tmp_path, monkeypatch):
    """It would lock the image for ever."""
    (image := tmp_path / "raw").write_bytes(bytes(512))
    monkeypatch.setattr(nbd, "os", type("Dead", (), {"getpid": lambda: 0}))
    with pytest.raises(Refused), nbd.opened(str(image), "raw"):
        pass


def test_a_drill_keeps_its_moment_while_cycles_go_on(south, monkeypatch):
    monkeypatch.setattr(store, "WAITS_S", 0)
    regrown = {"vdb": NEW["vdb"] + bytes(159 * KIB), "vdc": noise(8, 64)}
    south.send("old", OLD)
    with store.held(south.place) as drilled:
        south.send("new", NEW, OLD)
        south.send("last", regrown, NEW)
        assert (south.disks(drilled), south.disks()) == (OLD, regrown)
        assert store.is_held(south.place)
        with pytest.raises(Refused, match="drill"):
            store.promote(south.place)
    assert south.disks(store.promote(south.place)) == regrown
    assert len(south.images()) == 2


def test_a_guests_own_raw_image_is_updated_in_place_and_zeros_take_no_room(south):
    own, removed = south.folder / "db1.raw", south.folder / "removed.raw"
    own.write_bytes(noise(1, 4096))
    removed.write_bytes(bytes(512))
    images = (
        Image("vda", str(own), "raw", 4 * MIB),
        Image("vdb", str(removed), "raw", 512),
    )
    store.adopt(store.place(south.south, UUID), Replica(UUID, "db1", images))
    with pytest.raises(Refused, match="no complete replica"):
        store.promote(south.place)
    data = b"text" * 16 * KIB + bytes(8 * MIB)
    line = south.send("new", {"vda": data, "vdc": data})
    assert south.disks() == {"vda": own.read_bytes(), "vdc": data}
    assert own.read_bytes() == data
    replica = store.load(south.place)
    assert max(staging.used_bytes(image.path) for image in replica.images) < MIB
    assert 0 < replica.sent_bytes <= line.counted_bytes < 64 * KIB
    assert removed.exists()


@pytest.mark.long
def test_a_first_copy_ends_although_no_connection_carries_a_quarter_of_it(south):
    south.faulty(
        "read = wire.Channel._read\n"
        "wire.Channel._read = lambda c: "
        "os._exit(0) if c.counted_bytes > 9e5 else read(c)"
    )
    disks = {"vda": noise(1, 4096)}
    assert 4 * MIB < south.send("first", disks).counted_bytes < 8 * MIB
    assert south.disks() == disks


@pytest.mark.long
@pytest.mark.parametrize("compared", [("vda",), ()])
def test_only_a_compared_disk_keeps_what_an_unfinished_cycle_has_brought(
    south, compared
):
    old, brought = {"vda": noise(1, 1024)}, {"vda": noise(2, 1024)}
    south.send("old", old)
    with SiteConnection(south.north) as line:
        south.stage(line, "unfinished", brought)
    with SiteConnection(south.north) as line:
        assert line.state(UUID).staged_bytes > MIB
        line.begin(Cycle(UUID, "db1", 1, "new", "old", {"vda": MIB}, compared))
        commit(line, "new")
    south.settle()
    assert south.disks() == (brought if compared else old)


@pytest.mark.long
def test_a_silent_sender_loses_the_lock_and_cannot_commit_later(south):
    south.faulty("receiver.YIELDS_S = 0")
    with SiteConnection(south.north) as first, SiteConnection(south.north) as second:
        south.stage(first, "first", {"vda": noise(1, 1024)})
        south.faulty("")
        south.stage(second, "second", OLD)
        commit(second, "second")
        with pytest.raises(Refused, match="not at the moment"):
            commit(first, "first")
    south.settle()
    assert south.disks() == OLD


@pytest.mark.long
def test_a_second_sender_does_not_displace_one_that_works(south):
    south.faulty("receiver.YIELDS_S = 1e6")
    with SiteConnection(south.north) as first, SiteConnection(south.north) as second:
        south.stage(first, "first", OLD)
        south.faulty("receiver.YIELDS_S = 0.5")
        with pytest.raises(Refused, match="another transfer"):
            south.stage(second, "second", NEW)
        commit(first, "first")
    south.settle()
    assert south.disks() == OLD


@pytest.mark.parametrize(
    "step", ["claim", pytest.param("promote", marks=pytest.mark.long)]
)
def test_a_transfer_cannot_commit_once_a_failover_has_begun(south, step):
    south.send("old", OLD)
    with SiteConnection(south.north) as line:
        south.stage(line, "new", NEW)
        if step == "claim":
            taken = Holding(Ownership("south", 2, "north"), True)
            Owners(Context({}), south.south).change(["db1"], lambda *_: taken)
        else:
            store.promote(south.place)
        with pytest.raises(Refused, match=r"owns that guest|was started here"):
            commit(line, "new")
    assert south.disks(store.promote(south.place)) == OLD


@pytest.mark.long
@pytest.mark.parametrize(
    ("kib", "fault"),
    [(16384, ""), (6144, ""), (16384, "staging._check_room = lambda *_: None")],
    ids=["for the delta", "for its merge", "at all"],
)
def test_without_room_the_last_replica_survives(south, kib, fault):
    store.place(south.south, UUID)
    subprocess.run(
        ["mount", "-t", "tmpfs", "-osize=12m", mount_source(), south.place], check=True
    )
    try:
        south.send("old", OLD)
        south.faulty(fault)
        with pytest.raises(Refused, match=r"make room|no space"):
            south.send("new", {"vda": noise(9, kib)})
        assert south.disks(store.promote(south.place)) == OLD
    finally:
        subprocess.run(["umount", "-l", south.place], check=True)


def test_a_write_that_the_storage_loses_is_never_committed(south):
    south.faulty("nbd.ServedDisk.write = lambda *_: None")
    with pytest.raises(Refused, match="does not read back"):
        south.send("old", OLD)
    assert store.load(south.place) is None


@pytest.mark.long
def test_bad_requests_are_refused_and_change_nothing(south):
    south.send("old", OLD)
    good = Cycle(UUID, "db1", 1, "new", "old", {"vda": 256 * KIB})
    for change, why in (
        ({"uuid": f"../{UUID}"}, "not the UUID"),
        ({"uuid": UUID.replace("1", "9")}, "has the UUID"),
        ({"guest": "db2"}, "has the UUID"),
        ({"moment": "../x"}, "not accepted"),
        ({"sizes": {"../vda": 512}}, "not accepted"),
        ({"sizes": {"vda": -512}}, "cannot have"),
        ({"sizes": {"vda": 512}}, "no base"),
        ({"sizes": {}}, "disks"),
        ({"base": "other"}, "not at the moment"),
        ({"epoch": 0}, "epoch"),
        ({"epoch": "1"}, "wrong type"),
    ):
        with SiteConnection(south.north) as line, pytest.raises(Refused, match=why):
            line.begin(good._replace(**change))
    for request, why in (
        (lambda line: line.ask("start"), "no request"),
        (lambda line: line.sums("vdx", 0, 512, 4096), "no such range"),
        (lambda line: line.write("vda", 0, noise(1, 2048)), "no such range"),
        (lambda line: line.commit({"tpm/../x": b""}, {}, replicas.aged(0)), "accepted"),
    ):
        with SiteConnection(south.north) as line:
            line.begin(good)
            with pytest.raises(Refused, match=why):
                request(line)
    assert south.disks(store.promote(south.place)) == OLD


def test_an_unmounted_folder_is_neither_written_nor_taken_for_empty(south):
    shutil.rmtree(south.south.root)
    with pytest.raises(Refused, match="mount the storage"):
        south.send("old", OLD)
    with pytest.raises(Refused, match="mount the storage"):
        replicas.read(south.south, Deadline(60))
    assert not list(Path(south.south.folder).iterdir())


@pytest.mark.parametrize("text", ["", "{", '{"format": 2}'])
def test_an_unreadable_record_is_named(south, text):
    (store.place(south.south, UUID) / replicas.RECORD).write_text(text)
    stored, (problem,) = replicas.read(south.south, Deadline(60))
    assert (stored, UUID in problem) == ([], True)
