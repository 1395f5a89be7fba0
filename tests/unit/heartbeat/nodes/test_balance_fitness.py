"""A move that nobody ordered risks no restart of its guest."""

from __future__ import annotations

import pytest
from lab.clusters.context import FakeContext
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.domainxml.features import HOST_CPU
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.nodes.balance import fitness, proposal
from vmha.heartbeat.nodes.balance.decision import Move

MOVE = Move("web", "n1", "n2", 1.0, 0.1, 5.0)
CIB = """\
<cib><configuration><resources><primitive id="web"><operations>{}</operations>
</primitive></resources><op_defaults>{}</op_defaults></configuration></cib>
"""
PAIR = '<meta_attributes><nvpair name="timeout" value="10min"/></meta_attributes>'


@pytest.mark.parametrize(
    ("unconfirmed", "other_processor", "moves"),
    [
        ((), "old", True),
        ((HOST_CPU,), "new", True),
        ((HOST_CPU,), "old", False),
        ((HOST_CPU, "it has too little memory"), "new", False),
    ],
)
def test_a_problem_that_only_libvirt_could_confirm_keeps_the_guest_where_it_is(
    monkeypatch: pytest.MonkeyPatch,
    unconfirmed: tuple[str, ...],
    other_processor: str,
    moves: bool,
) -> None:
    said = {"n1": "new", "n2": other_processor}
    found = {"web": preflight.Rehearsed("", unconfirmed)}
    monkeypatch.setattr(preflight, "ask", lambda *_: found)
    monkeypatch.setattr(Nodes, "run", lambda _, node, *__: said[node])
    against = fitness.objection(
        MOVE, "web", FakeContext(nodes=Nodes("n1", {})), Deadline(5)
    )
    assert (against is None) == moves


@pytest.mark.parametrize(
    ("operations", "defaults", "longest_s"),
    [
        ('<op name="start" timeout="1h"/>', "", 360),
        ('<op name="migrate_to" timeout="1200s"/>', "", 1260),
        (f'<op name="migrate_to">{PAIR}</op>', "", 660),
        ("", PAIR, 1200),
    ],
)
def test_the_constraint_outlasts_the_timeouts_of_the_migration(
    operations: str, defaults: str, longest_s: float
) -> None:
    cib = Configuration(etree.fromstring(CIB.format(operations, defaults)))
    assert proposal.longest_s(MOVE, cib) == longest_s
