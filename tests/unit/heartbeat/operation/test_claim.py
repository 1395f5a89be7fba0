"""One operation at a time in the whole cluster, whichever it is."""

from __future__ import annotations

import fcntl
from pathlib import Path

import pytest
from unit.agents.world import Clock

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operation.claim import Claim, Claimed, rivals

NOW_S = 1_700_000_000.0


class Attributes:
    """The cluster's attributes; another node may have one as well."""

    def __init__(self, **others: str) -> None:
        self.values = others

    def set_private_attribute(self, name: str, value: str, _: Deadline) -> None:
        assert name == claim.ATTRIBUTE
        self.values["n1"] = value

    def attribute_of_all(self, _name: str, _: Deadline) -> dict[str, str]:
        return dict(self.values)

    def remove_private_attribute(self, _name: str, _: Deadline) -> None:
        self.values.pop("n1", None)


class Delayed(Attributes):
    """Corosync has lost its token: no attribute arrives, not even at its sender."""

    def __init__(self, looks, is_known, **others):
        super().__init__(**others)
        self.looks, self.is_known = looks, is_known

    def attribute_of_all(self, name, deadline):
        self.looks -= 1
        if self.looks < 0:
            return super().attribute_of_all(name, deadline)
        if self.is_known:
            return {}
        raise Refused("attribute does not exist")


def quick() -> Deadline:
    clock = Clock()
    return Deadline(5, clock, clock.sleep)


def taken(cluster: Attributes, path: Path) -> Claim:
    """Take the claim; the guard must run before others see anything."""
    made = Claim(cluster, "n1", "drill", str(path / "lock"))  # type: ignore[arg-type]

    def guard() -> None:
        assert "n1" not in cluster.values

    made.take(60.0, guard, quick())
    return made


def test_a_second_operation_is_refused_until_the_first_has_ended(
    tmp_path: Path,
) -> None:
    cluster = Attributes()
    first = taken(cluster, tmp_path)
    with pytest.raises(Claimed, match="vmha drill runs on n1"):
        taken(cluster, tmp_path)
    assert "n1" in cluster.values, "the first one still has its claim"
    first.release(quick())
    assert cluster.values == {}
    taken(cluster, tmp_path).release(quick())


def test_an_operation_on_another_node_is_seen(tmp_path: Path) -> None:
    with pytest.raises(Claimed, match="vmha maintain runs on n3"):
        taken(Attributes(n3="99999999999:maintain"), tmp_path)


@pytest.mark.parametrize("is_known", [True, False])
def test_a_claim_counts_only_when_it_has_come_back(tmp_path, is_known):
    assert taken(Delayed(3, is_known), tmp_path / "late").is_held
    with pytest.raises(Claimed, match="vmha move runs on n3"):
        taken(Delayed(3, is_known, n3="99999999999:move"), tmp_path / "second")
    with pytest.raises(Refused, match="unknown whether another operation runs"):
        taken(Delayed(99, is_known), tmp_path / "never")


def test_a_claim_that_has_outlived_its_time_counts_no_more() -> None:
    found = {
        "n1": "1:drill",
        "n2": f"{round(NOW_S - claim.CLOCKS_S - 1)}:drill",
        "n3": f"{round(NOW_S - 60)}:maintain",
        "n4": "unreadable",
    }
    assert rivals(found, "n1", NOW_S) == {"n3": "maintain", "n4": ""}


def test_the_guard_of_a_killed_operation_is_waited_for(tmp_path: Path) -> None:
    cluster, lock = Attributes(), tmp_path / "lock"
    made = Claim(cluster, "n1", "maintain", str(lock))  # type: ignore[arg-type]
    with lock.open("w") as guard:
        fcntl.flock(guard, fcntl.LOCK_EX)
        made.take(60.0, lambda: None, Deadline(600, sleep=lambda _: guard.close()))
    assert "n1" in cluster.values
    made.release(quick())


@pytest.mark.parametrize(("other", "goes_on"), [("n2", True), ("n0", False)])
def test_of_two_that_begin_together_the_first_name_waits_for_the_other_to_withdraw(
    tmp_path, other, goes_on
):
    class Withdrawing(Attributes):
        def attribute_of_all(self, name, deadline):
            values = super().attribute_of_all(name, deadline)
            self.values.pop(other, None)
            return values

    cluster = Withdrawing(**{other: "9999999999:start"})
    if goes_on:
        assert taken(cluster, tmp_path).is_held
    else:
        with pytest.raises(Claimed):
            taken(cluster, tmp_path)


@pytest.mark.parametrize(
    ("note", "description"),
    [
        ("9999999999:move:ops:web1 n3", "vmha move web1 n3 on n2 (ops)"),
        ("8888888888:move:ops:web1 n3", "vmha move on n2"),
    ],
)
def test_the_holder_is_described_only_by_its_own_note(tmp_path, note, description):
    values = {claim.ATTRIBUTE: "9999999999:move", claim.NOTE: note}
    cluster = Attributes()
    cluster.attribute_of_all = lambda name, _: {"n2": values[name]}
    holder = claim.holder(cluster, "n1", quick(), str(tmp_path / "lock"))
    assert holder.description == description


def test_nobody_waits_for_a_dead_command_of_this_node(tmp_path):
    cluster, lock = Attributes(n1="9999999999:move"), str(tmp_path / "lock")
    assert claim.holder(cluster, "n1", quick(), lock) is None
    with open(lock, "wb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert claim.holder(cluster, "n1", quick(), lock).operation == "move"
