"""A witness counts only while it votes, and starts with its node."""

from __future__ import annotations

import subprocess

import pytest
from unit.heartbeat.drill.test_steps import situation
from unit.heartbeat.nodes.test_refusal import GOOD, good

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.corosync import qdevice, reading
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.drill import refusal as drills
from vmha.heartbeat.drill import steps
from vmha.heartbeat.drill.fault import CONTROLLER, CUT, POWER
from vmha.heartbeat.nodes.maintenance import refusal, work
from vmha.heartbeat.nodes.power import shutdown

ANSWER = """\
Nodes:            2
Total votes:      3
Quorum:           2

    Nodeid      Votes    Qdevice Name
         1          1 {:>10} n1 (local)
         2          1 {:>10} n2
         0          1            Qdevice
"""
VOTES, LOST = "A,V,NMW", "A,NV,NMW"


@pytest.mark.parametrize(
    ("first", "second", "unvoted"),
    [
        (VOTES, "A,V,MW", ()),
        (LOST, LOST, ("n1", "n2")),
        (VOTES, "NR", ("n2",)),
        ("NA,V,NMW", VOTES, ("n1",)),
        ("", "", ("n1", "n2")),
    ],
)
def test_a_node_has_the_vote_only_if_its_device_lives_and_casts_it(
    first, second, unvoted
):
    assert qdevice.unvoted(ANSWER.format(first, second)) == unvoted


def test_a_vote_that_cannot_be_read_is_not_counted(monkeypatch):
    monkeypatch.setattr(qdevice, "QUORUMTOOL", "/nonexistent")
    assert not qdevice.counted(Quorum(qdevice=True), Deadline(60)).survives(2, 1)


@pytest.mark.parametrize(
    ("unvoted", "may_leave"),
    [((), True), (("n1",), True), (("n2",), False), (("n1", "n2"), False)],
)
def test_an_emptied_node_leaves_only_if_the_other_has_the_vote(unvoted, may_leave):
    nodes = {"n1": NodeState("n1", True, is_standby=True), "n2": NodeState("n2", True)}
    seen = Observed("n2", "", True, nodes, {}, (), ())
    why = refusal.needed("n1", seen, Quorum(qdevice=True, unvoted=unvoted))
    assert (why == "") == may_leave


def test_three_of_four_nodes_need_no_witness_but_two_do():
    votes = Quorum(qdevice=True, unvoted=("n1",))
    assert (votes.survives(4, 1), votes.survives(4, 2)) == (True, False)


def test_maintenance_names_the_witness_that_does_not_vote():
    now = good(prediction=GOOD._replace(keeps_quorum=False), unvoted=("n1",))
    (reason,) = refusal.reasons(now)
    assert "corosync-qnetd" in reason.text


def test_no_drill_takes_a_node_away_while_the_witness_does_not_vote():
    reason, *_ = drills.reasons(situation(POWER)._replace(unvoted=("n1",)))
    assert (reason.code, reason.can_force) == ("witness", False)


@pytest.mark.parametrize("fault", [CUT, CONTROLLER])
def test_a_cut_node_also_loses_the_witness(fault):
    *others, cut = steps.of(situation(fault)._replace(witness_port=5403), 45)
    assert "5403 timeout 45s" in cut.fault
    assert not any("5403" in step.fault for step in others)


@pytest.mark.parametrize("script", [work.START, shutdown.RETURN])
@pytest.mark.parametrize(
    ("section", "units"),
    [("\tdevice {\n\t}\n", ["pacemaker", "corosync-qdevice"]), ("", ["pacemaker"])],
)
def test_the_quorum_device_starts_with_its_node(tmp_path, script, section, units):
    conf = tmp_path / "corosync.conf"
    conf.write_text(f"quorum {{\n{section}}}\n")
    script = script.replace(reading.PATH, str(conf)).replace(work.job.SYSTEMD, "/")
    words = ["/bin/sh", "-c", f'systemctl() {{ echo "$2"; }}; {script}']
    assert subprocess.check_output(words, text=True, timeout=60).split() == units
