"""Maintenance may be killed at any moment, and goes on or is taken back from there."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from lab.clusters.context import Killed
from lab.clusters.town import HOMES, Town

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.nodes import moves, preflight
from vmha.heartbeat.nodes.maintenance import execute, record, work
from vmha.heartbeat.nodes.maintenance.execute import (
    BY_HAND,
    DONE,
    OWN,
    End,
    Maintenance,
)
from vmha.heartbeat.nodes.preflight import Rehearsed

Do = Callable[[Maintenance], End]


@pytest.fixture
def build(monkeypatch: pytest.MonkeyPatch) -> Callable[[], Town]:
    """Return what makes a cluster, and lets everything speak to it."""
    return lambda: Town(monkeypatch)


def maintain(town: Town, do: Do) -> End:
    return do(Maintenance(town.context, 60.0))


def begin(*names: str, command: str = "reboot", returns: bool = True) -> Do:
    planned = record.planned(names, "n3", command, returns, False, False)
    return lambda work: work.begin(planned)


def kill(town: Town, do: Do, after: int) -> None:
    town.context.dies_after = after
    with pytest.raises(Killed):
        maintain(town, do)
    town.context.dies_after = None


def test_each_node_is_worked_on_once_and_gets_its_guests_back(
    build: Callable[[], Town],
) -> None:
    town = build()
    assert maintain(town, begin("n1", "n2")) == End(DONE)
    assert [node for node, _ in town.jobs] == ["n1", "n2"]
    assert town.places == HOMES
    assert town.moved == 10
    assert town.is_clean()


def test_guests_stay_where_they_are_if_they_are_not_to_return(
    build: Callable[[], Town],
) -> None:
    town = build()
    maintain(town, begin("n1", returns=False))
    assert (town.places["a"], town.places["b"], town.moved) == ("n3", "n3", 2)
    assert town.is_clean()


def test_killed_before_any_effect_it_is_continued_to_the_same_end(
    build: Callable[[], Town],
) -> None:
    whole = build()
    maintain(whole, begin("n1", "n2"))
    assert len(whole.context.effects) > 15
    for at in range(1, len(whole.context.effects)):
        town = build()
        kill(town, begin("n1", "n2"), at)
        assert maintain(town, lambda work: work.resume()) == End(DONE), at
        assert [node for node, _ in town.jobs] == ["n1", "n2"], at
        assert town.places == HOMES, at
        assert town.is_clean(), at


def test_killed_before_any_effect_it_can_be_taken_back(
    build: Callable[[], Town],
) -> None:
    whole = build()
    maintain(whole, begin("n1", "n2"))
    for at in range(1, len(whole.context.effects)):
        town = build()
        kill(town, begin("n1", "n2"), at)
        jobs = list(town.jobs)
        assert maintain(town, lambda work: work.undo()) == End(DONE), at
        assert town.jobs == jobs, at
        assert town.places == HOMES, at
        assert town.is_clean(), at


def test_without_a_command_the_node_waits_for_its_administrator(
    build: Callable[[], Town],
) -> None:
    town = build()
    assert maintain(town, begin("n1", "n2", command="")) == End(BY_HAND, "n1")
    assert "n1" not in town.places.values()
    assert maintain(town, lambda work: work.resume()) == End(BY_HAND, "n2")
    assert town.places["a"] == "n1"
    assert maintain(town, lambda work: work.resume()) == End(DONE)
    assert town.is_clean()


def test_the_node_of_the_command_is_left_for_another_one(
    build: Callable[[], Town],
) -> None:
    town = build()
    assert maintain(town, begin("n3", "n1")) == End(OWN, "n3")
    assert [node for node, _ in town.jobs] == ["n1"]
    town.own = "n1"
    assert maintain(town, lambda work: work.resume()) == End(DONE)
    assert town.places == HOMES


def test_a_failed_command_leaves_the_other_nodes_alone(
    build: Callable[[], Town],
) -> None:
    town = build()
    town.code = 100
    with pytest.raises(work.Failed, match="n1"):
        maintain(town, begin("n1", "n2"))
    assert record.is_on_standby(town.cib, "n1")
    assert [node for node, _ in town.jobs] == ["n1"]
    town.code = 0
    assert maintain(town, lambda work: work.resume()) == End(DONE)
    assert [node for node, _ in town.jobs] == ["n1", "n1", "n2"], "it is run again"


def test_a_node_that_does_not_come_back_ends_everything(
    build: Callable[[], Town],
) -> None:
    town = build()
    town.dies = True
    with pytest.raises(moves.Halted, match="offline"):
        begin("n1", "n2")(Maintenance(town.context, 10.0))
    assert [node for node, _ in town.jobs] == ["n1"]
    assert "n1" not in town.places.values()
    assert maintain(town, lambda work: work.undo()) == End(DONE, "n1")
    assert record.is_on_standby(town.cib, "n1"), "it takes no guests when it is back"
    assert not record.records(town.cib)
    assert not moves.kept(town.cib)


def test_guests_that_somebody_else_has_moved_stay_there(
    build: Callable[[], Town],
) -> None:
    town = build()
    begin("n1", command="")(Maintenance(town.context, 60.0))
    town.places["a"] = town.by_hand["a"] = "n2"
    Maintenance(town.context, 60.0).resume()
    assert (town.places["a"], town.places["b"]) == ("n2", "n1")
    assert "a stays on n2" in town.context.events[-1].text


def test_a_standby_that_somebody_has_ended_is_noticed(
    build: Callable[[], Town], monkeypatch: pytest.MonkeyPatch
) -> None:
    town = build()

    def ended(*_: object) -> None:
        town.cib = record.on_standby(town.cib, "n1", is_on=False)

    monkeypatch.setattr(work.Work, "wait", ended)
    with pytest.raises(moves.Halted, match="somebody"):
        maintain(town, begin("n1", "n2"))
    assert [node for node, _ in town.jobs] == []


def test_nothing_begins_where_nothing_was_interrupted(
    build: Callable[[], Town],
) -> None:
    assert maintain(build(), lambda work: work.resume()) == End(DONE)
    with pytest.raises(Refused):
        maintain(build(), lambda work: work.undo())


@pytest.mark.parametrize("is_lost", [True, False])
def test_the_command_does_not_begin_in_a_cluster_that_has_changed(
    build: Callable[[], Town], is_lost: bool
) -> None:
    """Its reboot would end the quorum, or the guests that have come back."""
    for phase in (record.EMPTY, record.WORKING):
        town = build()
        maintain(town, begin("n1", command=""))
        (one,) = record.records(town.cib)
        killed = one._replace(phase=phase, command="reboot", ident="1-1")
        town.cib = record.kept(town.cib, killed)
        if is_lost:
            town.away.add("n2")
        else:
            town.cib = record.on_standby(town.cib, "n1", is_on=False)
        with pytest.raises(moves.Halted):
            maintain(town, lambda work: work.resume())
        assert town.jobs == [], phase


def test_no_constraint_expires_while_a_large_node_is_emptied(
    build: Callable[[], Town], monkeypatch: pytest.MonkeyPatch
) -> None:
    town = build()
    town.places = dict.fromkeys(HOMES, "n1")
    town.context.now_s = lambda: 1.8e9 + 800 * town.moved
    expired: list[str] = []

    def tell(_: object) -> None:
        expired.extend(moves.expired(town.cib, town.context.now_s()))

    town.context.report = tell
    maintain(town, begin("n1"))
    assert (town.moved, expired) == (12, [])


@pytest.mark.parametrize("returns", [True, False])
def test_a_guest_that_cannot_return_live_is_not_left_to_its_preference(
    build: Callable[[], Town], monkeypatch: pytest.MonkeyPatch, returns: bool
) -> None:
    town = build()
    town.prefers["a"] = "n1"
    with monkeypatch.context() as patched:
        unable = Rehearsed("n1 has no bridge lan1")
        patched.setattr(preflight, "ask", lambda of, *_: dict.fromkeys(of, unable))
        with pytest.raises(moves.Halted, match="lan1"):
            maintain(town, begin("n1", returns=returns))
    assert town.places["a"] != "n1"
    assert maintain(town, lambda work: work.resume()) == End(DONE)
    assert town.places["a"] == "n1"


def test_the_reason_of_a_stop_is_kept_until_maintenance_goes_on(
    build: Callable[[], Town], monkeypatch: pytest.MonkeyPatch
) -> None:
    town = build()

    def silent(*_: object) -> None:
        raise Refused("n3 does not answer")

    with monkeypatch.context() as patched:
        patched.setattr(preflight, "ask", silent)
        with pytest.raises(Refused):
            maintain(town, begin("n1"))
    (one,) = record.records(town.cib)
    assert (one.phase, one.problem) == (record.RETURNING, "n3 does not answer")
    kill(town, Maintenance.resume, len(town.context.effects) + 1)
    assert not record.records(town.cib)[0].problem


def test_nothing_is_taken_back_while_pacemaker_is_still_busy(
    build: Callable[[], Town], monkeypatch: pytest.MonkeyPatch
) -> None:
    town = build()
    maintain(town, begin("n1", command=""))
    effects = len(town.context.effects)
    monkeypatch.setattr(town, "settle", lambda _: False)
    with pytest.raises(moves.Halted):
        maintain(town, lambda work: work.undo())
    assert len(town.context.effects) == effects


def returning(town, monkeypatch, health, taken=()):
    """Let n1 come back with this health, and take these guests over."""
    maintain(town, begin("n1", command=""))

    def look(*_):
        if not record.is_on_standby(town.cib, "n1"):
            town.by_hand.update(dict.fromkeys(taken, "n1"))
            town.places.update(town.by_hand)
        seen = town.look()
        seen.nodes["n1"] = seen.nodes["n1"]._replace(health=health)
        return seen

    monkeypatch.setattr(town.context, "state", look)


@pytest.mark.parametrize("taken", [(), ("c",)])
def test_a_sick_node_goes_on_standby_again_only_without_guests(
    build, monkeypatch, taken
):
    town = build()
    returning(town, monkeypatch, "leave (a DIMM fails)", taken)
    with pytest.raises(moves.Halted, match="is back, but"):
        Maintenance(town.context, 10.0).resume()
    assert record.is_on_standby(town.cib, "n1") == (not taken)
    assert tuple(g for g, node in town.places.items() if node == "n1") == taken
    monkeypatch.setattr(town.context, "state", town.look)
    assert maintain(town, lambda work: work.resume()) == End(DONE)
    assert town.is_clean()


def test_a_node_that_is_back_with_a_lesser_fault_has_it_named(build, monkeypatch):
    town = build()
    returning(town, monkeypatch, "no-new-guests (a fan has stopped)")
    assert Maintenance(town.context, 60.0).resume() == End(DONE)
    (back,) = (e for e in town.context.events if e.facts.get("kind") == execute.BACK)
    assert "a fan has stopped" in back.text
