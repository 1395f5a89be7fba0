"""What Pacemaker's scheduler does with guests on sick nodes, as vmha configures it."""

from __future__ import annotations

import copy
from typing import TYPE_CHECKING

import pytest
from lab.clusters.examples import THREE, configuration, deadline, rendered
from lxml import etree

from vmha.heartbeat.apply.existing import fitted
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.forecast import changes
from vmha.heartbeat.forecast.scheduler import Decision, decide
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.render.scores import HEALTH, NO_NEW_GUESTS

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

NODE = (
    "{{capacity: {{cpu: 8, memory_mib: 8000}}, fencing: "
    "[[{{agent: fence_vmha_ipmi, ip: 10.0.9.{}, password_file: /b}}]]}}"
)
GUESTS = ("db1", "db2", "web1", "web2")
RULES = {
    "none": "",
    "soft": "rules: # soft\n"
    "  - {spread: [web1, web2], hard: false}\n"
    "  - {together: [db1, web1], hard: false}\n"
    "  - {pin: [db2], to: [n1], hard: false}\n"
    "  - {avoid: [web2], nodes: [n2], hard: false}\n",
}
EITHER = pytest.mark.parametrize("rules", RULES.values(), ids=RULES)


def cluster(nodes: int, places: Mapping[str, str], rules: str) -> etree._Element:
    """Return a cluster with these guests; with soft rules they also prefer n1."""
    lines = ["cluster: {name: x}", "nodes:"]
    lines += [f"  n{number}: {NODE.format(number)}" for number in range(1, nodes + 1)]
    lines.append("guests:")
    size = "cpu: 1, memory_mib: 1000" + ", prefer: [n1]" * ("soft" in rules)
    lines += [f"  {name}: {{domain: {name}, {size}}}" for name in places]
    return with_state(rendered("\n".join([*lines, rules])), places)


def judged(cib: etree._Element, nodes: Iterable[str], score: int) -> etree._Element:
    """Return the CIB after NodeHealth has published such a verdict on some nodes."""
    whole = copy.deepcopy(cib)
    for node in nodes:
        (state,) = whole.findall(f"status/node_state[@uname='{node}']")
        given = etree.SubElement(state, "transient_attributes", id=str(state.get("id")))
        own = etree.SubElement(given, "instance_attributes", id=f"status-{node}")
        words = {"id": f"h-{node}", "name": "#health-vmha", "value": str(-score)}
        etree.SubElement(own, "nvpair", words)
    return whole


def lost(cib: etree._Element, node: str) -> etree._Element:
    return etree.fromstring(changes.lose(cib, (node,), True))


def done(decision: Decision) -> set[tuple[str, str]]:
    """Return what happens to guests: (action, guest)."""
    return {(a.kind, a.resource) for a in decision.actions if a.resource in GUESTS}


def at(decision: Decision) -> dict[str, str | None]:
    return {name: decision.where(name) for name in GUESTS}


ON_FIRST = dict.fromkeys(GUESTS, "n1")
SHARED = {"db1": "n1", "db2": "n2", "web1": "n1", "web2": "n2"}


@EITHER
def test_guests_leave_a_sick_node_by_live_migration(rules: str) -> None:
    cib = judged(cluster(2, ON_FIRST, rules), ["n1"], HEALTH)
    found = decide(cib, deadline())
    assert done(found) == {("migrate", name) for name in GUESTS}
    assert set(at(found).values()) == {"n2"}


@EITHER
def test_guests_run_on_a_sick_node_if_the_healthy_one_dies(rules: str) -> None:
    cib = judged(cluster(2, dict.fromkeys(GUESTS, "n2"), rules), ["n1"], HEALTH)
    found = decide(lost(cib, "n2"), deadline())
    assert set(at(found).values()) == {"n1"}


@EITHER
def test_nothing_moves_if_all_nodes_are_sick(rules: str) -> None:
    for score in (HEALTH, NO_NEW_GUESTS):
        cib = judged(cluster(2, SHARED, rules), ["n1", "n2"], score)
        assert done(decide(cib, deadline())) == set()


@EITHER
def test_a_node_that_gets_no_new_guests_keeps_its_own(rules: str) -> None:
    places = {"db1": "n1", "db2": "n2", "web1": "n3", "web2": "n3"}
    cib = judged(cluster(3, places, rules), ["n1"], NO_NEW_GUESTS)
    assert done(decide(cib, deadline())) == set()
    found = decide(lost(cib, "n3"), deadline())
    assert at(found) == {"db1": "n1", "db2": "n2", "web1": "n2", "web2": "n2"}


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_guests_that_must_be_apart_leave_a_sick_node_too(node: str) -> None:
    """Pacemaker would cancel the scores of the first one: see ``render.health``."""
    places = {"db1": "n1", "db2": "n2"}
    for rules in ("rules: [{spread: [db1, db2]}]\n", "rules: [{spread: [db2, db1]}]\n"):
        cib = judged(cluster(3, places, rules), [node], HEALTH)
        found = decide(cib, deadline())
        (own,) = (name for name, place in places.items() if place == node)
        assert done(found) == {("migrate", own)}
        assert found.where(own) == "n3"


def test_a_restarted_guest_does_not_take_the_node_of_one_it_must_be_apart_from() -> (
    None
):
    places = {"db1": "n1", "db2": "n2", "web1": "n3", "web2": "n3"}
    cib = cluster(3, places, "rules: [{spread: [db1, db2]}]\n")
    found = decide(lost(cib, "n1"), deadline())
    assert {name for _, name in done(found)} == {"db1"}
    assert found.where("db1") == "n3"


@pytest.mark.parametrize("stickiness", ["1", "INFINITY"])
def test_a_healthier_node_that_joins_restarts_no_guest_unless_apply_warns(
    stickiness: str,
) -> None:
    """The guests wait for a clone, which does not run on the new node yet."""
    cib = cluster(3, SHARED, "")
    clone = cib.findall(".//clone[@id='vmha-node-health-clone']")[0]
    clone.findall("*/nvpair[@name='resource-stickiness']")[0].set("value", stickiness)
    for name in GUESTS:
        order = {"id": f"after-{name}", "first": str(clone.get("id")), "then": name}
        etree.SubElement(cib.findall(".//constraints")[0], "rsc_order", order)
    cib.findall("status/node_state[@uname='n3']/lrm/lrm_resources")[0].clear()
    found = decide(judged(cib, ["n1", "n2"], NO_NEW_GUESTS), deadline())
    _, left_out = fitted(cib, configuration(parse(THREE, "vmha.yaml")))
    assert bool(left_out) == (stickiness == "1")
    assert left_out or not done(found)
