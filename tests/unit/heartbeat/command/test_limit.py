"""``vmha limit``: each guest gets the limits of its class, one after the other."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from lab.operations.resize import FILE, Hosts

Limit = Callable[..., tuple[int, dict[str, Any]]]


@pytest.fixture
def cluster() -> Hosts:
    return Hosts()


@pytest.fixture
def limit(cluster: Hosts, tmp_path: Path) -> Limit:
    file = tmp_path / "vmha.yaml"
    file.write_text(FILE)

    def run(*words: str) -> tuple[int, dict[str, Any]]:
        code, out, _ = cluster.context.vmha(
            "limit", str(file), *words, "--yes", "--json"
        )
        return code, json.loads(out)

    return run


def test_all_guests_of_a_class_with_limits_get_them_once(
    cluster: Hosts, limit: Limit
) -> None:
    assert limit("--dry-run")[0] == 0
    assert cluster.limited() == []
    for _ in range(2):
        code, answer = limit()
        assert (code, answer["done"], answer["failed"]) == (0, True, {})
        assert cluster.limited() == ["a", "b", "d"]


def test_one_guest_that_cannot_be_limited_does_not_stop_the_others(
    cluster: Hosts, limit: Limit
) -> None:
    del cluster.context.observed.resources["a"]
    cluster.replies["b"] = {"refused": "it refuses"}
    code, answer = limit()
    assert (code, answer["done"], {*answer["failed"]}) == (1, False, {"a", "b"})
    assert cluster.limited() == ["d"]


def test_only_guests_that_are_named_are_limited(cluster: Hosts, limit: Limit) -> None:
    assert limit("b")[0] == 0
    assert cluster.limited() == ["b"]
    assert limit("b", "c")[0] == 2


def test_a_change_that_must_still_be_undone_is_not_overwritten_by_the_next(
    cluster: Hosts, limit: Limit
) -> None:
    cluster.replies["b"] = {"silent": "no answer"}
    code, answer = limit()
    assert (code, {*answer["failed"]}, cluster.limited()) == (1, {"b", "d"}, ["a"])
    assert "vmha resize b --undo" in answer["failed"]["d"]
    assert limit()[0] == 2


def test_the_guard_of_each_claim_undoes_the_guest_that_is_changed(cluster, limit):
    limit()
    claims = [(name, terms.ending) for name, terms in cluster.context.claims]
    assert claims == [("resize", f"vmha resize --undo -- {guest}") for guest in "abd"]


class BusyHosts(Hosts):
    """Each change of a node's attribute makes Pacemaker busy, until it is awaited."""

    def __init__(self):
        super().__init__()
        self.waits, self.is_stuck = [], False

    def set_permanent_attribute(self, *arguments):
        super().set_permanent_attribute(*arguments)
        self.is_settled = False

    def settle(self, deadline):
        self.is_settled = self.is_settled or not self.is_stuck
        self.waits.append(self.is_settled)
        return self.is_settled


class TestWhilePacemakerIsBusy:
    @pytest.fixture
    def cluster(self):
        return BusyHosts()

    def test_each_guest_waits_for_the_change_before_it(self, cluster, limit):
        code, answer = limit()
        assert (code, answer["failed"], cluster.limited()) == (0, {}, ["a", "b", "d"])

    def test_the_first_waits_for_an_earlier_command(self, cluster, limit):
        cluster.is_settled = False
        code, answer = limit("a")
        assert (code, answer["failed"], cluster.limited()) == (0, {}, ["a"])

    def test_a_dry_run_does_not_wait(self, cluster, limit):
        cluster.is_settled = False
        code, answer = limit("a", "--dry-run")
        assert (code, {*answer["failed"]}, cluster.waits) == (1, {"a"}, [])

    def test_it_waits_in_vain_only_once(self, cluster, limit):
        cluster.is_stuck = True
        code, answer = limit()
        assert (code, {*answer["failed"]}, cluster.limited()) == (1, {"b", "d"}, ["a"])
        assert cluster.waits.count(False) == 1
