"""``vmha history`` says what was measured from outside, when a node was lost."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

import pytest
from cluster.doctor.test_doctor import connect
from cluster.failover.test_failover import GUEST, cut_the_cable, reached, take_the_power
from cluster.recovery.test_watch import WATCH

from vmha.heartbeat.history.outages import STARTS_S

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

NEAR_S = 0.1
FAILOVER_S = 60.0


@pytest.fixture
def recorded(lab: Lab) -> Iterator[Lab]:
    """A lab with GuestWatch, whose nodes reach each other over ssh."""
    connect(lab)
    lab.cluster.pcs("resource", "create", WATCH, "ocf:vmha:GuestWatch", "clone")
    lab.wait_idle()
    # A start just before its node is lost is on record there only, and may belong to
    # an outage before it.
    time.sleep(STARTS_S)
    yield lab
    lab.recover()
    lab.cluster.pcs("resource", "delete", WATCH)
    lab.wait_idle()
    for node in lab.nodes:
        node.run(["sh", "-c", "kill $(cat /run/sshd.pid)"], check=False)


def last(node: Node) -> dict[str, Any]:
    """Return the last failover as a node tells it, by the monotonic clock."""
    words = ["vmha", "history", "--last", "failover", "--json"]
    told = json.loads(node.run(words, 40).stdout)
    assert len(told["incidents"]) == 1, told
    offset_s = time.time() - time.monotonic()
    (found,) = told["incidents"]
    for stage in found["stages"]:
        stage["at_s"] -= offset_s
    for outage in found["outages"]:
        outage["began_s"] -= offset_s
        outage["ended_s"] -= offset_s
    return {**found, "unasked": told["unasked"]}


@pytest.mark.parametrize(
    "lose", [take_the_power, pytest.param(cut_the_cable, marks=pytest.mark.long)]
)
def test_the_stages_of_a_failover(
    recorded: Lab,
    watch: Watch,
    lose: Callable[[Node], None],
    figures: list[str],
    is_bench: bool,
) -> None:
    source = recorded.cluster.wait_running(GUEST)
    began_s = time.monotonic()
    lose(recorded.node(source))
    watch.wait_tick(GUEST, began_s, FAILOVER_S, not_on=source)
    recorded.wait_idle()  # the start has ended, and is on record
    executes_s = watch.first_execution(GUEST, began_s, not_on=source)
    assert executes_s is not None
    near_s = NEAR_S + watch.worst_gap_s
    asker = next(node for node in recorded.nodes if node.name != source)
    found = last(asker)
    assert (found["subject"], found["is_over"]) == (source, True)
    stages = {stage["kind"]: stage for stage in reversed(found["stages"])}
    measured_s = {
        "lost": began_s,
        "fencing": reached(recorded, "fencing requested", source, began_s),
        "start": reached(recorded, "start begun", GUEST, began_s),
    }
    assert {*measured_s, "fenced"} <= set(stages), json.dumps(found)
    (outage,) = (one for one in found["outages"] if one["guest"] == GUEST)
    told_s = [stages[kind]["at_s"] for kind in ("lost", "fencing", "fenced", "start")]
    assert told_s == sorted(told_s), found
    assert outage["began_s"] < stages["fenced"]["at_s"] < outage["ended_s"], found
    if is_bench:
        for kind, real_s in measured_s.items():
            off_s = near_s + stages[kind]["error_s"]
            assert stages[kind]["at_s"] == pytest.approx(real_s, abs=off_s), found
        dead_s = reached(recorded, "dead", source, began_s)
        confirmed_s = reached(recorded, "fencing confirmed", source, began_s, "OK")
        assert dead_s - near_s < stages["fenced"]["at_s"] < confirmed_s + near_s
        off_s = near_s + outage["error_s"]
        assert outage["began_s"] == pytest.approx(began_s, abs=off_s)
        assert outage["ended_s"] == pytest.approx(executes_s, abs=near_s)
    figures.append(
        f"history after {lose.__name__}: the outage's end is "
        f"{(outage['ended_s'] - executes_s) * 1000:+.0f} ms off"
    )


@pytest.mark.long
def test_a_lost_node_is_named_and_its_view_is_added_when_it_is_back(
    recorded: Lab, watch: Watch
) -> None:
    source = recorded.cluster.wait_running(GUEST)
    began_s = time.monotonic()
    cut_the_cable(recorded.node(source))
    watch.wait_tick(GUEST, began_s, FAILOVER_S, not_on=source)
    asker = next(node for node in recorded.nodes if node.name != source)
    assert source in last(asker)["unasked"]
    recorded.recover()
    connect(recorded)
    found = last(asker)
    assert source not in found["unasked"]
    assert {outage["cause"] for outage in found["outages"]} == {"network"}
