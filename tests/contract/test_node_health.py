"""ocf:vmha:NodeHealth as a process on a host without a cluster."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
from lab.checkout import ocf_root
from lab.waiting import until

RECORDS = Path("/run/vmha/health")
TIMEOUT_S = 8


class Agent:
    """The agent of this checkout."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def __call__(
        self,
        *words: str,
        given: Mapping[str, str] | None = None,
        interval_s: int = 0,
    ) -> subprocess.CompletedProcess[str]:
        environ = {
            "OCF_RESKEY_CRM_meta_on_node": "node1",
            "OCF_RESKEY_CRM_meta_timeout": str(TIMEOUT_S * 1000),
            "OCF_RESKEY_CRM_meta_interval": str(interval_s * 1000),
            "HA_LOGFACILITY": "none",
            **{f"OCF_RESKEY_{name}": text for name, text in (given or {}).items()},
        }
        return subprocess.run(
            [str(self._path), *words],
            env=environ,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )


@pytest.fixture
def agent(tmp_path: Path) -> Iterator[Agent]:
    if os.geteuid() != 0:
        pytest.skip("needs root: the agent's records are in /run")
    if RECORDS.exists():
        pytest.skip("a NodeHealth runs on this machine")
    yield Agent(ocf_root.build(tmp_path) / "resource.d/vmha/NodeHealth")
    subprocess.run(["rm", "-rf", str(RECORDS)], check=True, timeout=30)


def test_where_it_was_not_started_it_does_not_run(agent: Agent) -> None:
    for interval_s in 0, 60:
        assert agent("monitor", interval_s=interval_s).returncode == 7


def test_without_a_cluster_a_start_fails_in_time_and_a_stop_succeeds(
    agent: Agent,
    is_bench: bool,
) -> None:
    done = agent("start")
    assert done.returncode == 1
    if is_bench:
        assert "ended itself" not in done.stderr
    assert agent("stop").returncode == 0
    assert agent("monitor").returncode == 7


def test_a_bad_value_is_refused(agent: Agent) -> None:
    for given in {"memory_errors": "x"}, {"leave_score": "1"}, {"verdict_limits": "x"}:
        assert agent("validate-all", given=given).returncode == 6
    assert agent("validate-all").returncode == 0


def test_a_slow_source_is_asked_by_a_process_that_nobody_waits_for(
    agent: Agent,
) -> None:
    began_s = time.monotonic()
    assert agent("collect", "paths").returncode == 0
    record = RECORDS / "paths.json"
    until(60, record.exists, "the collector has written no report")
    report = json.loads(record.read_text())
    assert report["at_s"] >= began_s
    assert report["findings"] == []


@pytest.mark.parametrize("action", ["promote", "notify", "migrate_to", ""])
def test_an_action_it_does_not_have_is_3(agent: Agent, action: str) -> None:
    assert agent(action).returncode == 3
