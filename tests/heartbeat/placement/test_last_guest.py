"""Starts wait in Pacemaker's queue: the plan and the drill say until when."""

from __future__ import annotations

import io
import json

import pytest
from lab.clusters.examples import deadline

from vmha.heartbeat.cluster.observed import Observed, Start
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.drill import prediction
from vmha.heartbeat.drill.fault import CUT
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.state import of_file

DEVICE = "agent: fence_vmha_ipmi, username: vmha, password_file: /etc/vmha/bmc"


def cluster(policy, last=""):
    """Return a file with six guests on n1; n2 and n3 have room for three each."""
    lines = ["cluster: {name: queue}", f"policy: {{{policy}}}", "nodes:"]
    lines += [
        f"  n{n}: {{capacity: {{cpu: {cpu}, memory_mib: {mib}}}, "
        f"fencing: [[{{{DEVICE}, ip: 192.0.2.{n}}}]]}}"
        for n, cpu, mib in ((1, 8, 7000), (2, 1, 3500), (3, 1, 3500))
    ]
    lines += ["classes: {gold: {priority: 3}}", "guests:"]
    lines += [
        f"  g{n}: {{cpu: 0, memory_mib: 1000, runs_on: n1{last if n == 6 else ''}}}"
        for n in range(1, 7)
    ]
    return "\n".join(lines) + "\n"


def planned(tmp_path, text, *words):
    path, out = tmp_path / "vmha.yaml", io.StringIO()
    path.write_text(text)
    assert run(["plan", str(path), *words], Streams(out, out, {})) == 0, out.getvalue()
    return out.getvalue()


@pytest.mark.parametrize(
    ("policy", "last", "last_s"),
    [
        ("", "", 4),  # two at a time on a node with one processor
        ("node_action_limit: 3", "", 2),
        ("node_action_limit: 1", "", 6),
        ("batch_limit: 1", "", 12),
        ("batch_limit: 1", ", start: {delay_s: 5}", 17),
    ],
)
def test_the_limits_decide_when_the_last_guest_runs(tmp_path, policy, last, last_s):
    answer = json.loads(planned(tmp_path, cluster(policy, last), "--json"))
    assert [one["last_guest_s"] for one in answer["failures"]] == [last_s, None, None]


def test_the_text_has_the_time_of_each_failure(tmp_path):
    said = planned(tmp_path, cluster("batch_limit: 1"))
    assert "up to 12 s after the fencing" in said
    rows = [line.split() for line in said.splitlines()]
    assert ["n1", "6", "0", "0", "0", "12", "s"] in rows
    assert ["n2", "0", "0", "0", "0", "-"] in rows


def test_in_a_drill_a_guest_waits_for_the_recorded_start_of_a_more_important_one():
    file = parse(cluster("batch_limit: 1", ", class: gold"), "vmha.yaml")
    forecast = Forecast(of_file(file), Quorum(), deadline())
    seen = Observed("n2", "2.1.5", True, {}, {}, (), ())
    seen = seen._replace(starts=(Start("g6", "n1", "5", 7.0),))
    outage_s = prediction.of(CUT, "n1", "n1", forecast, seen, 3.0).outage_s
    fenced_s = 3.0 + prediction.FENCING_S
    assert outage_s["g6"] == fenced_s + 7
    assert sorted(outage_s.values()) == [fenced_s + s for s in (7, 9, 11, 13, 15, 17)]
