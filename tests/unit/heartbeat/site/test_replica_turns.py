"""Which node sends a guest, when, and with what share of the line."""

import threading
from functools import partial

import pytest
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.records.replicas import MARK, Pairing
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.site import sender, turns

HISTORY = """<node_state uname="{}"><lrm><lrm_resources><lrm_resource id="db1">
<lrm_rsc_op operation="{}" last-rc-change="{}" transition-key="3:{}:0:x"/>
</lrm_resource></lrm_resources></lrm></node_state>"""


@pytest.mark.parametrize(
    ("history", "runs_on", "expected"),
    [
        ([], (), "n1"),
        ([("n2", "stop", 9, 1)], ("n3",), "n3"),
        ([("n2", "stop", 9, 1), ("n3", "stop", 8, 5)], (), "n2"),
        ([("n2", "stop", 9, 10), ("n3", "stop", 9, 9)], (), "n2"),
        ([("n2", "stop", 8, 1), ("n3", "monitor", 9, 2)], (), "n2"),
        ([("n2", "stop", 8, 1), ("n0", "stop", 9, 2)], (), "n2"),
    ],
)
def test_a_guest_is_sent_by_the_online_node_where_it_ran_last(
    history, runs_on, expected
):
    status = "".join(HISTORY.format(*operation) for operation in history)
    cib = Configuration(etree.fromstring(f"<cib><status>{status}</status></cib>"))
    nodes = {name: NodeState(name, name != "n0") for name in ("n3", "n2", "n1", "n0")}
    guests = {"db1": ResourceState("db1", "", runs_on)}
    state = Observed("n1", "", True, nodes, guests, (), ())
    assert sender.sending_node(cib, state, "db1") == expected


def test_a_small_guest_is_sent_again_and_again_while_large_ones_last(monkeypatch):
    monkeypatch.setattr(turns, "LOOKS_S", 0.01)
    monkeypatch.setattr(turns, "YOUNG_S", 0.01)
    ended, begun = threading.Event(), []
    large = [f"large{number}" for number in range(turns.AT_ONCE + 1)]

    def cycle(guest):
        begun.append(guest)
        return guest if guest == "small" else ended.wait(60)

    due = {guest: partial(cycle, guest) for guest in (*large, "small")}
    results = turns.side_by_side(lambda: due)
    assert [next(results) for _ in range(3)] == ["small"] * 3
    due.clear()
    ended.set()
    assert [*results].count(True) == len(large)
    assert sorted(guest for guest in begun if guest != "small") == large


def test_cycles_share_the_sites_bandwidth(tmp_path, monkeypatch):
    monkeypatch.setattr(turns, "SHARES_S", 0)
    paired, other = Pairing("south", "north", str(tmp_path)), OtherSite((), 8)
    (paired.root / "sending").mkdir(parents=True)
    (paired.root / "sending/killed").touch()
    (paired.root / MARK).touch()
    with turns.bandwidth(paired, "db1", other) as first:
        with turns.bandwidth(paired, "db2", other) as second:
            assert first() == second() == 500_000
        assert first() == 1_000_000
