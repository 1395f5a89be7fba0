"""The forecast of maintenance, by Pacemaker's own scheduler on a recorded cluster."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.maintenance import prediction, record
from vmha.heartbeat.nodes.maintenance.prediction import Prediction

DATA = Path(__file__).resolve().parents[2] / "data/doctor"
GUESTS = ("web1", "web2")
HOUR_S = 3600.0


@pytest.fixture
def cib() -> etree._Element:
    """Return a cluster of three nodes: web1 runs on node1 and web2 on node2."""
    return sticky("1")


def sticky(score: str) -> etree._Element:
    """Return it with the stickiness that pcs (1) or nobody (0) has set."""
    root = etree.parse(str(DATA / "cib.xml")).getroot()
    configuration = root.find("configuration")
    assert configuration is not None
    for old in configuration.findall("rsc_defaults"):
        configuration.remove(old)
    defaults = etree.SubElement(configuration, "rsc_defaults")
    pairs = etree.SubElement(defaults, "meta_attributes", id="d")
    words = {"id": "d-s", "name": "resource-stickiness", "value": score}
    etree.SubElement(pairs, "nvpair", words)
    return root


def predicted(cib: etree._Element, has_arbiter: bool = False) -> Prediction:
    votes = Quorum(qdevice=has_arbiter, last_man=has_arbiter)
    return prediction.of("node1", Forecast(cib, votes, deadline()))


def test_the_guests_of_a_node_leave_it_live(cib: etree._Element) -> None:
    found = predicted(cib)
    assert found.targets.keys() == {"web1"}
    assert found.targets["web1"] != "node1"
    assert (found.restarts, found.stuck, found.disturbed, found.cost) == (
        {},
        (),
        (),
        "",
    )
    assert found.keeps_quorum


def test_without_stickiness_other_guests_would_move_as_well() -> None:
    assert predicted(sticky("0")).disturbed == ("web2",)


def test_one_of_three_nodes_has_no_quorum_while_another_is_away(
    cib: etree._Element,
) -> None:
    found = predicted(cib)
    assert found.uncovered == GUESTS
    assert found.is_quorum_at_risk
    covered = predicted(cib, has_arbiter=True)
    assert covered.uncovered == ()


def test_a_guest_that_pacemaker_would_restart_is_found_before(
    cib: etree._Element,
) -> None:
    for pair in cib.iterfind(".//primitive[@id='web1']//nvpair[@name='allow-migrate']"):
        pair.set("value", "false")
    assert predicted(cib).restarts.keys() == {"web1"}


def test_an_unmanaged_guest_would_stay_on_the_node(cib: etree._Element) -> None:
    meta = cib.find(".//primitive[@id='web1']/meta_attributes")
    assert meta is not None
    etree.SubElement(meta, "nvpair", id="x", name="is-managed", value="false")
    assert predicted(cib).stuck == ("web1",)


def test_a_move_is_one_live_migration_and_ends_with_its_time(
    cib: etree._Element,
) -> None:
    for node in ("node2", "node3"):
        made = moves.placed(cib, {"web1": node}, time.time() + HOUR_S)
        found = decide(made, deadline())
        assert moves.against(found, {"web1": node}, GUESTS) == []
    late = moves.placed(cib, {"web1": "node3"}, time.time() - HOUR_S)
    assert decide(late, deadline()).where("web1") == "node1"


def test_a_guest_that_was_moved_stays_until_it_is_released(
    cib: etree._Element,
) -> None:
    """Also when the node that it has left is taken out, and put back."""
    made = moves.placed(cib, {"web1": "node3"}, time.time() + HOUR_S)
    forecast = Forecast(made, Quorum(), deadline()).settled()
    out = record.on_standby(forecast.document, "node1", is_on=True)
    found = decide(out, deadline())
    assert moves.against(found, {"web1": "node3"}, GUESTS) == []
    back = record.on_standby(out, "node1", is_on=False)
    assert moves.against(decide(back, deadline()), {"web1": "node3"}, GUESTS) == []
