"""Snapshots: who can have one, what their names say, and reverts killed anywhere."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import disks, snapshot
from vmha.heartbeat.domain.snapshot import GIB, Snapshot
from vmha.heartbeat.snapshot import running, stored
from vmha.heartbeat.snapshot.reverting import Reverting
from vmha.heartbeat.storage import images

UPDATE = Snapshot("update", 100.0, 900.0)
FILE = (
    "<disk type='file'><driver type='{}'/><source file='/a'/><target dev='vda'/></disk>"
)
BLOCK = "<disk><driver type='qcow2'/><source dev='/dev/v/a'/><target dev='vda'/></disk>"
NETWORK = "<disk><driver type='raw'/><source name='p/a'/><target dev='vda'/></disk>"


def test_the_name_in_the_images_has_all_that_is_known_of_a_snapshot() -> None:
    found = snapshot.read({"vda": {UPDATE.tag: 100}, "vdb": {UPDATE.tag: 100}})
    assert found == [UPDATE]


def test_a_snapshot_that_a_disk_lacks_says_so_and_those_of_others_are_not_ours() -> (
    None
):
    newer = Snapshot("newer", 200.0, 900.0)
    tags = {UPDATE.tag: 100, newer.tag: 200, "backup": 5, "vmha:x": 6, "vmha:a b:7": 8}
    found = snapshot.read({"vda": tags, "vdb": {newer.tag: 200}})
    assert found[:2] == [newer, UPDATE._replace(missing=("vdb",))]
    assert [bool(other.problem) for other in found[2:]] == [True, True]


@pytest.mark.parametrize(
    ("devices", "parameters", "reason"),
    [
        (FILE.format("qcow2"), {}, ""),
        (FILE.format("raw"), {}, "is raw"),
        (BLOCK, {}, "cannot grow"),
        (NETWORK, {}, "not a file"),
        ("", {}, "no disk"),
        (FILE.format("qcow2"), {"migration_copy_storage": "all"}, "copies its disks"),
        (FILE.format("qcow2"), {"migrate_options": "--copy-storage-inc"}, "copies"),
        (
            FILE.format("qcow2")
            + "<disk><source file='/b'/><target dev='vdb'/><shareable/></disk>",
            {},
            "vdb is shared",
        ),
    ],
)
def test_what_keeps_a_guest_from_having_snapshots_is_said_beforehand(
    devices: str, parameters: dict[str, str], reason: str
) -> None:
    text = f"<domain><devices>{devices}</devices></domain>"
    definition = document.parse(text, "db1")
    chosen, _ = disks.chosen(definition)
    found = snapshot.obstacles(definition, chosen, parameters)
    assert (reason in " ".join(found)) if reason else (found == [])


def test_a_disk_needs_a_tenth_of_its_size_as_free_room() -> None:
    assert snapshot.too_full("vda", 100 * GIB, 10 * GIB) == []
    assert snapshot.too_full("vda", 100 * GIB, 9 * GIB)


@pytest.mark.parametrize("ahead_s", [0, 365 * 86400])
def test_nothing_expires_on_a_node_whose_clock_is_ahead(tmp_path, monkeypatch, ahead_s):
    """No other node answers, so the storage of the images has the other clock."""
    deleted, now_s = [], time.time() + ahead_s
    guest = SimpleNamespace(
        snapshots=lambda: [UPDATE], folder=lambda: str(tmp_path), delete=deleted.append
    )
    claims = [SimpleNamespace(resource="db1")]
    monkeypatch.setattr(running.RecordStore, "claims", lambda _: claims)
    monkeypatch.setattr(running, "opened", lambda _: nullcontext(guest))
    monkeypatch.setattr("vmha.heartbeat.cluster.clock.PARTITION", ("/bin/true",))
    monkeypatch.setattr(time, "time", lambda: now_s)
    _, failures = running.expire(now_s)
    assert (deleted, list(failures)) == (([], ["db1"]) if ahead_s else ([UPDATE], []))


def test_a_volume_that_this_node_does_not_find_is_not_said_to_have_no_snapshots():
    with pytest.raises(Refused, match="pool nas"):
        stored.snapshots([disks.SourceDisk("vda", "", "qcow2", pool="nas")])


class Killed(BaseException):
    """The command was killed at this point."""


class Images:
    """Images as text files, and qemu-img, which is killed at its step ``dies_at``."""

    def __init__(self, folder: Path) -> None:
        self.paths = [str(folder / name) for name in ("vda", "vdb")]
        self.tags: dict[str, dict[str, str]] = {}
        self.made_s: dict[str, int] = {}
        for path in self.paths:
            Path(path).write_text("now")
            self.tags[path] = {UPDATE.tag: "then"}
        self.dies_at = -1
        self.fails_at = -1
        self.started_with: list[set[str]] = []

    def _step(self) -> None:
        self.dies_at -= 1
        self.fails_at -= 1
        if self.dies_at == -1:
            raise Killed
        if self.fails_at == -1:
            raise Refused("Input/output error")

    def create(self, path: str, tag: str) -> None:
        self._step()
        self.made_s[tag] = int(time.time()) + len(self.made_s)
        self.tags[path][tag] = Path(stored.place(path)).read_text()

    def apply(self, path: str, tag: str) -> None:
        place = Path(stored.place(path))
        assert str(place) != path, "the guest could start while an image is changed"
        place.write_text("half")
        self._step()
        place.write_text(self.tags[path][tag])

    def read(self, path: str) -> dict[str, int]:
        return {tag: self.made_s.get(tag, 100) for tag in self.tags[path]}

    @contextmanager
    def stopped(self, is_whole: Callable[[], bool]) -> Iterator[None]:
        """Behave as ``domain.downtime`` does."""
        try:
            yield
        except Killed:
            raise
        except BaseException:
            if is_whole():
                self._start()
            raise
        self._start()

    def _start(self) -> None:
        self.started_with.append({Path(path).read_text() for path in self.paths})


@pytest.fixture
def disk_images(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Images:
    """Two disks that have the snapshot "update"."""
    fake = Images(tmp_path)
    monkeypatch.setattr(stored, "create", fake.create)
    monkeypatch.setattr(stored, "apply", fake.apply)
    monkeypatch.setattr(stored, "tags", fake.read)
    monkeypatch.setattr(stored, "obstacle", lambda _: "")
    monkeypatch.setattr(stored, "repair", lambda _: None)
    monkeypatch.setattr(images, "lock", lambda _: "")
    return fake


def reverts(fake: Images) -> Reverting:
    """Return the reverts of the guest."""
    return Reverting(fake.paths, fake.stopped, lambda _: None)


def test_a_revert_can_be_taken_back(disk_images: Images) -> None:
    before = reverts(disk_images).revert(UPDATE)
    reverts(disk_images).revert(before)
    assert disk_images.started_with == [{"then"}, {"now"}]


@pytest.mark.parametrize("at", range(4))
def test_a_killed_revert_keeps_the_guest_down_until_the_next_one_finishes_it(
    disk_images: Images, at: int
) -> None:
    disk_images.dies_at = at
    with pytest.raises(Killed):
        reverts(disk_images).revert(UPDATE)
    if at >= 2:  # the images are being changed: no node can start the guest
        assert not all(map(os.path.exists, disk_images.paths))
    before = reverts(disk_images).revert(UPDATE)
    reverts(disk_images).revert(before)
    assert disk_images.started_with == [{"then"}, {"now"}]


@pytest.mark.parametrize("at", range(4))
def test_a_revert_that_fails_gives_the_guest_its_newest_data_back(
    disk_images: Images, at: int
) -> None:
    disk_images.fails_at = at
    with pytest.raises(Refused):
        reverts(disk_images).revert(UPDATE)
    assert disk_images.started_with == [{"now"}]


def test_a_snapshot_without_all_disks_stops_no_guest(disk_images: Images) -> None:
    with pytest.raises(Refused, match="nothing was changed"):
        reverts(disk_images).revert(UPDATE._replace(missing=("vdb",)))
    assert disk_images.started_with == []


def test_two_commands_do_not_revert_a_guest_at_once(
    disk_images: Images, monkeypatch: pytest.MonkeyPatch
) -> None:
    def meanwhile(_: str) -> str:
        with pytest.raises(Refused, match="another command"):
            reverts(disk_images).revert(UPDATE)
        return ""

    monkeypatch.setattr(images, "lock", meanwhile)
    reverts(disk_images).revert(UPDATE)
    assert disk_images.started_with == [{"then"}]
