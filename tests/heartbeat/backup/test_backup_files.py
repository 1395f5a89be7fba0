"""``vmha backup files`` and ``extract``, mostly on the archives of a container."""

import io
import os
import stat
import subprocess
import sys
import tarfile

import pytest
from lab.backups.contents import answer, begin, deviations, files_in, record
from lab.clusters.copied import OTHER, Site

from vmha.heartbeat.api.backup import files
from vmha.heartbeat.backup import hold
from vmha.heartbeat.backup.files import destination
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.storage import progress

FOLDER = {"type": tarfile.DIRTYPE}


@pytest.fixture
def site(tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    monkeypatch.setattr(progress, "SPARE_BYTES", 0)
    return Site(tmp_path, tmp_path / "store")


@pytest.fixture
def out(tmp_path):
    return tmp_path / "here/out"


def link(target, kind=tarfile.SYMTYPE):
    return {"type": kind, "linkname": str(target)}


def archived(site, members, days_ago=1, target="/", **fields):
    """Make a backup; a member is the content of a file, or the fields of its header."""
    place = begin(site, days_ago)
    with tarfile.open(place / "root.tar", "w") as archive:
        for name, member in {".": FOLDER, **members}.items():
            header = tarfile.TarInfo(name)
            if isinstance(member, bytes):
                header.size = len(member)
                archive.addfile(header, io.BytesIO(member))
                continue
            for field, value in member.items():
                setattr(header, field, value)
            archive.addfile(header)
    record(place, {target: "root.tar"}, **fields)
    return place


def extract(site, *words, code=0):
    return answer(site, "extract", *words, "--to", "out", code=code)


def refused(site, *words):
    """Return the reason; nothing is left."""
    assert site.vmha("backup", "extract", "db1", *words) == 2, site.vmha.said
    assert os.listdir() == []
    return site.vmha.said


def meanwhile(monkeypatch, action):
    """Do something after the files are written, before the folder has its name."""
    fill = destination.fill

    def filled(*arguments):
        written = fill(*arguments)
        action()
        return written

    monkeypatch.setattr(destination, "fill", filled)


@pytest.mark.parametrize("compression", ["", "zstd"])
def test_a_folder_comes_back_as_it_was_packed(site, out, tmp_path, compression):
    root, data = tmp_path / "root", tmp_path / "data"
    (root / "srv/data").mkdir(parents=True)
    (root / "srv/data/hidden").write_text("under the mount")
    (root / "first").write_text("linked")
    os.chown(root / "first", 1000, 100)
    os.chmod(root / "first", 0o640)
    for name in ("second", "third"):
        os.link(root / "first", root / "srv" / name)
    os.utime(root / "srv", (5, 5))
    data.mkdir()
    (data / "caf\udce9").write_text("sparse")
    os.truncate(data / "caf\udce9", 4 << 20)
    place = begin(site, 1)
    for tree in (root, data):
        watch = progress.Watch("", lambda _: None)
        trees.pack(str(tree), str(place / f"{tree.name}.tar"), watch, compression)
    record(place, {"/srv/data": "data.tar", "/": "root.tar"})
    before = files_in(site.store)

    extraction = extract(site, "/srv/second", "/srv")

    assert files_in(out) == {
        "srv/second": b"linked",
        "srv/third": b"linked",
        "srv/data/caf\udce9": b"sparse".ljust(4 << 20, b"\0"),
    }
    third = (out / "srv/third").stat()
    assert (third.st_mode & 0o777, third.st_uid, third.st_nlink) == (0o640, 1000, 2)
    assert (out / "srv/data/caf\udce9").stat().st_blocks < 2048
    assert (out / "srv").stat().st_mtime == 5
    assert stat.S_IMODE(out.stat().st_mode) == 0o700
    assert (extraction["files"], extraction["verified"]) == (3, True)
    assert files_in(site.store) == before


def test_a_sparse_file_with_the_header_of_a_huge_one_is_whole(site, out):
    place = begin(site, 1)
    stored = b"1\n4096\n4\n".ljust(512, b"\0") + b"data"
    sparse = {"major": "1", "minor": "0", "name": "huge", "realsize": "4100"}
    header = tarfile.TarInfo("GNUSparseFile.1/huge")
    header.size = len(stored)
    header.pax_headers = {f"GNU.sparse.{key}": text for key, text in sparse.items()}
    header.pax_headers["size"] = str(len(stored))
    with tarfile.open(place / "root.tar", "w") as archive:
        archive.addfile(header, io.BytesIO(stored))
        archive.addfile(tarfile.TarInfo("next"))
    record(place, {"/": "root.tar"})
    extract(site, "/")
    by_tar = subprocess.check_output(["tar", "-xOf", place / "root.tar", "huge"])
    assert files_in(out) == {"huge": by_tar, "next": b""}


def test_at_and_foreign_choose_the_backup(site, out):
    old = archived(site, {"old": b"1"}, 3)
    archived(site, {"new": b"2"}, 2)
    archived(site, {"foreign": b"3"}, uuid=OTHER)
    choices = {"/new": [], "/old": ["--at", old.name], "/foreign": ["--foreign"]}
    for path, words in choices.items():
        (entry,) = answer(site, "files", *words, "/")["entries"]
        assert entry["path"] == path
    answer(site, "extract", "--at", old.name, "old")
    assert files_in(out.parent) == {f"db1-{old.name}/old": b"1"}


def test_names_and_times_cannot_upset_the_terminal(site):
    name = "a\x1b[2J\n\udce9"
    archived(site, {name: link(f"/{name}"), "late": {"mtime": 10**19}})
    for action in ("files", "extract"):
        assert site.vmha("backup", action, "db1", "/") == 0
        assert site.vmha.said.count(r"a\x1b[2J\x0a\xe9") == 2
    assert answer(site, "files", "/")["entries"][0]["path"] == f"/{name}"


def test_nothing_privileged_is_made_and_nothing_leads_out(site, out, tmp_path):
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "own").write_text("the node's")
    members = {
        "tool": {"mode": 0o6755},
        "null": {"type": tarfile.CHRTYPE, "devmajor": 1, "devminor": 3},
        "mnt": link(outside),
        "mnt/own": b"the guest's",
        "up": link("../../outside"),
        "dot": link("."),
        "around": link("dot/.."),
        "hard": link("mnt/other", tarfile.LNKTYPE),
        "n" * 300: b"too long",
    }
    archived(site, members)
    assert deviations(extract(site, "/", code=1)) == {
        "/tool": "set-id",
        "/null": "special",
        "/mnt": "relative-link",
        "/mnt/own": "missing",
        "/up": "relative-link",
        "/around": "outside-link",
        "/hard": "missing",
        f"/{'n' * 300}": "missing",
    }
    assert sorted(os.listdir(out)) == ["dot", "mnt", "tool", "up"]
    assert all(path.resolve().is_relative_to(out) for path in out.iterdir())
    assert stat.S_IMODE((out / "tool").stat().st_mode) == 0o755
    assert files_in(outside) == {"own": b"the node's"}


def test_an_archive_with_a_name_outside_itself_is_refused(site, out):
    for days_ago, name in ((2, "../escaped"), (1, str(out))):
        archived(site, {name: b"x"}, days_ago)
        assert "damaged" in refused(site, "/")


def test_links_in_a_path_are_followed_in_the_guest(site, out):
    members = {"etc": FOLDER, "etc/hosts": b"guest", "lib": link("/../etc")}
    archived(site, {**members, "loop": link("loop")})
    assert "loop of links" in refused(site, "/loop")
    assert "has no /etc/group" in refused(site, "/etc/hosts", "/lib/group")
    assert "no folder" in refused(site, "/etc/hosts/x")
    assert "empty" in refused(site, "")
    extract(site, "/lib/hosts")
    assert files_in(out) == {"etc/hosts": b"guest"}


def test_a_mount_that_was_left_out_is_no_empty_folder(site):
    left_out = "/ (the node's own), /srv/a/b (read-only)"
    archived(site, {"b": FOLDER}, target="/srv/a", left_out=left_out)
    for path in ("/srv/a/b", "/srv/a/b/file", "/etc"):
        assert "left it out" in refused(site, path)
    assert list(answer(site, "files", "/srv/a")["unreadable"]) == ["/srv/a/b"]
    assert deviations(extract(site, "/srv/a", code=1)) == {"/srv/a/b": "missing"}


def test_a_folder_is_never_replaced(site, out, monkeypatch):
    archived(site, {"file": b"x"})
    assert "backup folder" in refused(site, "/", "--to", str(site.folder / "new"))
    meanwhile(monkeypatch, out.mkdir)
    for _ in ("made meanwhile", "there before"):
        assert "exists" in str(extract(site, "/", code=2))
        assert list(out.parent.rglob("*")) == [out]


def test_the_node_is_not_filled(site, monkeypatch):
    archived(site, {"file": b"x"})
    monkeypatch.setattr(progress, "SPARE_BYTES", 1 << 60)
    assert "less than" in refused(site, "/")


def test_the_backup_is_not_deleted_while_it_is_read(site, out, monkeypatch):
    place = archived(site, {"file": b"x"})
    seen = []
    meanwhile(monkeypatch, lambda: seen.append((hold.delete(place), out.exists())))
    extract(site, "/")
    assert seen == [(False, False)]
    assert hold.delete(place)


def test_a_damaged_backup_gives_files_only_on_request(site, out):
    older = archived(site, {"file": b"older"}, 2)
    place = archived(site, {"file": b"right"})
    archive = place / "root.tar"
    archive.write_bytes(archive.read_bytes().replace(b"right", b"wrong"))
    assert "is damaged" in refused(site, "/file")
    assert answer(site, "files", "--unverified")["copy"] == older.name
    assert f"--at {place.name} --unverified" in site.vmha.said
    refused(site, "/file", "--at", place.name)
    assert not extract(site, "/file", "--at", place.name, "--unverified")["verified"]
    assert files_in(out) == {"file": b"wrong"}


@pytest.mark.parametrize(
    "header", [b"", bytes(512), b"x" * 512], ids=["cut", "zeros", "noise"]
)
def test_a_broken_archive_does_not_pass_for_a_shorter_one(site, header):
    archive = archived(site, {"a": b"1", "b": b"2"}) / "root.tar"
    whole = archive.read_bytes()
    archive.write_bytes(whole[:1536] + (header and header + whole[2048:]))
    assert "damaged" in refused(site, "/", "--unverified")


def test_a_node_without_libguestfs_is_told_what_to_install(site, monkeypatch):
    monkeypatch.setitem(sys.modules, "guestfs", None)
    site.copy(1)
    assert "python3-guestfs" in refused(site, "/etc")


def test_a_chain_with_a_lost_image_is_not_opened(site, monkeypatch):
    monkeypatch.setitem(sys.modules, "guestfs", object())
    parent = site.copy(2)
    site.copy(1, parent)
    (site.folder / parent / "vda.qcow2").unlink()
    assert f"{parent} is damaged" in str(answer(site, "files", code=2))


def test_standard_output_gets_one_checked_file_or_nothing(site, monkeypatch):
    def sent(*words):
        out = io.TextIOWrapper(io.BytesIO())
        streams = Streams(out, sys.stderr, {"CIB_file": str(site.vmha.cib)})
        code = run(["backup", "extract", "db1", "--stdout", *words], streams)
        out.flush()
        assert os.listdir() == []
        return code, out.buffer.getvalue()

    monkeypatch.setattr(files, "SCRATCH", os.getcwd())
    content = bytes(range(256))
    members = {"a": content, "b": link("/a"), "pipe": {"type": tarfile.FIFOTYPE}}
    archive = archived(site, members) / "root.tar"
    assert sent("/a") == sent("/b") == (0, content)
    assert sent("/") == sent("/pipe") == sent("/a", "/b") == (2, b"")
    archive.write_bytes(archive.read_bytes().replace(content, content[::-1]))
    assert sent("/a") == (2, b"")
