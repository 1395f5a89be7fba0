"""``vmha image``: real files, qemu-img and a web server, on two scripted nodes."""

import errno
import hashlib
import http.server
import json
import os
import signal
import subprocess
import threading
from types import SimpleNamespace

import pytest
from lab.commands import run
from lab.operations.create import DISK, domain, drive
from lab.operations.library import ISO, Library
from lab.waiting import IN_VAIN_S

from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.guests.library import content, origins, receiving
from vmha.heartbeat.snapshot.shelf import RECORD, Entry, Shelf
from vmha.heartbeat.text.sizes import GIB, MIB

MARKUP = "<img src=x onerror=alert(1)> $(id) 'ü'.iso"
SHA512 = hashlib.sha512(ISO).hexdigest()
QCOW2 = "qemu-img create -q -f qcow2"
BACKED = f"{QCOW2} -F raw -b $PWD/image.raw"
VMDK = "qemu-img create -q -f vmdk"


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Library(tmp_path, monkeypatch)


def image(site, *words):
    code, out, err = site.context.vmha("image", *map(str, words), "--json")
    assert code < 3, err
    return json.loads(out)


def blamed(answer):
    (error,) = answer["errors"]
    assert receiving.PREFIX not in error["message"]
    return error["path"]


def refusals(site, name, *flags):
    answer = image(site, "delete", name, "--yes", *flags)
    return [refusal["code"] for refusal in answer.get("refused", ())]


def test_a_name_is_only_text_from_adding_to_deleting(site):
    before = os.umask(0o077)
    try:
        added = image(site, "add", site.iso, "--name", MARKUP, "--checksum", SHA512)
    finally:
        os.umask(before)
    stored = site.images / MARKUP
    assert (site.stored(), stored.read_bytes()) == ([MARKUP], ISO)
    assert [p.stat().st_mode & 0o777 for p in (site.images, stored)] == [0o755, 0o644]
    (row,) = image(site)["images"]
    assert (row["path"], row["kind"], row["storage"]) == (added["path"], "iso", "nas")
    assert (refusals(site, MARKUP), site.stored()) == ([], [])


def test_no_name_leaves_the_folder_or_hides_in_it(site):
    outside = ("../a.iso", "a/../../b.iso", f"{site.folder}/a.iso", "..")
    odd = (".a.iso", "-a.iso", "a\n.iso", "a\u202e.iso", "\udcff.iso", "*.iso", "a.sh")
    for name in (*outside, *odd, f"{'ü' * 99}.iso"):
        assert blamed(image(site, "add", site.iso, f"--name={name}")) == "--name"
    assert blamed(image(site, "add", site.iso, "--storage", site.folder)) == "--storage"
    assert site.files() == []


@pytest.mark.parametrize(
    ("name", "script"),
    [
        ("a.qcow2", f"{BACKED} a"),
        ("vm-1-disk-0.raw", f"{BACKED} a"),
        ("a.iso", f"{BACKED} a; printf CD001 | dd of=a bs=1 seek=32769 conv=notrunc"),
        ("a.img.gz", f"{BACKED} b; gzip <b >a"),
        ("a.qcow2", f"{QCOW2} -o data_file=$PWD/data a 1M"),
        ("a.vmdk", f"{VMDK} -o subformat=monolithicFlat a 1M"),
        ("a.vmdk", f"{VMDK} b 1M; {VMDK} -F vmdk -b $PWD/b a"),
        ("a.iso", "echo '<html>Not found' >a"),
        ("a.img", "echo '<html>Not found' >a"),
    ],
)
def test_what_names_another_file_or_is_no_image_is_not_kept(site, name, script):
    run(["sh", "-ec", f"cd {site.folder}; {script}"], 60)
    assert blamed(image(site, "add", "a", "--name", name)) == "SOURCE"
    assert site.stored() == []


@pytest.mark.parametrize("form", ["qcow2", "vmdk"])
def test_a_whole_disk_is_kept_for_root_only(site, form):
    run(["qemu-img", "convert", "-O", form, str(site.image), f"{site.folder}/a"], 60)
    path = image(site, "add", "a", "--name", f"a.{form}")["path"]
    assert os.stat(path).st_mode & 0o777 == 0o600


def test_an_added_description_gets_its_disk_but_no_file_outside(site):
    image(site, "add", site.image, "--name", "vm-1-disk-0.raw")
    volumes = {"local:vm-1-disk-0": 0, "local:../db.raw": 2, str(site.image): 2}
    (site.storage / "db.raw").write_bytes(DISK)
    for number, (volume, expected) in enumerate(volumes.items()):
        path = site.put(f"{number}.conf", f"memory: 128\nvirtio0: {volume}\n".encode())
        code, _, err = site.context.vmha("create", "a", f"--from={path}", "--dry-run")
        assert code == expected, err


@pytest.mark.parametrize("has_links", [True, False])
def test_a_file_that_appears_meanwhile_is_not_replaced(site, monkeypatch, has_links):
    def refuse(*_):
        raise OSError(errno.EPERM, "no links")

    if not has_links:
        monkeypatch.setattr(os, "link", refuse)
    monkeypatch.setattr(content, "require_usable", lambda *_: site.put("a.iso", b"1"))
    assert blamed(image(site, "add", site.iso, "--name=a.iso")) == "--name"
    assert (site.images / "a.iso").read_bytes() == b"1"
    assert image(site, "add", site.iso)["done"]
    assert site.stored() == ["a.iso", "tools.iso"]


@pytest.mark.parametrize("from_bytes", [0, 8 * MIB])
def test_it_gives_way_when_guests_need_the_room(site, monkeypatch, from_bytes):
    def usage(_):
        written = sum(path.stat().st_size for path in site.images.glob(".*/*"))
        free = 5 * GIB + MIB if written >= from_bytes else 50 * GIB
        return SimpleNamespace(total=100 * GIB, free=free)

    os.truncate(site.iso, 20 * MIB)
    monkeypatch.setattr("shutil.disk_usage", usage)
    assert blamed(image(site, "add", site.iso)) == "--storage"
    assert (site.stored(), site.images.exists()) == ([], bool(from_bytes))


def test_a_storage_that_is_not_mounted_is_unknown_and_gets_nothing(site):
    (site.folder / "n1/mount").write_text("/")
    assert blamed(image(site, "add", site.iso)) == "--storage"
    answer = image(site, "list")
    assert (len(answer["unknown"]), answer["folders"][0]["room_bytes"]) == (1, None)


def test_a_partition_that_passes_for_shared_storage_gets_a_warning(site):
    code, _, err = site.context.vmha("image", "add", str(site.iso), "--name", MARKUP)
    assert (code, "warning" in err) == (0, False)
    site.seen_as["n2"][str(site.storage)] = "local"
    code, _, err = site.context.vmha("image", "add", str(site.iso))
    assert (code, "warning: n2" in err) == (0, True)


def test_without_a_shared_folder_only_an_iso_goes_to_the_other_nodes(site, monkeypatch):
    copies = []
    copy = "vmha.heartbeat.cluster.local_files.copy"
    monkeypatch.setattr(copy, lambda _, *route: copies.append(route))
    site.named.getparent().remove(site.named)
    image(site, "add", site.image)
    path = image(site, "add", site.iso)["path"]
    assert copies == [("n1", "n2", [path])]
    assert image(site)["images"][0]["nodes"] == ["n1"]


@pytest.mark.parametrize("end", [None, signal.SIGTERM, signal.SIGKILL])
def test_an_upload_that_ends_early_leaves_no_image(site, end):
    words = ["image", "add", "-", "--name=a.iso", f"--size={MIB}", "--json-lines"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([site.program(), *words], **pipes) as process:
        process.stdin.write(ISO)
        process.stdin.flush()
        assert len(ISO) in (
            json.loads(e)["facts"].get("done_bytes") for e in process.stdout
        )
        if end:
            process.send_signal(end)
        process.communicate()
    assert process.returncode != 0
    if end == signal.SIGKILL:
        image(site, "add", site.iso)
        assert [row["name"] for row in image(site)["images"]] == ["tools.iso"]
        (left,) = site.images.glob(".*/a.iso")  # it may be another node's live upload
        for path in (left, left.parent):
            os.utime(path, (0, 0))
        image(site, "add", site.image)
    assert set(site.stored()) <= {"tools.iso", "image.raw"}


def test_an_upload_that_falls_silent_is_given_up(site, monkeypatch):
    """Cockpit does not close the channels of a browser that has crashed."""
    reading, writing = os.pipe()
    monkeypatch.setattr(origins, "INPUT_DESCRIPTOR", reading)
    monkeypatch.setattr(origins, "STALLS_S", IN_VAIN_S)
    with open(reading, "rb"), open(writing, "wb", buffering=0) as browser:
        browser.write(b"a part")
        assert image(site, "add", "-", "--name=a.iso", f"--size={MIB}")["errors"]
    assert (site.images.exists(), site.stored()) == (True, [])


class Server(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        here = f"127.0.0.1:{self.server.server_port}"
        code, headers = {
            "/whole.iso": (200, {"Content-Length": len(ISO)}),
            "/cut.iso": (200, {"Content-Length": 2 * len(ISO)}),
            "/endless.iso": (200, {}),
            "/moved%20on.iso": (302, {"Location": "/whole.iso"}),
            "/ftp.iso": (302, {"Location": f"ftp://{here}/a.iso"}),
        }.get(self.path, (404, {}))
        self.send_response(code)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(ISO)


@pytest.fixture
def url(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    with http.server.HTTPServer(("127.0.0.1", 0), Server) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_only_a_download_that_is_proven_whole_is_kept(site, url):
    for origin in (
        *(f"{url}/{name}.iso" for name in ("cut", "endless", "ftp", "..%2Fwhole")),
        f"{url}/missing.iso?secret",
        f"{url.replace('//', '//user:secret@')}/whole.iso",
        f"file://{site.iso}",
    ):
        assert "secret" not in str(image(site, "add", origin)["errors"])
    wrong = image(site, "add", f"{url}/whole.iso", "--checksum", "0" * 64)
    assert (blamed(wrong), site.files(), site.stored()) == (
        "--checksum",
        ["vmha-images"],
        [],
    )
    image(site, "add", f"{url}/moved%20on.iso")
    image(site, "add", f"{url}/endless.iso", "--checksum", SHA512.upper())
    assert site.stored() == ["endless.iso", "moved on.iso"]


def test_files_beside_the_guests_are_listed_but_not_deleted(site):
    for name in ("own.iso", "db-seed.iso", "gone-disk0.qcow2"):
        (site.storage / name).write_bytes(ISO)
    site.adopt("db", drive(site.storage / "own.iso"))
    (row,) = image(site)["images"]
    assert (row["name"], row["guests"], row["is_added"]) == ("own.iso", ["db"], False)
    (site.images).mkdir()
    (site.images / "link.iso").symlink_to(site.iso)
    for path in (row["path"], site.images / "../gone-disk0.qcow2", "link.iso"):
        assert blamed(image(site, "delete", path, "--yes")) == "IMAGE"


def test_an_image_in_use_is_not_deleted(site):
    top = str(site.storage / "top.qcow2")
    run([*QCOW2.split(), "-F", "raw", "-b", str(site.put("base.raw", DISK)), top], 60)
    site.adopt("db", drive(site.put("drive.iso")) + drive(top, "qcow2"))
    (site.folder / "link").symlink_to(site.put("outside.iso"))
    (site.folder / "n2/domains/a").write_text(domain("a", drive(site.folder / "link")))
    for name in ("base.raw", "drive.iso", "outside.iso"):
        assert refusals(site, name, "--force") == ["in-use"]
    assert len(site.stored()) == 3


def test_a_guest_that_takes_it_during_the_question_keeps_it(site, monkeypatch):
    def agree(*_):
        site.adopt("db", drive(path))
        return True

    path = site.put("a.iso")
    monkeypatch.setattr("vmha.heartbeat.command.terminal.is_given", agree)
    assert (refusals(site, "a.iso"), site.stored()) == (["in-use"], ["a.iso"])


def test_nothing_is_deleted_while_its_use_is_unknown(site):
    site.put("a.iso")
    with locked(str(site.folder / "n2/locks/create-web.lock"), ""):
        assert refusals(site, "a.iso", "--force") == ["use-unknown"]
    site.down.add("n2")
    assert refusals(site, "a.iso") == ["not-whole"]
    site.adopt("db")
    (site.storage / "db.xml").unlink()
    assert refusals(site, "a.iso", "--force") == ["use-unknown"]
    assert (image(site)["unread"], site.stored()) == (["db"], ["a.iso"])


def test_local_copies_are_deleted_together_only_if_they_are_equal(site):
    copies = [site.folder / node / "local/vmha-images/a.iso" for node in ("n1", "n2")]
    for copy, last in zip(copies, (b"1", b"2")):
        copy.parent.mkdir()
        copy.write_bytes(ISO + last)
    assert blamed(image(site, "delete", "a.iso", "--yes", "--force")) == "IMAGE"
    assert all(copy.exists() for copy in copies)
    copies[1].write_bytes(ISO + b"1")
    assert refusals(site, "a.iso") == []
    assert not any(copy.exists() for copy in copies)


def test_an_ejected_iso_that_saved_memory_needs_is_deleted_only_by_force(site):
    site.adopt("db")
    site.put("other.iso")
    then = domain("db", drive(site.put("a.iso")))
    shelf = Shelf(str(site.storage), "db", "")
    snapshot = Snapshot("update", 1.0, 2.0)
    place = shelf.begin(snapshot)
    shelf.finish(snapshot, Entry(1.0, memory_sha256="0", definition=then))
    assert (refusals(site, "a.iso"), refusals(site, "other.iso")) == (["in-use"], [])
    assert (refusals(site, "a.iso", "--force"), site.stored()) == ([], [])
    site.put("a.iso")
    (place / RECORD).write_text("{")
    assert refusals(site, "a.iso") == ["use-unknown"]


def test_a_partition_of_one_node_is_not_listed_as_shared(site):
    def sharing():
        answer = image(site, "list")
        return answer["images"][0]["nodes"], answer["folders"][0]["is_shared"]

    site.put(MARKUP)
    assert sharing() == (None, True)
    site.seen_as["n2"][str(site.storage)] = "local"
    assert sharing() == (["n1"], False)
