"""A copy that somebody reads is not deleted, nor any that it needs."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.create.pruning import prune
from vmha.heartbeat.backup.hold import begun, delete, held
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.records import live_restores
from vmha.heartbeat.records.copies import DEFINITION, RECORD, Copy, Owner
from vmha.heartbeat.render.model import Backup


@pytest.fixture
def chain(tmp_path: Path) -> list[Copy]:
    """Three copies, the newest first: a full one, its changes, and another full one."""
    made = [
        Copy("db1", name, at_s, "node1", (), 1, parent, verified_s=9.0)
        for name, at_s, parent in (("c3", 3.0, ""), ("c2", 2.0, "c1"), ("c1", 1.0, ""))
    ]
    for copy in made:
        place = tmp_path / "db1" / copy.name
        place.mkdir(parents=True)
        (place / DEFINITION).write_text("<domain/>")
        (place / RECORD).write_text(copy.text())
    return made


def test_old_copies_are_deleted_when_nobody_reads_them_any_more(
    tmp_path: Path, chain: list[Copy]
) -> None:
    rules = Backup(str(tmp_path), keep_last=1, keep_daily=0, keep_weekly=0)
    store = Store("db1", rules, "demo", {})
    store.owner = Owner("demo", "")
    with held(store.folder, "c2"), held(store.folder, "c2"):
        assert prune(store, print, "c3") == chain
    assert [one.name for one in prune(store, print, "c3")] == ["c3"]
    assert [one.name for one in store.folder.iterdir()] == ["c3"]


def test_a_copy_that_lacks_another_one_cannot_be_read(
    tmp_path: Path, chain: list[Copy]
) -> None:
    assert delete(tmp_path / "db1" / chain[-1].name)
    with pytest.raises(Refused, match="c1"), held(tmp_path / "db1", "c2"):
        pass


def test_a_backup_whose_record_meets_an_io_error_is_not_cleared_away(
    tmp_path, monkeypatch
):
    place = tmp_path / "2020-01-01T000000Z"
    place.mkdir()
    (place / "vda.qcow2").touch()
    (place / RECORD).touch()
    for path in (*place.iterdir(), place):
        os.utime(path, (0, 0))
    stat = os.stat

    def failing(path, **options):
        if path in (place / RECORD, str(place / RECORD)):
            raise OSError(errno.EIO, "Input/output error")
        return stat(path, **options)

    with monkeypatch.context() as fault:
        fault.setattr(os, "stat", failing)
        with begun(tmp_path, Owner("demo", ""), []):
            pass
    assert (place / "vda.qcow2").exists()


def test_a_folder_that_cannot_be_listed_does_not_free_a_live_restores_backup(
    tmp_path, chain, monkeypatch
):
    folder = tmp_path / "db1"
    (folder / f"restore.{live_restores.PIN}").write_text("c2")
    assert live_restores.needed(folder, chain) == {"c1", "c2"}

    def failing(_):
        raise OSError(errno.ESTALE, "Stale file handle")

    monkeypatch.setattr(os, "scandir", failing)
    with pytest.raises(OSError, match="Stale"):
        live_restores.needed(folder, chain)
