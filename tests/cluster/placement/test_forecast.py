"""What vmha plan says of a cluster that pcs alone has made is what happens to it."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab

GUESTS = ("web1", "web2")
FAILOVER_S = 90.0


@pytest.fixture
def tied(lab: Lab) -> Iterator[Lab]:
    """A lab whose guests depend on a clone, a promoted resource and a group."""
    pcs = lab.cluster.pcs
    dummy, promoted = "ocf:heartbeat:Dummy", "ocf:pacemaker:Stateful"
    pcs("resource", "create", "share", dummy, "clone", "interleave=true")
    pcs("resource", "create", "mirror", promoted, "promotable")
    pcs("resource", "create", "disk", dummy)
    lab.wait_idle()
    pcs("constraint", "order", "share-clone", "then", "web1")
    pcs("constraint", "colocation", "add", "web1", "with", "share-clone")
    pcs("resource", "group", "add", "pair", "disk", "web2")
    promoted_one = ("with", "Promoted", "mirror-clone", "INFINITY")
    pcs("constraint", "colocation", "add", "pair", *promoted_one)
    pcs("constraint", "order", "promote", "mirror-clone", "then", "start", "pair")
    lab.wait_idle()
    yield lab
    lab.recover()
    pcs("resource", "ungroup", "pair")
    for name in ("disk", "mirror", "share"):
        pcs("resource", "delete", name)
    lab.wait_idle()


@pytest.mark.long
def test_each_node_that_is_killed_ends_as_it_was_forecast(
    tied: Lab, is_long: bool
) -> None:
    """A short run kills the node of one guest."""
    homes = [tied.cluster.wait_running(GUESTS[0])]
    for name in [node.name for node in tied.nodes] if is_long else homes:
        expected = _forecast(tied, name)
        assert expected["unplaced"] == expected["preempted"] == []
        goes = {move["guest"]: move["to"] for move in expected["moved"]}
        goes |= expected["placed"]
        for guest in GUESTS:
            goes.setdefault(guest, tied.cluster.wait_running(guest))
        tied.node(name).power_off()
        for guest in GUESTS:
            tied.cluster.wait_where(guest, [goes[guest]], FAILOVER_S)
        tied.recover()


def _forecast(lab: Lab, lost: str) -> dict[str, Any]:
    answer = json.loads(lab.cluster.run(["vmha", "plan", "--live", "--json"]).stdout)
    assert answer["tolerates"] == 1
    (found,) = [one for one in answer["failures"] if one["lost"] == [lost]]
    return dict(found)
