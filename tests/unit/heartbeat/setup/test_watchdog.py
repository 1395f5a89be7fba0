"""Pacemaker relies on a watchdog last, and only on one that resets its node in time.

The real sbd is in machines/fencing/test_watchdog.py.
"""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest
from lxml import etree
from unit.heartbeat.doctor.watchdog_faults import ARMED, HAZARDS
from unit.heartbeat.setup import test_command
from unit.heartbeat.setup.test_command import said
from unit.heartbeat.setup.test_plan import member, site

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import watchdog as guard
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.cluster import sbd
from vmha.heartbeat.clusterfile import reading, writing
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.drill import fault, prediction
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.importing import fencing as importing
from vmha.heartbeat.render import cib, rendering
from vmha.heartbeat.setup import watchdog
from vmha.heartbeat.setup.mirror import Mirroring
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.proof import Proof
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.setup.witness import Host, Witness

servers = test_command.servers
TWO = """\
cluster: {name: vms}
nodes:
  node1: {fencing: [[{agent: fence_apc, ip: 192.0.2.9, plug: 1}]]}
  node2: {}
"""
THREE = TWO + "  node3: {}\n"
WITNESS = "quorum: {qdevice: {host: nas}}\n"


def file(text=THREE, timeout_s=15):
    section = f"watchdog: {{timeout_s: {timeout_s}}}\n" if timeout_s else ""
    return reading.parse(text + section, "vmha.yaml")


def document(of, proven=("node1", "node2", "node3"), timeout_s=15):
    root = cib.document(rendering.configuration(of))
    for name in proven:
        pairs = root.find(f".//node[@uname='{name}']/instance_attributes")
        mark = {"name": "vmha-watchdog-proof", "value": f"iTCO_wdt:{timeout_s}"}
        etree.SubElement(pairs, "nvpair", mark, id=f"proof-{name}")
    return root


def change(before_s, after_s):
    before, after = (document(file(timeout_s=s)) for s in (before_s, after_s))
    return Proposal(before, after, (), (), (), (), ())


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (TWO, "three nodes or a witness"),
        (TWO + "quorum: {two_node: false}\n", "three nodes or a witness"),
        (TWO + WITNESS, "38 or more"),
        (THREE.replace("vms", "vms, detection_ms: 10001"), "16 or more"),
    ],
)
def test_a_file_is_refused_if_a_node_might_outlive_the_wait(text, words):
    with pytest.raises(BadClusterFile, match=words):
        file(text)


def test_the_file_is_written_and_imported_as_it_was_read():
    assert reading.parse(writing.text_of(file()), "vmha.yaml") == file()
    root = document(file())
    levels, left_out = importing.levels(root)
    back = importing.with_watchdog(file(timeout_s=0), Configuration(root), left_out)
    assert (back, left_out) == (file(), [])
    assert levels == {"node1": file().nodes[0].fencing}


def test_levels_that_do_not_name_the_watchdog_do_not_use_it():
    root = document(file())
    assert fencing.resets_itself(Configuration(root), "node1")
    (level,) = root.findall(".//fencing-level[@devices='watchdog'][@index='2']")
    level.getparent().remove(level)
    assert not fencing.resets_itself(Configuration(root), "node1")
    assert fencing.can_fence(Configuration(root), "node2")


@pytest.mark.parametrize(
    ("kind", "node", "hold_s"),
    [("cut", "node1", 30), ("cut", "node2", 62), ("controller", "node1", 120)],
)
def test_a_drill_lasts_until_the_wait_is_over(kind, node, hold_s):
    loss = SimpleNamespace(lost=(node,), placed={}, cost=str, unplaced=(), moved=())
    seen = SimpleNamespace(where=lambda _: None)
    known = Configuration(document(file()))
    drill = prediction.of_loss(fault.FAULTS[kind], loss, known, seen, 0, {})
    assert drill.hold_s == hold_s


def test_the_nodes_are_asked_when_the_wait_begins_or_gets_shorter():
    changes = [(0, 15), (20, 15), (15, 15), (15, 20), (15, 0), (0, 0)]
    assert [c for c in changes if guard.is_trusted_more(change(*c))] == changes[:2]


@pytest.mark.parametrize(("line", "words"), [*HAZARDS.items(), (None, "not answer")])
def test_no_flag_makes_pacemaker_rely_on_a_doubtful_node(line, words):
    def run(node, *_):
        if node == "node2" and line is None:
            raise Refused("ssh cannot reach it")
        return ARMED + (line if node == "node2" else "")

    checked = guard.verified(change(0, 15), SimpleNamespace(run=run), Deadline(60))
    ((subject, sentence, option),) = checked.conflicts
    assert (subject, option) == ("node node2", "")
    assert words in sentence


@pytest.mark.parametrize(("answer", "conflicts"), [(ARMED, 0), ("", 3)])
def test_a_wait_that_was_configured_by_hand_needs_only_a_running_sbd(answer, conflicts):
    before, after = (document(file(), proven=()) for _ in range(2))
    (level,) = before.findall(".//fencing-level[@devices='watchdog'][@index='2']")
    level.getparent().remove(level)
    proposal = Proposal(before, after, (), (), (), (), ())
    nodes = SimpleNamespace(run=lambda *_: answer)
    assert guard.is_trusted_more(proposal)
    assert len(guard.verified(proposal, nodes, Deadline(60)).conflicts) == conflicts


def test_the_members_do_not_change_under_a_running_sbd():
    text, units = etree.tostring(document(file())).decode(), {"sbd": ("active", "")}
    three = site(*(member(n, cib=text, units=units) for n in (1, 2, 3)))
    assert list(watchdog.against_leaving(three))
    assert list(watchdog.against_joining(three._replace(newcomer="node3")))
    assert list(watchdog.against_witness(three, is_wanted=True))


def test_two_servers_without_a_witness_are_refused(servers):
    code, _, err = said("--softdog", "--yes")
    assert (code, servers.taken) == (1, [])
    assert "three nodes or a witness" in " ".join(err.split())


def test_softdog_is_used_only_when_asked_for():
    states = {"a": sbd.Sbd(), "b": sbd.Sbd("softdog"), "c": sbd.parse(ARMED)}
    assert [r.text[0] for r in watchdog.obstacles(states, False)] == ["a", "b"]
    assert not list(watchdog.obstacles(states, True))


@pytest.mark.parametrize(
    ("guests", "code", "expected"),
    [((), 0, ["node1", "node2", "apply"]), (("web",), 1, ["node2"])],
)
def test_pacemaker_learns_of_it_last_and_no_guest_is_reset(
    servers, monkeypatch, guests, code, expected
):
    order = []

    def configure(timeout_s):
        root = document(file(TWO + WITNESS, timeout_s), order[2:4], 42)
        text = etree.tostring(root).decode()
        units = {**member(1).units, "corosync-qdevice": ("active", "enabled")}
        first, second = (member(n, cib=text, units=units) for n in (1, 2))
        servers.now = [first._replace(guests=guests), second]

    def run(_, node, script, deadline, stdin=""):
        if "test-watchdog" in script:
            order.append({"node1": "node2", "node2": "node1"}[node])
            configure(0)
        elif "vmha apply" in script:
            order.append("apply")
            configure(reading.parse(stdin, "-").watchdog_s)
        return ARMED if script == sbd.SCRIPT else ""

    configure(0)
    Path("vmha.yaml").write_text(TWO)
    monkeypatch.setattr(
        Site, "witness", property(lambda _: "nas" if "vote" in order else None)
    )
    monkeypatch.setattr(
        Witness, "look", lambda *_: Host(member(3)._replace(name="nas"))
    )
    monkeypatch.setattr(Witness, "add", lambda *_: order.append("vote"))
    disk = Step("mirror", ("node1",), "use it")
    monkeypatch.setattr(Mirroring, "planned", lambda *_: ([disk], []))
    monkeypatch.setattr(Mirroring, "take", lambda *_: order.append("disk"))
    monkeypatch.setattr(Proof, "_against", lambda *_: "")
    monkeypatch.setattr(Shells, "run", run)
    answer = said("--yes", "--watchdog", "--witness", "nas", "--mirror", "/dev/sdb")
    assert (answer[0], order) == (code, ["disk", "vote", *expected]), answer
