"""The overview, the nodes, the history and the manual, without a cluster."""

import time

import pytest
from lab import load
from lab.checkout.source import ROOT
from lab.clusters import office
from markdown_it import MarkdownIt
from playwright.sync_api import expect

from vmha.heartbeat.api.history import History
from vmha.heartbeat.api.image.listing import ImageList
from vmha.heartbeat.api.networks import NetworkList
from vmha.heartbeat.api.nodes import NodeList, NodeVersions
from vmha.heartbeat.doctor.problems import Problem
from vmha.heartbeat.history.incident import Incident, Stage
from vmha.heartbeat.nodes.maintenance.record import WORKING, Record
from vmha.heartbeat.records.outlook import Space
from vmha.heartbeat.text.sizes import GIB

MARKUP = "<img src=x onerror=alert(1)>"
PLACES = {guest: node for node, guests in office.GUESTS.items() for guest in guests}
SOFTWARE = (
    "1.0.0",
    "2.1.5",
    "9.0.0",
    "7.2.19",
    "6.1.0-40-amd64",
    "Debian GNU/Linux 12",
)
FAILOVER = "node2 stopped answering; its 3 guests ran again after 9 s"
DIFFERENCES = """async pages => {
    const [{h, patch}, {markdown}] =
        await Promise.all([import("./dom.js"), import("./markdown.js")]);
    const linker = (href, label, isImage) => isImage ? h("img") : h("a", {href}, label);
    const parts = "h1,h2,h3,h4,h5,li,th,td,pre,a,em,strong,img,:not(pre)>code";
    const outline = root => [...root.querySelectorAll(parts), root].map(part =>
        (part.getAttribute("href") ?? "") + part.textContent.replace(/\\s/g, ""));
    return pages.flatMap(([name, text, html]) => {
        const body = document.createElement("div");
        patch(body, markdown(text, linker));
        const ours = outline(body);
        const theirs = outline(new DOMParser().parseFromString(html, "text/html").body);
        const at = theirs.findIndex((part, at) => part !== ours[at]);
        return at < 0 ? [] : [[name, ours[at]?.slice(0, 99), theirs[at].slice(0, 99)]];
    });
}"""


@pytest.fixture(autouse=True)
def measured(vmha):
    vmha.answer("load", load.present(PLACES))
    vmha.answer("load --node=node2", load.history("node2", nodes=["node2"]))
    nodes = [
        NodeVersions(n, "online", *SOFTWARE, "AMD EPYC 7313P") for n in office.GUESTS
    ]
    vmha.answer("nodes", NodeList(nodes, {}))
    vmha.answer("drill --list", [])
    spaces = [
        Space("filesystem", "/srv/guests", 800 * GIB, 1200 * GIB, True),
        Space(
            "filesystem", "/srv/backups", 3600 * GIB, 400 * GIB, True, (), 2e6, "high"
        ),
    ]
    rows = [{**space._asdict(), "nodes": [*office.GUESTS]} for space in spaces]
    vmha.answer(
        "storage", {"storage": rows, "unknown": {}, "missing": [], "unmeasured": []}
    )


def test_the_forecast_and_a_failover_stay_in_sight_beside_a_problem(page, vmha):
    visit = page()
    visit.sees("400 GiB free")
    visit.sees("Measured at 20")
    expect(visit.frame.get_by_role("meter", name="Processors in use")).to_have_count(3)
    visit.look("cluster-overview")
    problem = Problem("backup-missing", f"No backup: {MARKUP}", ["db1"])
    vmha.change(
        verdict="problems",
        sentence="The cluster has 1 problem.",
        problems=[problem.with_remedy()],
        failover={"at_s": time.time() - 900, "sentence": FAILOVER},
    )
    expect(visit.frame.locator(".verdict.bad")).to_contain_text("Any one node may fail")
    for text in (FAILOVER, MARKUP, "Open db1"):
        visit.sees(text)
    visit.press("If node2 dies")
    visit.look("cluster-problem")


@pytest.mark.long
def test_a_lost_node_has_no_load_and_a_sleeping_one_can_be_woken(page, vmha):
    visit = page("nodes")
    row = visit.frame.get_by_role("row", name="node2")
    expect(row).to_contain_text("db2, mail, web2")
    expect(row).to_contain_text("1.0.0")
    expect(row.get_by_role("meter")).to_have_count(2)
    visit.look("cluster-nodes")
    visit.go("node2")
    visit.sees("AMD EPYC")
    visit.look("cluster-node")
    nodes = vmha.read("watch")["nodes"]
    nodes[1]["state"] = "unclean"
    nodes[2]["state"] = "asleep"
    vmha.change(nodes=nodes)
    vmha.operation("power wake")
    visit.at("nodes")
    expect(row.get_by_role("button", name="Maintain")).to_have_attribute(
        "aria-disabled", "true"
    )
    expect(row.get_by_role("meter")).to_have_count(0)
    visit.do("Wake node3")
    assert vmha.started == [["power", "wake", "node3", "--yes", "--detach"]]


@pytest.mark.long
def test_findings_have_their_severity_and_lead_to_the_manual(page, vmha):
    office.save(vmha.cib, office.cluster_file(28), epoch=2)
    vmha.read("check")
    visit = page()
    visit.press("Run all checks")
    first = visit.frame.locator(".finding").first
    expect(first.locator(".badge")).to_have_text("error")
    visit.look("cluster-findings")
    with visit.tab.page.expect_popup() as popup:
        first.get_by_role("link", name="Manual").click()
    manual = popup.value.frame_locator("iframe[name$='/vmha']")
    expect(manual.locator(".manual h2")).to_be_visible()
    popup.value.close()


@pytest.mark.long
def test_the_manual_needs_no_cluster_and_reads_as_with_markdown_it(page, vmha):
    vmha.answer("watch", None, "error", "Pacemaker does not answer")
    visit = page("manual/how-to/second-site.md")
    visit.sees("A replica follows every deletion")
    visit.look("cluster-manual")
    visit.go("states and limits")
    visit.go("Both sites own the guest")
    expect(visit.frame.get_by_role("heading", name="Two owners")).to_be_in_viewport()
    visit.go("agree by themselves")
    expect(visit.frame.locator(".manual img")).to_have_js_property("naturalWidth", 720)
    reference = MarkdownIt().enable("table")
    texts = {str(path): path.read_text() for path in (ROOT / "docs").rglob("*.md")}
    pages = [(name, text, reference.render(text)) for name, text in texts.items()]
    differences = visit.frame.evaluate(DIFFERENCES, [list(page) for page in pages])
    assert not differences, "\n".join(map(str, differences))


@pytest.mark.long
def test_the_history_finds_a_guest_that_no_sentence_names(page, vmha):
    at_s = time.time() - 900
    stages = (
        Stage(at_s, "node2 stopped answering", "Corosync"),
        Stage(at_s + 6, "node2 is proven off", "fence agent"),
        Stage(at_s + 9, "3 guests run again"),
    )
    incidents = [
        Incident(at_s, "failover", "node2", FAILOVER, stages, guests=("mail",)),
        Incident(at_s - 9000, "move", "web1", "web1 moved live to node1"),
    ]
    vmha.answer("history", History(incidents, 0, {}, {}))
    visit = page("history")
    entries = visit.frame.locator(".timeline > li")
    expect(entries).to_have_count(2)
    visit.look("cluster-history")
    visit.frame.get_by_label("Search").fill("Mail")
    expect(entries).to_have_count(1)
    expect(entries).to_contain_text(FAILOVER)


@pytest.mark.long
def test_a_maintenance_that_has_stopped_says_where_and_can_be_resumed(page, vmha):
    problem = "the command has ended with exit code 100"
    command = "apt-get -y upgrade && reboot"
    vmha.change(
        maintenance=[
            Record("node2", 0, WORKING, command, problem=problem),
            Record("node3", 1, command=command),
        ]
    )
    vmha.operation("maintain")
    visit = page("nodes")
    visit.sees(f"It has stopped at node2: {problem}")
    visit.sees("waits for its turn")
    visit.look("cluster-maintenance")
    visit.do("Resume the maintenance")
    assert vmha.started[0][:2] == ["maintain", "--resume"]


@pytest.mark.long
def test_a_guests_history_warns_of_a_stale_ledger(page, vmha):
    times = {"unplanned_s": 9, "planned_s": 140, "unknown_s": 0, "left_s": 1287}
    account = {"verdict": "met", "period_s": 30 * 86400, **times}
    vmha.answer(
        "sla", {"days": 30, "target": 99.95, "is_stale": True, "guests": [account]}
    )
    incident = Incident(time.time() - 900, "failover", "node2", FAILOVER)
    vmha.answer("history", History([incident], 0, {}, {}))
    visit = page("guests/mail/history")
    visit.sees("Recent outages may be missing")
    visit.sees(FAILOVER)
    visit.look("guest-history")


@pytest.mark.long
def test_a_new_cluster_says_what_it_lacks(page, vmha):
    vmha.change(guests=[])
    gaps = {"unknown": {}, "missing": [], "unmeasured": []}
    vmha.answer("storage", {"storage": [], "named": [], **gaps})
    vmha.answer("image list", ImageList([], [], [], []))
    vmha.answer("networks", NetworkList([], {}, []))
    visit = page("storage")
    visit.sees("No storage")
    visit.look("storage-empty")
    visit.at("networks")
    visit.sees("No network for guests")
    visit.look("networks-empty")
