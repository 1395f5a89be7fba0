"""A day's work in the web page: create, type, move, back up, restore, fail, maintain.

Each step is confirmed outside of the page. ``--long`` adds the other operations, and
checks and photographs every screen in both themes and on a phone.
"""

import json
import re

import pytest
from cluster.web.test_web import browser, chromium, opened, site
from lab.browser import DESKTOP, PHONE
from lab.images import bootsector
from lab.waiting import until
from playwright.sync_api import expect

__all__ = ["browser", "chromium", "site"]  # fixtures

pytestmark = pytest.mark.timeout(1500)
GUEST, FOLDER = "typist", "/shared/typist"
MARKUP = "<img src=x onerror=document.title='run'>"
STEP_S = 400


class Visit:
    """What a person does in a tab."""

    def __init__(self, tab, is_thorough):
        self.tab, self.frame, self._is_thorough = tab, tab.frame, is_thorough
        self.dialog = self.frame.get_by_role("dialog")

    def go(self, *links):
        for name in links:
            self.frame.get_by_role("link", name=name, exact=True).first.click()

    def press(self, name):
        self.frame.get_by_role("button", name=name).first.click()

    def sees(self, text):
        expect(self.frame.get_by_text(text).first).to_be_visible()

    def begin(self, title, fields=None, shows="", risk=""):
        """Fill in the form, read the plan, and consent."""
        self.press(title)
        for label, value in (fields or {}).items():
            field = self.dialog.get_by_label(label, exact=True)
            is_list = field.evaluate("field => field.tagName") == "SELECT"
            (field.select_option if is_list else field.fill)(value)
        if fields is not None:
            self.press("Show the plan")
        plan, task = self.dialog.locator(".body.plan"), self.dialog.locator(".task")
        plan.wait_for()
        while not task.count():  # a plan that is outdated is shown anew
            expect(plan.locator(".waiting")).to_have_count(0)
            if risk:
                box = plan.get_by_label(risk)
                if not box.is_checked():
                    self._click(box)
                    continue
            consent = self.dialog.locator(".primary, .danger")
            assert consent.is_enabled(), plan.inner_text()
            assert shows in plan.inner_text()
            if self._is_thorough:
                self.tab.screenshot(f"plan-{title.split()[0].lower()}")
            self._click(consent)

    def _click(self, control):
        control.click()
        self.frame.evaluate("new Promise(requestAnimationFrame)")

    def do(self, title, fields=None, shows=""):
        """Carry an operation out, and wait for its success."""
        self.begin(title, fields, shows)
        ending = self.dialog.locator("[role=status] > .message")
        ending.wait_for(timeout=1000 * STEP_S)
        assert "good" in ending.get_attribute("class"), self.dialog.inner_text()
        self.press("Close")

    def look(self, name):
        """Check and photograph the screen as it is now."""
        expect(self.frame.get_by_text("Reading…")).to_have_count(0)
        looks = [("dark", PHONE, "-phone"), ("dark", DESKTOP, "-dark")]
        for theme, (width, height), suffix in [
            *looks,
            ("light", DESKTOP, ""),
        ] * self._is_thorough:
            self.tab.page.emulate_media(color_scheme=theme)
            self.tab.page.set_viewport_size({"width": width, "height": height})
            expect(self.frame.locator("html.dark")).to_have_count(int(theme == "dark"))
            findings = self.tab.accessibility_findings()
            self.tab.screenshot(name + suffix)
            assert findings == []
            assert self.frame.evaluate("document.body.scrollWidth <= innerWidth")
        assert self.tab.errors == []


def shell(lab, line):
    return lab.nodes[0].run(["sh", "-ec", line], STEP_S).stdout


def write_ledger(lab):
    """Do what the timer does on the DC; the lab has no systemd."""
    lab.node(lab.cluster.dc()).run(["vmha", "metrics", "--write"], STEP_S)


def typed(lab):
    """Return the keys that have reached the guest's disk."""
    disk = f"$(find {FOLDER}/guests -name '*.qcow2')"
    shell(lab, f"qemu-img dd -U bs=1024 count=1 if={disk} of={FOLDER}/read")
    return bootsector.typed(lab.nodes[0].path(f"{FOLDER}/read").read_bytes())


def wait_typed(lab, text):
    until(30, lambda: typed(lab) == text, f"the disk does not have {text!r}")


@pytest.fixture
def visit(lab, browser, is_long):
    """A tab that shows the screen of a guest which it has just created."""
    shell(lab, f"mkdir -p {FOLDER}/guests {FOLDER}/backups")
    lab.nodes[0].path(f"{FOLDER}/image").write_bytes(bootsector.image(takes_keys=True))
    visit = Visit(opened(browser, lab.node("node1")), is_long)
    form = {"Name": GUEST, "Description": MARKUP, "File": f"{FOLDER}/image"}
    form |= {"Processors": "1", "Memory": "64M", "Disk": "8M", "Network": "none"}
    try:
        visit.go("Guests")
        visit.do("Create a guest", {**form, "Storage": f"{FOLDER}/guests"}, "64 MiB")
        # libvirt does not know that the lab's storage is shared.
        more = [
            "migrate_options=--unsafe",
            "meta",
            f"vmha-backup-folder={FOLDER}/backups",
        ]
        lab.cluster.pcs("resource", "update", GUEST, *more)
        lab.wait_idle()
        visit.sees(MARKUP)
        visit.look("guests")
        visit.go(GUEST)
        yield visit
    finally:
        if GUEST in lab.cluster.resources():
            lab.cluster.pcs("resource", "delete", GUEST, timeout_s=STEP_S)
        shell(lab, f"rm -r {FOLDER}")


def test_a_guest_is_created_typed_into_moved_backed_up_and_restored(
    lab, visit, is_long
):
    (source,) = lab.cluster.where(GUEST)
    target = "node2" if source == "node3" else "node3"
    booted = f"timeout 120 grep -m1 wrote $(virsh ttyconsole {GUEST})"
    lab.node(source).run(["sh", "-c", booted], STEP_S)
    visit.sees(f"Connected to {source}")
    visit.sees(MARKUP)
    assert visit.frame.locator("img").count() == 0
    visit.press("Use the keyboard")
    visit.tab.page.keyboard.type("one", delay=50)
    wait_typed(lab, "one")
    visit.tab.page.keyboard.press("Shift+Escape")
    expect(visit.frame.locator("#keyboard")).to_be_focused()

    visit.do(f"Move {GUEST}", {"To": target}, "will move live")
    assert lab.cluster.where(GUEST) == [target]
    visit.sees(f"Connected to {target}")
    paste(visit, " Two<$>")
    wait_typed(lab, "one Two<$>")
    visit.look("guest")
    if is_long:
        restore_and_revert(lab, visit, "one Two<$>")
        resize_stop_and_start(lab, visit)


def paste(visit, text):
    visit.frame.get_by_text("Send text or keys").click()
    visit.frame.get_by_label("Text to type").fill(text)
    visit.press("Type it")


def restore_and_revert(lab, visit, kept):
    visit.go("Backups")
    visit.do(f"Back up {GUEST}", shows=f"{FOLDER}/backups")
    visit.go("Screen")
    paste(visit, " lost")
    wait_typed(lab, f"{kept} lost")
    visit.go("Backups")
    visit.do(f"Restore {GUEST} from", {}, "What is lost")
    visit.sees("is not yet accepted")
    visit.look("backups")
    visit.do("Accept the restore", shows="What is lost")
    assert typed(lab) == kept
    visit.go("Snapshots")
    visit.do("Take a snapshot", {"Name": "update"})
    visit.do(f"Revert {GUEST} to update", shows="What is lost")
    visit.look("snapshots")
    visit.do("Delete the snapshot update", shows="What is lost")
    left = json.loads(shell(lab, f"vmha snapshot list {GUEST} --json"))["guests"][GUEST]
    assert len(left) == 1


def resize_stop_and_start(lab, visit):
    visit.do(f"Resize {GUEST}", {"Memory": "128M", "When": "later"})
    visit.do(f"Stop {GUEST}")
    assert lab.cluster.where(GUEST) == []
    visit.do(f"Start {GUEST}")
    visit.sees("1 CPU, 128 MiB")
    write_ledger(lab)
    visit.frame.get_by_role("navigation", name=GUEST).get_by_text("History").click()
    visit.sees("Still allowed")
    visit.look("guest-history")


def test_a_failover_goes_as_the_page_has_forecast(lab, browser, is_long):
    (lost,) = lab.cluster.where("web1")
    other = next(node.name for node in lab.nodes if node.name != lost)
    visit = Visit(opened(browser, lab.node(other)), is_long)
    dying = Visit(browser.open(lost), False) if is_long else None
    visit.press(f"If {lost} dies")
    visit.sees(re.compile(rf"If {lost} dies, .* after about \d"))
    target = visit.frame.get_by_text("web1 → ").inner_text().split()[-1]
    visit.look("overview")

    lab.node(lost).cut()
    if dying:
        alert = dying.frame.get_by_role("alert")
        expect(alert).to_contain_text(f"{lost} does not answer")
        address = browser.site.url(other)
        expect(alert.get_by_role("link", name=other)).to_have_attribute("href", address)
        dying.look("lost")
    visit.sees(f"Node {lost} is offline")
    there = visit.frame.get_by_role("list", name=f"Guests of {target}")
    expect(there.get_by_role("link", name="web1", exact=True)).to_be_visible()
    assert lab.cluster.where("web1") == [target]
    visit.look("failover")
    visit.go("History")
    expect(visit.frame.locator("details[open]")).to_contain_text(f"{lost} stopped")
    visit.look("history")
    if is_long:
        write_ledger(lab)
        visit.go("Nodes")
        visit.frame.evaluate("setTimeout(() => location.reload())")
        visit.sees("In a failover")


@pytest.mark.long
def test_a_maintenance_finishes_although_its_tab_was_closed(lab, browser, is_long):
    node = lab.node(lab.cluster.where("web1")[0])
    first, second = (other.name for other in lab.nodes if other is not node)
    work = "touch /run/begun; until rm /run/go; do sleep 1; done; rm /run/begun"
    visit = Visit(browser.open(first), is_long)
    visit.go("Nodes")
    visit.begin(f"Maintain {node.name}", {"Command": work}, "move live", "--uncovered")
    try:
        until(60, node.path("/run/begun").exists, "the work has not begun")
        visit.look("task")
        visit.press("Close")
        visit.look("nodes")
        visit.tab.close()
    finally:
        node.path("/run/go").touch()

    visit = Visit(browser.open(second), is_long)
    visit.go("Tasks")
    visit.frame.get_by_role("link", name="vmha maintain").first.click()
    expect(visit.frame.locator("[role=status] > .good")).to_contain_text("Done.")
    assert not node.path("/run/begun").exists()
    assert lab.cluster.where("web1") == [node.name]
    visit.look("tasks")
