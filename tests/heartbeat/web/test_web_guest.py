"""The page of one guest: what it shows, and the command line of each change."""

import re
import shlex
import time

import pytest
from lab import load
from lab.browser import PHONE
from lab.waiting import until
from playwright.sync_api import expect

from vmha.heartbeat.api.choices import Choices, StorageChoice
from vmha.heartbeat.api.image.listing import ImageList, ListedImage
from vmha.heartbeat.api.networks import ListedNetwork, NetworkList
from vmha.heartbeat.api.show import GuestPolicy, GuestSettings
from vmha.heartbeat.backup.files.tree import Entry, FileSystem
from vmha.heartbeat.domain.hardware import DiskReport, Hardware, InterfaceReport
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.render.model import Backup

long = pytest.mark.long
GIB = 2**30
MARKUP = "<img src=x onerror=alert(1)>"
MAC, OTHER = "52:54:00:3a:91:0c", "52:54:00:3a:91:0d"
COPY = "2026-12-28T020000Z"
MORE = "Actions of db1"
HARDWARE = Hardware(
    "pc-q35-7.2",
    "host-model",
    "uefi",
    has_tpm=True,
    boot_order=("vda", "sda"),
    disks=(
        DiskReport(
            "vda",
            "disk",
            "/srv/guests/db1/db1-vda.qcow2",
            "virtio",
            "qcow2",
            False,
            40 * GIB,
            9 * GIB,
        ),
        DiskReport("vdb", "disk", "/dev/san/db1", "virtio", "raw", problem="no answer"),
        DiskReport("sda", "cdrom", "/srv/guests/old.iso", "sata", "raw", True, GIB),
    ),
    interfaces=(
        InterfaceReport(MAC, "virtio", "bridge", "br0", (20,)),
        InterfaceReport(OTHER, "virtio", "bridge", "br1", (), False),
    ),
    removed_disks={"vdc": "/srv/guests/db1/db1-vdc.qcow2"},
)
SETTINGS = GuestSettings(
    HARDWARE,
    "",
    GuestPolicy("gold", 10, True, "auto", 120, 120),
    Backup("/srv/backup", at="2:00"),
    "nas",
    {"class": "gold", "prefer": ["node1", "node2"]},
    {"gold": {"cpu_percent": 80, "disk_mib_s": 200}, "silver": {}},
)


def show(vmha, settings=SETTINGS, **changes):
    """Add to the real answer what only a node knows."""
    known = {
        "problem": "",
        "description": f"The shop's database. {MARKUP}",
        "addresses": ["192.0.2.31"],
        "tags": ["shop"],
        "has_screen": True,
        "has_serial": True,
        "backup": "ok",
        "backup_at_s": time.time() - 9000,
        "obstacles": vmha.read("list", "db1")["guests"][0]["obstacles"],
    }
    if settings.backup:
        del known["obstacles"]["backup create"]
    (listed,) = vmha.read("list", "db1")["guests"]
    vmha.answer("show db1", {**listed, **settings.as_json(), **known, **changes})


def program(path, script):
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return path


def arrange_copies(vmha):
    now_s = time.time()
    good = Copy("db1", COPY, now_s - 9000, "node1", (), 3 * GIB).as_json()
    bad = Copy("db1", "2026-12-27T020000Z", now_s - 95400, "node1", (), GIB).as_json()
    copies = [
        {**good, "kept": "last", "flaw": ""},
        {**bad, "kept": "", "flaw": "vda has another checksum"},
    ]
    vmha.answer("backup list", {"guests": {"db1": {"copies": copies, "restore": ""}}})
    snapshot = Snapshot("update", now_s - 600, now_s + 6e5, has_memory=True)
    vmha.answer("snapshot list", {"guests": {"db1": [snapshot]}, "failures": {}})
    systems = [FileSystem(name, "ext4", GIB) for name in ("vda1", "vdb1")]
    folders = {
        "/": [Entry("/etc", "folder"), Entry("/bin", "link", target="usr/bin")],
        "/etc": [
            Entry("/etc/hosts", "file", 256, modified_s=now_s),
            Entry("/etc/ssh", "folder", modified_s=now_s),
            Entry(f"/etc/{MARKUP}", "file", 2 * GIB, modified_s=1e18),
        ],
    }
    for path, entries in folders.items():
        vmha.answer(
            f"backup files {path}",
            {
                "copy": COPY,
                "entries": entries,
                "filesystems": systems,
                "unreadable": {},
            },
        )


@pytest.fixture(autouse=True)
def arranged(vmha, tmp_path):
    show(vmha)
    arrange_copies(vmha)
    vmha.answer("load", load.present({"db1": "node1"}))
    vmha.reply("console --stdio", program(tmp_path / "screen", "exec cat"))
    storages = [
        StorageChoice(n, "folder", False, 900 * GIB, 400 * GIB) for n in ("nas", "fast")
    ]
    vmha.answer("choices", Choices(storages, [], {}))
    iso = ListedImage(
        "tools.iso", "/srv/tools.iso", "iso", "nas", GIB, 0, None, (), True
    )
    vmha.answer("image list", ImageList([iso], [], [], []))
    bridge = ListedNetwork("br0", "bridge", {}, (), True, True, False, True, ())
    vmha.answer("networks", NetworkList([bridge], {}, []))


def test_the_whole_screen_is_above_the_fold_and_the_menu_says_why_not(page):
    visit = page("guests/db1")
    visit.sees(MARKUP)
    visit.resize(1366, 850)
    box = visit.frame.get_by_role("application").bounding_box()
    assert box["height"] >= 400
    assert box["y"] + box["height"] <= 850
    visit.look("guest")
    visit.press(MORE)
    rename = visit.frame.get_by_role("menuitem", name="Rename")
    expect(rename).to_be_disabled()
    expect(rename).to_contain_text("only a stopped guest")
    expect(rename).to_have_accessible_name(re.compile("only a stopped guest"))
    visit.look("guest-menu")


def test_a_button_is_named_with_the_words_that_it_shows(page):
    visit = page("guests/db1/hardware")
    visit.press(MORE)
    visit.look("guest-hardware-menu")
    assert visit.tab.accessibility_findings() == []
    visit.tab.page.keyboard.press("Escape")
    visit.at("history")
    visit.resize(*PHONE)
    folded = visit.frame.get_by_label("More screens")
    expect(folded).to_have_accessible_name("History: More screens")


# By name: the tab, the menu, the button, what is filled in, and the command line.
CHANGES = {
    "size": (
        "hardware",
        "",
        "Edit processors",
        {"Memory": "24G", "When": "later"},
        "resize db1 --memory=24G --next-start",
    ),
    "schedule": (
        "backups",
        "",
        "Edit the schedule",
        {"Daily": "14"},
        "set db1 backup.keep.daily=14",
    ),
    "boot": (
        "hardware",
        "",
        "Edit the boot",
        {"Device 1": "sda"},
        "resize db1 --boot=sda,vda --no-queue",
    ),
    "grow": (
        "hardware",
        "",
        "Grow vda",
        {"New size": "1T"},
        "resize db1 --disk=vda=1T",
    ),
    "add-disk": ("hardware", "", "Add a disk", {}, "resize db1 --new-disk=20G"),
    "remove-disk": (
        "hardware",
        "Actions of vdb",
        "Remove",
        {},
        "resize db1 --remove-disk=vdb",
    ),
    "iso": (
        "hardware",
        "",
        "Insert",
        {"ISO": "/srv/tools.iso"},
        "resize db1 --iso=/srv/tools.iso",
    ),
    "storage": (
        "hardware",
        "",
        "Move the disks",
        {"To": "fast"},
        "move db1 --storage=fast",
    ),
    "add-card": (
        "hardware",
        "",
        "Add a card",
        {"Network: VLAN": "30", "Model": "e1000e"},
        "resize db1 --add-card=bridge=br0,vlan=30,model=e1000e",
    ),
    "vlan": (
        "hardware",
        f"Actions of {MAC}",
        "Change the VLAN",
        {"VLAN": ""},
        f"resize db1 --vlan={MAC}=none",
    ),
    "cable": ("hardware", "", "Plug in", None, f"resize db1 --connect={OTHER}"),
    "limits": ("hardware", "", "Apply", None, "limit db1"),
    "address": (
        "hardware",
        "",
        "Change the address",
        {"New address": "192.0.2.9"},
        "address db1 192.0.2.31 192.0.2.9 --keep=60",
    ),
    "policy": (
        "hardware",
        "",
        "Edit the policy",
        {"Class": "silver"},
        "set db1 class=silver",
    ),
    "description": (
        "",
        "",
        "Edit the description",
        {"Description": "--undo it"},
        "resize db1 '--description=--undo it' --no-queue",
    ),
    "tags": (
        "",
        "",
        "Edit the tags",
        {"Use it as a template": True},
        "set db1 tags=shop,template --no-queue",
    ),
    "move": ("", "", "Move db1", {"To": "node3"}, "move db1 node3"),
    "reboot": ("", MORE, "Reboot", {}, "reboot db1 --wait=300"),
    "clone": (
        "",
        MORE,
        "Clone",
        {"New name": "a b", "Address": "dhcp"},
        "clone db1 a b --address=dhcp",
    ),
    "remove": (
        "",
        MORE,
        "Remove",
        {"Its disks": "delete", "Type its name": "db1"},
        "remove db1 --delete-disks",
    ),
    "live": (
        "backups",
        "",
        "Restore",
        {"How": "live", "Copy at most": "50"},
        f"backup restore db1 --at={COPY} --live --bandwidth=50M",
    ),
    "restore-as": (
        "backups",
        "",
        "Restore",
        {"How": "new"},
        f"backup restore db1 --at={COPY} --as=db1-restored",
    ),
    "verify": (
        "backups",
        "Actions of the backups",
        "Verify",
        None,
        "backup verify db1",
    ),
    "extract": (
        f"backups/{COPY}",
        "Actions of /etc",
        "Copy to",
        {"New folder": "/a"},
        f"backup extract --at={COPY} --to=/a -- db1 /etc",
    ),
    "snapshot": (
        "snapshots",
        "",
        "Take a",
        {"Include its memory": True},
        "snapshot create db1 --for=7d --memory",
    ),
    "revert": (
        "snapshots",
        "",
        "Revert",
        {"Afterwards": "yes"},
        "snapshot revert db1 update --no-memory",
    ),
}
NAMES = [*CHANGES]


@pytest.mark.parametrize(
    "name", [*NAMES[:1], *(pytest.param(name, marks=long) for name in NAMES[1:])]
)
def test_a_form_sends_only_what_was_changed(page, vmha, name):
    tab, menu, title, fields, line = CHANGES[name]
    words = shlex.split(line)
    vmha.operation(words[0])
    visit = page(f"guests/db1/{tab}")
    expect(visit.frame.locator(".reading")).to_have_count(0)
    visit.press(title, menu)
    if fields is not None:
        visit.fill(fields)
        visit.look(f"guest-form-{name}")
        visit.press("Show the plan")
    visit.consent()
    visit.finish()
    (started,) = vmha.started
    assert [word for word in started if word not in ("--yes", "--detach")] == words


@pytest.mark.parametrize(
    "name", ["tags", *(pytest.param(n, marks=long) for n in ("description", "boot"))]
)
def test_a_colleagues_edit_is_not_overwritten(page, vmha, name):
    tab, _, title, fields, line = CHANGES[name]
    vmha.operation(line.split()[0])
    visit = page(f"guests/db1/{tab}")
    visit.plan(title, fields)
    settings = SETTINGS._replace(hardware=HARDWARE._replace(boot_order=("vdb",)))
    show(vmha, settings, tags=["shop", "eu"], description="Theirs")
    visit.consent()
    visit.sees("changed meanwhile")
    assert vmha.started == []


def test_an_unchanged_form_cannot_be_sent(page):
    visit = page("guests/db1")
    for name in ("tags", "description", "size", "boot", "policy", "vlan", "schedule"):
        tab, menu, title, _, _ = CHANGES[name]
        visit.at(f"guests/db1/{tab}")
        visit.press(title, menu)
        expect(
            visit.dialog.get_by_role("button", name="Show the plan")
        ).to_be_disabled()
        visit.press("Cancel")


def test_the_serial_console_is_a_terminal_that_ends_with_its_view(page, vmha, tmp_path):
    script = rf"""test -t 0 || exit
        case "$*" in *--force) ;; *) echo in use; exit 1; esac
        trap 'touch {tmp_path}/ended; exit' HUP TERM EXIT
        printf '\377\r\nwrong\r\033[K\033[32mdb1\033[m login: '
        while read -r name; do echo "Hello $name"; done"""
    vmha.reply("console", program(tmp_path / "serial", script))
    vmha.reply("console --stdio", tmp_path / "screen")
    visit = page("guests/db1")
    visit.frame.get_by_label("Kind of console").select_option("serial")
    rows = visit.frame.locator(".xterm-accessibility-tree")
    expect(rows).to_contain_text("in use")
    visit.press("Take it over")
    expect(rows).to_contain_text("db1 login:")
    visit.tab.page.keyboard.type("<b>root\n")
    expect(rows).to_contain_text("Hello <b>root")
    expect(rows).not_to_contain_text("wrong")
    visit.tab.page.keyboard.press("Shift+Escape")
    expect(visit.frame.locator("#keyboard")).to_be_focused()
    visit.look("guest-serial")
    visit.go("Hardware")
    until(60, (tmp_path / "ended").exists, "the session goes on")


def test_a_file_from_a_backup_is_saved_whole_or_not_at_all(page, vmha, tmp_path):
    content = bytes(range(256)) * 20_000
    (tmp_path / "hosts").write_bytes(content)
    send = program(tmp_path / "send", "echo half; echo damaged >&2; exit 2")
    vmha.reply("backup extract --stdout /etc/hosts", send)
    visit = page("guests/db1/backups")
    visit.press("Files")
    visit.press("etc/")
    visit.press(f"Download {MARKUP}")
    visit.sees("copy it to the node instead")
    # As in Firefox, a link of the frame itself saves nothing.
    as_firefox = "() => { HTMLAnchorElement.prototype.click = () => {}; }"
    visit.frame.locator("body").evaluate(as_firefox)
    with visit.tab.page.expect_download() as first:
        visit.press("Download hosts")
        visit.sees("damaged")
        program(send, f"cat {tmp_path}/hosts")
        visit.press("Download hosts")
    assert first.value.suggested_filename == "hosts"
    assert first.value.path().read_bytes() == content
    visit.look("guest-files")


@long
def test_the_tabs_show_what_is_pending_unknown_or_damaged(page, vmha):
    show(
        vmha,
        SETTINGS._replace(next_start=["memory 24 GiB"]),
        storage_move={"storage": "nas", "has_switched": True},
    )
    visit = page("guests/db1/hardware")
    visit.sees("From its next start: memory 24 GiB")
    expect(visit.frame.get_by_role("row", name="vdb")).to_contain_text("unknown")
    visit.look("guest-hardware")
    visit.go("Backups")
    visit.sees("Every day at 2:00")
    expect(visit.frame.get_by_role("button", name="Restore").last).to_be_disabled()
    visit.look("guest-backups")
    visit.go("Snapshots")
    visit.sees("Disks and memory")
    visit.look("guest-snapshots")


@long
def test_a_stopped_template_offers_a_clone_without_pacemakers_terms(page, vmha):
    stopped = {"name": "db1", "state": "stopped", "node": None, "why": "target-role"}
    vmha.change(guests=[stopped])
    show(
        vmha,
        SETTINGS._replace(backup=None),
        **stopped,
        tags=["template"],
        obstacles={},
        addresses=[],
        backup="off",
        unplugged=[OTHER],
    )
    visit = page("guests/db1")
    expect(visit.frame.locator("button.primary")).to_have_text("Clone")
    assert "target-role" not in visit.frame.locator("main").inner_text()
    visit.look("guest-stopped")
    visit.go("Backups")
    visit.sees("db1 is not backed up")
    visit.look("guest-no-backups")
    visit.press("Rename", MORE)
    expect(visit.dialog.get_by_role("button", name="Show the plan")).to_be_disabled()
    visit.look("guest-form-rename")
