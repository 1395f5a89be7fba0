"""``vmha status`` remembers how many failures are survived, and for what."""

from __future__ import annotations

import json
from pathlib import Path

from lab.clusters.examples import deadline
from lxml import etree

from vmha.heartbeat.cluster import observed
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor import margin
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.forecast.state import DOWN

NODES = ("node1", "node2", "node3")
PLAIN = Path(__file__).resolve().parents[2] / "data/forecast/plain-pcs-cluster.xml"


class Status:
    """The margin as status asks for it; ``places`` moves guests."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / "margin.json"
        self.cib = etree.parse(str(PLAIN)).getroot()
        self.places = {"vm1": "node1", "vm2": "node2"}
        self.online = set(NODES)

    def __call__(self) -> Margin:
        nodes = {n: observed.NodeState(n, n in self.online) for n in NODES}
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


def test_a_slow_forecast_promises_nothing_after_a_node_is_lost(tmp_path):
    status = Status(tmp_path)
    assert status().holds
    kept = json.loads(status.path.read_text())
    status.path.write_text(json.dumps({**kept, "took_s": 15.0}))
    (third,) = status.cib.iterfind("status/node_state[@uname='node3']")
    third[:] = []
    third.attrib.update(DOWN)
    status.online.remove("node3")
    assert not status().holds


def test_a_forecast_promises_nothing_after_starts_have_failed_elsewhere(tmp_path):
    status = Status(tmp_path)
    assert status().holds
    for state in status.cib.iterfind("status/node_state"):
        name = state.get("uname")
        for old in state.findall("transient_attributes"):
            state.remove(old)
        outer = etree.SubElement(state, "transient_attributes", id=state.get("id"))
        pairs = etree.SubElement(outer, "instance_attributes", id=f"status-{name}")
        if name != "node1":
            count = {"name": "fail-count-vm1#start_0", "value": "INFINITY"}
            etree.SubElement(pairs, "nvpair", count, id=f"failed-{name}")
    assert not status().holds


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
