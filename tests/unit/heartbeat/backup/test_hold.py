"""A copy that somebody reads is not deleted, nor any that it needs."""

from __future__ import annotations

from pathlib import Path

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.create.pruning import prune
from vmha.heartbeat.backup.hold import delete, held
from vmha.heartbeat.backup.store import Store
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
