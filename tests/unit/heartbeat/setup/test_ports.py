"""Which rules firewalld gets, in which zone, and when they go again."""

import pytest
from lab.operations.servers import bare, member, site
from unit.heartbeat.setup.test_bridge import plain
from unit.heartbeat.setup.test_steps import Shells, steps

from vmha.heartbeat.setup import bridge, firewalld, notes, plan, ports, undoing, witness
from vmha.heartbeat.setup.leaving import Leaving

# As firewall-cmd --list-all-zones prints them, without the other lines.
ZONES = """\
dmz (active)
  target: default
  interfaces:
  sources: {sources}

public
  target: default
  interfaces:

work (active)
  target: {target}
  interfaces: eno1
  rich rules:
\trule family="ipv4" source address="192.0.2.2" service name="http" accept
"""


def guarded(now=(), permanent=(), sources="10.0.0.0/8", target="default", number=1):
    zones = ZONES.format(sources=sources, target=target)
    parts = {
        part: zones + "".join(f"\t{rule.text}\n" for rule in rules)
        for part, rules in (("zones", now), ("permanent-zones", permanent))
    }
    return member(number, network=plain(number), firewall=firewalld.read(parts))


def closed(node, *others):
    return ports.closed(site(node, member(2), *others), node)


@pytest.mark.parametrize(
    ("facts", "zones"),
    [
        ({}, {"work"}),
        ({"sources": "192.0.2.0/24"}, {"work", "dmz"}),
        ({"sources": "ipset:servers"}, {"work", "dmz"}),
        ({"target": "ACCEPT"}, set()),
    ],
)
def test_the_other_node_is_admitted_where_its_packets_may_arrive(facts, zones):
    rules = closed(guarded(**facts))
    assert {rule.zone for rule in rules} == zones
    assert all(rule.is_from(["192.0.2.2"]) for rule in rules)


def test_a_rule_must_hold_now_and_after_a_reboot():
    rules = closed(guarded())
    assert not closed(guarded(rules, rules))
    assert closed(guarded(rules, ())) == closed(guarded((), rules)) == rules
    assert "--permanent" in guarded(rules, ()).firewall.adding(rules)
    assert "--permanent" not in guarded((), rules).firewall.adding(rules)


def test_a_member_admits_a_newcomer_before_it_joins_and_until_it_leaves():
    rules = closed(guarded())
    joining = site(guarded(rules, rules), member(2), bare(3))._replace(newcomer="node3")
    kinds = [step.kind for step in plan.steps(joining)]
    assert kinds.index(plan.FIREWALL) < kinds.index(plan.JOIN)
    rules = closed(guarded(), bare(3))
    left = site(guarded(rules, rules), member(2), bare(3))
    shells = Shells()
    shells.own = ""
    Leaving(shells, steps(shells), left).clean(left)
    (removal,) = (text for text in shells.given["node1"] if "--remove-rich" in text)
    assert "192.0.2.3" in removal
    assert "192.0.2.2" not in removal


def test_undo_removes_only_the_rules_of_vmha():
    rules = closed(guarded())
    both = site(guarded(rules, rules), member(2))
    shells = Shells()
    undoing.take(undoing.missing(both, "")[-1], both, steps(shells), "")
    (script,) = shells.given["node1"]
    assert script.count("--remove-rich-rule") == 2 * len(rules)
    assert "http" not in script


def test_a_former_node_stays_the_witness_of_another_cluster():
    votes = ports.closed_on_witness(site(member(7), member(8)), guarded())
    rules = closed(guarded()) | votes
    node = bare(1, firewall=guarded(rules, rules).firewall)
    both = site(member(2), node)
    shells = Shells()
    shells.own = ""
    Leaving(shells, steps(shells), both).clean(both)
    undoing.take(undoing.missing(both, "")[-1], both, steps(shells), "")
    removals = [text for text in shells.given["node1"] if "--remove-rich" in text]
    assert ["192.0.2.7" in text for text in removals] == [False, False]
    left = undoing.missing(site(guarded(votes, votes), member(2)), "")
    assert plan.FIREWALL not in [step.kind for step in left]


def test_the_witness_admits_the_nodes_before_it_votes():
    both = site(member(1), member(2))
    host = guarded(number=9)
    kinds = [step.kind for step in witness.missing(both, {}, witness.Host(host), None)]
    assert kinds.index(plan.FIREWALL) < kinds.index(witness.VOTE)
    assert len(ports.closed_on_witness(both, host)) == 4


@pytest.mark.parametrize("unit", [("active", "disabled"), ("failed", "enabled")])
def test_a_firewalld_that_does_not_answer_is_not_taken_for_open(unit):
    both = site(bare(1), bare(2, units={"firewalld": unit}))
    assert [refusal.code for refusal in plan.obstacles(both, True)] == ["firewall"]


def test_another_firewall_is_named():
    node = bare(2, firewall=firewalld.read({"other-firewall": "ufw"}))
    (note,) = notes.of_systems([bare(1), node])
    assert "ufw is active on node2" in note


def test_a_bridge_must_not_move_the_node_into_another_zone():
    (refusal,) = bridge.obstacles(site(guarded(), member(2, network=plain(2))))
    assert "--zone=work --change-interface=br0" in refusal.text
