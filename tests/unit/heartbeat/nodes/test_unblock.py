"""The cluster goes on without absent nodes only if nothing of them can still run."""

from __future__ import annotations

import json
import re

import pytest
from lab.operations.unblock import alone, device

from vmha.heartbeat.api import unblock as api
from vmha.heartbeat.cluster.observed import NodeState
from vmha.heartbeat.doctor import unproven
from vmha.heartbeat.nodes import unblock
from vmha.heartbeat.nodes.unblock import OFF, ON, UNKNOWN, Absent, Blocked
from vmha.heartbeat.operation.runner import UNATTENDED, Consent


def blocked(*absent: Absent, has_quorum: bool = False) -> Blocked:
    return Blocked(has_quorum, True, ("node1",), absent)


@pytest.mark.parametrize(
    ("absent", "seen_off", "refused"),
    [
        ([Absent("node2", OFF)], [], ""),
        ([Absent("node2", ON)], [], "node2 is on"),
        ([Absent("node2", ON)], ["node2"], "node2 is on"),  # the controller knows
        ([Absent("node2", UNKNOWN, "silent")], [], "--off node2"),
        ([Absent("node2", UNKNOWN)], ["node2"], ""),
        ([Absent("node2", UNKNOWN)], ["node3"], "node3 is not one of the absent"),
        ([Absent("node2", OFF), Absent("node3", UNKNOWN)], ["node2"], "--off node3"),
        ([Absent("node2", OFF), Absent("node3", ON)], [], "node3 is on"),
    ],
)
def test_every_absent_node_must_be_off(
    absent: list[Absent], seen_off: list[str], refused: str
) -> None:
    found = "".join(r.text for r in unblock.refusals(blocked(*absent), seen_off))
    assert refused in found
    assert bool(found) == bool(refused)


def test_a_cluster_with_quorum_is_left_alone() -> None:
    assert "has quorum" in unblock.refusals(blocked(has_quorum=True), [])[0].text


@pytest.mark.parametrize(
    ("powers", "expected"),
    [
        ({"a": OFF, "b": OFF, "c": UNKNOWN}, OFF),
        ({"a": OFF, "b": UNKNOWN, "c": UNKNOWN}, UNKNOWN),
        ({"a": UNKNOWN, "b": UNKNOWN, "c": OFF}, OFF),
        ({"a": OFF, "b": OFF, "c": ON}, ON),
        ({}, UNKNOWN),
    ],
)
def test_all_devices_of_one_way_must_say_off_and_none_on(
    powers: dict[str, str], expected: str
) -> None:
    assert unblock.judged([("a", "b"), ("c",)], powers) == expected


def test_an_exit_code_that_is_neither_on_nor_off_is_unknown() -> None:
    assert [unblock.power(code) for code in (0, 2, 1, 3)] == [ON, OFF, UNKNOWN, UNKNOWN]


def test_members_are_those_that_corosync_has_joined() -> None:
    settings = {
        "nodelist.node.0.name": "node1",
        "nodelist.node.0.nodeid": "1",
        "nodelist.node.1.name": "node2",
        "nodelist.node.1.nodeid": "2",
        "runtime.members.1.status": "joined",
        "runtime.members.2.status": "left",
    }
    assert unblock.members(settings) == ("node1",)


@pytest.mark.parametrize("code", ["node-on", "has-quorum"])
def test_a_node_that_returns_during_the_question_is_not_confirmed_as_off(
    code, monkeypatch
):
    context = alone(monkeypatch, is_off=False)

    def agrees(_):
        context.sleep(1)
        device(monkeypatch, unblock.STATUS_IS_ON)
        context.observed = context.observed._replace(has_quorum=code == "has-quorum")
        return True

    outcome = api.unblock(context, ["n2"], Consent(agrees))
    assert ([r.code for r in outcome.refusals], context.effects) == ([code], [])


def test_a_node_that_a_person_has_seen_off_is_confirmed_to_pacemaker(monkeypatch):
    context = alone(monkeypatch, is_off=False)
    assert api.unblock(context, ["n2"], UNATTENDED).result == ""
    assert context.effects[1:] == [unblock.ADMIN]


def test_json_is_not_done_while_a_node_is_not_proven_off(monkeypatch):
    context = alone(monkeypatch, is_off=False)
    device(monkeypatch, unblock.STATUS_IS_OFF)
    code, out, _ = context.vmha("unblock", "--yes", "--json")
    assert (code, json.loads(out)["done"], len(context.effects)) == (1, False, 1)


def test_a_remote_host_that_cannot_be_fenced_is_asked_after_the_members(monkeypatch):
    context = alone(monkeypatch, is_off=False)
    context.observed.nodes["far"] = NodeState("far", False, True, is_remote=True)
    assert api.unblock(context, ["n2"], UNATTENDED).result == ""
    (refusal,) = api.unblock(context, [], UNATTENDED).refusals
    assert "vmha unblock --off far" in refusal.text


@pytest.mark.parametrize("has_device", [True, False])
def test_the_remedy_of_status_confirms_a_node_that_cannot_be_fenced(
    monkeypatch, has_device
) -> None:
    context = alone(monkeypatch, is_off=False)
    context.observed = context.observed._replace(has_quorum=True)
    if has_device:
        device(monkeypatch, exit_code=1)
    words = re.search(r"vmha ([^(]+)", unproven.remedy("n2"))[1].split()
    assert context.vmha(*words, "--yes")[0] == 0
    assert context.effects == [unblock.ADMIN]


def test_the_command_in_a_refusal_keeps_the_nodes_that_were_confirmed() -> None:
    lost = blocked(Absent("node2", UNKNOWN), Absent("node3", UNKNOWN))
    (refusal,) = unblock.refusals(lost, ["node2"])
    assert unblock.refusals(lost, re.findall(r"--off (\w+)", refusal.text)) == []
