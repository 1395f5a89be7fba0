"""``vmha timing`` from its words to its answer, with a simulated Corosync and ssh."""

from __future__ import annotations

import io
import json
from typing import TYPE_CHECKING

import pytest
from unit.heartbeat.timing.test_advice import node
from unit.heartbeat.timing.test_measurement import PING, SETTINGS, STATISTICS, simulate

from vmha.heartbeat.cluster import remote
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.corosync import running
from vmha.heartbeat.timing import advice, load, measurement

if TYPE_CHECKING:
    from pathlib import Path

QUIET = "\n".join(line for line in STATISTICS.splitlines() if "schedmiss" not in line)


class Cluster:
    """Two nodes: this one, and n2 behind a simulated ssh."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self._folder = folder
        simulate(folder, monkeypatch, SETTINGS, QUIET)
        monkeypatch.setattr(remote, "SSH", str(folder / "ssh"))
        monkeypatch.setattr(running, "has_priority", lambda _: True)
        monkeypatch.setattr(load, "processors", list)
        monkeypatch.setattr(measurement, "waited_ms", lambda _: 0.0)  # it never waits
        (folder / "answers").write_text(PING.replace("300 ms", "0.3 ms"))
        self.answers(json.dumps(measurement.as_json(node("n2", nodes=2))))

    def answers(self, text: str, exit_code: int = 0) -> None:
        """Set what n2 says; traffic to it is swallowed until its time is over."""
        (self._folder / "answer").write_text(text)
        (self._folder / "ssh").write_text(
            '#!/bin/sh\ncase "$*" in *"exec cat"*) exec sleep 60;; esac\n'
            f"cat {self._folder}/answer\nexit {exit_code}\n"
        )
        (self._folder / "ssh").chmod(0o755)

    def timing(self, *words: str) -> tuple[int, str]:
        """Run the command; return its exit code and all that it says."""
        out = io.StringIO()
        words = ("timing", "--seconds", "1", *words)
        return main.run(words, Streams(out, out, {})), out.getvalue()


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    return Cluster(tmp_path, monkeypatch)


def test_a_busy_cluster_without_trouble_may_detect_a_loss_in_a_second(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(advice, "ENOUGH_S", 1.0)
    code, said = cluster.timing("--load", "--json")
    found = json.loads(said)
    assert (code, found["running_is_too_short"]) == (0, False)
    assert (found["detection_ms"], found["limit"]) == (1100, "shortest")
    assert [one["node"] for one in found["nodes"]] == ["n1", "n2"]
    assert "Stop the cluster on all nodes" in cluster.timing("--load")[1]


def test_a_late_answer_that_corosync_does_not_record_makes_the_token_too_short(
    cluster: Cluster, tmp_path: Path
) -> None:
    (tmp_path / "answers").write_text(PING)
    code, said = cluster.timing("--load", "--json")
    found = json.loads(said)
    assert (code, found["limit"], found["limited_by"]) == (1, "network", "n1")
    assert found["token_ms"] >= 1200


def test_a_short_measurement_says_that_it_is_one(cluster: Cluster) -> None:
    code, said = cluster.timing("--load")
    assert code == 0
    assert "detection_ms: 2200" in said
    assert "--seconds 86400" in said


def test_without_load_nothing_short_is_recommended(cluster: Cluster) -> None:
    code, said = cluster.timing()
    assert code == 0
    assert "detection_ms: 2200" in said
    assert "--load" in said


def test_a_token_that_is_too_short_for_a_node_is_told(cluster: Cluster) -> None:
    paused = node("n2", nodes=2, pause_ms=400.0)
    cluster.answers(json.dumps(measurement.as_json(paused)))
    code, said = cluster.timing("--load", "--json")
    found = json.loads(said)
    assert (code, found["running_is_too_short"]) == (1, True)
    assert (found["limit"], found["limited_by"]) == ("pause", "n2")


def test_a_node_that_cannot_be_asked_is_named(cluster: Cluster) -> None:
    cluster.answers("", exit_code=255)
    code, said = cluster.timing("--load")
    assert code == 0
    assert "n2 was not measured: the ssh connection to it was lost" in said
    assert "detection_ms: 2200" in said


@pytest.mark.parametrize("seconds", ["0", "nan", "1e9", "soon"])
def test_a_time_that_is_none_is_refused(cluster: Cluster, seconds: str) -> None:
    assert cluster.timing("--seconds", seconds)[0] == 2
