"""The week's new guests, and the screens Storage and Networks."""

import hashlib
import os
import re
import shlex

from cluster.web.week.story import (
    BRIDGE,
    CLONES,
    GUEST,
    HUNG,
    MARKUP,
    STORAGE,
    TEMPLATE,
)
from lab.images import bootsector
from lab.operations.library import ISO
from lab.visit import STEP_S
from playwright.sync_api import expect

IMPORTED = "ledger"
UUID = "7d1f0c52-3b1e-4a55-9a53-0c6f1d2e8b10"
PROXMOX = f"""\
memory: 64
cores: 1
smbios1: uuid={UUID}
virtio0: local-lvm:vm-100-disk-0,size=1M
"""
SMALL = {"Processors": "1", "Memory": "64M", "Disk": "8M"}
PLACE = {"Storage": ":path", "Storage: path": STORAGE}


def _begin(week, name, source):
    week.visit.at("guests")
    week.visit.press("Create a guest")
    week.visit.fill({"Source": source, "Name": name})


def _upload(week, label, files):
    """Upload files by their names; return the path of the first."""
    for name, content in files.items():
        (week.desk / name).write_bytes(content)
    week.visit.fill({"File to upload": [week.desk / name for name in files]})
    first, content = next(iter(files.items()))
    picker = week.visit.dialog.get_by_label(label, exact=True)
    expect(picker).to_have_value(re.compile(re.escape(first)), timeout=1000 * STEP_S)
    path = picker.input_value()
    # Before a guest has a disk, this cluster knows no shared folder.
    node = "node2" if path.startswith("/shared/") else "node1"
    stored = week.shell(f"sha256sum <{shlex.quote(path)}", node)
    assert stored.startswith(hashlib.sha256(content).hexdigest())
    return path


def _finish(week, fields):
    """The lab's guests have no sizes, so the forecast may object."""
    visit = week.visit
    visit.fill(fields)
    visit.press("Show the plan")
    expect(visit.dialog.locator(".body.plan:not(:has(.waiting))")).to_be_visible()
    visit.consent(
        risk="--force" if visit.dialog.get_by_label("--force").count() else ""
    )
    visit.finish()


def upload_and_create(week):
    _begin(week, GUEST, "image")
    path = _upload(
        week, "Image", {"week-typist.raw": bootsector.image(takes_keys=True)}
    )
    week.visit.look("week-create")
    _finish(week, {"Description": MARKUP, **SMALL, **PLACE, "Network": "none"})
    assert week.where(GUEST)
    assert week.definition(GUEST).findtext("description") == MARKUP
    week.shell(f"rm {path}; rmdir --ignore-fail-on-non-empty {os.path.dirname(path)}")


def create_template(week):
    _begin(week, TEMPLATE, "image")
    _upload(week, "Image", {"week-template.raw": bootsector.image()})
    network = {"Network": f"bridge={BRIDGE}"}
    _finish(week, {**SMALL, **PLACE, **network, "Do not start it": True})
    assert not week.where(TEMPLATE)
    assert week.definition(TEMPLATE).xpath("//interface/source/@bridge") == [BRIDGE]


def install_from_iso(week):
    _begin(week, HUNG, "iso")
    path = _upload(week, "ISO", {"week <b>ü.iso": ISO + os.urandom(12 << 20)})
    _finish(week, {**SMALL, **PLACE, "Network": "none"})
    assert week.where(HUNG)
    assert path in week.definition(HUNG).xpath("//disk/source/@file")
    refused = week.vmha(f"image delete {shlex.quote(path)} --dry-run")["refused"]
    assert "in-use" in [refusal["code"] for refusal in refused]


def create_from_template(week):
    _begin(week, " ".join(CLONES), "template")
    _finish(week, {"Template": TEMPLATE})
    assert all(week.where(name) for name in CLONES)


def import_guest(week):
    _begin(week, IMPORTED, "from")
    disk = bootsector.image().ljust(1 << 20, b"\0")
    _upload(
        week,
        "Exported guest",
        {"100.conf": PROXMOX.encode(), "vm-100-disk-0.raw": disk},
    )
    _finish(week, PLACE)
    assert week.where(IMPORTED)
    assert week.definition(IMPORTED).findtext("uuid") == UUID


def see_storage_and_networks(week):
    visit = week.visit
    visit.at("storage")
    visit.sees("week-template.raw")
    expect(visit.frame.get_by_role("meter").first).to_be_visible()
    visit.look("week-storage")
    path = week.shell("find /shared/ -name week-template.raw").strip()
    visit.do("Delete", menu=f"Actions of {path}")
    week.shell(f"[ ! -e {path} ]", "node2")
    visit.at("networks")
    (mac,) = week.definition(TEMPLATE).xpath("//interface/mac/@address")
    expect(visit.frame.get_by_role("row").filter(has_text=mac)).to_contain_text(BRIDGE)
    visit.look("week-networks")
