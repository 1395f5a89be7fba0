"""The model of ownership is safe, its rules are needed, and the code follows it."""

import random

import pytest
from lab.ownership import model
from lab.ownership.model import ACTIONS, SITES, Step
from lab.ownership.replay import replay

FORGETTING = ("REPLICATE", "FORGET")
CONFIRMING = ("FAILOVER_CONFIRMED", "RESUME_CONFIRMED", "RESUME_FORGOTTEN")
CONTROLLERS = ("FAILOVER_CONTROLLERS", "RESUME_CONTROLLERS")
ANSWERED = ("FAILOVER", "RESUME", "GIVE_UP", "END_BOOTH")
COUNTING = ("HIGHER_WINS", "RAISE_TWICE")
SHEDDING = ("SHED_ALONE", "TRUST_ALWAYS")
LEASED = "north LEASE_HOME, north TICK, south TICK"


@pytest.mark.parametrize(
    ("leases", "last_epoch", "without"), [(0, 5, ()), (1, 2, ()), (2, 3, FORGETTING)]
)
def test_no_guest_runs_twice_and_older_data_never_win(
    tmp_path, is_long, leases, last_epoch, without
):
    last_epoch += 2 if is_long else 0
    assert model.search(tmp_path, leases, last_epoch, without=without) == ([], "")


@pytest.mark.parametrize(
    ("rules", "leases", "without", "broken"),
    [
        (COUNTING, 0, (*CONTROLLERS, "FAILOVER"), "older_wins"),
        (("HIGHER_WINS",), 0, (), "older_wins"),
        (SHEDDING, 1, (*CONFIRMING, *ANSWERED), "runs_twice"),
        (("SHED_ALONE",), 1, CONFIRMING, "runs_twice"),
        (("TRUST_ALWAYS",), 1, (), "runs_twice"),
    ],
    ids=lambda value: "+".join(value) if isinstance(value, tuple) else None,
)
def test_other_rules_fail_and_the_code_survives_their_counterexample(
    tmp_path, monkeypatch, rules, leases, without, broken
):
    fault = model.search(tmp_path, leases, 3, rules, (*without, *FORGETTING))
    assert fault.broken == broken
    trace = model.follow(tmp_path, leases, [step for step, _ in fault.steps])
    assert trace.steps
    assert not trace.broken
    replay(trace, leases > 0, tmp_path, monkeypatch)


STORIES = {
    "north takes a hand-over back, is lost, and returns after a failover": (
        "north GIVE_UP, south POWER, north FAILOVER_CONFIRMED, north FINISH, "
        "north POWER, south POWER, south FAILOVER_CONFIRMED, south FINISH, "
        "north POWER, north TICK, south TICK, north TICK",
        COUNTING,
        "older_wins",
    ),
    "north resumes by controllers, and south gets its lease": (
        f"{LEASED}, north POWER, south POWER, north POWER, north RESUME_CONTROLLERS, "
        "south POWER, north LEASE_AWAY, south FAILOVER_SILENT, south FINISH",
        SHEDDING,
        "runs_twice",
    ),
    "north's lease goes to south and back while north takes a hand-over back": (
        f"{LEASED}, north GIVE_UP, north FAILOVER, north LEASE_HOME, north LEASE_AWAY, "
        "south FAILOVER_SILENT, south FINISH, north LEASE_AWAY, north LEASE_HOME, "
        "north FINISH",
        ("SHED_ALONE",),
        "runs_twice",
    ),
    "north stops using booth, and the line dies before south knows": (
        f"{LEASED}, north END_BOOTH, north TICK, north LEASE_HOME, north TICK_SILENT, "
        "north LEASE_AWAY, south FAILOVER_SILENT, south FINISH",
        ("SHED_ALONE",),
        "runs_twice",
    ),
}


@pytest.mark.parametrize(("story", "rules", "broken"), STORIES.values(), ids=STORIES)
def test_a_story_that_ends_badly_under_other_rules_ends_well(
    tmp_path, monkeypatch, story, rules, broken
):
    script = model.steps(story)
    assert model.follow(tmp_path, 2, script, rules).broken == broken
    trace = model.follow(tmp_path, 2, script)
    assert not trace.broken
    replay(trace, True, tmp_path, monkeypatch)


def wandering(seed):
    """Return steps with a few favourite actions: an even choice gets nowhere."""
    chance = random.Random(seed)
    weights = {action: chance.choice((0.2, 1, 3)) for action in ACTIONS}
    weights.update(TICK=4, FINISH=6, POWER=1.5, END_BOOTH=0.1)
    actions = chance.choices(list(weights), list(weights.values()), k=150)
    start = f"{LEASED}, south LEASE_HOME" if seed % 3 else "north TICK"
    return [*model.steps(start), *(Step(chance.choice(SITES), a) for a in actions)]


@pytest.mark.parametrize("part", range(4))
def test_the_code_is_in_the_models_state_after_each_step(
    tmp_path, monkeypatch, is_long, part
):
    for seed in range(part, 600 if is_long else 40, 4):
        folder, leases = tmp_path / str(seed), 2 if seed % 3 else 0
        folder.mkdir()
        trace = model.follow(folder, leases, wandering(seed))
        assert len(trace.steps) > 10
        assert not trace.broken
        replay(trace, leases > 0, folder, monkeypatch)
