"""What a node measures, on a simulated Corosync and a true kernel."""

from __future__ import annotations

import json
import os
import subprocess
import time
from typing import TYPE_CHECKING

import pytest
from lab.waiting import ENDLESS_S, until
from unit.agents.world import Clock

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.corosync import running
from vmha.heartbeat.timing import load, measurement, probes
from vmha.heartbeat.timing.load import Load
from vmha.heartbeat.timing.measurement import Measured, Measurements
from vmha.heartbeat.timing.probes import Link

if TYPE_CHECKING:
    from pathlib import Path

SETTINGS = """\
nodelist.node.0.name (str) = n1
nodelist.node.0.nodeid (u32) = 1
nodelist.node.0.ring0_addr (str) = 10.0.0.1
nodelist.node.1.name (str) = n2
nodelist.node.1.nodeid (u32) = 2
nodelist.node.1.ring0_addr (str) = 10.0.0.2
runtime.config.totem.consensus (u32) = 1200
runtime.config.totem.interface.0.knet_ping_interval (u32) = 250
runtime.config.totem.interface.0.knet_ping_timeout (u32) = 500
runtime.config.totem.token (u32) = 1000
runtime.votequorum.this_node_id (u32) = 1
"""
STATISTICS = """\
stats.knet.node2.link0.down_count (u32) = 3
stats.knet.node2.link0.enabled (u8) = 1
stats.knet.node2.link0.latency_ave (u32) = 300
stats.knet.node2.link0.latency_max (u32) = 3800
stats.knet.node2.link0.latency_samples (u32) = 115
stats.schedmiss.0.delay (flt) = 812.500000
stats.schedmiss.0.timestamp (u64) = 1700000000000
stats.schedmiss.1.delay (flt) = 901.250000
stats.srp.time_since_token_last_received (u64) = 30
"""
PING = """\
[1700000000.000000] 64 bytes from 10.0.0.2: icmp_seq=1 ttl=64 time=0.2 ms
[1700000000.320000] 64 bytes from 10.0.0.2: icmp_seq=2 ttl=64 time=300 ms
[1700000000.320100] 64 bytes from 10.0.0.2: icmp_seq=3 ttl=64 time=0.1 ms
3 packets transmitted, 3 received, 0% packet loss, time 320ms
"""


def simulate(
    folder: Path, monkeypatch: pytest.MonkeyPatch, settings: str, statistics: str
) -> None:
    """Put a Corosync in place that answers from two files, and is this process."""
    (folder / "settings").write_text(settings)
    (folder / "statistics").write_text(statistics)
    tool = folder / "cmapctl"
    tool.write_text(
        f"#!/bin/sh\n[ $# = 0 ] && exec cat {folder}/settings\n"
        f"exec cat {folder}/statistics\n"
    )
    tool.chmod(0o755)
    (folder / "pid").write_text(f"{os.getpid()}\n")
    (folder / "answers").write_text(PING)
    (folder / "ping").write_text(f"#!/bin/sh\nexec cat {folder}/answers\n")
    (folder / "ping").chmod(0o755)
    monkeypatch.setattr(probes, "PING", str(folder / "ping"))
    monkeypatch.setattr(running, "CMAPCTL", str(tool))
    monkeypatch.setattr(running, "PID_FILE", str(folder / "pid"))


@pytest.fixture
def corosync(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    simulate(tmp_path, monkeypatch, SETTINGS, STATISTICS)
    return tmp_path


def test_a_node_tells_its_links_and_the_pauses_that_corosync_noticed(
    corosync: Path,
) -> None:
    """Corosync has averaged the round trip of 300 ms down to 3.8."""
    found = measurement.of_this_node(0.2, False, (), {})
    assert (found.node, found.nodes, found.token_ms) == ("n1", 2, 1000)
    assert found.link_silence_ms == 100
    ((node, number, _, worst_ms, downs, _),) = found.links
    assert (node, number, worst_ms, downs) == ("n2", 0, 300.0, 0)
    assert found.pause_ms == 901.25
    told = json.dumps(measurement.as_json(found))
    assert measurement.read(told) == found


def test_a_link_that_goes_down_meanwhile_is_counted(corosync: Path) -> None:
    """Corosync is simulated to count one more after each question."""
    file = corosync / "statistics"
    (corosync / "cmapctl").write_text(
        f"#!/bin/sh\n[ $# = 0 ] && exec cat {corosync}/settings\ncat {file}\n"
        f"sed -i 's/down_count (u32) = 3/down_count (u32) = 5/' {file}\n"
    )
    found = measurement.of_this_node(0.2, False, (), {})
    assert [link.downs for link in found.links] == [2]


def test_a_long_measurement_keeps_the_worst_of_each_portion() -> None:
    first = measured(0.5, Link("n2", 0, 0.2, 300.0), was_busy=True)
    later = measured(90.0, Link("n2", 0, 0.3, 2.0, 1), Link("n2", 1, 0.1, None))
    whole = measurement.merged(
        Measurements((first,), {}), Measurements((later,), {"n3": "ssh cannot log in"})
    )
    (found,) = whole.measured
    assert (found.pause_ms, found.was_busy) == (90.0, True)
    assert found.links == (Link("n2", 0, 0.3, 300.0, 1), Link("n2", 1, 0.1, None))
    assert whole.unasked == {"n3": "ssh cannot log in"}
    unknown = first._replace(pause_ms=None, has_priority=None)
    again = measurement.merged(whole, Measurements((unknown,), {})).measured[0]
    assert (again.pause_ms, again.has_priority) == (None, None)


def test_a_long_measurement_goes_on_without_load(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    portions, clock = [], Clock()

    def portion(seconds: float, is_busy: bool, _: object) -> Measurements:
        portions.append(is_busy)
        clock.sleep(seconds)
        return Measurements((measured(len(portions)),), {})

    monkeypatch.setattr(measurement, "Deadline", lambda s: Deadline(s, clock))
    monkeypatch.setattr(measurement, "_portion", portion)
    found = measurement.of_all_nodes(4 * measurement.PORTION_S, True, {})
    assert len(portions) == 4
    assert portions == [True, *[False] * (len(portions) - 1)]
    assert found.measured[0].pause_ms == len(portions)


def measured(pause_ms: float, *links: Link, was_busy: bool = False) -> Measured:
    """Return what a node of three has measured."""
    return Measured("n1", 3, 1000, 1200, 450, links, pause_ms, True, was_busy)


def test_a_corosync_without_priority_gets_no_load(
    corosync: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This test runs as an ordinary program, as such a Corosync would."""
    program = ["touch", str(corosync / "started")]
    monkeypatch.setattr(load, "processors", lambda: [program])
    found = measurement.of_this_node(0.1, True, (), {})
    assert (found.has_priority, found.was_busy) == (False, False)
    assert not (corosync / "started").exists()
    assert "priority" in found.note


def test_load_ends_early_where_the_token_is_late(
    corosync: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    late = STATISTICS.replace("received (u64) = 30", "received (u64) = 700")
    (corosync / "statistics").write_text(late)
    monkeypatch.setattr(running, "has_priority", lambda _: True)
    monkeypatch.setattr(load, "processors", lambda: [["sleep", "60"]])
    found = measurement.of_this_node(ENDLESS_S, True, (), {})
    assert not found.was_busy
    assert "ended early" in found.note


def test_the_wait_for_a_processor_is_read_from_the_kernel(tmp_path: Path) -> None:
    for thread, waited_ns in (("7", 2_000_000), ("8", 500_000)):
        folder = tmp_path / "7/task" / thread
        folder.mkdir(parents=True)
        (folder / "schedstat").write_text(f"1000 {waited_ns} 12\n")
    ended = tmp_path / "7/task/9"
    ended.mkdir()
    (ended / "schedstat").symlink_to("gone")
    assert measurement.waited_ms(7, str(tmp_path)) == 2.5
    assert measurement.waited_ms(9, str(tmp_path)) is None
    assert measurement.waited_ms(os.getpid()) is not None


def test_an_answer_of_another_version_is_refused() -> None:
    for text in ("", "[]", "{}", '{"form": 1, "links": []}'):
        with pytest.raises(Refused, match=r"newer vmha|same version"):
            measurement.read(text)


def test_load_leaves_no_program_behind() -> None:
    marker = f"61.{os.getpid()}"
    work = Load([["sleep", marker]], {})
    work.start(Deadline(30))
    while not _runs(marker):
        time.sleep(0.05)
    work.stop()
    until(5, lambda: not _runs(marker), "the load goes on")
    assert work.failures == []


def test_load_ends_before_its_portion_does(monkeypatch: pytest.MonkeyPatch) -> None:
    """Corosync may be starving, and its token is shorter than a portion."""
    monkeypatch.setattr("vmha.heartbeat.timing.load.PORTION_S", 60)
    test_load_leaves_no_program_behind()


def test_load_that_cannot_be_made_is_told() -> None:
    work = Load([["sh", "-c", "echo no route >&2; exit 255"]], {})
    work.start(Deadline(30))
    until(30, lambda: work.failures, "nothing has failed")
    work.stop()
    assert work.failures == ["no route"]


def _runs(marker: str) -> bool:
    words = ["pgrep", "-f", f"^sleep {marker}$"]
    return subprocess.run(words, check=False, capture_output=True).returncode == 0
