"""What a backup deletes, and which copy is chosen; real images, without libvirt."""

from __future__ import annotations

import os
import time

import pytest
from lab.clusters.copied import DAY_S, OTHER, UUID, Site

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.heartbeat.backup import hold, store
from vmha.heartbeat.backup.create.node import completed
from vmha.heartbeat.cluster import clock
from vmha.heartbeat.records import copies, trials
from vmha.heartbeat.records.copies import Owner

OWN, FOREIGN = Owner("demo", UUID), Owner("other", UUID)


@pytest.fixture
def site(tmp_path):
    (tmp_path / "store" / "db1").mkdir(parents=True)
    return Site(tmp_path, tmp_path / "store")


def db1(site):
    return store.stores(Configuration(site.vmha.configured()))["db1"]


def back_up(site, parent=""):
    return completed(
        db1(site), lambda _: copies.at(site.folder / site.copy(0, parent)), print
    )


def test_a_backup_deletes_own_copies_and_no_foreign_ones(site):
    foreign = [site.copy(5, uuid=OTHER), site.copy(4, cluster="other")]
    foreign.append(site.copy(3, uuid=OTHER, cluster=""))
    site.copy(2, cluster="")
    site.copy(1)
    made = back_up(site)
    assert site.here() == [*foreign, made.name]


def test_changes_to_a_base_that_has_rotted_displace_no_copy(site):
    sound, base = site.copy(2), site.copy(1)
    site.rot(base)
    assert base in back_up(site, base).damage
    assert db1(site).up_to().name == sound


def test_the_last_sound_copy_stays_if_two_newer_chains_have_rotted(site):
    sound, second, base = site.copy(3), site.copy(2), site.copy(1)
    site.rot(second)
    site.rot(base)
    back_up(site, base)
    assert db1(site).up_to().name == sound


@pytest.mark.parametrize("setting", ["keep_monthly", "keep_montly"])
def test_no_copy_is_deleted_while_a_setting_is_invalid(site, setting):
    site.configure(**{setting: "12m"})
    old = site.copy(40)
    made = back_up(site)
    assert site.here() == [old, made.name]


def test_no_copy_is_deleted_while_the_clocks_disagree(site, monkeypatch):
    old, real_s = site.copy(1), time.time()
    monkeypatch.setattr(clock, "PARTITION", ("/bin/false",))
    monkeypatch.setattr(time, "time", lambda: real_s + 365 * DAY_S)
    made = back_up(site)
    assert site.here() == [old, made.name]


def test_without_its_definition_a_guest_is_known_only_where_it_runs(
    site, tmp_path, monkeypatch
):
    records = RecordStore(str(tmp_path / "run"))
    monkeypatch.setattr(f"{RecordStore.__module__}.RecordStore", lambda: records)
    site.config.unlink()
    with pytest.raises(Refused):
        back_up(site)
    records.write("db1", Record("db1", UUID, "qemu", "qemu:///system", ""))
    assert db1(site).owner == OWN
    site.config.write_text("<domain><name>db1</name></domain>")
    records.note_definition("db1", f"<domain><uuid>{UUID}</uuid></domain>")
    assert db1(site).owner == Owner("demo", ""), "libvirt has invented that UUID"


def test_a_time_chooses_by_the_moment_taken_and_a_name_exactly(site):
    site.copy(3)
    future = site.copy(-365, name="2099-01-01T000000Z")
    after = site.copy(2, name="2099-01-01T000001Z")
    last = site.copy(1, name="2099-01-01T000002Z")
    foreign = site.copy(0, uuid=OTHER)
    one, now_s = db1(site), time.time()
    assert one.up_to().name == one.up_to(now_s).name == last
    assert one.up_to(now_s - 1.5 * DAY_S).name == after
    assert one.up_to(copies.named_s(future), name=future).name == future
    assert one.up_to(name=foreign) is None
    assert one.up_to(is_foreign=True).name == foreign


def test_two_clusters_write_copies_into_one_folder_at_once(site, monkeypatch):
    now_s = time.time()
    monkeypatch.setattr(time, "time", lambda: now_s)
    monkeypatch.setattr(hold, "lock_on_storage", lambda *_: True)  # it has no locks
    with hold.begun(site.folder, FOREIGN, []) as theirs:
        with hold.begun(site.folder, OWN, []) as ours:
            assert ours != theirs
        assert theirs.is_dir()


def test_what_a_killed_backup_has_left_is_removed_by_its_owner(site):
    child = os.fork()
    if not child:
        with hold.begun(site.folder, OWN, []):
            os._exit(0)
    os.waitpid(child, 0)
    (left,) = site.folder.glob("*Z")
    (left / "vda.qcow2").touch()
    with hold.begun(site.folder, FOREIGN, []):
        assert (left / "vda.qcow2").exists()
    with hold.begun(site.folder, OWN, []):
        assert not (left / "vda.qcow2").exists()


def test_the_drills_of_another_cluster_neither_count_nor_displace_ours(site):
    ours = trials.Trial("db1", "", 0.0, "n1", trials.FAILED, "", 1.0, *OWN)
    trials.add(site.folder, ours)
    for at_s in range(1, trials.MOST + 2):
        trials.add(site.folder, ours._replace(at_s=at_s, cluster="other"))
    assert db1(site).trials(print) == [ours]
    lines = (site.folder / trials.FILE).read_text().splitlines()
    assert len(trials.History("\n".join(lines), "").trials) == trials.MOST + 1


@pytest.mark.parametrize("text", [b"", b'{"format": 1', b"\xff", b'{"format": 2}'])
def test_no_copy_is_deleted_while_a_record_cannot_be_read(site, text):
    parent = site.copy(3)
    child = site.copy(2, parent)
    (site.folder / child / copies.RECORD).write_bytes(text)
    made = back_up(site)
    assert site.here() == [parent, child, made.name]


def test_a_copy_without_a_record_keeps_no_other_one(site):
    site.copy(3)
    (site.folder / site.copy(2) / copies.RECORD).unlink()
    made = back_up(site)
    assert site.here() == [made.name]


def test_the_record_of_a_newer_vmha_is_reported_and_stays_as_it_is(site):
    record = site.folder / site.copy(1) / copies.RECORD
    text = record.read_text().replace('"format": 1', '"format": 2')
    record.write_text(text)
    with pytest.raises(Refused):
        copies.noted(record.parent, verified_s=1.0)
    assert site.vmha("backup", "list") == 1
    assert "upgrade this node" in site.vmha.said
    assert record.read_text() == text
