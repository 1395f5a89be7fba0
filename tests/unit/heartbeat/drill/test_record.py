"""Every drill is kept."""

from __future__ import annotations

from pathlib import Path

from vmha.heartbeat.drill import record
from vmha.heartbeat.drill.record import Record, keep, kept, longest_ago

CUT = Record("cut", "n2", "n2", 1_700_000_000.0, {"starts": {"web1": "n1"}})


def test_drills_are_kept_and_the_newest_comes_first(tmp_path: Path) -> None:
    later = CUT._replace(subject="web/1", began_s=CUT.began_s + 60)
    for one in (CUT, later):
        keep(one, str(tmp_path))
    ended = CUT._replace(ended_s=CUT.began_s + 9, result=record.OK)
    keep(ended, str(tmp_path))
    (tmp_path / "99.json").write_text("{")
    (tmp_path / "98.json").write_text("[]")
    assert kept(print, str(tmp_path)) == [later, ended]
    assert kept(print, str(tmp_path / "none")) == []


def test_the_node_whose_drill_is_the_longest_ago_is_next() -> None:
    later = CUT._replace(node="n3", began_s=CUT.began_s + 60)
    assert longest_ago(["n3", "n2"], [later, CUT]) == "n2"
    assert longest_ago(["n3", "n2", "n5", "n4"], [later, CUT]) == "n4"
    assert longest_ago([], [CUT]) == ""
