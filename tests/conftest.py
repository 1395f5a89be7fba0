"""What all tiers share: ``--long`` and ``--seed``, and figures shown at the end.

A tier that runs in several workers (pytest-xdist) has one seed and one list of figures:
the workers are given the seed and hand back what they have measured.
"""

from __future__ import annotations

import gc
import random
import signal
from typing import Any, Protocol

import pytest
from hypothesis import HealthCheck, given, settings, strategies

settings.register_profile(
    "vmha",
    # Where CI is set, Hypothesis starts from another profile, which ignores the seed.
    parent=settings.get_profile("default"),
    # No example has a time limit: a busy machine would break it.
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    print_blob=True,
)
settings.load_profile("vmha")

FIGURES = pytest.StashKey[list[str]]()
BENCH = "bench: it is about speed, and only tests/bench speed runs it"
LONG = "long: it belongs to the full counts, and is left out without --long"


class Worker(Protocol):
    """What pytest-xdist tells of a worker that has ended."""

    config: pytest.Config
    workeroutput: dict[str, Any]


SUITES = ("bookworm", "trixie")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--long", action="store_true", help="run the full counts")
    parser.addoption("--bench", action="store_true", help="run the tests of speed")
    parser.addoption(
        "--suite", choices=SUITES, default=SUITES[0], help="the lab's nodes' Debian"
    )
    parser.addoption("--seed", type=int, help="seed of everything random")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[FIGURES] = []
    config.addinivalue_line("markers", BENCH)
    config.addinivalue_line("markers", LONG)
    if config.getoption("--seed") is None:
        config.option.seed = random.SystemRandom().randrange(1_000_000)
    # Under nohup(1) the programs under test would ignore it too, unlike a user's.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    # The same holds for Ctrl-C in a run that a script has started with "&".
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> None:
    """Leave out what this run does not want; it counts as deselected."""
    left_out = [item for item in items if not _is_wanted(item, config)]
    items[:] = [item for item in items if _is_wanted(item, config)]
    config.hook.pytest_deselected(items=left_out)


def _is_wanted(item: pytest.Item, config: pytest.Config) -> bool:
    if item.get_closest_marker("long") and not config.getoption("--long"):
        return False
    is_only_speed = bool(item.get_closest_marker("bench"))
    if config.getoption("--bench"):
        return is_only_speed or "is_bench" in getattr(item, "fixturenames", ())
    return not is_only_speed


def pytest_collection_finish() -> None:
    """Spare the garbage collector the thousands of tests: they live to the end."""
    # Hypothesis's first run looks for what refers to its generator, and warns if the
    # collector does not see that.
    given(strategies.none())(lambda _: None)()
    gc.freeze()


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Say at once why a test has failed: the end of the run may be far away."""
    if report.failed:
        lines = report.longreprtext.splitlines()
        print("", *(line for line in lines if line.startswith((">", "E "))), sep="\n")


def pytest_sessionfinish(session: pytest.Session) -> None:
    """In a worker: hand the figures over."""
    output = getattr(session.config, "workeroutput", None)
    if output is not None:
        output["figures"] = session.config.stash[FIGURES]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Worker) -> None:
    """Take over what a worker has measured; one that died has none."""
    measured = getattr(node, "workeroutput", {}).get("figures", [])
    node.config.stash[FIGURES].extend(measured)


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    if config.stash[FIGURES]:
        terminalreporter.section("figures")
    for figure in config.stash[FIGURES]:
        terminalreporter.line(figure)


def pytest_report_header(config: pytest.Config) -> str:
    return f"seed: {config.getoption('--seed')} (repeat with --seed)"


@pytest.fixture
def seed(request: pytest.FixtureRequest) -> int:
    """Return the seed of this run."""
    number: int = request.config.getoption("--seed")
    return number


@pytest.fixture
def figures(request: pytest.FixtureRequest) -> list[str]:
    """Return the list of what was measured; it is shown at the end of the run."""
    return request.config.stash[FIGURES]


@pytest.fixture
def is_long(request: pytest.FixtureRequest) -> bool:
    """Tell whether the full counts are wanted."""
    wanted: bool = request.config.getoption("--long")
    return wanted


@pytest.fixture
def is_bench(request: pytest.FixtureRequest) -> bool:
    """Tell whether times may be asserted: tests/bench runs the test, by itself."""
    wanted: bool = request.config.getoption("--bench")
    return wanted


@pytest.fixture(scope="session")
def suite(request: pytest.FixtureRequest) -> str:
    """Return the Debian that the nodes of a lab are to have."""
    name: str = request.config.getoption("--suite")
    return name
