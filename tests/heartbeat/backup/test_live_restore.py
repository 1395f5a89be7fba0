"""The command's side of a live restore. tests/libvirt has the copy itself."""

import itertools
import json
from contextlib import closing

import pytest
from lab.backups import live
from lab.backups.commands import CONFIRM, RESTORE, REVERT, done, refused, then_and_now
from lab.backups.killing import KILLED
from lab.backups.live import LIVE, MARK
from lab.backups.mirrored import MirroredSite
from lab.backups.site import BLOCK, Site, blocks, run
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.restore import request
from vmha.heartbeat.records import live_restores


@pytest.fixture
def site(tmp_path, monkeypatch):
    made = Site(tmp_path)
    live.allow(made, monkeypatch)
    yield made
    made.close()


def test_the_guest_starts_on_an_empty_image_and_a_revert_leaves_nothing(site):
    then, now = then_and_now(site)
    answer = done(site, *LIVE, "--bandwidth", "2M", node="n2")
    (note,) = answer["notes"]
    assert "vdb.img is copied before" in note
    assert site.starts() == [then]
    assert b"\1" * BLOCK not in site.images["vda"].read_bytes()
    (needs,) = site.config.parent.glob("*/needs.json")
    assert json.loads(needs.read_text())["bytes_per_s"] == 2 << 20
    assert "live_restore" in done(site, *LIVE)
    assert site.starts() == []
    assert "--live" in refused(site, *CONFIRM)
    done(site, *REVERT)
    assert (site.starts(), site.leftovers()) == ([now], [])
    assert MARK not in site.state()["meta"]


def test_status_names_the_backup_that_a_guest_depends_on(site):
    site.set_meta(MARK, json.dumps({"place": "/srv/backup/db1/A", "images": []}))
    problems = json.loads(site.vmha("status", "--json").out)["problems"]
    (text,) = (one["text"] for one in problems if one["code"] == "live-restore")
    assert "/srv/backup/db1/A" in text


def test_only_a_copy_that_waits_is_an_alert_and_damage_is_a_new_one(site):
    def alerts(**state):
        mark = json.dumps({"place": "/srv/backup/db1/A", "images": [], **state})
        site.set_meta(MARK, mark)
        return {*live_restores.alerts(Configuration(etree.fromstring(site.cib())))}

    assert alerts() == set()
    assert len(alerts(problem="full") | alerts(problem="bad", damaged="/A")) == 2


@pytest.mark.long
def test_what_cannot_work_is_refused_before_the_guest_is_touched(site, monkeypatch):
    then_and_now(site)
    refused(site, *LIVE, "--as", "db2")
    refused(site, *RESTORE, "--bandwidth", "1M")
    site.edit("<target dev='vda'/>", "<backingStore/><target dev='vda'/>")
    assert "<backingStore/>" in refused(site, *LIVE)
    site.edit("<backingStore/>", "")
    monkeypatch.setattr(request, "PROGRAM", ["python3", "-c", "import vmha_lacks_it"])
    assert "too old" in refused(site, *LIVE)


@pytest.mark.long
def test_an_incomplete_image_does_not_hide_what_its_guest_uses(site):
    """Its backup is served on one node at most."""
    then_and_now(site)
    done(site, *LIVE)
    other = site.config.with_name("db2.img")
    other.write_bytes(site.images["vda"].read_bytes())
    done(site, *REVERT)
    disk = "<disk><driver type='qcow2'/><source file='/srv/guests/db2.img'/></disk>"
    xml = f"<domain><name>db2</name><devices>{disk}</devices></domain>"
    other.with_suffix(".xml").write_text(xml)
    site.change(others=["db2"])
    done(site, *LIVE)


@pytest.mark.long
def test_a_lost_definition_does_not_hide_the_backup(site):
    site.edit("<target dev='vda'/>", "<backingStore/><target dev='vda'/>")
    then, _ = then_and_now(site)
    for file in (site.config, *site.images.values()):
        file.unlink()
    site.change(node="")
    done(site, *LIVE, "--foreign")
    assert site.starts() == [then]
    assert "backingStore" not in site.config.read_text()


@pytest.mark.long
def test_a_guest_on_volumes_is_refused(tmp_path):
    with closing(MirroredSite(tmp_path)) as site:
        then_and_now(site)
        volumes = site.volumes()
        assert "without --live" in refused(site, *LIVE)
        assert site.volumes() == volumes


@pytest.mark.long
def test_an_older_backup_is_verified_whole_and_stays_as_it_is(site):
    then, _ = then_and_now(site)
    (place,) = site.folder.glob("*Z")
    record = json.loads((place / "record.json").read_text())
    for name in ("vda.qcow2.blocks", "vdb.qcow2.blocks"):
        del record["checksums"][name]
        (place / name).unlink()
    (place / "record.json").write_text(json.dumps(record))
    before = {file: file.read_bytes() for file in place.iterdir()}
    done(site, *LIVE)
    assert site.starts() == [then]
    assert {file: file.read_bytes() for file in place.iterdir()} == before
    done(site, *REVERT)
    (place / "vda.qcow2").write_bytes(before[place / "vda.qcow2"][:-1] + b"\xff")
    assert "damaged" in refused(site, *LIVE)


@pytest.mark.long
def test_an_image_that_was_given_up_keeps_its_backups_until_it_is_deleted(site):
    for kind, count in (("last", "1"), ("daily", "0"), ("weekly", "0")):
        site.set_meta(f"vmha-backup-keep-{kind}", count)
    first = site.back_up()
    then, _ = then_and_now(site)
    done(site, *LIVE)
    assert "--force" in refused(site, *RESTORE, "--at", first)
    done(site, *RESTORE, "--at", first, "--force")
    assert MARK not in site.state()["meta"]
    done(site, "backup", "create", "db1", "--full")
    done(site, *REVERT)
    assert (site.content(), MARK in site.state()["meta"]) == (then, True)
    done(site, *RESTORE, "--force")
    done(site, *CONFIRM)
    done(site, "backup", "create", "db1", "--full")
    assert len([*site.folder.glob("*Z")]) == 1


@pytest.mark.long
def test_qemu_img_alone_can_finish_an_image(site):
    """As in docs/how-to/live-restore.md."""
    then, _ = then_and_now(site)
    backup = site.folder / done(site, *LIVE)["copy"] / "vda.qcow2"
    image, whole = site.images["vda"], site.shared / "whole"
    run("qemu-img", "rebase", "-u", "-F", "qcow2", "-b", backup, image)
    run("qemu-io", "-c", f"write -P 9 {3 * BLOCK} {BLOCK}", image)
    run("qemu-img", "convert", "--salvage", "-O", "qcow2", image, whole)
    whole.rename(image)
    done(site, *CONFIRM)
    assert blocks(image, "qcow2") == (*then[0][:3], 9)
    done(site, *RESTORE)  # with a mark that was left, it would only show a progress
    assert site.content() == then


@pytest.mark.long
@pytest.mark.timeout(3000)
@pytest.mark.parametrize("words", [LIVE, REVERT], ids=["restore", "revert"])
def test_a_kill_at_any_step_is_finished_or_undone(site, words):
    then, now = then_and_now(site)
    for point in itertools.count(1):
        if words == REVERT:
            done(site, *LIVE)
        answer = site.vmha(*words, kill_at=point)
        live.check_marked(site)
        if words == LIVE and point % 2:
            done(site, *LIVE, node="n2")
            assert (site.node(), site.content()) == ("n1", then), point
            live.check_marked(site)
        site.vmha(*REVERT, node="n2")
        assert {*site.starts()} <= {then, now}, point
        assert (site.node(), site.content(), site.leftovers()) == ("n1", now, []), point
        live.check_marked(site)
        if answer.code != KILLED:
            break
    assert answer.code == 0
