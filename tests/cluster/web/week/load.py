"""The graphs of a guest that has moved. Only a long run waits for whole minutes."""

import time

from cluster.web.week.story import GUEST
from lab.waiting import until
from playwright.sync_api import expect


def collect(week):
    """Do what the timer does; the lab has no systemd."""
    (node,) = week.where(GUEST)

    def has_point():
        time.sleep(10)
        _record(week)
        return week.vmha(f"load {GUEST}")["nodes"][-1] == node

    _record(week)
    until(300, has_point, f"{node} records no load of {GUEST}")


def see_graphs(week):
    collect(week)
    (node,) = week.where(GUEST)
    now = week.vmha("load")["guests"][GUEST]
    memory_kib = int(week.definition(GUEST).findtext("memory"))
    assert (now["node"], now["memory_total_bytes"]) == (node, 1024 * memory_kib)
    visit = week.visit
    visit.at(f"guests/{GUEST}/load")
    body = visit.frame.locator(".graph-body")
    expect(body).to_contain_text("a minute")
    expect(body.locator(".message")).to_have_count(0)  # each node has answered
    assert week.vmha(f"load {GUEST}")["moves"][-1]["target"] == node
    expect(body.locator(".graph-move").first).to_be_visible()
    visit.look("week-graphs")


def _record(week):
    for node in week.lab.nodes:
        assert week.shell("vmha node-load --timer 2>&1", node.name) == ""
