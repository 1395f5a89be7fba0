"""Verbs with several guests, a class or a tag."""

import json
from types import SimpleNamespace

import pytest
from lab.operations.lifecycle import Scheduled, guest

from vmha.heartbeat.clusterfile import document
from vmha.heartbeat.records import revisions

AFTER = '<rsc_order id="o" first="a" then="b"/>'


def three(monkeypatch, constraints="", **meta):
    tags = {"a": "shop,db", "b": "shop", "c": "shopping"}
    resources = "".join(guest(name, vmha_tags=tags[name], **meta) for name in tags)
    return Scheduled(monkeypatch, resources, constraints, a="n1", b="n1", c="n1")


def vmha(cluster, line):
    code, out, _ = cluster.context.vmha(*line.split(), "--json")
    return code, json.loads(out)


def test_guests_start_by_one_change_and_are_awaited_without_the_claim(monkeypatch):
    cluster = three(monkeypatch, AFTER, target_role="Stopped")
    context, claimed = cluster.context, set()

    def look(limit):
        claimed.add(context.is_claimed and bool(context.effects))
        return cluster.look(limit)

    context.state = look
    code, answer = vmha(cluster, "start b a b")
    assert (code, answer["done"], context.effects) == (0, True, ["cib"])
    assert [own["guest"] for own in answer["guests"] if own["node"]] == ["b", "a"]
    assert (len(context.claims), claimed) == (1, {False})


def test_a_named_dependent_needs_no_force_and_an_unnamed_one_stops_all(monkeypatch):
    cluster = three(monkeypatch, AFTER)
    code, answer = vmha(cluster, "stop --yes c a")
    assert (code, answer["done"], cluster.actions) == (1, False, [])
    assert vmha(cluster, "stop --tag shop --yes")[0] == 0
    assert sorted(cluster.actions) == [("stop", "a"), ("stop", "b")]
    assert cluster.context.operations[0][2]["text"] == "stop:a b"


@pytest.mark.parametrize(
    "line", ["stop", "restart a x", "stop a --tag sho", "stop --class x", "move a b n2"]
)
def test_a_word_that_means_no_guest_changes_nothing(monkeypatch, line):
    cluster = three(monkeypatch)
    assert vmha(cluster, f"{line} --yes")[0] == 2
    assert cluster.context.effects == []


def test_a_class_is_that_of_the_clusters_file(monkeypatch):
    cluster = three(monkeypatch)
    file = document.parse("guests: {a: {class: gold}, b: {}, c: {class: gold}}")[0]
    cluster.context.revisions = SimpleNamespace(get=lambda *_: 0, glance=lambda _: file)
    monkeypatch.setattr(revisions, "named", lambda _: "checksum")
    _, answer = vmha(cluster, "list --class gold")
    assert [row["name"] for row in answer["guests"]] == ["a", "c"]


def test_moves_end_with_the_first_that_is_refused(monkeypatch):
    cluster = three(monkeypatch)
    cluster.ties["b"] = "it has a device of its node"
    code, answer = vmha(cluster, "move --yes a b c --to n2")
    assert (code, answer["done"], answer["skipped"]) == (1, False, ["c"])
    assert cluster.actions == [("migrate", "a")]


def test_with_no_queue_it_is_refused_at_once(monkeypatch):
    cluster = three(monkeypatch, target_role="Stopped")
    cluster.context.rival = "drill"
    assert vmha(cluster, "start a --no-queue")[0] == 2
    assert cluster.context.codes("progress") == []
