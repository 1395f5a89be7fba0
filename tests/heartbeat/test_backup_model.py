"""Backups, faults and restores in a random order keep the invariants of backups."""

import json

from lab.backups.model import Model
from lab.backups.site import Site

EFFECTS = 70


def test_no_order_of_events_breaks_an_invariant(tmp_path, seed, is_long):
    for number in range(12 if is_long else 1):
        site = Site(tmp_path / str(number))
        try:
            Model(site, seed + number, EFFECTS).play(100 if is_long else 50)
        finally:
            site.close()


def test_after_damage_to_the_last_checkpoint_the_next_copy_is_a_full_one(nodes):
    checkpoint = nodes.folder / nodes.back_up() / "checkpoint.xml"
    checkpoint.write_bytes(b"\xff" + checkpoint.read_bytes())
    record = nodes.folder / nodes.back_up() / "record.json"
    assert json.loads(record.read_text())["parent"] == ""
