"""``vmha status`` names the node that survives if two nodes lose each other."""

from __future__ import annotations

import pytest
from lab.clusters.patient import Patient

from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor import tiebreak
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.tiebreak import Parting

DEVICES = {"vmha-fence-n1": "n1", "vmha-fence-n2": "n2"}
BOTH = Quorum(two_node=True)


def found(
    where: dict[str, str],
    votes: Quorum = BOTH,
    ill: Patient | None = None,
    is_online: bool = True,
) -> Parting | None:
    cib = Cib((ill or Patient(("n1", "n2"))).cib)
    nodes = {"n1": NodeState("n1", True), "n2": NodeState("n2", is_online)}
    runs = {
        name: ResourceState(name, "Started", (node,)) for name, node in where.items()
    }
    seen = Observed("n1", "2.1.5", True, nodes, runs, (), ())
    return tiebreak.of(cib, seen, votes)


@pytest.mark.parametrize(
    ("where", "survivor"),
    [
        ({"web1": "n1"}, "n1"),
        ({"web1": "n1", "web2": "n2", "db1": "n2"}, "n2"),
        ({"web1": "n1", "web2": "n2"}, "n2"),  # its device decides
        ({}, "n2"),
    ],
)
def test_the_node_with_the_more_important_guests(
    where: dict[str, str], survivor: str
) -> None:
    assert found({**DEVICES, **where}) == Parting(survivor, 15.0)


def test_nothing_is_said_where_something_else_decides() -> None:
    assert found(DEVICES, Quorum(qdevice=True)) is None
    assert found(DEVICES, is_online=False) is None
    delayed = Patient(("n1", "n2"))
    delayed.parameter("vmha-fence-n1", "pcmk_delay_base", "9s")
    assert found(DEVICES, ill=delayed) is None
