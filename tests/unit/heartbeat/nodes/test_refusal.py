"""When a node is not emptied: one row for each reason, and none in a good cluster."""

from __future__ import annotations

from typing import Any

import pytest

from vmha.heartbeat.cluster.site import Site
from vmha.heartbeat.nodes.maintenance.plan import NodePlan
from vmha.heartbeat.nodes.maintenance.prediction import Prediction
from vmha.heartbeat.nodes.maintenance.refusal import Accepted, reasons
from vmha.heartbeat.nodes.preflight import Rehearsed

NODES = {"n1": "online", "n2": "online", "n3": "online"}
SITE = Site(domains=("web1",))
GOOD = Prediction({"web1": "n3"})


def good(**different: Any) -> NodePlan:
    """Return a cluster in which n2 can be emptied, but for what is different."""
    rehearsed = {"web1": Rehearsed("", memory_mib=2048)}
    now = NodePlan("n2", NODES, SITE, GOOD, ("web1",), rehearsed=rehearsed)
    return now._replace(**different)


def test_a_node_of_a_good_cluster_is_emptied() -> None:
    assert reasons(good()) == []


@pytest.mark.parametrize(
    ("different", "code"),
    [
        ({"has_quorum": False}, "no-quorum"),
        ({"is_maintained": True}, "maintenance"),
        ({"is_idle": False}, "not-idle"),
        ({"nodes": {**NODES, "n3": "offline"}}, "not-whole"),
        ({"nodes": {**NODES, "n1": "standby"}}, "not-whole"),
        ({"prediction": GOOD._replace(keeps_quorum=False)}, "majority"),
        ({"site": SITE._replace(is_silent=True)}, "silent"),
        ({"site": SITE._replace(busy=("web1",))}, "busy"),
        ({"site": SITE._replace(domains=("web1", "other"))}, "strangers"),
        ({"prediction": GOOD._replace(cost="db1 stays down.")}, "stays-down"),
        ({"prediction": GOOD._replace(disturbed=("db1",))}, "disturbed"),
        ({"prediction": GOOD._replace(stuck=("db1",))}, "stuck"),
        ({"prediction": GOOD._replace(restarts={"web1": "a device"})}, "not-live"),
        ({"rehearsed": {"web1": Rehearsed("it has a snapshot")}}, "not-live"),
        ({"prediction": GOOD._replace(uncovered=("db1",))}, "uncovered"),
    ],
)
def test_a_node_is_not_emptied_if_that_would_hurt(
    different: dict[str, Any], code: str
) -> None:
    assert [one.code for one in reasons(good(**different))] == [code]


def test_only_restarts_and_missing_cover_can_be_accepted() -> None:
    worst = good(
        is_idle=False,
        prediction=GOOD._replace(uncovered=("db1",), restarts={"web1": "a device"}),
    )
    found = reasons(worst)
    both = Accepted(restarts=True, uncovered=True)
    assert [one.code for one in found if not both.covers(one)] == ["not-idle"]
    assert not any(Accepted().covers(one) for one in found)


def test_a_guest_that_cannot_move_is_named_with_the_reason() -> None:
    found = reasons(good(rehearsed={"web1": Rehearsed("delete its snapshot first")}))
    assert "web1" in found[0].text
    assert "delete its snapshot first" in found[0].text
