"""The web page in Chromium, without a cluster.

What it reads comes from the real command on a saved CIB. Operations, which need a
cluster, are only noted: tests/cluster/web/test_web_work.py carries them out.
"""

import json
import shlex

import pytest
from lab.browser import PHONE
from lab.checkout.source import ROOT
from lab.clusters import office, served
from lab.clusters.examples import MIRRORED
from lab.waiting import until
from lxml import etree
from playwright.sync_api import expect

from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.forecast import state

MARKUP = "<img src=x onerror=alert(1)>"
VMHA = f"""#!/usr/bin/python3 -I
import json, sys
sys.path.insert(0, {str(ROOT / "tests/path")!r})
from vmha.heartbeat.api import maintain, overview
from vmha.heartbeat.command import table
from vmha.heartbeat.command.main import main
from vmha.heartbeat.operation import refusal, runner
from vmha.heartbeat.records.lags import Lag

def begin(context, options, consent):
    risk = refusal.Refusal("uncovered", {MARKUP!r}, "--uncovered")
    left = runner.standing(context, [risk], consent)
    return runner.Outcome(runner.PLANNED, runner.Plan(None, "", None), left)

maintain.begin = begin
read = overview.overview_of
replicas = (
    Lag("db1", "south", False, "current", 180.0, drill="passed", drill_age_s=518400.0),
    Lag("shop", "south", True, "current", 240.0),
)
overview.overview_of = lambda *given: read(*given)._replace(replicas=replicas)
table._WITH_SAVED["maintain"] = table.ACCEPTS
if "--detach" in sys.argv:
    with open(sys.argv[0] + ".started", "a") as started:
        print(json.dumps(sys.argv[1:]), file=started)
sys.exit(main())
"""


@pytest.fixture
def cib(vmha):
    return vmha.cib


@pytest.fixture
def tab(page, vmha, tmp_path):
    program = tmp_path / "vmha"
    program.write_text(VMHA.replace("sys.argv[0]", repr(str(program))))
    program.chmod(0o755)
    for subcommand in ("watch", "maintain"):
        vmha.reply(subcommand, program)
    tab = page().tab
    expect(tab.frame.locator(".verdict.good")).to_be_visible()
    return tab


def test_the_page_follows_the_cluster_and_says_when_it_cannot(tab, cib):
    frame = tab.frame
    expect(frame.locator("td[data-label=Lag]")).to_contain_text(["4 min", "3 min"])
    frame.get_by_role("button", name="If node2 dies").focus()
    expect(frame.locator(".arriving")).to_have_count(3)
    expect(frame.get_by_role("link", name="constructor", exact=True)).to_be_visible()
    assert tab.accessibility_findings() == []
    office.save(cib, office.cluster_file(28), epoch=2)
    expect(frame.locator(".forecast .bad")).to_contain_text("down")
    expect(frame.get_by_role("button", name="If node2 dies")).to_be_focused()

    tab.page.emulate_media(color_scheme="dark")
    tab.page.set_viewport_size(dict(zip(("width", "height"), PHONE)))
    frame.get_by_role("link", name="Guests", exact=True).click()
    frame.get_by_label("Search").press_sequentially("DB node2")
    expect(frame.locator("tbody a")).to_have_text(["db2"])
    cib.unlink()
    expect(frame.get_by_role("alert")).to_contain_text("out of date")
    expect(frame.get_by_role("button", name="Actions of db2")).to_be_disabled()
    assert tab.accessibility_findings() == []
    office.save(cib, office.cluster_file())
    expect(frame.get_by_role("button", name="Actions of db2")).to_be_enabled()


def test_the_focused_node_stays_chosen_when_a_card_leaves_the_pointer(tab, cib):
    frame = tab.frame
    frame.get_by_role("button", name="If node1 dies").hover()
    expect(frame.locator(".node.chosen h3")).to_have_text("node1")
    frame.get_by_role("button", name="If node2 dies").focus()
    expect(frame.locator(".node.chosen h3")).to_have_text("node2")
    frame.get_by_role("heading", name="Cluster", exact=True).hover()
    office.save(cib, office.cluster_file(28), epoch=2)
    expect(frame.locator(".forecast .bad")).to_contain_text("down")
    expect(frame.locator(".node.chosen h3")).to_have_text("node2")


def test_only_a_current_plan_with_accepted_risks_is_carried_out(tab, cib, tmp_path):
    frame, started = tab.frame, tmp_path / "vmha.started"
    work = """echo "it's $(date)" --yes"""
    frame.get_by_role("link", name="Nodes", exact=True).press("Enter")
    frame.get_by_role("button", name="Maintain node1").press("Enter")
    dialog = frame.get_by_role("dialog")
    expect(dialog.get_by_label("Command")).to_be_focused()
    tab.page.keyboard.type(f"{work}\n\n")
    consent, risk = dialog.locator(".primary, .danger"), dialog.get_by_role("checkbox")
    expect(dialog.get_by_text(MARKUP)).to_be_visible()
    expect(consent).to_be_disabled()
    risk.check()
    expect(consent).to_be_enabled()
    assert tab.accessibility_findings() == []

    office.save(cib, office.cluster_file().replace("192.0.2.11", "192.0.2.9"), epoch=2)
    seen = "import('./store.js').then(({store}) => store.cluster.configuration)"
    until(30, lambda: frame.evaluate(seen) == "0.2", "the page has not seen the change")
    consent.click()
    expect(dialog).to_contain_text("The plan was out of date")
    expect(risk).not_to_be_checked()
    assert not started.exists()

    risk.check()
    consent.click()
    expect(dialog).to_contain_text("Look at Tasks")  # a saved CIB has none
    words = ["maintain", "node1", "--uncovered"]
    flags = ["--yes", "--no-queue", "--detach", "--json-lines"]
    assert json.loads(started.read_text()) == [*words, *flags, "--", work]
    line = dialog.locator(".command").inner_text()
    assert shlex.split(line) == ["vmha", *words, "--", work]
    tab.page.keyboard.press("Escape")
    expect(frame.get_by_role("button", name="Maintain node1")).to_be_focused()


def test_a_guest_is_not_protected_during_a_resync(tab, cib):
    file = parse(MIRRORED, "")
    running = state.with_state(state.of_file(file), {g.name: "n1" for g in file.guests})
    saved = state.in_sync(running, [g.mirror for g in file.guests if g.mirror])
    sides = saved.iterfind(".//nvpair[@name='vmha-mirror-db1']")
    for side, condition in zip(sides, ("sync-source", "sync-target")):
        side.set("value", condition)
    saved.set("epoch", "2")
    cib.with_suffix(".new").write_bytes(etree.tostring(saved))
    cib.with_suffix(".new").replace(cib)

    expect(tab.frame.get_by_text("not protected").first).to_be_visible()
    expect(tab.frame.locator(".verdict.good")).to_have_count(0)
    tab.frame.get_by_role("link", name="Guests", exact=True).click()
    expect(tab.frame.get_by_role("row", name="db1")).to_contain_text("not protected")


def test_a_running_guest_shows_whether_its_service_answers(tab, cib):
    saved = etree.parse(cib).getroot()
    served.observe(saved, "db1", "tcp/5432", "fails", 1_790_000_000)
    served.observe(saved, "web1", "https://shop.example/", "answers", 1_790_000_000)
    served.set_meta(saved, "mail", "vmha-answers", "tcp/25")
    saved.set("epoch", "2")
    cib.with_suffix(".new").write_bytes(etree.tostring(saved))
    cib.with_suffix(".new").replace(cib)

    tab.frame.get_by_role("link", name="Guests", exact=True).click()
    for guest, word in {"db1": "silent", "web1": "answers", "mail": "unknown"}.items():
        row = tab.frame.get_by_role("row", name=guest)
        expect(row).to_contain_text(f"service {word}")
    tab.screenshot("services")
    tab.frame.get_by_role("link", name="db1", exact=True).click()
    expect(tab.frame.locator("dd", has_text="tcp/5432")).to_contain_text("silent")
    tab.screenshot("service")
