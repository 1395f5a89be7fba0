"""Backups, faults and restores in a random order keep the invariants of backups."""

import json

import pytest
from lab.backups.model import Model

EFFECTS, STEPS = 70, 60
QUICK = 3
"""This seed kills restores in the middle of an exchange, which not every one does."""


@pytest.mark.parametrize(
    "number", [0, *(pytest.param(n, marks=pytest.mark.long) for n in range(1, 13))]
)
def test_no_order_of_events_breaks_an_invariant(nodes, device, seed, number):
    nodes.use_device(device)
    Model(nodes, seed + number if number else QUICK, EFFECTS).play(STEPS)


def test_after_damage_to_the_last_checkpoint_the_next_copy_is_a_full_one(nodes):
    checkpoint = nodes.folder / nodes.back_up() / "checkpoint.xml"
    checkpoint.write_bytes(b"\xff" + checkpoint.read_bytes())
    record = nodes.folder / nodes.back_up() / "record.json"
    assert json.loads(record.read_text())["parent"] == ""
