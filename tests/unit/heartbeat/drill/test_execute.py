"""A drill from the claim to the record, on a cluster that only notes what is done."""

from __future__ import annotations

import itertools
import os
import signal
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from lab.clusters.context import FakeContext
from lxml import etree
from unit.heartbeat.drill.test_comparison import AFTER, BEFORE, WANTED, with_node
from unit.heartbeat.drill.test_refusal import healthy

from vmha.agents.cib import parse
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.api import drill as api
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.observed import Fencing, NodeState, Observed, Start
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.drill import execute, plan, record
from vmha.heartbeat.drill.fault import CUT, POWER
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import UNATTENDED
from vmha.heartbeat.operation.view import ClusterView

EMPTY = parse("<cib><configuration><resources/></configuration></cib>")
LOST = with_node(BEFORE, NodeState("n2", False, is_unclean=True))
FENCED = Fencing("n2", "reboot", "success", "n1", "today", "")
RECOVERED = with_node(AFTER, NodeState("n2", False))._replace(
    fencings=(FENCED,), starts=(Start("db1", "n1", "4 y", 1.0),)
)
BACK = RECOVERED._replace(nodes=BEFORE.nodes)
FAULT, REPAIR, GUARD, DISMISSED = "fault", "repair", "guard", "dismissed"


class Stage:
    """The nodes, the claim and the looks of one drill; ``did`` is what was done."""

    def __init__(self, looks: Iterator[Observed]) -> None:
        self.looks = looks
        self.did: list[str] = []
        self.proofs: list[str] = []
        self.is_broken = False
        self.cib: etree._Element = EMPTY.root
        self.idle = True

    def look(self, *_: object) -> Observed:
        return next(self.looks)

    def settle(self, _: Deadline) -> bool:
        return True

    def read(self, _: Deadline) -> etree._Element:
        return self.cib

    def is_idle(self, _: Deadline) -> bool:
        return self.idle


class Scripts(Nodes):
    """Recognises each script by what it does."""

    def __init__(self, stage: Stage) -> None:
        super().__init__("n1", {})
        self._stage = stage

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        kinds = {
            "crm_attribute --type nodes": "proof",
            "trap": FAULT,
            "kill -0": GUARD,
            "rm -f": DISMISSED,
            "[ ! -e": REPAIR,
        }
        kind = next(name for sign, name in kinds.items() if sign in script)
        self._stage.did.append(f"{kind} {node}")
        if kind == "proof":
            self._stage.proofs.append(script.rsplit(maxsplit=1)[-1])
        if kind == FAULT and self._stage.is_broken:
            raise Refused("no nft")
        return ""


class Claim:
    is_held = True

    def __init__(self, *_: object) -> None:
        pass

    def take(self, _s: float, guard: object, _: Deadline, _note: str) -> None:
        assert callable(guard)
        guard()

    def release(self, _: Deadline) -> None:
        pass


@pytest.fixture
def stage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = Stage(iter([BEFORE, LOST, RECOVERED, BACK, BACK, BACK]))
    monkeypatch.setattr(claim, "Claim", Claim)
    monkeypatch.setattr(record, "keep", lambda one: kept(one, tmp_path))
    monkeypatch.setattr(plan, "look", lambda *_: made.plan)
    return made


def kept(one: record.Record, folder: Path) -> None:
    (folder / "result").write_text(one.result)


def drill(stage, fault=CUT, **changed):
    context = FakeContext(stage, Scripts(stage))
    context.state, context.claim = stage.look, partial(Context.claim, context)
    view = ClusterView(EMPTY.root, EMPTY, BEFORE, context.deadline(), None)
    stage.plan = plan.DrillPlan(
        fault, "n2", healthy(fault, **changed), view, WANTED, "1"
    )
    forced = UNATTENDED._replace(overrides=["--force"])
    return api.drill(context, fault.name, "n2", 60.0, forced).result


def test_the_guard_comes_before_the_fault_and_goes_after_the_repair(
    stage: Stage,
) -> None:
    found = drill(stage)
    assert stage.did == [
        "guard n1",
        "fault n2",
        "repair n2",
        "dismissed n1",
    ]
    assert (found.result, found.differences) == (record.OK, ())
    assert [one["kind"] for one in found.stages] == [
        "lost",
        "fenced",
        "started",
        "back",
    ]


def test_a_fault_that_does_not_come_about_is_repaired(
    stage: Stage, tmp_path: Path
) -> None:
    stage.is_broken = True
    with pytest.raises(AgentError):
        drill(stage)
    assert stage.did[1:] == ["fault n2", "repair n2", "dismissed n1"]
    assert (tmp_path / "result").read_text() == record.INTERRUPTED


def test_ctrl_c_repairs_at_once(stage: Stage, tmp_path: Path) -> None:
    def interrupted() -> Iterator[Observed]:
        yield BEFORE
        raise KeyboardInterrupt

    stage.looks = interrupted()
    with pytest.raises(KeyboardInterrupt):
        drill(stage)
    assert stage.did[1:] == ["fault n2", "repair n2", "dismissed n1"]
    assert (tmp_path / "result").read_text() == record.INTERRUPTED


def test_nothing_is_broken_if_the_cluster_has_changed_since_the_forecast(
    stage: Stage,
) -> None:
    stage.looks = iter([AFTER])
    with pytest.raises(Refused):
        drill(stage)
    assert stage.did == ["guard n1", "dismissed n1"]


def test_nothing_is_broken_if_pacemaker_has_got_something_to_do_meanwhile(
    stage: Stage,
) -> None:
    stage.idle = False
    with pytest.raises(Refused):
        drill(stage)
    assert stage.did == ["guard n1", "dismissed n1"]


def test_nothing_is_broken_if_the_configuration_was_changed_meanwhile(
    stage: Stage,
) -> None:
    stage.cib = etree.fromstring('<cib admin_epoch="0" epoch="8"/>')
    with pytest.raises(Refused):
        drill(stage)
    assert stage.did == ["guard n1", "dismissed n1"]


def test_a_signal_waits_until_a_repair_is_complete() -> None:
    done = []
    with pytest.raises(KeyboardInterrupt):  # noqa: PT012
        with uninterrupted():
            os.kill(os.getpid(), signal.SIGINT)
            done.append("repaired")
        signal.pause()
    assert done == ["repaired"]


BOTH = RECOVERED._replace(fencings=(FENCED, FENCED._replace(target="n3")))


@pytest.mark.parametrize(
    ("looks", "is_proven", "wanted"),
    [
        ([LOST, RECOVERED, BACK], False, ["proven"]),
        ([LOST, RECOVERED, BACK], True, []),
        ([BEFORE], True, ["failed"]),  # the device has switched another server
        ([LOST, BOTH, BACK], False, ["failed"]),  # two addresses are exchanged
        ([LOST, BEFORE], False, []),  # somebody has put it on standby for a moment
    ],
)
def test_a_power_drill_proves_the_address_only_if_its_node_alone_went_down(
    stage, monkeypatch, looks, is_proven, wanted
):
    stage.looks = itertools.chain([BEFORE], looks, itertools.repeat(looks[-1]))
    monkeypatch.setattr(execute, "switch_off", lambda *_: None)
    monkeypatch.setattr(execute.fencing, "own_ways", lambda *_: [("bmc",)])
    monkeypatch.setattr(execute.proof, "digest", lambda *_: "proven")
    assert drill(stage, POWER, is_proven=is_proven)
    assert stage.proofs == wanted
