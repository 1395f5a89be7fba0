"""``vmha status`` remembers how many failures are survived, and for what."""

from __future__ import annotations

from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.heartbeat.cluster import observed
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor import margin
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.forecast.state import DOWN

PLAIN = Path(__file__).resolve().parents[1] / "data/forecast/plain-pcs-cluster.xml"


class Status:
    """The margin as status asks for it; ``places`` moves guests."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / "margin.json"
        self.cib = etree.parse(str(PLAIN)).getroot()
        self.places = {"vm1": "node1", "vm2": "node2"}

    def __call__(self) -> Margin:
        nodes = {n: observed.NodeState(n, True) for n in ("node1", "node2", "node3")}
        resources = {
            name: observed.ResourceState(name, "Started", (node,))
            for name, node in self.places.items()
        }
        seen = observed.Observed("node1", "", True, nodes, resources, (), ())
        asked = (Cib(self.cib), seen, Quorum(), 1, deadline(), str(self.path))
        found = margin.of(*asked)
        assert found is not None
        return found


def test_a_margin_is_remembered_until_something_changes(tmp_path: Path) -> None:
    status = Status(tmp_path)
    first = status()
    assert (first.tolerates, first.age_s) == (1, 0)
    again = status()
    assert (again.tolerates, again.is_current) == (1, True)
    assert again.age_s > 0
    status.places["vm1"] = "node3"
    assert status().age_s == 0
    status.cib.find(".//nvpair[@id='vm1-u1']").set("value", "3")  # type: ignore[union-attr]
    assert status().age_s == 0


def test_a_slow_forecast_is_shown_with_its_age_when_guests_have_moved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(margin, "QUICK_S", 0.0)
    status = Status(tmp_path)
    status()
    status.places["vm1"] = "node3"
    found = status()
    assert (found.tolerates, found.is_current) == (1, False)
    assert found.age_s > 0


def test_what_is_remembered_holds_nothing_of_the_cib(tmp_path: Path) -> None:
    status = Status(tmp_path)
    status()
    assert "node1" not in status.path.read_text("utf-8")
    assert status.path.stat().st_mode & 0o077 == 0


def test_a_saved_cib_does_not_replace_what_is_known_of_the_cluster() -> None:
    assert margin.place({"CIB_file": "saved.xml"}) == ""


def test_every_node_whose_loss_leaves_guests_down_is_named(tmp_path: Path) -> None:
    status = Status(tmp_path)
    (third,) = status.cib.iterfind("status/node_state[@uname='node3']")
    third[:] = []
    for key, value in DOWN.items():
        third.set(key, value)
    found = status()
    assert found.tolerates == 0
    assert ("node1" in found.text, "node2" in found.text) == (True, True)
