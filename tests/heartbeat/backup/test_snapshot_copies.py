"""A guest whose disks have no snapshots gets copies, with the same command lines."""

import errno
from contextlib import closing

import pytest
from lab.backups.commands import at, done, interrupt, refused
from lab.backups.mirrored import MirroredSite
from lab.backups.site import NVRAM, Site
from lab.backups.snapshots import (
    CREATE,
    DELETE,
    EXPIRE,
    REVERT,
    kept,
    names,
    places,
    without_libvirt,
)

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.records import protection

SECOND_DISK = ("os.rename", "vdb.img.vmha-new")
LATER_S = 8 * 86400


@pytest.fixture
def site(tmp_path, monkeypatch):
    without_libvirt(monkeypatch)
    with closing(Site(tmp_path)) as made:
        made.write(0, 1)
        made.then = made.content()
        assert done(made, *CREATE)["is_copy"]
        made.write(1, 2)
        made.now = made.content()
        made.starts()
        yield made


def undo(site, answer):
    done(site, "snapshot", "revert", "db1", answer["before"], "--yes")


def test_a_killed_revert_is_finished_by_another_node_and_can_be_undone(site):
    interrupt(site, at(*SECOND_DISK), *REVERT)
    site.enable()
    assert site.starts() == []
    assert "--finish" in refused(site, *DELETE)
    finish = site.state()["meta"]["vmha-exchange"].split()
    answer = done(site, *finish, "--yes", node="n2")
    assert (site.starts(), site.local("n2", NVRAM).read_text()) == ([site.then], "1")
    assert "no unfinished revert" in refused(site, *finish, "--yes")
    undo(site, answer)
    assert (site.starts(), site.local("n1", NVRAM).read_text()) == ([site.now], "2")
    assert site.leftovers() == []


@pytest.mark.long
def test_a_revert_is_finished_while_an_image_has_lost_its_name(site):
    interrupt(site, at("os.rename", "vda.img.vmha-new"), *REVERT)
    assert not site.images["vda"].exists()
    done(site, *REVERT)
    assert (site.starts(), site.leftovers()) == ([site.then], [])


def test_it_outlasts_the_retention_of_backups_until_it_expires(site):
    for kind, count in (("last", "1"), ("daily", "0"), ("weekly", "0")):
        site.set_meta(f"vmha-backup-keep-{kind}", count)
    site.back_up()
    assert (done(site, *EXPIRE)["deleted"], kept(site)) == ({}, [site.then])
    site.clock = (LATER_S, True)
    assert (done(site, *EXPIRE)["deleted"], places(site)) == ({"db1": ["update"]}, [])


def test_the_plan_says_that_it_is_a_copy_and_refusals_have_a_remedy(site):
    assert "copy to /srv/backup" in site.vmha(*CREATE[:3], "--dry-run").out
    assert "is a copy" in site.vmha(*REVERT, "--dry-run").out
    assert "already" in refused(site, *CREATE)
    assert "omit --memory" in refused(site, *CREATE[:3], "--memory")
    assert "has no memory" in refused(site, *REVERT, "--memory")
    assert places(site)[0].parents[1].stat().st_mode & 0o077 == 0
    done(site, *DELETE)
    assert places(site) == []
    site.set_meta("vmha-backup-folder", "")
    assert "vmha set db1 backup.folder" in refused(site, *CREATE)


@pytest.mark.long
def test_a_damaged_copy_stops_no_guest(site):
    (image,) = places(site)[0].glob("*/vdb.qcow2")
    image.write_bytes(image.read_bytes().replace(b"\1" * 99, b"\7" * 99, 1))
    assert "damaged" in refused(site, *REVERT)


@pytest.mark.long
def test_after_a_failed_write_or_without_room_it_runs_on_its_newest_data(site):
    failing = at(*SECOND_DISK, OSError(errno.EIO, "Input/output error"))
    assert "was not changed" in site.vmha(*REVERT, prepare=failing).said
    assert (site.starts(), site.leftovers()) == ([site.now], [])
    site.fill(100_000)
    assert "was not changed" in site.vmha(*REVERT).said
    assert (site.starts(), site.leftovers()) == ([site.now], [])


@pytest.mark.long
def test_a_stopped_guest_with_a_renamed_disk_is_reverted_and_stays_stopped(site):
    site.set_meta("target-role", "Stopped")
    assert done(site, *CREATE[:3], "off")["was_stopped"]
    site.images["vdb"] = site.images["vdb"].rename(site.shared / "guests/new.img")
    site.edit("vdb.img", "new.img")
    done(site, *REVERT)
    assert (site.content(), site.starts()) == (site.then, [])


@pytest.mark.long
def test_a_new_guest_of_that_name_inherits_none_and_the_timer_deletes_them(site):
    site.new_guest()
    done(site, *EXPIRE)
    assert (names(site), kept(site)) == ([], [site.then])
    site.clock = (LATER_S, True)
    done(site, *EXPIRE)
    assert places(site) == []


@pytest.mark.long
def test_a_record_of_a_newer_release_is_named_and_stays(site):
    (places(site)[0] / "snapshot.json").write_text('{"format": 2}')
    site.clock = (LATER_S, True)
    for words in (("snapshot", "list"), EXPIRE, DELETE, REVERT):
        answer = site.vmha(*words)
        assert (bool(answer.code), "newer vmha" in answer.said) == (True, True)
    assert kept(site) == [site.then]


@pytest.mark.long
def test_a_mirror_gets_all_volumes_back_also_after_a_kill(tmp_path, monkeypatch):
    without_libvirt(monkeypatch)
    with closing(MirroredSite(tmp_path)) as site:
        site.write(0, 1)
        then = site.volumes()
        done(site, *CREATE)
        site.write(1, 2)
        now = site.volumes()
        interrupt(site, at("subprocess.Popen", "vdb.qcow2', '/dev/drbd201'"), *REVERT)
        assert (site.node(), site.volumes()) == ("", [then[0], *now[1:]])
        site.fill(100_000)  # what it had is kept already
        answer = done(site, *REVERT, node="n2")
        assert (site.node(), site.volumes()) == ("n1", then)
        site.fill(None)
        undo(site, answer)
        assert (site.volumes(), site.state()["primary"]) == (now, False)


def test_the_timer_only_warns_without_the_folder_of_backups(site, monkeypatch):
    def require_mounted(folder):
        if "backup" in folder:
            raise Refused(f"{folder} is not mounted")

    monkeypatch.setattr(protection, "check_declared_mounts", require_mounted)
    of_raw = site.vmha(*EXPIRE)
    site.edit("raw", "qcow2")
    for answer in (of_raw, site.vmha(*EXPIRE)):
        assert (answer.code, "not mounted" in answer.said) == (0, True), answer.said


@pytest.mark.long
def test_a_repeat_that_fails_too_keeps_the_guest_stopped(site):
    interrupt(site, at(*SECOND_DISK), *REVERT)
    failing = at(*SECOND_DISK, OSError(errno.EIO, "Input/output error"))
    assert "stays stopped" in site.vmha(*REVERT, prepare=failing).said
    assert site.starts() == []
    done(site, *REVERT)
    assert site.starts() == [site.then]
