"""The week's operations, as the screen Tasks lists them."""

from cluster.web.week.story import GUEST
from playwright.sync_api import expect


def see_tasks(week):
    """A colleague takes a snapshot in a terminal, and deletes it."""
    (node,) = week.where(GUEST)
    for action in ("create", "delete"):
        week.shell(f"SUDO_USER=colleague vmha snapshot {action} {GUEST} desk", node)
    tasks = week.vmha("tasks")["tasks"]
    of_page = [task for task in tasks if task["is_detached"]][-1]
    assert of_page["user"] not in ("", "root", "colleague")
    assert of_page["sentence"]

    visit = week.visit
    visit.at("tasks")
    visit.press("Refresh")
    rows = visit.frame.get_by_role("row")
    own = rows.filter(has_text=of_page["sentence"]).first
    expect(own).to_contain_text(of_page["user"])
    title = f"snapshot delete {GUEST} desk"
    expect(rows.filter(has_text=title).first).to_contain_text("colleague")
    visit.look("week-tasks")
    visit.go(title)
    visit.sees(f"The snapshot desk of {GUEST} will be deleted.")
    expect(visit.frame.locator("[role=status] > .good")).to_contain_text("is deleted")
    visit.look("week-task")
