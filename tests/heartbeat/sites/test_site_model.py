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


def test_a_site_sheds_its_lease_at_once_if_the_peer_has_never_relied_on_it(
    tmp_path, monkeypatch
):
    story = "north LEASE_HOME, north TICK, north POWER, north POWER, north RESUME"
    trace = model.follow(tmp_path, 1, model.steps(story))
    _, (north, _) = trace.steps[-1]
    assert north.runs
    replay(trace, True, tmp_path, monkeypatch)


EPISODES = (
    "B POWER, A FAILOVER_CONFIRMED, A FINISH, B POWER",
    "B POWER, A FAILOVER_CONTROLLERS, B POWER, B TICK, A FINISH",
    "B POWER, A POWER, A POWER, A RESUME_CONFIRMED, B POWER",
    "B POWER, A POWER, A POWER, A RESUME_CONTROLLERS, B POWER",
    "A GIVE_UP, B FAILOVER, B FINISH",
    "A GIVE_UP, A FAILOVER, A FINISH",
    "A TICK, B TICK",
    "A RESUME, B TICK, A RESUME",
    "A SEND, B SEND",
)
BOOTH_EPISODES = (
    "A LEASE_HOME, A TICK, B TICK",
    "A LEASE_HOME, A TICK_SILENT, A LEASE_AWAY, B FAILOVER_SILENT, B FINISH",
)
ENDINGS = (
    "A REPLICATE, A TICK, B TICK, A TICK, A FORGET, B TICK, A REPLICATE, A TICK",
    "A REPLICATE, A TICK, B TICK, A TICK, A FORGET, B FORGET, A REPLICATE, A SEND",
    "B FORGET, A POWER, A POWER, A TICK, A RESUME_FORGOTTEN",
    "A END_BOOTH, A TICK, B TICK, A TICK",
)


def wandering(seed, has_booth):
    """Return episodes with single steps among them: those alone seldom get far."""
    chance = random.Random(seed)
    script = model.steps(f"{LEASED}, south LEASE_HOME" if has_booth else "north TICK")
    usual = (*EPISODES, *BOOTH_EPISODES) if has_booth else EPISODES
    for count in range(16):
        episode = chance.choice(usual if count < 12 else (*usual, *ENDINGS))
        names = dict(zip("AB", chance.sample(SITES, 2)))
        for site, action in model.steps(episode):
            script.append(Step(names[site], action))
            if chance.random() < 0.15:
                script.append(Step(chance.choice(SITES), chance.choice(ACTIONS)))
    return script


@pytest.mark.parametrize("leases", [0, 2])
def test_the_code_is_in_the_models_state_after_each_step(
    tmp_path, monkeypatch, is_long, leases
):
    for seed in range(300 if is_long else 20):
        folder = tmp_path / str(seed)
        folder.mkdir()
        trace = model.follow(folder, leases, wandering(seed, leases > 0))
        assert len(trace.steps) > 10
        assert not trace.broken
        replay(trace, leases > 0, folder, monkeypatch)
