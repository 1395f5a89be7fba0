"""The forecast of a drill, by Pacemaker's own scheduler on a recorded cluster."""

from __future__ import annotations

from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.heartbeat.cluster.observed import Observed, parse
from vmha.heartbeat.cluster.shares import LEASE, Share
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.drill import prediction
from vmha.heartbeat.drill.fault import (
    CONTROLLER,
    CRASH,
    CUT,
    HANG,
    LIBVIRTD,
    POWER,
    Fault,
)
from vmha.heartbeat.drill.prediction import Prediction
from vmha.heartbeat.forecast.failures import Forecast

DATA = Path(__file__).resolve().parents[2] / "data/doctor"
DETECTION_S = 2.2


@pytest.fixture(scope="module")
def seen() -> Observed:
    return parse((DATA / "crm_mon.xml").read_text("utf-8"))


def predicted(
    fault: Fault,
    subject: str,
    seen: Observed,
    threshold: str = "",
    waits_s: tuple[int | None, ...] = (),
) -> Prediction:
    """Return the forecast; web1 runs on node1 and web2 on node2."""
    cib = etree.parse(str(DATA / "cib.xml")).getroot()
    if threshold:
        meta = cib.find(".//primitive[@id='web1']/meta_attributes")
        assert meta is not None
        words = {"id": "x", "name": "migration-threshold", "value": threshold}
        etree.SubElement(meta, "nvpair", words)
    forecast = Forecast(cib, Quorum(), deadline())
    node = subject if subject.startswith("node") else "node1"
    locked = {Share("/srv", "", LEASE, wait_s): ["web1"] for wait_s in waits_s}
    return prediction.of(fault, subject, node, forecast, seen, DETECTION_S, locked)


def test_the_lease_runs_from_the_moment_that_the_node_is_silent(seen: Observed) -> None:
    """A node that is only cut from the cluster renews its lease until it is fenced."""
    off, cut = (predicted(f, "node1", seen, waits_s=(90, 10)) for f in (POWER, CUT))
    assert off.lock_wait_s == cut.lock_wait_s == {"web1": 90}
    assert off.outage_s["web1"] == 90 + prediction.START_S
    fenced_s = DETECTION_S + prediction.FENCING_S
    assert cut.outage_s["web1"] == pytest.approx(off.outage_s["web1"] + fenced_s)


def test_a_wait_that_is_unknown_or_none_adds_no_seconds(seen: Observed) -> None:
    plain = predicted(POWER, "node1", seen)
    assert predicted(POWER, "node1", seen, waits_s=(0,)) == plain
    unknown = predicted(POWER, "node1", seen, waits_s=(None, 0))
    assert unknown == plain._replace(lock_wait_s={"web1": None})


def test_the_guests_of_a_lost_node_start_elsewhere(seen: Observed) -> None:
    found = predicted(CUT, "node1", seen)
    assert found.starts.keys() == found.outage_s.keys() == {"web1"}
    assert found.starts["web1"] != "node1"
    assert found.lost == "node1"
    assert found.stays_down == ""
    assert DETECTION_S < found.outage_s["web1"] < 10
    assert found.hold_s > found.noticed_s


def test_the_second_way_to_fence_takes_longer_and_so_does_the_fault(
    seen: Observed,
) -> None:
    cut, silent = (predicted(fault, "node1", seen) for fault in (CUT, CONTROLLER))
    assert silent.outage_s["web1"] > cut.outage_s["web1"]
    assert silent.hold_s > silent.outage_s["web1"]


def test_a_crashed_guest_starts_where_it_was(seen: Observed) -> None:
    found = predicted(CRASH, "web1", seen)
    assert found.starts == {"web1": "node1"}
    assert found.lost == ""


def test_a_crashed_guest_leaves_its_node_if_no_failure_is_accepted(
    seen: Observed,
) -> None:
    assert predicted(CRASH, "web1", seen, "1").starts["web1"] in ("node2", "node3")
    assert predicted(CRASH, "web1", seen, "2").starts == {"web1": "node1"}


def test_a_hang_is_noticed_by_the_monitors_that_look_inside(seen: Observed) -> None:
    found = predicted(HANG, "web1", seen)
    assert found.noticed_s == 120 + 3 * 60
    assert found.hold_s > found.noticed_s


def test_the_loss_of_libvirt_touches_nobody(seen: Observed) -> None:
    found = predicted(LIBVIRTD, "node1", seen)
    assert (found.starts, found.lost, found.stays_down) == ({}, "", "")


def test_the_more_important_of_two_nodes_is_fenced_later(seen: Observed) -> None:
    cib = etree.parse(str(DATA / "cib.xml")).getroot()
    for parent in (*cib.iter("nodes"), *cib.iter("status")):
        for third in parent.findall("*[@uname='node3']"):
            parent.remove(third)
    for path, name in (
        (".//primitive[@id='web1']/meta_attributes", "priority"),
        (".//cluster_property_set", "priority-fencing-delay"),
    ):
        pair = etree.Element("nvpair", id=name, name=name, value="9000")
        cib.findall(path)[0].insert(0, pair)
    forecast = Forecast(cib, Quorum(two_node=True), deadline())
    first, second = (
        prediction.of(CUT, node, node, forecast, seen, DETECTION_S)
        for node in ("node1", "node2")
    )
    assert first.outage_s["web1"] > 9000 > second.outage_s["web2"]
