"""What the first release has applied comes back: it wrote 10 + priority."""

from __future__ import annotations

import pytest
from lab.clusters.handmade import document, guest
from unit.heartbeat.importing.test_import_orders import brought

FIRST, TODAY = "100000", "20000"


def applied(name, priority, stickiness=FIRST, **meta):
    meta |= {"written_by": "vmha", "resource_stickiness": stickiness}
    return guest(name, priority=str(priority), **meta)


@pytest.mark.parametrize(
    ("stickiness", "in_cib", "in_file"),
    [
        (FIRST, [13, 11, 10], [3, 1, 0]),
        (FIRST, [104, 900000], [94, 0]),
        ("5", [104, 11], [94, 1]),  # the stickiness was changed by hand
        ("5", [104, 204], [1, 2]),
        (FIRST, [104, 4], [1, 0]),
        (TODAY, [104], [1]),
        (TODAY, [104, 250], [1, 2]),  # a priority was changed by hand
    ],
)
def test_all_priorities_of_a_cluster_have_one_scale(stickiness, in_cib, in_file):
    guests = [applied(f"g{at}", one, stickiness) for at, one in enumerate(in_cib)]
    _, file = brought(document(*guests))
    assert [one.priority for one in file.guests] == in_file


def test_the_start_order_comes_back_with_its_delay():
    made, file = brought(document(applied("db", 10, vmha_turn="2", vmha_delay="7")))
    assert [(one.start_order, one.start_delay_s) for one in file.guests] == [(2, 7)]
    assert not [line for line in made.left_out if "vmha-turn" in line]
