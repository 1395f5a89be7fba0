"""What ``vmha drill`` shows before it asks."""

from __future__ import annotations

from vmha.heartbeat.command.drill import span


def test_the_expected_outages_go_from_the_shortest_to_the_longest() -> None:
    assert span([11.2, 4.8, 9.0]) == "5 s to 11 s"
    assert span([7.1, 6.9]) == "7 s"
