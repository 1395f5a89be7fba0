"""vmha power-off, and what a command shows while a guest does not shut down."""

import io
import json
import os

import pytest
from lab.operations.lifecycle import Deaf, guest, own_guest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.observed import Failure
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation import events

A, B = own_guest("a"), own_guest("b")
HELD = own_guest("a", vmha_exchange="backup restore a")


def power_off(cluster, *flags):
    code, out, err = cluster.context.vmha("power-off", "a", "--yes", "--json", *flags)
    return code, json.loads(out), err


def texts(cluster, code):
    return [event.text for event in cluster.context.events if event.code == code]


def test_only_the_named_guest_loses_its_power_and_it_stays_stopped(monkeypatch):
    after = '<rsc_order id="o" first="a" then="b"/>'
    cluster = Deaf(monkeypatch, A + B, after, a="n1", b="n2")
    _, answer, _ = power_off(cluster)
    assert [refusal["code"] for refusal in answer["refusals"]] == ["stops-others"]
    assert cluster.powered_off == []

    code, answer, _ = power_off(cluster, "--force")

    assert (code, answer["node"], answer["was_stopping"]) == (0, None, False)
    assert cluster.powered_off == [("n1", "a")]
    assert sorted(cluster.actions) == [("stop", "a"), ("stop", "b")]


@pytest.mark.parametrize("resource", [A, HELD], ids=["restart", "restore"])
def test_a_stop_under_way_is_only_cut_short(monkeypatch, resource):
    cluster = Deaf(monkeypatch, resource, a="n1")
    cluster.begin_stop()
    cluster.context.rival = "restart"

    code, answer, _ = power_off(cluster)

    assert (code, answer["node"], answer["was_stopping"]) == (0, "n1", True)
    assert cluster.context.effects == ["power-off"]
    assert cluster.context.records == [("command", "a", {"text": "power-off"})]


@pytest.mark.parametrize(
    ("banned", "flags", "code"),
    [([], ["--if-stopping"], "not-stopping"), (["n1", "n2"], [], "not-running")],
    ids=["restarted", "held down"],
)
def test_one_that_comes_after_the_stop_changes_nothing(
    monkeypatch, banned, flags, code
):
    ban = '<rsc_location id="ban-{0}" rsc="a" node="{0}" score="-INFINITY"/>'
    cluster = Deaf(monkeypatch, A, "".join(map(ban.format, banned)), a="n1")
    cluster.stops_at_s = 0.0
    _, answer, _ = power_off(cluster, *flags)
    assert [refusal["code"] for refusal in answer["refusals"]] == [code]
    assert cluster.context.effects == []


def test_a_hint_for_a_closed_terminal_does_not_end_the_operation():
    window, terminal = os.openpty()
    os.close(window)
    with io.TextIOWrapper(io.FileIO(terminal, "w"), write_through=True) as closed:
        streams = Streams(closed, closed, {})
        with pytest.raises(OSError, match="Input/output error"):
            streams.say("hint")
        streams.event(events.Event(events.PROGRESS, events.NOTICE, "hint"))


def test_a_stop_that_fails_is_no_success(monkeypatch):
    cluster = Deaf(monkeypatch, A, a="n1")
    cluster.begin_stop()
    cluster.failure = Failure("a", "stop", "n1", "its storage hangs", "")
    code, answer, err = power_off(cluster)
    assert (code, answer["done"]) == (1, False)
    assert "its storage hangs" in err


def test_a_host_that_goes_offline_proves_no_stop(monkeypatch):
    cluster = Deaf(monkeypatch, A, a="n1")
    cluster.begin_stop()

    def look(limit):
        seen = cluster.look(limit)
        seen.nodes["n1"] = seen.nodes["n1"]._replace(is_online=not cluster.powered_off)
        return seen

    cluster.context.state = look
    code, answer, _ = power_off(cluster)
    assert (code, answer["done"], answer["refusals"]) == (1, False, [])


def test_a_node_that_does_not_answer_is_named_once(monkeypatch):
    cluster = Deaf(monkeypatch, A, a="n1")
    cluster.error = Refused("ssh cannot reach it")
    code, _, err = power_off(cluster)
    assert (code, cluster.powered_off) == (0, [])
    assert err.count("ssh cannot reach it") == 1


def test_a_guest_of_another_agent_is_refused_and_gets_no_hint(monkeypatch):
    cluster = Deaf(monkeypatch, guest("a"), a="n1")
    _, answer, _ = power_off(cluster, "--force")
    assert [refusal["code"] for refusal in answer["refusals"]] == ["cannot-power-off"]
    assert cluster.context.effects == []
    assert cluster.context.vmha("stop", "a", "--yes")[0] == 0
    assert texts(cluster, "notice") == []


@pytest.mark.parametrize("verb", ["stop", "restart"])
def test_a_long_shutdown_is_shown_and_never_cut_short_unasked(monkeypatch, verb):
    cluster = Deaf(monkeypatch, A, a="n1")
    assert cluster.context.vmha(verb, "a", "--yes")[0] == 0
    assert cluster.powered_off == []
    waiting = "waiting until a has stopped, at most 2 min (stopping a)"
    assert texts(cluster, "working").count(waiting) == 1
    (hint,) = texts(cluster, "notice")
    assert hint.endswith("vmha power-off a --if-stopping")


def test_a_stopping_guest_is_not_listed_as_moving(monkeypatch):
    cluster = Deaf(monkeypatch, A, a="n1")
    cluster.begin_stop()
    assert cluster.context.vmha("list")[1].splitlines()[2].split()[1] == "stopping"
    (row,) = json.loads(cluster.context.vmha("list", "--json")[1])["guests"]
    assert (row["state"], row["activity"]) == ("moving", "stopping")


@pytest.mark.parametrize(("pending", "code"), [("Starting", 0), ("", 1)])
def test_an_early_shutdown_must_end_in_a_stop(monkeypatch, pending, code):
    cluster = Deaf(monkeypatch, A, a="n1")

    def look(limit):
        seen = cluster.look(limit)
        now = {"pending": pending} if cluster.powered_off else {"shuts_down": True}
        seen.resources["a"] = seen.resources["a"]._replace(**now)
        return seen

    cluster.context.state = look
    assert power_off(cluster)[0] == code
