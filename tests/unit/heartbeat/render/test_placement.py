"""Priorities, locations and colocations that the guests of a cluster get."""

from __future__ import annotations

from vmha.heartbeat.render import scores
from vmha.heartbeat.render.model import (
    NONE,
    Avoid,
    ClusterFile,
    GuestEntry,
    Node,
    Pin,
    Policy,
    Rule,
    Spread,
    Together,
)
from vmha.heartbeat.render.placement import Placement, placement

NEVER = -scores.INFINITY


def placed(*rules: Rule, **changes: GuestEntry) -> Placement:
    guests = {
        name: GuestEntry(name, 1, 1024, runs_on="n1") for name in ("app", "db", "web")
    }
    guests.update(changes)
    nodes = tuple(Node(name, cpu=8, memory_mib=8192) for name in ("n1", "n2", "n3"))
    ordered = tuple(guests[name] for name in sorted(guests))
    return placement(ClusterFile("", "", nodes, ordered, rules=rules))


def meta(found: Placement, guest: str) -> dict[str, str]:
    return dict(found.meta[guest])


def pairs(found: Placement) -> list[tuple[str, str, int]]:
    return [(c.resource, c.with_resource, c.score) for c in found.colocations]


def test_guests_come_before_all_other_resources_and_by_their_class() -> None:
    found = placed(db=GuestEntry("db", 1, 1024, 3))
    assert meta(found, "app") == {"priority": "4"}
    assert meta(found, "db") == {"priority": "304"}
    guests = (GuestEntry("a", 1, 1, 1), GuestEntry("b", 1, 1, 2))
    policy = Policy(preemption=NONE)
    equal = placement(ClusterFile("", "", (), guests, policy=policy))
    assert meta(equal, "a")["priority"] == meta(equal, "b")["priority"] == "4"


def test_priorities_below_zero_or_beyond_scores_keep_their_order() -> None:
    found = placed(
        app=GuestEntry("app", 1, 1024, -999_999),
        db=GuestEntry("db", 1, 1024, 999_999),
        web=GuestEntry("web", 1, 1024, ha=False),
    )
    given = [int(meta(found, name)["priority"]) for name in ("app", "db", "web")]
    assert 0 < given[0] < given[1] < given[2] < scores.INFINITY


def test_a_guest_with_ha_off_is_not_managed_and_counted_first() -> None:
    found = placed(db=GuestEntry("db", 1, 1024, ha=False))
    assert meta(found, "db")["is-managed"] == "false"
    assert int(meta(found, "db")["priority"]) > 100_000


def test_the_guest_that_is_placed_later_keeps_away_from_the_earlier() -> None:
    found = placed(Spread(("app", "db")), db=GuestEntry("db", 1, 1024, 3))
    assert pairs(found) == [("app", "db", NEVER)]
    by_name = placed(Spread(("db", "app")))
    assert pairs(by_name) == [("db", "app", NEVER)]


def test_a_hard_pin_forbids_the_other_nodes_and_avoid_the_named() -> None:
    found = placed(Pin(("app",), ("n1", "n3")), Avoid(("web",), ("n1",)))
    assert [(one.resource, one.node, one.score) for one in found.locations] == [
        ("app", "n2", NEVER),
        ("web", "n1", NEVER),
    ]


def test_no_score_of_a_guest_that_soft_rules_name_is_ever_negative() -> None:
    many = tuple(f"g{number}" for number in range(30))
    found = placed(
        Spread(("web", *many), hard=False),
        Avoid(("web",), ("n1", "n2"), hard=False),
        **{name: GuestEntry(name, 1, 1) for name in many},
    )
    lowest = min(one.score for one in found.locations if one.resource == "web")
    taken = sum(-score for *ends, score in pairs(found) if "web" in ends)
    assert lowest - taken >= 0
    assert max(one.score for one in found.locations) < scores.STICKINESS


def test_the_leader_needs_what_all_need_that_must_be_with_it() -> None:
    found = placed(
        Together(("web", "app", "db")),
        Avoid(("db",), ("n2",)),
        db=GuestEntry("db", 2, 4096),
    )
    needs = {name: tuple(one.values()) for name, one in found.utilization.items()}
    assert needs == {"app": ("0", "0"), "db": ("0", "0"), "web": ("4", "6144")}
    assert meta(found, "db")["vmha-size"] == "2,4096"
    assert {one.resource for one in found.locations} == {"app", "db", "web"}
    assert [ends for *ends, _ in pairs(found)] == [["app", "web"], ["db", "web"]]


def test_rules_that_share_a_guest_bind_all_of_theirs_to_one_leader() -> None:
    found = placed(Together(("app", "db")), Together(("db", "web")))
    assert [ends for *ends, _ in pairs(found)] == [["db", "app"], ["web", "app"]]


def test_others_follow_a_guest_that_nothing_moves_with_their_own_size() -> None:
    found = placed(Together(("web", "app")), web=GuestEntry("web", 1, 1024, ha=False))
    needs = {name: one["hv_memory"] for name, one in found.utilization.items()}
    assert needs == {"app": "1024", "db": "1024", "web": "1024"}
    assert pairs(found) == [("app", "web", scores.INFINITY)]


def test_what_a_guest_likes_is_not_forbidden_to_those_it_keeps_away_from() -> None:
    plain = placed(Spread(("app", "db")))
    assert "critical" not in meta(plain, "db")
    fond = placed(Spread(("app", "db")), db=GuestEntry("db", 1, 1024, prefer=("n2",)))
    assert meta(fond, "db")["critical"] == "false"


def test_of_a_soft_and_a_hard_rule_on_one_pair_the_hard_one_is_placed() -> None:
    found = placed(Spread(("app", "db"), hard=False), Spread(("app", "db")))
    assert [one.score for one in found.colocations] == [NEVER]


def test_scores_add_up_as_pacemaker_adds_them() -> None:
    always, never = scores.INFINITY, -scores.INFINITY
    assert scores.added(1, 2) == 3
    assert scores.added(always, -5) == always
    assert scores.added(always, never) == never
    assert scores.added(never, 5) == never
    assert scores.added(always - 1, 5) == always


def test_soft_rules_of_a_colocation_group_never_form_a_circle() -> None:
    """Nothing moves db; app and web follow it by themselves, and lie around old."""
    found = placed(
        Together(("web", "db", "app")),
        Spread(("app", "old", "web"), hard=False),
        app=GuestEntry("app", 1, 1024, 9, runs_on="n1"),
        db=GuestEntry("db", 1, 1024, ha=False, runs_on="n1"),
        old=GuestEntry("old", 1, 1024, 5, runs_on="n2"),
        web=GuestEntry("web", 1, 1024, 1, runs_on="n1"),
    )
    ends = {(one, other) for one, other, _ in pairs(found)}
    assert ends == {("app", "web"), ("db", "web"), ("web", "old")}
