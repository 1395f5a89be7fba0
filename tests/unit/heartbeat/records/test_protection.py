"""The RPO clock: what a node notes about the folder of copies, and what follows."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from tempfile import mkdtemp

import pytest
from lab.waiting import until
from unit.heartbeat.backup.copies import DAY_S, HOUR_S, copy

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.doctor import problems
from vmha.heartbeat.records import copies, protection, trials
from vmha.heartbeat.records.copies import RECORD, Copy, Owner
from vmha.heartbeat.records.protection import Newest, Place, Protection
from vmha.heartbeat.render.model import Backup

NOW = time.time()
DAILY = Backup("/srv/b")
FAR = Backup("/srv/b", offsite_file="/etc/vmha/restic.env")
OWNER = Owner("demo", "")
READ = Place(NOW, NOW)


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder that is no part of the root file system."""
    made = Path(mkdtemp(dir="/dev/shm"))
    yield made
    subprocess.run(["rm", "-rf", str(made)], check=True)


def put(folder: Path, *found: Copy) -> None:
    for one in found:
        place = folder / one.guest / one.name
        place.mkdir(parents=True)
        (place / RECORD).write_text(one.text())


def look(folder: Path, notes: Path) -> Place:
    found = protection.look([str(folder)], {"db1": OWNER}, 30.0, str(notes))
    assert protection.read(str(notes)) == found
    return found[str(folder)]


def test_the_clock_counts_from_the_newest_copy_that_can_be_restored(
    folder: Path, tmp_path: Path
) -> None:
    full = copy(NOW - 3 * DAY_S, offsite_s=NOW - 2 * DAY_S)
    lost = copy(NOW - 2 * DAY_S, damage="it has changed")
    put(folder, full, lost, copy(NOW - DAY_S, lost), copy(NOW, verified_s=0.0))
    newest = look(folder, tmp_path / "notes").guests["db1"]
    assert newest.at_s == newest.offsite_at_s == full.at_s
    assert newest.damaged == 1
    assert list(copies.read(str(folder), Deadline(30.0), "db")) == []
    assert list(copies.read(str(folder), Deadline(30.0), "db1")) == ["db1"]


def test_the_last_drill_that_took_place_is_noted_and_outlives_the_next_backup(
    folder: Path, tmp_path: Path
) -> None:
    put(folder, copy(NOW))
    for at_s, outcome in enumerate((trials.PASSED, trials.FAILED, trials.POSTPONED)):
        trials.add(folder / "db1", trials.Trial("db1", "", at_s, "n1", outcome, ""))
    notes = tmp_path / "notes"
    look(folder, notes)
    protection.note(str(folder), "db1", OWNER, [copy(NOW)], str(notes))
    newest = protection.read(str(notes))[str(folder)].guests["db1"]
    assert (newest.drill_s, newest.drill) == (1, trials.FAILED)


def test_a_folder_that_was_renamed_protects_no_guest(folder: Path) -> None:
    put(folder, copy(NOW))
    (folder / "db1").rename(folder / "db1.old")
    assert copies.read(str(folder), Deadline(30.0)) == {}


@pytest.mark.parametrize("was", ["", "cluster demo, UUID a"])
def test_a_new_guest_with_an_old_name_inherits_no_protection(was: str) -> None:
    before = Newest(NOW, NOW, NOW, drill=trials.PASSED, owner=was)
    every = [copy(NOW, cluster="demo", uuid="a", offsite_s=NOW)]
    one = protection.newest(every, Owner("demo", "b"), before, NOW)
    assert (one.at_s, one.offsite_at_s, one.drill, one.foreign) == (0, 0, "", 1)


def test_an_off_site_time_from_next_year_is_forgotten() -> None:
    before = Newest(offsite_at_s=NOW + 365 * DAY_S)
    assert not protection.newest([copy(NOW)], OWNER, before, NOW).offsite_at_s


def test_a_torn_record_hides_no_other_copy(folder: Path) -> None:
    found = [copy(NOW - HOUR_S * age) for age in range(4)]
    put(folder, *found)
    for torn in found[::2]:
        (folder / "db1" / torn.name / RECORD).write_text('{"format": 1')
    known = copies.read(str(folder), Deadline(30.0))["db1"]
    assert [one.name for one in known] == [one.name for one in found[1::2]]


def test_a_folder_without_its_mount_is_a_problem_and_the_clock_goes_on(
    folder: Path, tmp_path: Path
) -> None:
    put(folder, copy(NOW - DAY_S))
    link = tmp_path / "mount"
    link.symlink_to(folder)
    assert not look(link, tmp_path / "notes").problem
    link.unlink()
    link.mkdir()
    place = look(link, tmp_path / "notes")
    assert "is not mounted" in place.problem
    assert place.guests["db1"].at_s == copy(NOW - DAY_S).at_s
    link.rmdir()
    assert "No such file" in look(link, tmp_path / "notes").problem


def test_a_folder_that_hangs_gets_no_second_reader(
    folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first one cannot be killed: here it has left the group that is killed."""
    monkeypatch.setattr(protection, "LOCKS", str(tmp_path))
    monkeypatch.setattr(protection, "STAT", str(tmp_path / "stat"))
    program = tmp_path / "stat"
    pids = tmp_path / "pids"
    program.write_text(
        f"#!/bin/sh\nsetsid sh -c 'echo $$ >> {pids}; exec sleep 3600'\n"
    )
    program.chmod(0o755)
    for _ in range(2):
        found = protection.look(
            [str(folder)], {"db1": OWNER}, 2.0, str(tmp_path / "notes")
        )
        assert "gave no answer within 2 s" in found[str(folder)].problem
        until(60, lambda: pids.exists() and pids.read_text(), "no reader begins")
    (pid,) = pids.read_text().split()
    os.kill(int(pid), signal.SIGKILL)


@pytest.mark.parametrize(
    ("one", "sentence"),
    [
        (Protection("db1", DAILY, Newest(NOW - 25 * HOUR_S), READ), ""),
        (Protection("db1", DAILY, Newest(), READ), "No verified backup yet: db1."),
        (
            Protection("db1", DAILY, Newest(NOW - 72 * HOUR_S), READ),
            "The newest verified backup is too old: db1 (3 days).",
        ),
        (
            Protection("db1", FAR, Newest(NOW), READ),
            "The newest off-site backup is too old: db1 (none).",
        ),
        (
            Protection(
                "db1", DAILY, Newest(NOW), READ._replace(problem="/srv/b fails")
            ),
            "This node cannot read backups: /srv/b fails.",
        ),
        (
            Protection("db1", DAILY, Newest(NOW, damaged=1), READ),
            "Damaged backups: db1",
        ),
        (
            Protection("db1", DAILY, Newest(is_unknown=True), READ),
            "This node cannot tell",
        ),
        (Protection("db1", DAILY, Newest(NOW), READ, ("a=1m",)), "No backup expires"),
        (Protection("db1", DAILY), "This node has not looked at the backups in /srv/b"),
    ],
)
def test_status_says_what_is_wrong_with_backups(one: Protection, sentence: str) -> None:
    said = list(problems.of_backups([one], NOW))
    assert len(said) == bool(sentence)
    assert all(line.text.startswith(sentence) for line in said)
    assert one.is_well(NOW) != bool(sentence), "the exit code agrees"


def test_five_hundred_guests_share_a_sentence() -> None:
    guests = [Protection(f"vm{n}", DAILY, Newest(), READ) for n in range(500)]
    (line,) = problems.of_backups(guests, NOW)
    assert len(line.text) < 200
    assert (line.code, len(line.subjects)) == ("backup-missing", 500)


@pytest.mark.parametrize(
    ("folder", "missing"),
    [
        ("/srv/backup", "/srv/backup"),
        ("/srv/backup/gold", "/srv/backup"),
        ("/srv/backups", ""),
        ("/srv/with space/x", "/srv/with\\040space"),
        ("/mnt/nas/backup", ""),
    ],
)
def test_copies_do_not_fill_the_disk_below_a_missing_mount(
    folder: str, missing: str
) -> None:
    fstab = """\
# nas1:/old /srv/backups nfs
UUID=1 / ext4 defaults 0 1
UUID=2 /srv ext4 defaults 0 2

nas2:/backup  /srv/backup/  nfs  _netdev,soft 0 0
nas2:/other /srv/with\\040space nfs _netdev
nas2:/all /mnt/nas nfs x-systemd.automount
"""
    mounts = """\
/dev/sda1 / ext4 rw 0 0
/dev/sda2 /srv ext4 rw 0 0
systemd-1 /mnt/nas autofs rw 0 0
"""
    assert protection.missing_mount(folder, fstab, mounts) == missing


@pytest.mark.parametrize("text", ["", '{"format": 1', '{"format": 2}'])
def test_a_record_that_cannot_be_read_counts_as_damage(folder, tmp_path, text):
    sound, torn, unfinished = (copy(NOW - HOUR_S * age) for age in range(3))
    put(folder, sound, torn, unfinished)
    (folder / "db1" / torn.name / RECORD).write_text(text)
    (folder / "db1" / unfinished.name / RECORD).unlink()
    notes = tmp_path / "notes"
    assert look(folder, notes).guests["db1"].damaged == 1
    protection.note(str(folder), "db1", OWNER, [sound], str(notes))
    assert protection.read(str(notes))[str(folder)].guests["db1"].damaged == 1
    (folder / "db1" / torn.name).rename(folder / "db1" / f"{torn.name}.deleted")
    assert look(folder, notes).guests["db1"].damaged == 0
