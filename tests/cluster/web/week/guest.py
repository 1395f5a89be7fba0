"""The week on the page of one guest."""

import re

from cluster.web.week.story import (
    BACKUPS,
    BRIDGE,
    GUEST,
    HUNG,
    MARKUP,
    STORAGE,
    TEMPLATE,
)
from lab.waiting import until
from playwright.sync_api import expect


def type_and_move(week):
    visit = week.visit
    (source,) = week.where(GUEST)
    target = "node2" if source == "node3" else "node3"
    week.wait_booted()
    visit.at(f"guests/{GUEST}")
    visit.sees(f"Connected to {source}")
    visit.sees(MARKUP)
    assert visit.frame.locator("img").count() == 0
    visit.press("Use the keyboard")
    visit.tab.page.keyboard.type("one", delay=50)
    week.wait_typed("one")
    visit.tab.page.keyboard.press("Shift+Escape")
    expect(visit.frame.locator("#keyboard")).to_be_focused()

    visit.do(f"Move {GUEST}", {"To": target}, "live")
    assert week.where(GUEST) == [target]
    visit.sees(f"Connected to {target}")
    _paste(week, " Two<$>")
    visit.look("week-guest")


def _paste(week, text):
    visit = week.visit
    before = week.typed()
    visit.at(f"guests/{GUEST}")
    visit.sees("Connected to")
    visit.press("Text", menu="Send to the screen")
    visit.frame.get_by_label("Text to type").fill(text)
    visit.press("Type it")
    week.wait_typed(before + text)
    visit.press("Close")


def change_hardware(week):
    visit = week.visit
    visit.at(f"guests/{GUEST}/hardware")
    visit.do("Grow vda", {"New size": "16M"})
    sizes = week.shell(f"virsh domblkinfo {GUEST} vda", *week.where(GUEST))
    assert re.search(rf"Capacity: +{16 * 2**20}\n", sizes)
    visit.sees("16 MiB")
    _add_and_remove_devices(week)


def _add_and_remove_devices(week):
    """The guest has no drivers, so it gives devices up only at its next start."""
    visit = week.visit
    later = {"When": "later"}
    visit.do("Add a disk", {"Size": "8M"})
    visit.do("Add a card", {"Network": f"bridge={BRIDGE}"})
    mac = week.definition(GUEST).xpath("//interface/mac/@address")[-1]
    added = f"//target[@dev='vdb'] | //mac[@address='{mac}']"
    assert len(week.definition(GUEST).xpath(added)) == 2
    visit.do("Remove the disk vdb", later, menu="Actions of vdb")
    visit.do("Remove the card", later, menu=f"Actions of {mac}")
    visit.do("Edit processors and memory", {"Memory": "128M", **later})
    visit.sees(f"From its next start: memory 128 MiB; without {mac}; without vdb")
    visit.look("week-hardware")
    visit.do(f"Restart {GUEST}")
    assert week.definition(GUEST).xpath(added) == []
    assert week.definition(GUEST).findtext("memory") == str(128 * 1024)
    expect(visit.frame.get_by_text("From its next start")).to_have_count(0)
    week.wait_booted()


def schedule_back_up_and_restore(week):
    visit = week.visit
    kept = week.typed()
    visit.at(f"guests/{GUEST}/backups")
    visit.do("Set up backups", {"Folder": BACKUPS, "At": "02:00"})
    assert "02:00" in week.shell(f"crm_resource -r {GUEST} --meta -g vmha-backup-at")
    visit.sees("Every day at 02:00")
    visit.do(f"Back up {GUEST}", shows=BACKUPS)
    for how in ("", "live"):
        _paste(week, " lost")
        visit.go("Backups")
        visit.do(f"Restore {GUEST} from", {"How": how}, "What is lost")
        visit.sees("is not yet accepted")
        visit.look("week-backups")
        visit.do("Accept the restore", shows="What is lost")
        assert week.typed() == kept
        week.wait_booted()


def snapshot_and_revert(week):
    visit = week.visit
    kept = week.typed()
    visit.at(f"guests/{GUEST}/snapshots")
    visit.do("Take a snapshot", {"Name": "update"})
    _paste(week, " bad")
    visit.go("Snapshots")
    visit.do(f"Revert {GUEST} to update", shows="What is lost")
    assert week.typed() == kept
    visit.look("week-snapshots")
    visit.do("Delete the snapshot update", shows="What is lost")
    left = week.vmha(f"snapshot list {GUEST}")["guests"][GUEST]
    assert "update" not in [snapshot["name"] for snapshot in left]
    week.write_ledger()
    visit.at(f"guests/{GUEST}/history")
    visit.sees("Still allowed")
    visit.look("week-guest-history")


def use_serial_console(week):
    def has_session():
        sessions = "pgrep -f '[v]irsh.* console' || true"
        return bool(week.shell(sessions, *week.where(GUEST)).strip())

    visit = week.visit
    visit.at(f"guests/{GUEST}")
    visit.frame.get_by_label("Kind of console").select_option("serial")
    rows = visit.frame.locator(".xterm-accessibility-tree")
    expect(rows).to_contain_text("wrote")
    target = "node2" if week.where(GUEST) == ["node3"] else "node3"
    visit.do(f"Move {GUEST}", {"To": target})
    until(120, has_session, "the console has not followed the guest")
    expect(rows).to_contain_text("wrote")
    visit.look("week-serial")
    visit.go("Hardware")
    until(60, lambda: not has_session(), "the session has outlived its view")


def power_off_hung(week):
    """It stays off."""
    visit = week.visit
    visit.at(f"guests/{HUNG}")
    visit.do(f"Power off {HUNG}", shows="What is lost", menu=f"Actions of {HUNG}")
    assert not any(HUNG in node.guests() for node in week.lab.nodes)
    visit.sees(f"{HUNG} is stopped")


def clone_rename_and_remove(week):
    visit = week.visit
    visit.at(f"guests/{TEMPLATE}")
    visit.plan(f"Clone {TEMPLATE}", {"New name": "c1"}, f"Actions of {TEMPLATE}")
    visit.consent(risk="--force")  # the lab's nodes have no capacities
    visit.finish()
    visit.at("guests/c1")
    visit.do("Plug in the cables")
    visit.do("Edit the description", {"Description": "The shop"})
    visit.do("Edit the tags", {"Tags": "eu, shop"})
    running = week.definition("c1")
    assert running.xpath("//link/@state") == ["up"]
    assert running.findtext("description") == "The shop"
    assert [guest["name"] for guest in week.vmha("list --tag eu")["guests"]] == ["c1"]
    visit.do("Stop c1")
    visit.do("Rename c1", {"New name": "shop"}, menu="Actions of c1")
    assert week.definition("shop").findtext("uuid") == running.findtext("uuid")
    disk = week.definition("shop").find("devices/disk/source").get("file")
    assert disk.startswith(STORAGE)
    visit.at("guests/shop")
    form = {"Its disks": "delete", "Type its name": "shop"}
    visit.do("Remove shop", form, disk, menu="Actions of shop")
    assert "shop" not in week.lab.cluster.resources()
    week.shell(f"test ! -e {disk}")
