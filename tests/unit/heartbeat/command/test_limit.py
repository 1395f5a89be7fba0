"""``vmha limit``: each guest gets the limits of its class, one after the other."""

from __future__ import annotations

import io
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.command import hardware, main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.guests.resize import situation
from vmha.heartbeat.guests.resize.change import Asked
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.journal import Change, Resized
from vmha.heartbeat.guests.resize.situation import Known
from vmha.heartbeat.operation.errors import CannotDo

FILE = """\
cluster: {name: demo}
nodes:
  n1: {capacity: {cpu: 8, memory_mib: 8192}}
classes:
  bronze: {priority: 1, limits: {disk_iops: 100}}
  gold: {priority: 3}
guests:
  a: {cpu: 1, memory_mib: 512, class: bronze}
  b: {cpu: 1, memory_mib: 512, class: bronze}
  c: {cpu: 1, memory_mib: 512, class: gold}
  d: {cpu: 1, memory_mib: 512, class: bronze}
"""
NOW = Hardware(1, 1, 512, 512, limits={"disk vda": {}})
SEEN = Observed("n1", "", True, {}, {}, (), ())
Limit = Callable[..., tuple[int, dict[str, Any]]]


class Cluster:
    """Guests whose disks can be limited; ``stopped`` does not run."""

    def __init__(self) -> None:
        self.guests = dict.fromkeys("abcd", NOW)
        self.stopped = ""
        self.refuses = ""

    def look(self, guest: str, asked: Asked, *_: object) -> Known:
        if guest == self.stopped:
            raise Refused("it does not run")
        has = self.guests[guest]
        running = Resized.of(has, asked.others(has))
        place = ("1-1", 1.0, "/a.xml", "qemu:///system", "n1")
        change = Change(guest, *place, running, {}, {}, {})
        return Known(change, (), etree.Element("cib"), SEEN)

    def conduct(
        self, known: Known, nodes: object, streams: object, failed: Any, command: str
    ) -> bool:
        guest = known.change.guest
        if guest == self.refuses:
            failed("it refuses", [])
            return False
        self.guests[guest] = NOW._replace(limits=known.change.running.after.limits)
        return True


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    one = Cluster()
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(situation, "look", one.look)
    monkeypatch.setattr(hardware, "conduct", one.conduct)
    monkeypatch.setattr(hardware, "nodes_of", lambda _: None)
    monkeypatch.setattr(hardware, "refuse_unfinished", lambda: None)
    return one


@pytest.fixture
def limit(cluster: Cluster, tmp_path: Path) -> Limit:
    file = tmp_path / "vmha.yaml"
    file.write_text(FILE)

    def run(*words: str) -> tuple[int, dict[str, Any]]:
        out = io.StringIO()
        streams = Streams(out, io.StringIO(), {})
        code = main.run(["limit", str(file), *words, "--yes", "--json"], streams)
        return code, json.loads(out.getvalue())

    return run


def limited(cluster: Cluster) -> list[str]:
    return [name for name, has in cluster.guests.items() if has.limits["disk vda"]]


def test_all_guests_of_a_class_with_limits_get_them_once(
    cluster: Cluster, limit: Limit
) -> None:
    assert limit("--dry-run")[0] == 0
    assert limited(cluster) == []
    for _ in range(2):
        code, answer = limit()
        assert (code, answer["done"], answer["failed"]) == (0, True, {})
        assert limited(cluster) == ["a", "b", "d"]


def test_one_guest_that_cannot_be_limited_does_not_stop_the_others(
    cluster: Cluster, limit: Limit
) -> None:
    cluster.stopped, cluster.refuses = "a", "b"
    code, answer = limit()
    assert (code, answer["done"], {*answer["failed"]}) == (1, False, {"a", "b"})
    assert limited(cluster) == ["d"]


def test_only_guests_that_are_named_are_limited(cluster: Cluster, limit: Limit) -> None:
    assert limit("b")[0] == 0
    assert limited(cluster) == ["b"]
    assert limit("b", "c")[0] == 2


def test_a_change_that_must_still_be_undone_is_not_overwritten_by_the_next(
    cluster: Cluster, limit: Limit, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse() -> None:
        if limited(cluster):
            raise CannotDo("a change of a has not ended")

    monkeypatch.setattr(hardware, "refuse_unfinished", refuse)
    code, answer = limit()
    assert (code, {*answer["failed"]}, limited(cluster)) == (1, {"b", "d"}, ["a"])
