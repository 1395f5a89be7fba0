"""The week's steps on the overview, the nodes and the history."""

import re

from cluster.placement.test_balance import seeming_full
from lab.waiting import until
from playwright.sync_api import expect

CLUSTER = "Actions of the cluster"


def see_nodes(week):
    visit = week.visit
    (name,) = week.where("web1")
    visit.at("nodes")
    row = visit.frame.get_by_role("row", name=f"Select {name}")
    expect(row).to_contain_text(week.shell("vmha --version", name).split()[1])
    expect(row.get_by_role("meter")).to_have_count(2)
    visit.look("week-nodes")
    visit.go(name)
    visit.sees(week.shell("uname -r", name).strip())
    visit.sees(week.shell("virsh --version", name).strip())
    expect(visit.frame.get_by_role("link", name="web1", exact=True)).to_be_visible()
    visit.look("week-node")


def check(week):
    visit = week.visit
    week.lab.cluster.pcs("resource", "unmanage", "web1")
    try:
        visit.at("")
        visit.press("Run all checks")
        finding = visit.frame.locator(".finding", has_text="standby or unmanaged")
        expect(finding.locator(".badge")).to_have_text("warning")
        expect(finding).to_contain_text("web1")
        visit.look("week-check")
    finally:
        week.lab.cluster.pcs("resource", "manage", "web1")
    address = finding.get_by_role("link", name="Manual").get_attribute("href")
    visit.at(address.partition("#/")[2])
    expect(visit.frame.get_by_role("heading", name="All checks")).to_be_in_viewport()


def balance(week):
    """The lab's nodes share one machine, so their load is made up."""
    visit = week.visit
    (full,) = week.where("web1")
    week.lab.wait_idle()
    visit.at("nodes")
    with seeming_full(week.lab, full):
        visit.plan("Balance the load", {"Goal": "yes", "Measure for": "10"})
        visit.look("week-balance")
        visit.consent(shows=f"from {full} to")
        said = visit.finish()
    (target,) = week.where("web1")
    assert target != full
    assert "web1" in week.lab.node(target).guests()
    assert re.search(f"web1 .*{target}", said), said


def shut_down_and_start_up(week):
    """Guests that ignore the power button make it wait for their stop timeout."""
    visit = week.visit
    names = [guest["name"] for guest in week.vmha("status")["guests"]]
    places = {name: week.where(name) for name in names}
    visit.at("")
    visit.do("Shut down the cluster", shows="Stop", menu=CLUSTER)
    assert not any(week.where(name) for name in names)
    visit.look("week-shut-down")
    visit.do("Start the cluster")
    assert {name: week.where(name) for name in names} == places


def maintain(week):
    """It finishes although its tab was closed."""
    node = week.lab.node(week.where("web1")[0])
    first, second = (other.name for other in week.lab.nodes if other is not node)
    work = "touch /run/begun; until rm /run/go; do sleep 1; done; rm /run/begun"
    visit = week.log_in(first)
    visit.at("nodes")
    visit.begin(f"Maintain {node.name}", {"Command": work}, "move live", "--uncovered")
    try:
        until(300, node.path("/run/begun").exists, "the work has not begun")
        visit.press("Close")
        visit.look("week-maintenance")
        visit.tab.close()
    finally:
        node.path("/run/go").touch()

    visit = week.log_in(second)
    tasks = week.vmha("tasks")["tasks"]
    task = [task for task in tasks if task["command"][0] == "maintain"][-1]
    visit.at(f"tasks/{task['id']}")
    expect(visit.frame.locator("[role=status] > .good")).to_contain_text(node.name)
    assert not node.path("/run/begun").exists()
    assert week.where("web1") == [node.name]
    visit.tab.close()


def fail_over(week):
    """It goes as the page has forecast. The node of web1 is left fenced."""
    (lost,) = week.where("web1")
    other = next(node.name for node in week.lab.nodes if node.name != lost)
    visit = week.visit if other == "node1" else week.log_in(other)
    dying = week.log_in(lost) if week.is_long else None
    visit.at("")
    visit.press(f"If {lost} dies")
    visit.sees(re.compile(rf"If {lost} dies, .* after about \d"))
    target = visit.frame.get_by_text("web1 → ").inner_text().split()[-1]
    visit.look("week-overview")

    week.lab.node(lost).cut()
    if dying:
        alert = dying.frame.get_by_role("alert")
        expect(alert).to_contain_text(f"{lost} does not answer")
        address = f"https://{other}:9090/vmha"
        expect(alert.get_by_role("link", name=other)).to_have_attribute("href", address)
    visit.sees(f"Node {lost} is offline")
    there = visit.frame.get_by_role("list", name=f"Guests of {target}")
    expect(there.get_by_role("link", name="web1", exact=True)).to_be_visible()
    assert week.where("web1") == [target]
    visit.sees(f"{lost} was fenced")
    visit.look("week-failover")
    visit.go("See what happened")
    expect(visit.frame.locator("details[open]")).to_contain_text(f"{lost} stopped")
    visit.look("week-history")
    if week.is_long:
        week.write_ledger()
        visit = week.log_in(other)
        visit.sees("Last failover")
        visit.at(f"nodes/{lost}")
        visit.sees("In a failover")
