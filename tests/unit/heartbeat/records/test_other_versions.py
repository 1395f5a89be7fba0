"""What each store does with the records of a newer vmha, and with damaged ones."""

from __future__ import annotations

import base64
import json
import zlib
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import Mock

import pytest
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.formats import BadRecord, Newer
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.heartbeat.apply import undo
from vmha.heartbeat.cluster import sleepers
from vmha.heartbeat.doctor import verdict
from vmha.heartbeat.domain import snapshot
from vmha.heartbeat.drill import record as drills
from vmha.heartbeat.history.alerts import delivery, news
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.nodes.maintenance import record as maintenance
from vmha.heartbeat.records import attempts, copies, node, trials
from vmha.heartbeat.records.clock_steps import NO_STEPS
from vmha.heartbeat.records.restores import (
    Kind,
    Part,
    Phase,
    Restore,
    RestoreRecord,
    Step,
)
from vmha.heartbeat.snapshot import running

NEWER = '{"format":99}'
each_bad = pytest.mark.parametrize(
    ("bad", "word"), [(NEWER, "newer"), ("{", "damaged")]
)
GUEST = Record("vm1", "u-1", "qemu", "qemu:///system", "vm1")
RENAMED = Record("vm2", "u-1", "qemu", "qemu:///system", "vm1")


def cib_with(name: str, value: str) -> etree._Element:
    nodes = '<nodes><node id="1" uname="n1"/></nodes>'
    cib = etree.fromstring(f"<cib><configuration>{nodes}</configuration></cib>")
    return maintenance.with_attribute(cib, "n1", name, value)


def test_a_verified_backup_keeps_a_new_field_of_its_disk(tmp_path: Path) -> None:
    disk = copies.CopiedDisk("vda", "vda.qcow2", "/srv/db1", "raw", 1)
    raw = json.loads(copies.Copy("db1", "x", 1.0, "n1", (disk,), 1).text())
    raw["disks"][0]["cipher"] = "none"
    file = tmp_path / copies.RECORD
    file.write_text(json.dumps(raw, indent=2))
    copies.noted(tmp_path, verified_s=5.0)
    (line,) = file.read_text().splitlines()  # 2b4736ed reads only this form
    assert json.loads(line) == {**raw, "verified_s": 5.0}


def test_a_new_field_stays_with_its_part_of_a_restore(tmp_path: Path) -> None:
    record = RestoreRecord(tmp_path, "demo")
    first, second = (Part(Kind.IMAGE, path, "new", "old") for path in "ab")
    restore = record.write(Restore("x", Phase.EXCHANGING, (first, second)))
    file = record.folder / "restore.json"
    file.write_text(file.read_text().replace('"path": "b"', '"path": "b", "later": 1'))
    record.write(restore._replace(parts=(second._replace(step=Step.NEW), first)))
    parts = json.loads(file.read_text())["parts"]
    assert [(p["step"], p.get("later")) for p in parts] == [("new", 1), ("old", None)]


def test_a_guest_may_be_called_format(tmp_path: Path) -> None:
    for _ in range(2):
        attempts.note("format", "full", str(tmp_path / "failed"))
    assert attempts.read(str(tmp_path / "failed"))["format"].times == 2


def test_maintenance_goes_on_with_a_new_field() -> None:
    cib = cib_with("vmha-maintenance", '{"turn":1,"later":[1]}')
    (text,) = maintenance.stopped(cib, "why").xpath("//nvpair/@value")
    assert (json.loads(text)["later"], json.loads(text)["problem"]) == ([1], "why")


@each_bad
def test_unreadable_maintenance_is_not_replaced(bad: str, word: str) -> None:
    with pytest.raises(BadRecord, match=f"of n1 .*{word}"):
        maintenance.kept(cib_with("vmha-maintenance", bad), maintenance.Record("n1", 1))


@each_bad
def test_an_unreadable_drill_is_named(tmp_path: Path, bad: str, word: str) -> None:
    (tmp_path / "a.json").write_text(bad)
    said: list[str] = []
    assert drills.kept(said.append, str(tmp_path)) == []
    assert word in said[0].partition("a.json")[2]


@each_bad
def test_an_unreadable_restore_drill_stays(tmp_path: Path, bad: str, word: str) -> None:
    file, trial = (
        tmp_path / trials.FILE,
        trials.Trial("db1", "x", 1.0, "n1", "passed", ""),
    )
    file.write_text(f"{bad}\n")
    trials.add(tmp_path, trial)
    history = trials.History(file.read_text(), "")
    assert history.trials == [trial]
    assert word in str(*history.unreadable)


def test_the_ledger_passes_newer_lines_on_and_names_bad_ones(tmp_path: Path) -> None:
    (tmp_path / "n1.lines").write_text("{\n")
    ledger = Ledger(str(tmp_path))
    ledger.take([NEWER, NEWER])
    assert list(ledger.texts()) == ["{", NEWER]
    assert [type(e).__name__ for e in ledger.read().unreadable] == ["Damaged", "Newer"]


@each_bad
def test_an_unreadable_event_is_named_for_its_time(tmp_path, monkeypatch, bad, word):
    file = tmp_path / "events"
    file.write_text(f'{bad}\n{{"at_s":50,"kind":"start","subject":"db1","later":1}}\n')
    monkeypatch.setattr(node.log, "PATH", str(file))
    for since_s, is_named in ((40, True), (60, False)):
        skipped: dict[str, str] = {}
        assert len(node._of_agents(since_s, Mock(own="n1"), skipped, NO_STEPS)) == 1
        assert (word in skipped.get("agents", "")) == is_named


@each_bad
def test_unreadable_alert_news_are_no_all_clear(bad: str, word: str) -> None:
    value = base64.urlsafe_b64encode(zlib.compress(b"[7,[],{}]") + bad.encode())
    (problem,) = delivery.problems({"n1": news.parsed(value.decode())}, ["n1"], [], 0)
    assert word in problem


@pytest.mark.parametrize("bad", ['<undo format="2"/>', "<undo", "<undo><step/></undo>"])
def test_an_unreadable_undo_journal_is_not_used_or_pruned(tmp_path: Path, bad: str):
    (tmp_path / "000001.xml").write_text(bad)
    journal = undo.Journal(str(tmp_path))
    with pytest.raises(BadRecord, match="000001"):
        journal.latest()
    for _ in range(undo.KEPT + 1):
        journal.write([], {})
    assert (tmp_path / "000001.xml").read_text() == bad
    assert not (tmp_path / "000002.xml").exists()


def test_a_newer_configuration_is_not_changed() -> None:
    cib = etree.fromstring(
        "<cib><configuration><crm_config><cluster_property_set>"
        '<nvpair name="vmha-format" value="4"/>'
        "</cluster_property_set></crm_config></configuration></cib>"
    )
    with pytest.raises(Newer):
        undo.undone(cib, [])


def test_a_power_state_keeps_new_fields_and_names_what_it_cannot_read() -> None:
    extended, newer, damaged = (
        sleepers.read(Configuration(cib_with("vmha-power", value)))["n1"]
        for value in ("asleep:1:2:by=n2", "asleep:1:2:format=2", "asleep:x")
    )
    assert (extended.state, newer.state, damaged.state) == ("asleep", "never", "never")
    assert sleepers.text(sleepers.Rest("awake", 3), extended) == "awake:3:0:by=n2"
    assert "newer" in newer.problem
    assert "damaged" in damaged.problem


def test_only_snapshots_that_can_be_read_expire(monkeypatch) -> None:
    tags = dict.fromkeys(("vmha:a:5:by=n2", "vmha:b:5:format=2", "vmha:c:soon"), 1)
    guest = Mock(snapshots=lambda: snapshot.read({"vda": tags}))
    monkeypatch.setattr(RecordStore, "claims", lambda _: [Mock(resource="db1")])
    monkeypatch.setattr(running, "opened", lambda _: nullcontext(guest))
    monkeypatch.setattr(running.clock, "doubt", lambda _: "")
    _, failures = running.expire(10)
    assert [call.args[0].tag for call in guest.delete.mock_calls] == ["vmha:a:5:by=n2"]
    assert "vmha:b" in failures["db1"]
    assert "vmha:c" in failures["db1"]


def test_a_guest_record_is_never_lost_by_a_write(tmp_path: Path) -> None:
    store, file = RecordStore(str(tmp_path)), tmp_path / "vm1.guest"
    file.write_text("name=")
    assert str(file) in store.write("vm1", GUEST)
    assert (tmp_path / "vm1.damaged").read_text() == "name="
    file.write_text(f"{file.read_text()}later=1\n")
    assert store.write("vm1", RENAMED) == ""
    assert "later=1\n" in file.read_text()
    file.write_text(f"{file.read_text()}format=2\n")
    with pytest.raises(Newer):
        store.write("vm1", GUEST)
    assert store.read("vm1") == RENAMED


@each_bad
def test_unreadable_health_is_named_and_is_no_verdict(bad: str, word: str) -> None:
    assert verdict.of({"vmha-health": bad}).word == ""
    assert word in verdict.unreadable({"vmha-health": bad})
    assert verdict.unreadable({}) == ""
