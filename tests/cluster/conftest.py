"""One lab for all scenarios; before each, the cluster is whole and its guests tick.

Every scenario is watched from its beginning to its end: whatever it does, no guest may
ever execute twice.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from cluster.order import ByRow, place
from lab import Lab, LabError, Progress
from lab.checkout.builds import built_once
from lab.errors import TimedOut
from lab.images.cache import CACHE, hold
from lab.releases.publishing import Publisher, new_publisher

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from lab.embedded.watch import Watch

ROOT = Path(__file__).resolve().parent.parent.parent
GUESTS = ("web1", "web2")
KEPT = ROOT / "build/tests/logs"
LABS = 9
TOKEN_MS = 1000  # a busy machine may stop a node for more than half a second


def pytest_xdist_make_scheduler(config: pytest.Config) -> ByRow:
    """Give each row of ``order`` to one worker."""
    return ByRow(config)


def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> None:
    """Sort the rows; without workers the order is as typed."""
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: place(item.path.stem))


@pytest.fixture(scope="session")
def debs(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    """Return the suite's packages, built from this tree."""
    return list(built_once(tmp_path_factory.getbasetemp()).values())


@pytest.fixture(scope="session")
def publisher() -> Iterator[Publisher]:
    """Yield the publisher of a whole release of this tree; for long tests."""
    with new_publisher() as new:
        new.build().checked()
        yield new


@pytest.fixture(scope="session")
def whole_lab(debs: list[Path], suite: str) -> Iterator[Lab]:
    """Bring up a lab of this run's own and take it away at the end.

    The first name that no other run holds: a killed run's lab is so cleared by the
    next.
    """
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    for number in range(1, LABS + 1):
        name = f"tests-{number}"
        try:
            with hold(CACHE / f".{name}.lock", 0):
                yield from _up(name, suite, debs)
                return
        except TimedOut:
            continue
    raise LabError(f"{LABS} runs hold a lab each already")


def _up(name: str, suite: str, debs: list[Path]) -> Iterator[Lab]:
    show = Progress(sys.stderr)
    lab = Lab(
        name,
        suite=suite,
        debs=debs,
        token_ms=TOKEN_MS,
        progress=show,
        quick=True,
        cockpit=True,
    )
    lab.down()
    try:
        lab.up()
        lab.configure(GUESTS)
        yield lab
    finally:
        lab.down()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Keep the nodes' logs of a scenario that failed: the lab goes at the end."""
    report = yield
    used = getattr(item, "funcargs", {})
    for lab in used.values():
        if report.failed and isinstance(lab, Lab):
            lab.keep_logs(KEPT / item.name.partition("[")[0])
    return report


@pytest.fixture
def lab(whole_lab: Lab) -> Lab:
    """Give a lab that is whole: all nodes online, every guest runs and ticks."""
    whole_lab.recover()
    status = whole_lab.cluster.status()
    if status.find("./nodes/node[@standby='true']") is not None:
        whole_lab.cluster.pcs("node", "unstandby", "--all")
        whole_lab.wait_idle()
    if status.find("./failures/failure") is not None:
        whole_lab.cluster.pcs("resource", "cleanup")
        whole_lab.wait_idle()
    for guest in GUESTS:
        whole_lab.cluster.wait_running(guest)
    return whole_lab


@pytest.fixture
def watch(lab: Lab) -> Iterator[Watch]:
    """Watch the scenario; at its end, no guest may ever have executed twice."""
    with lab.watch() as witness:
        for guest in GUESTS:
            witness.wait_tick(guest, 0.0, 60.0)
        yield witness
    for guest in witness.guests():
        seen = witness.evidence(guest)
        assert witness.most_copies(guest) == 1, f"{guest} executed twice: {seen}"


@pytest.fixture
def repetitions(is_long: bool) -> int:
    """Return how often a scenario is repeated."""
    return 5 if is_long else 1
