"""A stage that nobody has seen directly says how far off it may be."""

from __future__ import annotations

import pytest
from unit.heartbeat.history.test_incidents import LOST, event, found


@pytest.mark.parametrize("has_listener", [False, True])
def test_only_guestwatch_knows_when_a_guest_began_to_execute(
    has_listener: bool,
) -> None:
    seen = [event(501.2, "executes", "db1", "node3")] if has_listener else []
    start = event(503.7, "start", "db1", "node3", took_s=3.0)
    stages = found(*LOST, *seen, start)[-1].stages
    (stage,) = (one for one in stages if one.kind == "executes")
    assert abs(stage.at_s - 501.2) <= stage.error_s
    assert (stage.error_s == 0) is has_listener
