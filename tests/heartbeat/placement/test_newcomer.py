"""One guest more, or a restore drill: what a cluster has to spare if a node fails."""

from __future__ import annotations

import copy

import pytest
from lab.clusters.examples import deadline

from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.forecast import changes, newcomer
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.spare import spare_mib
from vmha.heartbeat.forecast.state import of_file
from vmha.heartbeat.render.scores import LEAST_PRIORITY

DEVICE = "[[{{agent: fence_vmha_ipmi, ip: 10.0.9.{}, password_file: /b}}]]"
NODE = "  n{0}: {{capacity: {{cpu: 8, memory_mib: 10000}}, fencing: {1}}}"
GUEST = "  {}: {{cpu: 1, memory_mib: 4000, config: /{}.xml}}"


@pytest.fixture(scope="module")
def now() -> Forecast:
    """Two nodes with 10,000 MiB each, and on each a guest of 4,000."""
    lines = ["cluster: {name: x}", "nodes:"]
    lines += [NODE.format(number, DEVICE.format(number)) for number in (1, 2)]
    lines += ["guests:", *(GUEST.format(name, name) for name in "ab")]
    file = parse("\n".join([*lines, ""]), "vmha.yaml")
    return Forecast(of_file(file), Quorum(two_node=True), deadline()).settled()


@pytest.mark.parametrize(
    ("memory_mib", "expected"),
    [(1000, ""), (3000, "failed"), (7000, "could not start new")],
)
def test_a_new_guest_may_not_take_what_a_failure_needs(
    now: Forecast, memory_mib: int, expected: str
) -> None:
    then = now.of(
        changes.with_guests(now.document, ["new"], 1, memory_mib, LEAST_PRIORITY)
    )
    found = list(newcomer.objections(now, then, "new"))
    assert len(found) == bool(expected)
    assert expected in "".join(found)
    if expected == "failed":
        assert list(newcomer.objections(now, then, "new", tolerate=0)) == []


def test_where_sizes_do_not_count_nobody_knows_whether_it_fits(now: Forecast) -> None:
    document = copy.deepcopy(now.document)
    for option in document.iterfind(".//nvpair[@name='placement-strategy']"):
        option.set("value", "default")
    then = now.of(changes.with_guests(document, ["new"], 1, 900000, 10))
    (only,) = newcomer.objections(now.of(document), then, "new")
    assert "does not count" in only


def test_a_drill_gets_no_memory_that_a_failure_needs(now: Forecast) -> None:
    assert spare_mib(now, "n1", 64000) == 2000
    assert spare_mib(now, "n1", 5000) == 1000
    assert spare_mib(now, "n1", 3000) == 0
    assert spare_mib(now, "n1", 64000, tolerate=0) == 6000
