"""The list of guests, and with it the lists, menus and kept answers of all screens."""

import threading
import time

import pytest
from lab import load
from lab.answering import result
from lab.browser import PHONE
from lab.waiting import ENDLESS_S
from playwright.sync_api import expect

from vmha.heartbeat.operation.events import PLAN, Event

MARKUP = "<img src=x onerror=alert(1)>"
STOPPED = {"state": "stopped", "node": None}
MORE = {
    "db1": {"tags": ["shop", "sql"], "description": "Orders and stock"},
    "db2": {"tags": ["sql"], "backup": "late"},
    "web1": {"tags": ["shop"], "description": MARKUP * 3},
    "web2": {"tags": ["shop"], **STOPPED},
    "files": {"tags": ["template"], "backup": "off", **STOPPED},
    "mail": {"addresses": ["2001:db8:1234:5678:5054:ff:fe12:3456"]},
}
IS_READ_WHILE = """async hidden => {
    const {polled} = await import("./store.js");
    const real = cockpit;
    window.cockpit = {...real, hidden};
    const {isBusy} = polled(60, "load", "db1");
    window.cockpit = real;
    return isBusy;
}"""


def arrange(vmha, guests):
    keys = ("name", "state", "node", "why", "activity")
    vmha.change(guests=[{key: guest[key] for key in keys} for guest in guests])
    vmha.answer("list", {"guests": guests})
    places = {guest["name"]: guest["node"] for guest in guests if guest["node"]}
    vmha.answer("load", load.present(places))


@pytest.fixture
def guests(vmha):
    guests = vmha.read("list")["guests"]
    for number, guest in enumerate(guests, 21):
        guest.update(addresses=[f"192.0.2.{number}"], backup="ok")
        guest.update(backup_at_s=time.time() - 900 * number)
        guest.update(MORE.get(guest["name"], {}))
        if guest["node"]:
            guest["obstacles"] = {"start": "It runs.", "rename": "Stop it first."}
        else:
            guest["obstacles"] = {"stop": "It is stopped."}
    arrange(vmha, guests)
    return guests


def names(visit):
    return visit.frame.locator("td.first > a")


def test_an_operation_takes_the_selected_guests_that_are_shown(page, vmha, guests):
    vmha.operation("stop")
    vmha.operation("start")
    visit = page("guests")
    visit.sees(MARKUP)
    visit.look("guests")
    visit.frame.get_by_label("Select all").check()
    visit.do("Start 1 guest", shows="Left out: 7 guests")
    visit.press("Only the tag shop")
    visit.press("Sort by Guest")
    expect(names(visit)).to_have_text(["web2", "web1", "db1"])
    visit.look("guests-selection")
    visit.plan("Stop 2 guests")
    visit.look("guests-several")
    visit.consent("web2: It is stopped.")
    visit.finish()
    assert [words[:-2] for words in vmha.started] == [
        ["start", "web2"],
        ["stop", "web1", "db1"],
    ]
    visit.frame.get_by_label("Search").fill("ORDERS node1")
    expect(names(visit)).to_have_text(["db1"])
    visit.frame.get_by_role("button", name="Start 1 guest").click(force=True)
    visit.sees("db1: It runs.")
    assert ["start", "--dry-run"] not in vmha.calls


def test_an_old_answer_shows_at_once_and_is_marked(page, vmha, guests):
    may_answer = threading.Event()

    def slowly(_):
        may_answer.wait(ENDLESS_S)
        yield result(None, "error", "node2 does not answer")

    vmha.answer("tasks", {"tasks": [], "unknown": {}})
    visit = page("guests")
    visit.sees("192.0.2.22")
    visit.go("Tasks")
    vmha.reply("list", slowly)
    try:
        visit.go("Guests")
        expect(visit.frame.locator(".guests-old")).to_contain_text("192.0.2.22")
        visit.sees("Refreshing")
        visit.tab.screenshot("guests-refreshing")
    finally:
        may_answer.set()
    visit.sees("node2 does not answer")
    expect(visit.frame.get_by_text("192.0.2.22")).to_have_count(0)
    expect(visit.frame.locator(".refreshing")).to_have_count(0)
    assert not visit.frame.evaluate(IS_READ_WHILE, True)
    assert visit.frame.evaluate(IS_READ_WHILE, False)


@pytest.mark.long
def test_a_menu_works_by_keyboard_and_says_what_is_not_possible(page, guests):
    visit = page("guests")
    visit.sees("192.0.2.22")
    visit.press("Actions of db1")
    visit.look("guests-menu")
    for key in ("End", "ArrowUp", "Enter"):
        visit.tab.page.keyboard.press(key)
    expect(visit.frame.locator(":focus")).to_contain_text("Stop it first.")
    for key in ("ArrowDown", "Enter"):
        visit.tab.page.keyboard.press(key)
    expect(visit.dialog).to_contain_text("Remove db1")
    visit.tab.page.keyboard.press("Escape")
    expect(visit.frame.get_by_label("Actions of db1")).to_be_focused()


@pytest.mark.long
def test_an_unknown_load_is_not_sorted_as_idle(page, vmha, guests):
    places = {"db1": "node1", "db2": "node2"}
    vmha.answer("load", load.present(places, unknown={"node1": "no answer"}))
    visit = page("guests")
    visit.sees("node1: no answer")
    expect(visit.frame.get_by_role("row", name="db1")).to_contain_text("unknown")
    for _ in ("descending", "ascending"):
        visit.press("Sort by Processors")
        expect(names(visit).first).to_have_text("db2")


@pytest.mark.long
def test_300_guests_and_none(page, vmha, guests):
    arrange(vmha, [{**guests[n % 8], "name": f"g{n}"} for n in range(300)])
    visit = page("guests")
    expect(names(visit)).to_have_text([f"g{n}" for n in range(50)])
    visit.frame.get_by_label("Select all").check()
    visit.sees("300 selected")
    visit.press("Show all 300")
    expect(names(visit)).to_have_count(300)
    arrange(vmha, [])
    visit.sees("no guests yet")
    visit.look("guests-none")


@pytest.mark.long
def test_a_phone_reaches_every_screen(page, guests):
    visit = page("guests")
    visit.resize(*PHONE)
    links = visit.frame.get_by_role("navigation", name="Cluster").get_by_role("link")
    expect(links).to_have_count(3)
    visit.press("More screens")
    expect(links).to_have_count(9)
    visit.tab.screenshot("navigation-phone")
    visit.go("Mirrors")
    expect(links).to_have_count(3)
    expect(visit.frame.get_by_label("More screens")).to_have_text("Mirrors")


def test_without_the_list_a_selection_can_be_stopped_but_not_started(page, vmha):
    loss = Event(PLAN, "power-off", "Power off?", {"loses": "What is not written."})
    vmha.operation("power-off", [loss])
    vmha.answer("list", None, "error", "node2 does not answer")
    vmha.answer("load", load.present({}))
    visit = page("guests")
    visit.frame.get_by_label("Select files").check()
    visit.frame.get_by_role("button", name="Start 1 guest").click(force=True)
    visit.sees("may be a template")
    visit.press("Cancel")
    visit.do("Power off", shows="What is lost", menu="More for the selection")
    assert vmha.started == [["power-off", "files", "--yes", "--no-queue", "--detach"]]
