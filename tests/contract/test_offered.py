"""Without a cluster, the executables offer all that the releases did."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from contract.command import Vmha
from contract.test_running_cluster import OTHERS_BAN, Running
from lab.checkout.ocf_root import CHECKOUT
from lab.releases import invocations, live
from lab.releases.recording import DATA, RELEASES, missing, promised


def test_all_that_a_release_offered_is_still_offered(tmp_path: Path) -> None:
    today = invocations.offline(CHECKOUT, tmp_path, "unreleased")
    broken = {name: missing(promised(name, "offline"), today) for name in RELEASES}
    assert broken == {name: {} for name in RELEASES}


def test_the_former_keys_have_true_values(tmp_path: Path) -> None:
    vmha = Vmha.built(tmp_path)
    full, empty = str(DATA / "inputs/full.yaml"), str(DATA / "inputs/cib.xml")
    plan = vmha.answer("plan", full, code=1)
    assert plan["exact"] is False
    assert [failure["could_place"] for failure in plan["failures"]] == [[], [], []]
    diff = json.loads(vmha("diff", full, "--cib", empty, "--json").stdout)
    assert diff["against"] == diff["objections"] != []
    assert "--no-confirm" not in vmha("plan", "--help").stdout


@pytest.mark.parametrize("constraint", ["", OTHERS_BAN.format("n3")])
def test_a_fit_is_not_certain_if_names_may_decide(
    tmp_path: Path, constraint: str
) -> None:
    running = Running(Vmha.built(tmp_path)).constrain(constraint)
    words = ("plan", "--fit", "1,4096", "--tolerate", "0", "--json")
    plan = json.loads(running(*words).stdout)
    assert (plan["fit"], plan["fit_is_certain"]) == (3, not constraint)


@pytest.mark.parametrize(
    ("answer", "is_kept"),
    [
        ('{"done": true, "moves": [{"s": 2, "new": 1}]}', True),
        ('{"done": true, "moves": []}', True),
        ('{"done": true, "moves": [{"s": "2"}]}', False),
        ('{"done": true, "moves": [{"seconds": 2}]}', False),
        ('{"done": true, "moves": {}}', False),
        ('{"done": false, "moves": []}', False),
        ('{"done": true}', False),
        ("no JSON", False),
    ],
)
def test_the_comparison_finds_lost_keys_and_changed_types(
    answer: str, is_kept: bool
) -> None:
    former = {"line": set(invocations.facts_of('{"done": true, "moves": [{"s": 1}]}'))}
    today = {"line": set(invocations.facts_of(answer))}
    assert (not missing(live.comparable(former, today), today)) == is_kept
