"""A guest starts with all of its old disks or all of the restored ones, never a mix."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import pytest

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import images
from vmha.heartbeat.backup.restore import exchange
from vmha.heartbeat.backup.restore.exchange import FORMER, NEW, Progress, progress
from vmha.heartbeat.backup.restore.restoring import Restoring
from vmha.heartbeat.records.copies import DEFINITION, RECORD, CopiedDisk, Copy

DISKS = ("vda", "vdb")
DISK = "<disk><source file='{}'/><target dev='{}'/></disk>"


class Killed(BaseException):
    """The command was killed at this point."""


class Cluster:
    """Stops and starts a guest; ``started_with`` are its disks at each start."""

    def __init__(self, paths: list[Path]) -> None:
        self.paths = paths
        self.started_with: list[set[str]] = []
        self.stops = True

    @contextmanager
    def stopped(self, is_whole: Callable[[], bool]) -> Iterator[None]:
        """Behave as ``cluster.downtime`` does."""
        if not self.stops:
            raise Refused("Pacemaker has not stopped it")
        try:
            yield
        except Killed:
            raise  # nobody starts it
        except BaseException:
            if is_whole():
                self._start()
            raise
        self._start()

    def _start(self) -> None:
        self.started_with.append({path.read_text() for path in self.paths})


@pytest.fixture
def paths(tmp_path: Path) -> list[Path]:
    """The disks of a guest: files with the text "now"."""
    found = [tmp_path / f"{name}.img" for name in DISKS]
    for path in found:
        path.write_text("now")
    return found


@pytest.fixture
def copy(tmp_path: Path, paths: list[Path], monkeypatch: pytest.MonkeyPatch) -> Copy:
    """A copy with the text "then"; images are copied as plain files."""
    place = tmp_path / "copies" / "c1"
    place.mkdir(parents=True)
    (place / DEFINITION).write_text("<domain><name>db1</name></domain>")
    disks = []
    for name, path in zip(DISKS, paths):
        (place / name).write_text("then")
        disks.append(
            CopiedDisk(
                name, name, str(path), "raw", 4, hashlib.sha256(b"then").hexdigest()
            )
        )

    def plain(source: str, _: str, target: str, *rest: object) -> None:
        Path(target).write_text(Path(source).read_text())

    monkeypatch.setattr(images, "copy", plain)
    monkeypatch.setattr(images, "lock", lambda _: "")
    copy = Copy("db1", "c1", 1.0, "node1", tuple(disks), 8, verified_s=2.0)
    (place / RECORD).write_text(copy.text())
    return copy


def restore_of(
    cluster: Cluster, copy: Copy, tmp_path: Path, change: tuple[str, str] = ("", "")
) -> Restoring:
    """Return the restores of the guest; ``change`` replaces text in its definition."""
    parts = "".join(DISK.format(one.source, one.target) for one in copy.disks)
    text = f"<domain><devices>{parts}</devices></domain>".replace(*change)
    now = document.parse(text, "db1")
    return Restoring(tmp_path / "copies", lambda: now, cluster.stopped, lambda _: None)


def test_a_restore_can_be_reverted_or_confirmed(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    cluster = Cluster(paths)
    restores = restore_of(cluster, copy, tmp_path)
    restores.restore(copy)
    restores.revert()
    restores.restore(copy)
    restores.confirm()
    assert cluster.started_with == [{"then"}, {"now"}, {"then"}]
    assert sorted(os.listdir(tmp_path)) == ["copies", "vda.img", "vdb.img"]
    with pytest.raises(Refused, match="no restore"):
        restores.revert()


def test_a_second_restore_waits_until_the_first_is_confirmed(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    restores = restore_of(Cluster(paths), copy, tmp_path)
    restores.restore(copy)
    with pytest.raises(Refused, match="confirm or revert"):
        restores.restore(copy)


def test_a_guest_that_is_not_stopped_keeps_its_disks(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    cluster = Cluster(paths)
    cluster.stops = False
    with pytest.raises(Refused):
        restore_of(cluster, copy, tmp_path).restore(copy)
    assert {path.read_text() for path in paths} == {"now"}
    assert sorted(os.listdir(tmp_path)) == ["copies", "vda.img", "vdb.img"]


def test_an_image_that_is_in_use_somewhere_is_not_exchanged(
    tmp_path: Path, paths: list[Path], copy: Copy, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(images, "lock", lambda _: "Failed to get shared write lock")
    cluster = Cluster(paths)
    with pytest.raises(Refused, match="in use"):
        restore_of(cluster, copy, tmp_path).restore(copy)
    assert cluster.started_with == [{"now"}]


@pytest.mark.parametrize("at", range(4))
def test_a_restore_killed_at_any_rename_is_finished_by_the_next_command(
    tmp_path: Path,
    paths: list[Path],
    copy: Copy,
    monkeypatch: pytest.MonkeyPatch,
    at: int,
) -> None:
    cluster = Cluster(paths)
    restores = restore_of(cluster, copy, tmp_path)
    rename, count = os.rename, iter(range(99))

    def killed(old: str, new: str) -> None:
        if (old.endswith(NEW) or new.endswith(FORMER)) and next(count) == at:
            raise Killed
        rename(old, new)

    with monkeypatch.context() as patch:
        patch.setattr(os, "rename", killed)
        with pytest.raises(Killed):
            restores.restore(copy)
    assert cluster.started_with == []

    with pytest.raises(Refused, match="is finished"):
        restores.restore(copy)
    assert cluster.started_with == [{"then"}]
    assert progress(map(str, paths)) is Progress.DONE
    restores.revert()
    assert cluster.started_with[-1] == {"now"}


@pytest.mark.parametrize("at", range(4))
def test_a_rename_that_fails_gives_the_old_disks_back(
    tmp_path: Path,
    paths: list[Path],
    copy: Copy,
    monkeypatch: pytest.MonkeyPatch,
    at: int,
) -> None:
    cluster = Cluster(paths)
    rename, count = os.rename, iter(range(99))

    def failing(old: str, new: str) -> None:
        if (old.endswith(NEW) or new.endswith(FORMER)) and next(count) == at:
            raise OSError(5, "Input/output error", old)
        rename(old, new)

    monkeypatch.setattr(os, "rename", failing)
    with pytest.raises(Refused, match="not changed"):
        restore_of(cluster, copy, tmp_path).restore(copy)
    assert cluster.started_with == [{"now"}]
    assert sorted(os.listdir(tmp_path)) == ["copies", "vda.img", "vdb.img"]


@pytest.fixture
def device(paths: list[Path], monkeypatch: pytest.MonkeyPatch) -> Path:
    """The guest's last disk, which is a block device."""

    def is_device(path: str) -> bool:
        return os.path.realpath(path) == str(paths[-1])

    def fill(source: str, target: str, _: object) -> None:
        Path(target).write_text(Path(source).read_text())

    monkeypatch.setattr(exchange, "is_device", is_device)
    monkeypatch.setattr(images, "fill", fill)
    paths[-1].write_text("now ")  # as long as the disk in the copy
    paths[0].write_text("now ")
    return paths[-1]


def test_a_block_device_gets_its_content_back_after_a_revert(
    tmp_path: Path, paths: list[Path], copy: Copy, device: Path
) -> None:
    cluster = Cluster(paths)
    restores = restore_of(cluster, copy, tmp_path)
    restores.restore(copy)
    restores.revert()
    restores.restore(copy)
    restores.confirm()
    assert cluster.started_with == [{"then"}, {"now "}, {"then"}]
    assert os.listdir(tmp_path / "copies") == ["c1"]
    device.write_text("now")
    with pytest.raises(Refused, match="grow the device"):
        restores.restore(copy)


@pytest.mark.parametrize("step", ["copy", "fill"])
@pytest.mark.parametrize("error", [Killed(), OSError(5, "Input/output error", "vdb")])
def test_a_guest_never_starts_from_a_device_that_is_half_written(
    tmp_path: Path,
    paths: list[Path],
    copy: Copy,
    device: Path,
    monkeypatch: pytest.MonkeyPatch,
    step: str,
    error: BaseException,
) -> None:
    cluster = Cluster(paths)
    restores = restore_of(cluster, copy, tmp_path)
    real, left = getattr(images, step), [error]

    def broken(*words: str) -> None:
        target = words[2 if step == "copy" else 1]
        if str(device) == os.path.realpath(target) or exchange.DEVICE in target:
            Path(target).write_text("half")
            if left:
                raise left.pop()
        real(*words)

    monkeypatch.setattr(images, step, broken)
    with pytest.raises((Killed, Refused)):
        restores.restore(copy)
    if isinstance(error, OSError):
        assert cluster.started_with == [{"now "}]
        return
    assert cluster.started_with == []
    with pytest.raises(Refused, match="is finished"):
        restores.restore(copy)
    left.append(Killed())
    if step == "fill":
        with pytest.raises(Killed):
            restores.revert()
    restores.revert()
    assert cluster.started_with == [{"then"}, {"now "}]


@pytest.mark.parametrize("begun", ["revert", "confirm"])
def test_a_killed_revert_or_confirmation_mixes_no_disks(
    tmp_path: Path,
    paths: list[Path],
    copy: Copy,
    monkeypatch: pytest.MonkeyPatch,
    begun: str,
) -> None:
    restores = restore_of(Cluster(paths), copy, tmp_path)
    restores.restore(copy)
    last = f"{paths[-1]}.{FORMER}"
    owner, name = (os, "replace") if begun == "revert" else (Path, "unlink")
    real = getattr(owner, name)

    def killed(path: object, *rest: object, **words: object) -> None:
        if str(path) == last:
            raise Killed
        real(path, *rest, **words)

    with monkeypatch.context() as patch:
        patch.setattr(owner, name, killed)
        with pytest.raises(Killed):
            getattr(restores, begun)()
    other = restores.confirm if begun == "revert" else restores.revert
    with pytest.raises(Refused):
        other()
    if begun == "revert":
        restores.revert()
    assert {path.read_text() for path in paths} == {
        "now" if begun == "revert" else "then"
    }
    assert sorted(os.listdir(tmp_path)) == ["copies", "vda.img", "vdb.img"]


def test_a_former_disk_of_a_forgotten_restore_is_not_taken_for_that_of_today(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    Path(f"{paths[0]}.{FORMER}").write_text("years ago")
    with pytest.raises(Refused, match="move it away"):
        restore_of(Cluster(paths), copy, tmp_path).restore(copy)
    assert {path.read_text() for path in paths} == {"now"}


@pytest.mark.parametrize(
    "change",
    [
        ("vdb.img", "moved.img"),  # the old path may be another guest's now
        ("</devices>", DISK.format("/srv/added.img", "vdc") + "</devices>"),
        ("<target dev='vdb'", "<shareable/><target dev='vdb'"),
        ("<target", "<driver type='qcow2'/><target"),
        ("<target", "<backingStore><source file='/srv/base'/></backingStore><target"),
        ("<target", "<encryption format='luks'/><target"),
    ],
)
def test_a_copy_that_does_not_fit_the_disks_of_today_replaces_none(
    tmp_path: Path, paths: list[Path], copy: Copy, change: tuple[str, str]
) -> None:
    cluster = Cluster(paths)
    with pytest.raises(Refused, match="--as"):
        restore_of(cluster, copy, tmp_path, change).restore(copy)
    assert ({path.read_text() for path in paths}, cluster.started_with) == ({"now"}, [])


def test_a_copy_that_was_damaged_after_its_verification_is_not_restored(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    (tmp_path / "copies/c1/vdb").write_text("thin")
    cluster = Cluster(paths)
    with pytest.raises(Refused, match="damaged"):
        restore_of(cluster, copy, tmp_path).restore(copy)
    assert cluster.started_with == []


def test_a_disk_behind_a_link_of_this_node_is_restored_for_all_nodes(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    shared = paths[0].rename(tmp_path / "shared.img")
    paths[0].symlink_to(shared)
    restore_of(Cluster(paths), copy, tmp_path).restore(copy)
    assert (paths[0].is_symlink(), shared.read_text()) == (True, "then")


def test_two_commands_do_not_restore_a_guest_at_once(
    tmp_path: Path, paths: list[Path], copy: Copy, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(paths)
    other = restore_of(cluster, copy, tmp_path)

    def meanwhile(_: str) -> str:
        for action in (partial(other.restore, copy), other.revert, other.confirm):
            with pytest.raises(Refused, match="another command"):
                action()
        return ""

    monkeypatch.setattr(images, "lock", meanwhile)
    restore_of(cluster, copy, tmp_path).restore(copy)
    assert cluster.started_with == [{"then"}]


def test_a_killed_restore_that_has_lost_a_new_disk_is_not_finished_without_it(
    tmp_path: Path, paths: list[Path], copy: Copy, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(paths)
    restores = restore_of(cluster, copy, tmp_path)

    def killed(*_: object) -> None:
        os.unlink(f"{paths[0]}.{NEW}")  # as after a failed exchange was taken back
        raise Killed

    with monkeypatch.context() as patch:
        patch.setattr(exchange, "put_in", killed)
        with pytest.raises(Killed):
            restores.restore(copy)
    with pytest.raises(Refused):
        restores.restore(copy)
    assert cluster.started_with == [{"now"}]
