"""``vmha address`` as a person sees it: what is kept, what goes, and why."""

from __future__ import annotations

import contextlib
import io
import json
import os
from typing import Any, Callable

import pytest

from vmha.agents import pacemaker
from vmha.heartbeat.command import address as command
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.guests import address
from vmha.heartbeat.guests import running as reboot
from vmha.heartbeat.guests.guest_agent import Inside
from vmha.heartbeat.operation import claim

OLD, NEW = "10.0.0.5", "10.0.0.9"
SEEN = f"""\
2: eth0    inet {OLD}/24 scope global eth0\\       valid_lft forever
file /etc/network/interfaces
"""
KEPT = f"""\
2: eth0    inet {OLD}/24 scope global eth0\\       valid_lft 3000sec
2: eth0    inet {NEW}/24 scope global eth0\\       valid_lft forever
"""
Exchange = Callable[..., tuple[int, dict[str, Any]]]


class World:
    """A guest, and the addresses that the cluster's nodes reach."""

    def __init__(self) -> None:
        self.reached = [OLD, NEW]
        self.seen = SEEN
        self.ran: list[str] = []

    def run(self, script: str, *_: object) -> str:
        names = {"neighbour": "look", "trap": "keep", "delete": "drop"}
        self.ran.append(next((n for word, n in names.items() if word in script), "try"))
        return self.seen

    def answering(self, one: str, *_: object) -> list[str]:
        return ["n2"] if one in self.reached else []


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    one = World()
    guest = reboot.Guest("web1", "n1", "web1", answers=True)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(pacemaker.Cluster, "node_name", lambda *_: "n1")
    monkeypatch.setattr(reboot, "find", lambda *_: guest)
    monkeypatch.setattr(reboot, "require_unchanged", lambda *_: None)
    monkeypatch.setattr(claim, "held", lambda *_: contextlib.nullcontext())
    monkeypatch.setattr(command, "_members", lambda: ["n1", "n2"])
    monkeypatch.setattr(Inside, "run", lambda _, *words: one.run(*words))
    monkeypatch.setattr(address, "answering", one.answering)
    return one


def exchange(*words: str) -> tuple[int, dict[str, Any]]:
    out = io.StringIO()
    streams = Streams(out, io.StringIO(), {})
    code = main.run(["address", "web1", OLD, *words, "--json"], streams)
    return code, json.loads(out.getvalue())


def test_an_address_that_a_node_reaches_is_kept(world: World) -> None:
    code, answer = exchange(NEW, "--yes")
    assert (code, answer["done"], answer["answers"]) == (0, True, ["n2"])
    assert world.ran == ["look", "look", "try", "keep"]


@pytest.mark.parametrize("reached", [[OLD], []])
def test_an_address_that_no_node_reaches_goes_again(
    world: World, reached: list[str]
) -> None:
    world.reached = reached
    code, answer = exchange(NEW, "--yes")
    assert (code, answer["done"]) == (1, False)
    assert world.ran == ["look", "look", "try", "drop"]


def test_an_exchange_that_another_has_made_meanwhile_is_left_alone(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        reboot, "require_unchanged", lambda *_: setattr(world, "seen", KEPT)
    )
    assert exchange(NEW, "--yes")[0] == 1
    assert {*world.ran} == {"look"}


def test_nothing_is_tried_without_consent_or_against_an_obstacle(world: World) -> None:
    assert exchange(NEW)[0] == 2  # not a terminal
    assert exchange(NEW, "--dry-run")[0] == 0
    code, answer = exchange("10.0.1.9", "--yes")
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
    world: World, seen: str, refused: list[str]
) -> None:
    world.seen = seen
    exchange(NEW, "--release", "--dry-run")
    assert world.ran == ["look"]
    _, answer = exchange(NEW, "--release", "--yes")
    assert [one["code"] for one in answer["refused"]] == refused
    assert ("drop" in world.ran) == answer["done"] == (not refused)
