"""upsmon calls ``vmha ups --power-off`` with and without a power failure.

The cases are those of ``is_ups_critical`` in NUT 2.8.1's clients/upsmon.c.
"""

import os
from types import SimpleNamespace

import pytest
from lab.operations.shutdown import _pair
from lab.waiting import ENDLESS_S

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api import ups as api
from vmha.heartbeat.cluster import shutdown, transition
from vmha.heartbeat.nodes.shutdown import handover, hosts, nut, ups

SILENT = ""
POLICY = ups.Policy(60, 300, 120)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    pair = _pair(tmp_path, monkeypatch)
    (tmp_path / "upsmon.conf").write_text("MONITOR ups@n2 1 vmha secret secondary\n")
    monkeypatch.setattr(nut, "PATHS", [str(tmp_path / "upsmon.conf")])
    monkeypatch.setattr(nut, "LAST", str(tmp_path / "run/answers"))
    monkeypatch.setattr(nut, "_flags", lambda _: pair.status.split())
    monkeypatch.setattr(nut, "FALSE_FSD_S", ENDLESS_S)
    monkeypatch.setattr(nut, "FRESH_S", ENDLESS_S)
    pair.commands = []
    fake = SimpleNamespace(run=lambda words, _: pair.commands.append(words))
    monkeypatch.setattr(nut, "process", fake)
    return pair


def poll(cluster, *readings):
    for reading in readings:
        cluster.status = reading
        supply = nut.follow(nut.monitored())
    return supply


def stops(cluster):
    """Let upsmon call; return whether guests and node stop. Otherwise nothing may."""
    assert cluster.context.vmha("ups", "--power-off", "--yes")[0] == 0
    if cluster.scripts[-1] == ("n1", hosts.POWER_OFF):
        assert cluster.places == {}
        return True
    assert (cluster.scripts, cluster.log) == ([("n1", ups.WATCH_AGAIN)], [])
    return False


@pytest.mark.parametrize("last", ["OL BYPASS", "OL CAL", "OB CAL", "OFF", "ALARM OL"])
def test_a_ups_that_falls_silent_on_mains_power_stops_nothing(cluster, last):
    poll(cluster, "OL", last, SILENT, SILENT)
    assert not stops(cluster)


def test_a_upsd_that_is_back_with_mains_power_stops_nothing(cluster):
    cluster.status = "OL BYPASS"
    assert not stops(cluster)


@pytest.mark.parametrize(
    "readings",
    [
        ("OL BYPASS", "OB LB"),
        ("FSD OL BYPASS",),
        ("OL BYPASS", "OB", SILENT, SILENT),
        ("OB ALARM", SILENT),
        ("OL BYPASS", "OL", SILENT),
        (SILENT,),
    ],
    ids=["low", "forced", "link dies", "alarm", "only upsmon saw OB", "never read"],
)
def test_a_power_failure_stops_the_cluster(cluster, readings):
    poll(cluster, *readings)
    assert stops(cluster)


@pytest.mark.parametrize("back", ["FSD OL BYPASS", "FSD OL"])
def test_the_fsd_of_a_primary_with_a_false_alarm_stops_nothing(cluster, back):
    supply = poll(cluster, "OL BYPASS", SILENT, back, back)
    assert POLICY.phase(supply, 0) == ""
    assert not stops(cluster)


@pytest.mark.parametrize(
    ("last", "back"), [("OL BYPASS", "FSD OB"), ("OL", "FSD OL")], ids=["OB", "plain"]
)
def test_another_fsd_after_a_silence_stops_the_cluster(cluster, last, back):
    assert poll(cluster, last, SILENT, back) == shutdown.CRITICAL
    assert stops(cluster)


def test_an_fsd_that_nobody_takes_back_is_obeyed_even_if_upsd_restarts():
    forced = {"ups": ["FSD", "OL", "BYPASS"]}
    memory = nut.Memory({"ups": ["OL", "BYPASS"]}, {}).updated({"ups": []}, 0)
    memory = memory.updated(forced, 1).updated({"ups": []}, 2)
    assert memory.believed(forced, nut.FALSE_FSD_S - 1) != forced
    assert memory.believed(forced, nut.FALSE_FSD_S) == forced


@pytest.mark.parametrize(
    ("readings", "restarts"),
    [
        (("OL", "OL CAL", "OB CAL", "OL", "OL"), 1),
        (("OL CAL", SILENT, "OL"), 1),
        (("OL CAL", SILENT), 0),
        (("OB CAL", "FSD OB LB"), 0),
    ],
)
def test_upsmon_is_made_to_forget_a_calibration_that_has_ended(
    cluster, readings, restarts
):
    poll(cluster, *readings)
    assert cluster.commands == [nut.FORGET_CALIBRATION] * restarts


def test_the_reading_of_a_service_that_has_ended_excuses_nothing(cluster):
    poll(cluster, "OL BYPASS", SILENT)
    os.utime(nut.LAST, (0, 0))
    assert stops(cluster)


def test_a_power_failure_that_only_another_node_has_seen_stops_the_cluster(cluster):
    poll(cluster, "OL BYPASS", SILENT)
    cluster.set_attribute(shutdown.SUPPLY, shutdown.BATTERY, None, "n2")
    assert stops(cluster)


def test_bypass_is_a_problem_but_lets_the_guests_start_again(cluster):
    poll(cluster, "OL BYPASS")
    assert "The UPS is in bypass" in cluster.context.vmha("ups")[1]
    assert POLICY.phase(shutdown.BYPASS, POLICY.start_s) == shutdown.STARTING


@pytest.mark.parametrize(
    ("supply", "is_urgent"), [(shutdown.CRITICAL, True), (shutdown.BYPASS, False)]
)
def test_only_a_power_failure_changes_the_cib_during_a_migration(
    cluster, monkeypatch, supply, is_urgent
):
    moving = [transition.Migration("web", "n1", "n2")]
    monkeypatch.setattr(transition, "under_way", lambda _: moving)
    cluster.is_idle, amend = lambda _: False, cluster.amend

    def without_waiting(make, limit):
        assert transition.in_the_way(None, lambda: False) == []
        return amend(make, limit)

    cluster.amend = without_waiting
    ups.Service(cluster.context, POLICY).step(supply)
    is_published = cluster.cib.find(f".//nvpair[@name='{shutdown.SUPPLY}']") is not None
    assert (is_published, bool(cluster.log)) == (is_urgent, is_urgent)


@pytest.fixture
def upsmon(cluster, tmp_path, monkeypatch):
    """Return the context of a SHUTDOWNCMD under SELinux: it reaches nothing."""
    (tmp_path / "label").write_text("system_u:system_r:nut_upsmon_t:s0\0")
    monkeypatch.setattr(handover, "OWN_LABEL", tmp_path / "label")
    monkeypatch.setattr(handover, "REQUEST", tmp_path / "request")
    return type(cluster.context)()


def serve_once(cluster, monkeypatch):
    readings = iter([nut.follow(nut.monitored())])
    with monkeypatch.context() as patch:
        patch.setattr(nut, "follow", lambda _: next(readings))
        with pytest.raises(StopIteration):
            api.serve(cluster.context, POLICY)


@pytest.mark.parametrize(
    ("status", "last"), [("OB LB", hosts.POWER_OFF), ("OL BYPASS", ups.WATCH_AGAIN)]
)
def test_under_selinux_the_service_does_the_work_of_upsmons_command(
    cluster, upsmon, monkeypatch, status, last
):
    cluster.status = status
    serve_once(cluster, monkeypatch)
    assert cluster.scripts == []  # only upsmon decides that a node goes off
    upsmon.sleep = lambda _: serve_once(cluster, monkeypatch)
    assert upsmon.vmha("ups", "--power-off", "--yes")[0] == 0
    assert cluster.scripts[-1] == ("n1", last)
    assert bool(cluster.places) == (last == ups.WATCH_AGAIN)


@pytest.mark.parametrize("has_accepted", [False, True])
def test_under_selinux_the_node_goes_off_although_the_service_is_dead(
    cluster, upsmon, has_accepted
):
    if has_accepted:
        handover.REQUEST.mkdir()
        (handover.REQUEST / handover.ACCEPTED).touch()
    poll(cluster, "OB LB")
    assert stops(cluster)
    assert not handover.REQUEST.exists()


def test_a_upsmon_that_would_be_gone_after_a_boot_is_a_problem(cluster):
    def run(node, script, deadline):
        if script == "systemctl is-enabled nut.target":
            raise Refused("exit code 1")

    poll(cluster, "OL")
    assert "nut.target" not in cluster.context.vmha("ups")[1]
    cluster.run = run
    assert "systemctl enable nut.target" in cluster.context.vmha("ups")[1]
