"""A killed ``vmha remove --delete-disks`` is repeated, with the files of its plan."""

import os

import pytest
from lab.clusters.context import Killed
from lab.operations.create import DISK, NODES, Site, domain, drive

from vmha.heartbeat.guests import node_files, usage

DELETE = ("remove", "db", "--delete-disks", "--yes")
FILES = ["db.raw", "db.xml"]
UUID = f"</name><uuid>{'a' * 32}</uuid>"


@pytest.fixture
def site(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.adopt("db")
    config = site.storage / "db.xml"
    config.write_text(config.read_text().replace("</name>", UUID))
    return site


def die(*_):
    raise Killed


def kill_during_the_stop(site, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(site, "settle", die)
        with pytest.raises(Killed):
            site.context.vmha(*DELETE)
    assert (site.guests(), site.files()) == ([], FILES)


def kill_after_the_proofs(site, monkeypatch):
    real = node_files.each

    def each(context, node, command, paths):
        if command.startswith("rm "):
            die()
        return real(context, node, command, paths)

    with monkeypatch.context() as patch:
        patch.setattr(node_files, "each", each)
        with pytest.raises(Killed):
            site.context.vmha(*DELETE)


def repeat(site, code=0):
    got, out, err = site.context.vmha(*DELETE)
    assert got == code, out + err
    return out + err


def records(site):
    return sorted(site.folder.glob("n?/deletions/*"))


def test_what_the_guest_wrote_while_it_stopped_is_deleted_too(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    assert len(records(site)) == len(NODES), "the command's node may have died"
    with (site.storage / "db.raw").open("ab") as disk:
        disk.write(b"its last write")
    repeat(site)
    assert site.files() == records(site) == []
    assert site.context.vmha(*DELETE)[0] != 0


@pytest.mark.parametrize("kill", [kill_during_the_stop, kill_after_the_proofs])
def test_another_file_at_a_planned_path_stays(site, monkeypatch, kill):
    kill(site, monkeypatch)
    disk, other = site.storage / "db.raw", site.storage / "other"
    other.write_bytes(DISK)
    os.utime(other, ns=(0, disk.stat().st_mtime_ns))
    other.rename(disk)
    assert "not the file" in repeat(site)
    assert (site.files(), records(site)) == (FILES, [])


def test_a_new_file_with_the_inode_of_a_planned_one_stays(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    find = node_files.find

    def born_later(*arguments, **options):
        return [file._replace(born="later") for file in find(*arguments, **options)]

    monkeypatch.setattr(node_files, "find", born_later)
    repeat(site)
    assert site.files() == FILES


def test_all_stays_if_a_file_was_written_after_the_proven_stop(site, monkeypatch):
    kill_after_the_proofs(site, monkeypatch)
    (site.storage / "db.raw").write_bytes(DISK * 2)
    assert "files are deleted" not in repeat(site)
    assert site.files() == FILES


def test_a_repeat_waits_for_storage_that_is_not_mounted(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    hidden = (site.storage / "db.raw").rename(site.folder / "unmounted")
    assert "mount its storage" in repeat(site, 2)
    hidden.rename(site.storage / "db.raw")
    repeat(site)
    assert site.files() == records(site) == []


def test_a_disk_that_another_guest_has_got_since_stays(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    site.adopt("web", drive(site.storage / "db.raw"))
    assert "web uses it too" in repeat(site)
    assert site.files() == ["db.raw", "web.raw", "web.xml"]


def test_a_disk_that_has_become_the_guests_replica_stays(site, monkeypatch):
    def of_replicas(_, but_of):
        return {} if but_of == "db" else {str(site.storage / "db.raw"): "a replica"}

    kill_during_the_stop(site, monkeypatch)
    monkeypatch.setattr(usage, "of_replicas", of_replicas)
    repeat(site)
    assert site.files() == ["db.raw"]


def test_nothing_is_deleted_until_the_guest_has_stopped(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    running = site.folder / "n2/domains/db"
    running.write_text(domain("db", more="id='3'").replace("</name>", UUID))
    assert "still runs on n2" in repeat(site, 1)
    assert site.files() == FILES
    running.unlink()
    repeat(site)
    assert site.files() == []


def test_nothing_is_deleted_while_a_node_is_away(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    site.down.add("n2")
    assert "n2 is offline" in repeat(site, 1)
    assert site.files() == FILES


def test_a_damaged_record_deletes_nothing(site, monkeypatch):
    kill_during_the_stop(site, monkeypatch)
    own, _ = records(site)
    own.write_text("{")
    assert str(own) in repeat(site, 2)
    assert site.files() == FILES


def test_a_node_without_room_for_the_record_hinders_no_deletion(site):
    (site.folder / "n2/deletions").touch()
    assert "warning" in repeat(site)
    assert site.files() == records(site) == []
