"""The page's command lines, carried out by the real operations on fake clusters."""

import json
import signal
import threading

import pytest
from lab import load
from lab.answering import result
from lab.operations import (
    balance,
    configuration,
    mirror,
    moves,
    ownership,
    pairing,
    shutdown,
)
from playwright.sync_api import expect

from vmha.heartbeat.api.site.status import SiteStatus
from vmha.heartbeat.operation.events import PROGRESS, WORKING, Event
from vmha.heartbeat.records.lags import Lag

OFF = "Type the name of the site that is off"
KEPT = "Type the name of the node whose copy you keep"
CLUSTER = "Actions of the cluster"


@pytest.fixture
def connect(vmha, monkeypatch):
    """Return what lets a fake context answer a subcommand."""
    turn = threading.Lock()
    vmha.answer("load", load.present({}))

    def connected(pattern, context):
        def reply(words):
            rest = [word for word in words[1:] if word != "--detach"]
            with turn, monkeypatch.context() as patch:
                patch.setattr(signal, "signal", lambda *_: None)  # not the main thread
                _, out, _ = context.vmha(words[0], "--json-lines", *rest)
            lines = map(json.loads, out.splitlines())
            events = [
                Event(e["event"], e["code"], e["text"], e["facts"]) for e in lines
            ]
            if "--detach" not in words:
                return events
            task = f"node1:{len(vmha.calls):08x}"
            vmha.reply(f"tasks {task}", lambda _: events)
            return [result({"task": task})]

        vmha.reply(pattern, reply)

    return connected


def replicate(vmha, *lags):
    vmha.change(replicas=lags)
    vmha.answer("site status", SiteStatus([lags[0].site], lags, []))


def confirming(site):
    return {f"Is site {site} off?": "yes", OFF: site}


def consent_button(visit):
    return visit.dialog.locator("form > .actions > button").first


def test_only_a_freshly_typed_name_confirms_that_a_site_is_off(
    page, vmha, connect, tmp_path, monkeypatch
):
    case = moves.CASES["SiteFailover"](tmp_path, monkeypatch)
    connect("site failover", case.context)
    lag = Lag("db1", "north", True, "current", 180.0)
    replicate(vmha, lag)
    visit = page("site")
    visit.press("Fail over db1", "Actions of db1")
    visit.fill(confirming("north"))
    visit.fill({"Is site north off?": ""})  # taken back
    visit.press("Show the plan")
    visit.sees("would run twice")
    expect(consent_button(visit)).to_be_disabled()
    expect(visit.dialog.get_by_role("checkbox")).to_have_count(0)
    visit.look("site-refused")
    visit.press("Back")
    visit.fill({**confirming("north"), OFF: "yes"})
    expect(consent_button(visit)).to_be_disabled()
    visit.fill(confirming("north"))
    visit.look("site-failover")
    visit.press("Show the plan")
    expect(consent_button(visit)).to_be_enabled()

    replicate(vmha, lag._replace(state="late"))
    expect(visit.frame.locator("td .badge")).to_have_text("late")
    consent_button(visit).click()
    expect(visit.dialog.get_by_label("Let vmha find out")).to_be_checked()
    assert vmha.started == []
    visit.fill(confirming("north"))
    visit.press("Show the plan")
    visit.consent("loses at most")
    visit.finish()
    assert case.is_done()


def test_a_plan_without_a_question_agrees_to_no_later_one(
    page, vmha, connect, tmp_path, monkeypatch
):
    north, south = ownership.two_sites(tmp_path, monkeypatch)
    north.cold_start()
    connect("site resume", north.context)
    replicate(vmha, Lag("db1", "south", False, "current", 60.0))
    vmha.change(guests=[])
    visit = page("site")
    visit.plan("Resume db1", confirming("south"), "Actions of db1")
    south.is_silent = True
    visit.consent("follows the answer")
    expect(visit.dialog.locator("[role=status] > .message.bad")).to_be_visible()
    assert not north.may_start()


def test_a_copy_is_discarded_only_after_the_kept_node_is_typed(
    page, vmha, connect, monkeypatch
):
    pair = mirror.Mirrored(monkeypatch, *mirror.SPLIT)
    connect("mirror", pair.context)
    vmha.change(**json.loads(pair.context.vmha("mirror", "--json")[1]))
    visit = page("mirrors")
    visit.sees("needs a repair")
    visit.look("mirrors-split")
    visit.plan("Keep the copy on n2", {KEPT: "n2"})  # the other one is in use
    expect(consent_button(visit)).to_be_disabled()
    visit.press("Cancel")
    visit.press("Keep the copy on n1")
    visit.press("Show the plan")
    visit.fill({KEPT: "n2"})
    expect(consent_button(visit)).to_be_disabled()
    assert pair.context.effects == []
    visit.fill({KEPT: "n1"})
    visit.look("mirrors-keep")
    visit.press("Show the plan")
    visit.consent("written on n2 since the split is lost")
    visit.finish()
    assert pair.sides["n2"] == mirror.TARGET
    assert "--no-queue" in vmha.started[0]


@pytest.mark.long
@pytest.mark.parametrize(
    ("make", "title"),
    [(mirror.rebuild, "Rebuild n2"), (mirror.verify, "Verify the mirror")],
)
def test_a_mirror_is_rebuilt_and_verified(
    page, vmha, connect, monkeypatch, make, title
):
    case = make(None, monkeypatch)
    connect("mirror", case.context)
    vmha.change(**json.loads(case.context.vmha("mirror", "--json")[1]))
    page("mirrors").do(title)
    assert case.is_done()


@pytest.mark.long
@pytest.mark.parametrize(
    ("make", "site", "title", "fields"),
    [
        (moves.CASES["SiteMove"], "south", "Move db1", {}),
        (moves.CASES["AbortMove"], "south", "Undo an interrupted", {}),
        (
            ownership.CASES["ResumeSite"],
            "south",
            "Resume db1",
            confirming("south"),
        ),
        (pairing.guest_forgotten, "north", "Forget", {"Type the guest's name": "db1"}),
    ],
)
def test_a_replicas_menu_does_what_it_says(
    page, vmha, connect, tmp_path, monkeypatch, make, site, title, fields
):
    case = make(tmp_path, monkeypatch)
    connect("site", case.context)
    replicate(vmha, Lag("db1", site, site == "north", "current", 60.0))
    vmha.change(guests=[])
    page("site").do(title, fields, menu="Actions of db1")
    assert case.is_done()


@pytest.mark.long
def test_a_site_is_paired_and_its_replicas_are_listed(page, vmha):
    vmha.operation("site")
    vmha.answer("site status", SiteStatus([], [], []))
    visit = page("mirrors")
    visit.sees("this one has 3")
    visit.look("mirrors-empty")
    visit.at("site")
    visit.look("site-empty")
    visit.press("Pair with a site")
    visit.fill(
        {"Hosts of the other site": "south1, --force", "Folder for replicas": "/r"}
    )
    visit.look("site-pair")
    visit.press("Show the plan")
    visit.consent()
    visit.finish()
    assert vmha.started[0][-3:] == ["--", "south1", "--force"]
    replicate(
        vmha,
        Lag("db1", "south", False, "current", 180.0, drill="passed", drill_age_s=5e5),
        Lag("mail", "south", False, "contested", 4e3, why="both sites own the guest"),
        Lag("shop", "south", True, "current", 240.0, lacks=("br1",)),
    )
    vmha.change(guests=[])
    visit.sees("contested")
    visit.look("site")
    give_up = "Give up this site's copy"
    for title, guest in {"Resume": "db1", give_up: "mail", "Forget": "shop"}.items():
        visit.press(title, f"Actions of {guest}")
        visit.look(f"site-{title.split()[0].lower()}")
        visit.press("Cancel")
    visit.press("Send db1")
    visit.look("site-send")
    visit.press("Cancel")
    visit.do("Send db1")
    visit.do("Drill: boot shop")
    visit.do(give_up, {"Type the guest's name": "mail"}, menu="Actions of mail")
    assert [(words[1], words[-1]) for words in vmha.started[1:]] == [
        ("send", "db1"),
        ("drill", "shop"),
        ("resume", "mail"),
    ]


@pytest.mark.long
def test_the_cluster_is_shut_down_and_started_without_pacemaker(
    page, vmha, connect, tmp_path, monkeypatch
):
    case = shutdown.down(tmp_path, monkeypatch)
    connect("shutdown", case.context)
    connect("startup", case.context)
    visit = page()
    visit.press("Shut down the cluster", CLUSTER)
    visit.look("cluster-shutdown")
    visit.press("Show the plan")
    visit.consent("web")
    visit.finish()
    assert case.is_done()
    down = Event(PROGRESS, WORKING, facts={"shut_down": True})
    vmha.reply("watch", lambda _: [down, result(None, "error")])
    visit = page()
    visit.press("Start the cluster")
    visit.look("cluster-startup")
    visit.press("Show the plan")
    visit.consent()
    visit.finish()
    assert case.context.cluster.record is None


@pytest.mark.long
def test_the_nodes_are_balanced_maintained_and_drilled(
    page, vmha, connect, tmp_path, monkeypatch
):
    case = balance.case(tmp_path, monkeypatch)
    connect("balance", case.context)
    for name in ("maintain", "drill", "power"):
        vmha.operation(name)
    visit = page("nodes")
    visit.frame.get_by_label("Select all").check()
    for title, menu in {
        "Balance": "",
        "Maintain 3": "",
        "Drill": "Actions of node2",
    }.items():
        visit.press(title, menu)
        visit.look(f"cluster-{title.split()[0].lower()}")
        visit.press("Show the plan")
        visit.consent()
        visit.finish()
    visit.do("Put to sleep", menu="Actions of node3")
    assert case.is_done()
    assert [" ".join(words[:-2]) for words in vmha.started[1:]] == [
        "maintain node1 node2 node3",
        "drill cut node2 --no-queue",
        "power sleep node3",
    ]


@pytest.mark.long
def test_the_last_change_is_undone(page, connect, tmp_path, monkeypatch):
    case = configuration.CASES["Undo"](tmp_path, monkeypatch)
    connect("undo", case.context)
    page().do("Undo the last change", menu=CLUSTER)
    assert case.is_done()
