"""Start, stop, restart and move, judged by Pacemaker's own scheduler."""

import json
import re
from functools import partial

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.context import Killed
from lab.clusters.examples import deadline
from lab.operations.lifecycle import Scheduled, guest
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.nodes.balance.fitness import HOST_CPU

A, B, OFF = guest("a"), guest("b"), guest("a", target_role="Stopped")
HELD = guest("a", target_role="Stopped", vmha_exchange="backup restore a")
RULED = """<meta_attributes id="m" score="9"><rule id="r" score="0">
<date_expression id="d" operation="gt" start="2020-01-01"/></rule>
<nvpair id="n" name="target-role" value="Started"/></meta_attributes></primitive>"""
AFTER = '<rsc_order id="o" first="a" then="b"/>'
WITH = '<rsc_colocation id="c" rsc="b" with-rsc="a" score="INFINITY"/>'
APART = WITH.replace("INFINITY", "-INFINITY")


def score(name, node, value="-INFINITY"):
    return (
        f'<rsc_location id="{name}{node}" rsc="{name}" node="{node}" score="{value}"/>'
    )


ONLY_N1 = score("a", "n2") + score("b", "n2")


@pytest.fixture
def cluster_of(monkeypatch):
    return partial(Scheduled, monkeypatch, a="n1", b="n1")


def refusals(cluster, line):
    code, out, err = cluster.context.vmha(*line.split(), "--yes", "--json")
    assert code in (0, 1), out + err
    answer = json.loads(out)
    assert answer["done"] == (code == 0) == (not answer["refusals"]), answer
    return [refusal["code"] for refusal in answer["refusals"]]


@pytest.mark.parametrize(
    ("line", "resources", "constraints", "code"),
    [
        ("start a --force", HELD, "", "held"),
        ("stop a --force", HELD, "", "held"),
        ("start a --force", OFF, score("a", "n1") + score("a", "n2"), "cannot-start"),
        ("start b --force", OFF + B, AFTER, "cannot-start"),
        ("start a", OFF + B, APART + ONLY_N1, "stops-others"),
        ("stop a", A + B, AFTER, "stops-others"),
        ("stop a", f'<group id="g">{A}{B}</group>', "", "stops-others"),
        ("stop a --force", guest("a", is_managed="false"), "", "unmanaged"),
        ("stop a --force", A.replace("</primitive>", RULED), "", "cannot-stop"),
        ("restart a", A + B, AFTER, "restarts-others"),
        ("restart a", OFF, "", "not-running"),
        ("move a", A, score("a", "n2"), "no-target"),
        ("move a n2", A, score("a", "n2"), "forbidden"),
        ("move a n2 --force", A, score("a", "n1", 200), "returns"),
        ("move a n2 --force", guest("a", allow_migrate="false"), "", "not-live"),
    ],
    ids=lambda value: "" if "<" in value else value,
)
def test_a_refusal_changes_nothing(cluster_of, line, resources, constraints, code):
    cluster = cluster_of(resources, constraints)
    assert refusals(cluster, line) == [code]
    assert (cluster.context.effects, cluster.context.records) == ([], [])


def test_a_forced_stop_is_recorded_for_the_dependent_too(cluster_of):
    cluster = cluster_of(A + B, AFTER)
    assert not refusals(cluster, "stop a --force")
    facts = {"text": "stop", "result": "stop"}
    assert cluster.context.records == [("command", name, facts) for name in "ab"]
    assert not refusals(cluster, "start a")
    assert cluster.decision.where("b")


def test_the_last_guest_of_a_group_restarts_alone(cluster_of):
    cluster = cluster_of(f'<group id="g">{A}{B}</group>')
    assert not refusals(cluster, "restart b")
    assert cluster.actions == [("stop", "b"), ("start", "b")]


def test_a_restart_keeps_the_node_and_the_configuration(cluster_of):
    cluster = cluster_of(A, score("a", "n2", 50))
    before = etree.tostring(cluster.cib[0])
    assert not refusals(cluster, "restart a")
    assert cluster.decision.where("a") == "n1"
    assert etree.tostring(cluster.cib[0]) == before


def test_a_guest_starts_again_although_the_restart_and_its_guard_have_died(cluster_of):
    cluster = cluster_of(A)
    cluster.context.dies_after = 1
    with pytest.raises(Killed):
        refusals(cluster, "restart a")
    cluster.own = "n1"
    (row,) = json.loads(cluster.context.vmha("list", "--json")[1])["guests"]
    assert row["state"] == "down"
    assert "vmha start a" in row["why"]
    cluster.cib.find(".//date_expression").set("end", "2020-01-01 00:00:00Z")
    cluster.transition()
    assert cluster.actions == [("stop", "a"), ("start", "a")]


def test_a_broken_definition_and_a_running_backup_are_noticed(cluster_of):
    cluster = cluster_of(A)
    cluster.details, cluster.is_busy = guest_details.GuestDetails("not XML"), True
    assert refusals(cluster, "restart a") == ["definition"]
    assert refusals(cluster, "move a") == ["guest-busy"]


def test_a_guest_with_its_hosts_processor_needs_an_equal_host(cluster_of, monkeypatch):
    cluster, rehearsed = cluster_of(A), preflight.Rehearsed("", (HOST_CPU,))
    monkeypatch.setattr(preflight, "ask", lambda of, *_: dict.fromkeys(of, rehearsed))
    cluster.run = lambda node, *_: f"the processor of {node}"
    assert refusals(cluster, "move a") == ["maybe-not-live"]
    cluster.run = lambda *_: "one processor"
    assert not refusals(cluster, "move a")


def test_a_cold_move_begins_no_migration(cluster_of):
    cluster = cluster_of(A)
    cluster.ties["a"] = "it uses a card of its node"
    assert refusals(cluster, "move a") == ["not-live"]
    assert not refusals(cluster, "move a --allow-restart")
    assert cluster.actions == [("stop", "a"), ("start", "a")]
    assert cluster.decision.where("a") == "n2"


def test_guests_that_belong_together_are_rehearsed_and_move_together(cluster_of):
    cluster = cluster_of(A + B, WITH)
    cluster.ties["b"] = "it uses a card of its node"
    assert refusals(cluster, "move a") == ["restarts-others"]
    cluster.ties.clear()
    assert not refusals(cluster, "move a")
    assert sorted(cluster.actions) == [("migrate", "a"), ("migrate", "b")]
    assert cluster.cib.find(".//rsc_location") is None


@pytest.mark.parametrize("verb", ["start", "stop", "restart", "move"])
def test_what_is_not_observed_is_not_done(cluster_of, verb):
    cluster = cluster_of(OFF if verb == "start" else A)
    cluster.is_stuck = True
    code, out, _ = cluster.context.vmha(verb, "a", "--yes", "--json")
    assert code == 1
    assert json.loads(out)["problem"]
    assert cluster.cib.find(".//rsc_location") is None


def test_neither_apply_nor_undo_starts_a_stopped_guest(tmp_path):
    vmha = Vmha(tmp_path)
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    vmha.edit("priority: 7", "priority: 8")
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    stop = partial(lifecycle.with_role, guest="web2", role=lifecycle.STOPPED)
    Cluster({"CIB_file": str(vmha.cib)}).amend(stop, deadline())
    assert vmha("undo", "--yes") != 0
    vmha.edit("priority: 8", "priority: 9")
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    assert lifecycle.is_disabled(Configuration(vmha.configured()), "web2")


SHARINGS = {
    "a set": '<meta_attributes id-ref="a-meta"/>',
    "a value": '<meta_attributes id="m"><nvpair id-ref="a-target_role"/>'
    "</meta_attributes>",
}


def sharer(sets):
    return re.sub("<meta_attributes.*</meta_attributes>", sets, B)


@pytest.mark.parametrize("sets", SHARINGS.values(), ids=SHARINGS)
@pytest.mark.parametrize("name", ["a", "b"])
@pytest.mark.parametrize(
    ("role", "verbs"), [("Started", ["stop", "start"]), ("Stopped", ["start", "stop"])]
)
def test_a_guest_that_shares_its_role_is_not_affected(
    cluster_of, sets, name, role, verbs
):
    cluster = cluster_of(guest("a", target_role=role) + sharer(sets))
    for verb in verbs * 2:
        assert refusals(cluster, f"{verb} {name}") == []
    assert cluster.actions == [(verb, name) for verb in verbs * 2]
    assert len(cluster.cib.xpath("//primitive/meta_attributes")) <= 3


def test_a_stop_writes_no_role_into_a_shared_set(cluster_of):
    cluster = cluster_of(A + sharer(SHARINGS["a set"]))
    assert refusals(cluster, "stop a") == []
    assert cluster.actions == [("stop", "a")]
