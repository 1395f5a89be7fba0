"""Of a drop and a takeover exactly one succeeds."""

import os
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest

from vmha.agents.lockstep import copies, receiver
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused


def copy_of(disk, digit="a"):
    copy = Path(f"{disk.path}.lockstep-{digit * 16}")
    copy.write_text("secondary")
    os.link(copy, f"{copy}.valid")
    return copies.as_disk(str(copy))


@pytest.fixture(params=["local", "repeated"])
def disk(tmp_path, request, monkeypatch):
    """As "repeated", the storage does a request and then says that it has failed."""
    (tmp_path / "a+b.raw").write_text("primary")
    (tmp_path / "link").symlink_to("a+b.raw")
    with monkeypatch.context() as patch:
        for name in ("unlink", "rename") if request.param == "repeated" else ():
            call = getattr(os, name)
            patch.setattr(os, name, lambda *a, call=call: (call(*a), call(*a)))
        yield copies.claim(str(tmp_path / "link"))


@pytest.mark.parametrize("first", [copies.revoke, lambda disk: copies.claim(disk.path)])
def test_no_takeover_follows_a_drop_or_a_cold_start(disk, first):
    copy = copy_of(disk)
    first(disk)
    with pytest.raises(copies.Displaced):
        copies.take_over(copy)
    assert Path(disk.path).read_text() == "primary"


def test_a_copys_mode_is_flushed_before_it_may_take_over(disk, monkeypatch):
    flushed = []
    os.chmod(disk.path, 0o660)
    monkeypatch.setattr(copies, "create_image", lambda *_: None)
    monkeypatch.setattr(os, "fsync", lambda file: flushed.append(os.fstat(file)))
    inode = os.stat(copies.create(disk, "raw", 1, 0, Deadline(60))).st_ino
    own = [(s.st_mode & 0o777, s.st_nlink) for s in flushed if s.st_ino == inode]
    assert own == [(0o660, 1)]


def test_a_displaced_primary_drops_nothing(disk):
    copy = copy_of(disk)
    copies.take_over(copy)
    next_copy = copy_of(copy, "b")
    with pytest.raises(copies.Displaced):
        copies.revoke(disk)
    assert copies.is_valid(next_copy.opened_as)
    copies.remove(copy.opened_as)
    assert Path(disk.path).read_text() == "secondary"


def test_a_takeover_in_the_middle_of_a_drop_is_noticed(disk, monkeypatch):
    copy, names = copy_of(disk), os.listdir(Path(disk.path).parent)
    with monkeypatch.context() as patch:
        patch.setattr(os, "listdir", lambda _: copies.take_over(copy) or names)
        with pytest.raises(copies.Displaced):
            copies.revoke(disk)


def test_only_dropped_copies_of_this_disk_are_swept(disk, tmp_path):
    own = copy_of(disk)
    copies.take_over(own)
    for name in ("a+b.raw.lockstep-notes", f"aab.raw.lockstep-{'c' * 16}"):
        (tmp_path / name).touch()
    kept = set(tmp_path.iterdir())
    copy_of(own, "b")
    copies.revoke(own)
    copies.sweep(own)
    copies.remove(disk.path)
    assert set(tmp_path.iterdir()) == kept


def test_a_copy_that_would_fill_the_storage_is_refused(disk):
    with pytest.raises(Refused, match="MiB free"):
        copies.create(disk, "raw", 1 << 60, 1 << 60, None)


@pytest.mark.parametrize("change", ["replaced", "written"])
def test_an_orphan_does_not_replace_a_disk_that_was_used_since(
    tmp_path, monkeypatch, change
):
    path = tmp_path / "disk"
    path.touch()
    orphan = receiver.Receiver(str(tmp_path), None, "n1")
    orphan.copy, orphan.checkpoints = copy_of(copies.claim(str(path))).opened_as, 1
    orphan.original = copies.Original(orphan.copy)
    orphan.qemu = SimpleNamespace(is_gone=False, events=Counter())
    orphan.fail("n1 is silent")
    for second in (1, 2):  # the primary's last writes
        os.utime(path, (second, second))
        assert not orphan.is_useless()
    if change == "written":
        monkeypatch.setattr(receiver, "LAST_WRITES_S", -1)
        assert not orphan.is_useless()
    else:
        path.rename(tmp_path / "kept")
    path.write_text("restored")
    assert orphan.is_useless()
    with pytest.raises(Refused, match="changed without"):
        orphan.finish(None)
