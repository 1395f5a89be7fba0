"""Create, uploads, Storage and Networks; lists and uploads are the real command's."""

import filecmp
import json
import os
import threading

import pytest
from lab.operations.create import DISK, drive
from lab.operations.library import ISO, KEY, Library, card
from lab.waiting import until
from playwright.sync_api import expect

from vmha.heartbeat.operation.events import PROGRESS, WORKING, Event
from vmha.heartbeat.records.outlook import Space
from vmha.heartbeat.text.sizes import GIB, MIB, TIB

MARKUP = "<img src=x onerror=document.title='run'> ü.iso"
# Counts what the page reads of a file, and holds it at a limit until ``release()``.
HOLD = """limit => {
    const read = Blob.prototype.arrayBuffer;
    const released = new Promise(resolve => { window.release = resolve; });
    window.bytesRead = 0;
    Blob.prototype.arrayBuffer = async function () {
        if (window.bytesRead >= limit) await released;
        window.bytesRead += this.size;
        return read.call(this);
    };
}"""
MANY = tuple(f"web{number}" for number in range(1, 40))
SPACES = {
    Space("filesystem", "/srv/guests", TIB, 3 * TIB, True, MANY, storages=("nas",)): 3,
    Space("lvm", "san", 900 * GIB, 100 * GIB, True, ("db1",), 9e5, "high", ("san",)): 2,
    Space("filesystem", "/srv/backups", 97 * GIB, 3 * GIB, stage="urgent"): 1,
}


@pytest.fixture
def site(tmp_path, monkeypatch, vmha):
    site = Library(tmp_path, monkeypatch)
    for node in ("n1", "n2"):
        site.bridge(node, "br0", "eno1")
    site.bridge("n2", "dmz", "eno2", "down")
    site.put("debian-13.qcow2", DISK)
    site.put("wiki.ova", DISK)
    mac = "<mac address='52:54:00:12:34:0{}'/><model type='virtio'/>".format
    iso = drive(site.put("windows-11.iso"), more="<readonly/>")
    site.adopt("db1", iso + card("br0.v20", mac(1)))
    site.adopt("web1", card("br0", mac(2) + "<link state='down'/>"))
    turn = threading.Lock()

    def real(words):
        with turn:
            out = site.context.vmha(*words, "--json-lines")[1]
        lines = map(json.loads, out.splitlines())
        return [Event(e["event"], e["code"], e["text"], e["facts"]) for e in lines]

    for pattern in ("create", "clone", "image"):
        vmha.operation(pattern)
    for pattern in ("networks", "image list", "image delete --dry-run"):
        vmha.reply(pattern, real)
    choices = real(["choices"])[-1].facts["answer"]
    vmha.answer("choices", {**choices, "classes": ["gold"]})
    vmha.reply("image add -", site.program())
    nodes = ["node1", "node2", "node3"]
    rows = [{**s._asdict(), "nodes": nodes[:count]} for s, count in SPACES.items()]
    gaps = {"unknown": {}, "missing": [], "unmeasured": ["ceph"]}
    named = [{"name": "nas", "is_default": True}]
    vmha.answer("storage", {"storage": rows, "named": named, **gaps})
    return site


def started(visit, vmha):
    visit.press("Show the plan")
    visit.consent()
    visit.finish()
    return [word for word in vmha.started[-1] if word not in ("--yes", "--detach")]


def file_of(site, name, size_bytes):
    path = site.folder / name
    path.write_bytes(ISO + os.urandom(size_bytes - len(ISO)))
    return path


def upload(visit, path):
    with visit.tab.page.expect_file_chooser() as chooser:
        visit.press("Upload")
    chooser.value.set_files(path)


def test_a_guest_is_made_of_what_exists(page, vmha, site):
    visit = page("guests")
    visit.press("Create a guest")
    expect(visit.dialog.get_by_label("Network", exact=True)).to_have_value("bridge=br0")
    visit.look("create")
    image = f"{site.images}/debian-13.qcow2"
    visit.fill({"Name": "shop", "Image": image, "Network: VLAN": "20"})
    visit.fill({"SSH public key": f"{KEY}\n-----BEGIN OPENSSH PRIVATE KEY-----"})
    expect(visit.dialog.get_by_role("button", name="Show the plan")).to_be_disabled()
    visit.fill({"SSH public key": KEY, "Second network": "bridge=dmz"})
    visit.fill({"Address": "static", "IP address and prefix": "192.0.2.7/24"})
    visit.fill({"Class": "gold", "Preferred node": "node2", "Do not start it": True})
    visit.look("create-filled")
    assert started(visit, vmha) == [
        *("create", "shop", f"--image={image}", "--cpu=2", "--memory=2G"),
        "--storage=nas",
        *("--network=bridge=br0,vlan=20", "--network=bridge=dmz", "--node=node2"),
        *("--class=gold", "--address=192.0.2.7/24", f"--ssh-key-text={KEY}"),
        "--no-start",
    ]


def test_an_upload_becomes_the_installer_and_its_name_stays_text(page, vmha, site):
    path = file_of(site, MARKUP, 3 * MIB + 1)
    visit = page("guests")
    visit.press("Create a guest")
    visit.fill({"Name": "win", "SSH public key": KEY, "Source": "iso"})
    visit.frame.evaluate(HOLD, MIB)
    upload(visit, path)
    visit.fill({"Operating system": "windows", "Network": "none"})
    visit.sees("%")
    visit.look("create-upload")
    visit.frame.evaluate("release()")
    stored = site.images / MARKUP
    expect(visit.dialog.get_by_label("ISO", exact=True)).to_have_value(str(stored))
    assert filecmp.cmp(path, stored, shallow=False)
    assert visit.frame.locator("img").count() == 0
    assert started(visit, vmha) == [
        *("create", "win", f"--iso={stored}", "--os=windows", "--cpu=2"),
        *("--memory=4G", "--disk=64G", "--storage=nas", "--network=none"),
    ]


@pytest.mark.long
def test_a_cancelled_upload_leaves_nothing(page, site):
    before = site.stored()
    visit = page("storage")
    visit.frame.evaluate(HOLD, MIB)
    upload(visit, file_of(site, "rescue.iso", 4 * MIB))
    visit.sees("%")
    assert site.stored() != before
    visit.look("storage")
    visit.press("Cancel the transfer")
    until(60, lambda: site.stored() == before, "a part stays")


@pytest.mark.long
def test_an_upload_of_many_windows_arrives_whole(page, site):
    path = file_of(site, "large.iso", 40 * MIB + 1)
    visit = page("storage")
    upload(visit, path)
    visit.sees("large.iso is stored")
    assert filecmp.cmp(path, site.images / path.name, shallow=False)


@pytest.mark.long
def test_the_reason_of_a_failure_in_full_flow_reaches_the_page(page, vmha, site):
    limited = site.folder / "limited"
    limited.write_text(f'#!/bin/sh\nulimit -f 40000\nexec {site.program()} "$@"')
    limited.chmod(0o755)
    vmha.reply("image add -", limited)
    before = site.stored()
    os.truncate(site.iso, GIB)
    visit = page("storage")
    upload(visit, site.iso)
    visit.sees("File too large")
    assert site.stored() == before


def test_an_upload_waits_for_the_node(page, vmha, site):
    ended = threading.Event()

    def stalled(_):
        yield Event(PROGRESS, WORKING, "", {"done_bytes": 0, "size_bytes": GIB})
        ended.wait()

    vmha.reply("image add -", stalled)
    os.truncate(site.iso, 64 * MIB)
    visit = page("storage")
    visit.frame.evaluate(HOLD, GIB)
    upload(visit, site.iso)
    until(60, lambda: visit.frame.evaluate("bytesRead"), "nothing is sent")
    visit.at("networks")
    visit.sees("eno2 down")
    visit.sees("unplugged")
    visit.look("networks")
    assert visit.frame.evaluate("bytesRead") <= MIB
    ended.set()
    visit.at("storage")
    visit.sees("has failed")


@pytest.mark.long
def test_guests_come_from_a_template_and_from_an_export(page, vmha, site):
    first, *others = vmha.read("watch")["guests"]
    vmha.change(guests=[{**first, "state": "stopped", "node": None}, *others])
    visit = page("guests")
    visit.press("Create a guest")
    visit.fill({"Source": "template", "Template": first["name"], "Name": "a --force"})
    expect(visit.dialog.get_by_role("button", name="Show the plan")).to_be_disabled()
    visit.fill({"Name": "a, b", "Address": "dhcp", "Plug its network cables in": True})
    visit.look("create-template")
    line = f"clone {first['name']} a b --address=dhcp --connect"
    assert started(visit, vmha) == line.split()

    visit.at("storage")
    visit.press("Create a guest", menu=f"Actions of {site.images}/wiki.ova")
    visit.fill({"Name": "moved", "Give it virtio drivers": False})
    visit.look("create-import")
    line = f"create moved --from={site.images}/wiki.ova --storage=nas --no-convert"
    assert started(visit, vmha) == line.split()


@pytest.mark.long
def test_images_are_downloaded_refused_and_deleted(page, vmha, site):
    (site.folder / "slow").mkdir()
    site.name_storage("slow", f"folder:{site.folder}/slow")
    url = "https://example.org/a.qcow2"
    visit = page("storage")
    upload(visit, file_of(site, "windows-11.iso", MIB))
    visit.sees("exists already")
    visit.press("Download from a URL")
    visit.fill({"URL": url, "Storage": "slow"})
    visit.look("download")
    assert started(visit, vmha) == ["image", "add", url, "--storage=slow"]
    visit.plan("Delete", menu=f"Actions of {site.images}/wiki.ova")
    visit.look("delete-image")
    visit.press("Cancel")

    vmha.answer(f"image add {url}", {"path": "/srv/a.qcow2", "sentence": "Stored."})
    visit.at("guests")
    visit.press("Create a guest")
    visit.fill({"Image": ":url", "URL": url, "Storage": ":path"})
    visit.look("create-url")
    visit.press("Download")
    expect(visit.dialog.get_by_label("Image", exact=True)).to_have_value("/srv/a.qcow2")
