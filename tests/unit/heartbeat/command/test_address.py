"""``vmha address`` as a person sees it: what is kept, what goes, and why."""

from __future__ import annotations

import json
from typing import Any

import pytest
from lab.operations.guests import KEPT, NEW, OLD, SEEN, Network

from vmha.agents.protocol.errors import Refused


@pytest.fixture
def world() -> Network:
    return Network()


def exchange(world: Network, *words: str) -> tuple[int, dict[str, Any]]:
    code, out, _ = world.context.vmha("address", "web1", OLD, *words, "--json")
    return code, json.loads(out)


def test_an_address_that_a_node_reaches_is_kept(world: Network) -> None:
    code, answer = exchange(world, NEW, "--yes")
    assert (code, answer["done"], answer["answers"]) == (0, True, ["n2"])
    assert world.ran == ["look", "look", "try", "keep"]


def test_the_answer_has_a_command_that_removes_the_old_address(world: Network) -> None:
    _, out, _ = world.context.vmha("address", "web1", OLD, NEW, "--yes")
    world.seen = KEPT
    assert world.context.vmha(*out.rpartition("vmha ")[2].split(), "--yes")[0] == 0
    assert world.ran[-1] == "drop"


@pytest.mark.parametrize("reached", [[OLD], []])
def test_an_address_that_no_node_reaches_goes_again(
    world: Network, reached: list[str]
) -> None:
    world.reached = reached
    code, answer = exchange(world, NEW, "--yes")
    assert (code, answer["done"]) == (1, False)
    assert world.ran == ["look", "look", "try", "drop"]


def test_an_exchange_that_another_has_made_meanwhile_is_left_alone(
    world: Network,
) -> None:
    world.settle = lambda _: setattr(world, "seen", KEPT) or True
    assert exchange(world, NEW, "--yes")[0] == 1
    assert {*world.ran} == {"look"}


def test_nothing_is_tried_without_consent_or_against_an_obstacle(
    world: Network,
) -> None:
    assert exchange(world, NEW)[0] == 2  # not a terminal
    assert exchange(world, NEW, "--dry-run")[0] == 0
    code, answer = exchange(world, "10.0.1.9", "--yes")
    assert (code, answer["refused"][0]["code"]) == (1, "other-network")
    assert {*world.ran} == {"look"}


@pytest.mark.parametrize(
    ("seen", "refused"),
    [
        (KEPT, []),
        (KEPT + "port 0016\n", ["in-use"]),
        (KEPT + "file /etc/network/interfaces\n", ["not-confirmed"]),
        (KEPT.replace("forever", "90sec"), ["not-confirmed"]),
        (SEEN, ["not-confirmed"]),
        ("", ["no-address"]),
    ],
)
def test_the_old_address_goes_early_only_if_it_is_replaced_and_unused(
    world: Network, seen: str, refused: list[str]
) -> None:
    world.seen = seen
    exchange(world, NEW, "--release", "--dry-run")
    assert world.ran == ["look"]
    _, answer = exchange(world, NEW, "--release", "--yes")
    assert [one["code"] for one in answer["refused"]] == refused
    assert ("drop" in world.ran) == answer["done"] == (not refused)


def test_only_a_kept_address_is_noted_with_those_replaced_before(
    world: Network,
) -> None:
    world.seen += "2: eth0 inet 10.0.0.3/24 scope global deprecated valid_lft 9sec\n"
    world.reached = [OLD]
    exchange(world, NEW, "--yes")
    assert world.notes == []
    world.reached = [OLD, NEW]
    exchange(world, NEW, "--yes")
    assert f">10.0.0.3 {OLD}<" in world.notes[0]


def test_the_address_is_kept_if_libvirt_refuses_the_note(world: Network) -> None:
    def carry_out(node: str, script: str) -> str:
        if " metadata " in script:
            raise Refused("libvirt does not answer")
        return Network.carry_out(world, node, script)

    world.carry_out = carry_out
    code, _, err = world.context.vmha("address", "web1", OLD, NEW, "--yes")
    assert (code, world.ran[-1]) == (0, "keep")
    assert f"may show {OLD}" in err
