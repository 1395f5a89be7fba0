"""The week's steps in the list of guests."""

from cluster.web.week.story import BACKUPS, CLONES, GUEST, MARKUP
from playwright.sync_api import expect


def select(week, *names):
    week.visit.at("guests")
    week.visit.frame.locator(".guests-list:not(.guests-old)").wait_for()
    for name in names:
        week.visit.frame.get_by_label(f"Select {name}", exact=True).check()


def see_the_list(week):
    visit = week.visit
    visit.at("guests")
    row = visit.frame.get_by_role("row", name=GUEST)
    for text in (MARKUP, "running", *week.where(GUEST), "MiB", "% of 1"):
        expect(row).to_contain_text(text)
    assert visit.frame.locator("img").count() == 0
    visit.look("week-guests")


def stop_and_start_several(week):
    select(week, *CLONES)
    expect(week.visit.frame.get_by_text("unplugged")).to_have_count(len(CLONES))
    week.visit.look("week-selection")
    week.visit.do(f"Stop {len(CLONES)} guests")
    assert not any(week.where(name) for name in CLONES)
    assert week.where("web1")
    week.visit.do(f"Start {len(CLONES)} guests")
    assert all(week.where(name) for name in CLONES)
    week.visit.press("Clear the selection")


def move_several(week):
    guests = ("web1", "web2")
    homes = [week.where(name) for name in guests]
    target = next(node.name for node in week.lab.nodes if [node.name] not in homes)
    select(week, *guests)
    week.visit.do("Move 2 guests", {"To": target}, menu="More for the selection")
    assert [week.where(name) for name in guests] == [[target], [target]]
    week.visit.press("Clear the selection")


def back_up_the_selection(week):
    """web1 has no backups set up, and is left out."""

    def copies():
        return set(week.shell(f"find {BACKUPS} -name '*.qcow2'").split())

    before = copies()
    select(week, GUEST, "web1")
    week.visit.do("Back up 1 guest", shows="Left out")
    assert copies() - before
    week.visit.press("Clear the selection")
