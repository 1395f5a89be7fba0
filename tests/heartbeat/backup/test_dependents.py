"""A guest is stopped for a restore: what else stops, by Pacemaker's scheduler."""

from __future__ import annotations

import pytest
from lab.clusters.examples import deadline

from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.forecast.dependents import dependents
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.state import of_file

DEVICE = "[[{{agent: fence_vmha_ipmi, ip: 10.0.9.{}, password_file: /b}}]]"
NODE = "  n{0}: {{capacity: {{cpu: 8, memory_mib: 10000}}, fencing: {1}}}"
GUEST = "  {0}: {{cpu: 1, memory_mib: 1000, config: /{0}.xml}}"


@pytest.mark.parametrize(("guest", "expected"), [("db", ["app"]), ("web", [])])
def test_a_colocated_guest_stops_with_its_primary(
    guest: str, expected: list[str]
) -> None:
    lines = ["cluster: {name: x}", "nodes:"]
    lines += [NODE.format(number, DEVICE.format(number)) for number in (1, 2)]
    lines += ["guests:", *map(GUEST.format, ("db", "app", "web"))]
    file = parse("\n".join([*lines, "rules: [{together: [db, app]}]", ""]), "vmha.yaml")
    now = Forecast(of_file(file), Quorum(two_node=True), deadline()).settled()
    assert dependents(now.document, guest, deadline()) == expected
