"""A node whose clock disagrees with another one says so."""

from __future__ import annotations

import time

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import clock
from vmha.heartbeat.cluster.remote import Nodes

NOW = time.time()
YEAR_S = 365 * 86400


@pytest.mark.parametrize(
    ("own_s", "others", "whose"),
    [
        (NOW, {"n2": NOW + 5, "n3": None}, ""),
        (NOW + YEAR_S, {"n2": NOW}, "ahead of that of n2"),
        (NOW, {"n2": NOW, "n3": NOW + YEAR_S}, "behind that of n3"),
        (NOW + YEAR_S, {"n2": None}, "ahead of that of the storage"),
        (NOW + YEAR_S, {"n2": NOW + YEAR_S}, ""),  # only the file server is wrong
    ],
)
def test_the_other_nodes_are_asked_and_else_the_storage(
    own_s, others, whose, tmp_path, monkeypatch
):
    def answer(_, node, *__):
        if others[node] is None:
            raise Refused("ssh cannot reach it")
        return f"{node}\n{others[node]:.0f}\n"

    monkeypatch.setattr(clock, "PARTITION", ("/bin/echo", *others))
    monkeypatch.setattr(Nodes, "run", answer)
    monkeypatch.setattr(time, "time", lambda: own_s)
    said = clock.doubt(str(tmp_path))
    assert whose in said
    assert bool(said) == bool(whose)
    assert not list(tmp_path.iterdir())
