"""Shutdown, startup and the UPS service against Pacemaker's own scheduler."""

import json
from pathlib import Path

import pytest
from lab.clusters.context import Killed
from lab.clusters.examples import THREE, live, rendered
from lab.operations.shutdown import FENCE, Simulated, guest
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.cluster import shutdown, sleepers
from vmha.heartbeat.cluster.live import ShutDown
from vmha.heartbeat.cluster.shutdown import BATTERY, CHARGING, CRITICAL, MAINS, UNKNOWN
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.doctor import catalogue, examination, overview, problems
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.nodes.maintenance.record import on_standby, with_attribute
from vmha.heartbeat.nodes.shutdown import guests, hosts, nut, order, ups
from vmha.heartbeat.render import rendering

GUESTS = guest("test", priority=1) + guest("web", priority=2) + guest("db", priority=3)
DOWN, UP = ["-test", "-web", "-db"], ["+db", "+web", "+test"]
POLICY = ups.Policy(60, 300, 120)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """No stickiness: Pacemaker would move guests to each node that becomes empty."""
    cib = live(3, FENCE + GUESTS + guest("off", priority=9, target_role="Stopped"))
    return Simulated(tmp_path, monkeypatch, on_standby(cib, "n3", True))


def vmha(cluster, *words, code=0):
    result = cluster.context.vmha(*words, "--yes", "--json")
    assert result[0] == code, result
    return json.loads(result[1])


def refused(cluster, *words):
    return [refusal["code"] for refusal in vmha(cluster, *words, code=1)["refusals"]]


def configuration(cluster):
    return etree.tostring(cluster.cib.find("configuration"), method="c14n")


def option(cluster, name, value):
    options = cluster.cib.find(".//cluster_property_set")
    etree.SubElement(options, "nvpair", id=name, name=name, value=value)
    cluster.react()


def follow(cluster, *readings):
    """Let the services of two nodes see each supply for so many seconds."""
    services = [ups.Service(cluster.context, POLICY) for _ in range(2)]
    for supply, seconds in readings:
        for _ in range(seconds // 10):
            for service in services:
                service.step(supply)
            cluster.context.sleep(10)


def test_guests_stop_in_order_and_everything_returns_as_it_was(cluster):
    before = configuration(cluster), cluster.places
    assert vmha(cluster, "shutdown")["steps"] == [["test"], ["web"], ["db"]]
    assert cluster.context.observed.where("fence")
    assert cluster.context.view().refusals("a drill", True)[0].code == "shut-down"
    vmha(cluster, "startup")
    assert cluster.log == DOWN + UP
    assert (configuration(cluster), cluster.places) == before
    assert not vmha(cluster, "startup")["done"]


def test_a_cluster_file_with_all_rules_returns_and_has_no_false_faults(
    tmp_path, monkeypatch
):
    def faults():
        cib = Cib(cluster.cib)
        report = examination.examine(Evidence(None, cib, True), catalogue.checks())
        status = overview.of(cib, cluster.context.observed, None, {})
        checks = {result.check.id for result in report.results if result.findings}
        return checks, {problem.code for problem in problems.of(status)}

    cib = rendered(THREE)
    cib.replace(cib.find("status"), live(3).find("status"))
    cib.attrib.update({"have-quorum": "1", "dc-uuid": "1"})
    cluster = Simulated(tmp_path, monkeypatch, cib)
    cluster.react("--op-inject", "own_start_0@n3=0")
    before, usual = (configuration(cluster), cluster.places), faults()
    cluster.log.clear()
    vmha(cluster, "shutdown")
    assert cluster.log == ["-own -web3", "-db1", "-app1", "-web2", "-web1"]
    assert [now - old for now, old in zip(faults(), usual)] == [{"shut-down"}] * 2
    applied = target(cluster.cib, rendering.configuration(parse(THREE, "vmha.yaml")))
    assert applied.conflicts == ()
    cluster.amend(lambda _: applied.cib, None)
    assert not cluster.places
    vmha(cluster, "startup")
    assert cluster.log[5:] == ["+web1", "+web2", "+app1", "+db1", "+own +web3"]
    assert (configuration(cluster), cluster.places) == before


@pytest.mark.parametrize(
    "need",
    [
        '<rsc_order id="o" first="test" then="db"/>',
        '<rsc_colocation id="c" rsc="db" with-rsc="test" score="INFINITY"/>',
        '<rsc_order id="o"><resource_set id="s"><resource_ref id="test"/>'
        '<resource_ref id="fence"/><resource_ref id="db"/></resource_set></rsc_order>',
    ],
)
def test_what_an_important_guest_needs_stops_last(need):
    cib, names = Configuration(live(2, FENCE + GUESTS, need)), ["test", "web", "db"]
    assert order.steps(order.ranks(cib, names), names) == [["web"], ["db", "test"]]
    assert order.steps(order.ranks(cib, names[:2]), names[:2]) == [["test"], ["web"]]


def test_guests_that_need_each_other_share_a_step():
    cib = Configuration(
        live(2, guest("a", vmha_after="b") + guest("b", vmha_after="a"))
    )
    assert order.steps(order.ranks(cib, "ab"), "ab") == [["a", "b"]]


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_a_killed_shutdown_is_taken_back(cluster, steps):
    before, cluster.context.dies_after = (configuration(cluster), cluster.places), steps
    with pytest.raises(Killed):
        vmha(cluster, "shutdown")
    cluster.context.dies_after = None
    vmha(cluster, "startup")
    assert (configuration(cluster), cluster.places) == before
    assert "-db" not in cluster.log


def test_the_guests_of_a_dead_node_start_elsewhere_only_with_force(cluster):
    home = cluster.places["web"]
    vmha(cluster, "shutdown")
    cluster.react("--node-fail", home)
    vmha(cluster, "startup", "--wait", "5", code=2)
    assert not cluster.places
    assert vmha(cluster, "startup", "--force")["elsewhere"]["web"] != home


def test_a_guest_that_cannot_start_is_named(cluster):
    vmha(cluster, "shutdown")
    for node in ("n1", "n2"):
        ban = {"id": f"ban-{node}", "rsc": "db", "node": node, "score": "-INFINITY"}
        etree.SubElement(cluster.cib.find(".//constraints"), "rsc_location", ban)
    assert vmha(cluster, "startup", code=1)["down"] == ["db"]
    assert sorted(cluster.places) == ["test", "web"]


def test_a_guest_can_be_stopped_meanwhile_but_not_started(cluster):
    cluster.is_idle = lambda _: True
    vmha(cluster, "shutdown")
    assert refused(cluster, "start", "web") == ["shut-down"]
    vmha(cluster, "stop", "test")
    assert vmha(cluster, "startup")["down"] == []
    assert sorted(cluster.places) == ["db", "web"]


def test_no_node_goes_off_while_a_guest_runs(cluster):
    cluster.is_busy = True
    vmha(cluster, "shutdown", "--power-off", "--wait", "5", code=2)
    assert cluster.record.held == ("off", "test")
    assert {script for _, script in cluster.scripts} == {"true"}


def test_the_power_off_is_continued_after_pacemaker_has_ended_here(cluster):
    def read(_):
        raise ShutDown(Configuration(cluster.cib), cluster.record)

    def switched_off():
        return [node for node, script in cluster.scripts if script == hosts.POWER_OFF]

    cluster.errors = {("n3", hosts.STOP_PACEMAKER): Refused("it hangs")}
    vmha(cluster, "shutdown", "--power-off", code=2)
    assert switched_off() == []
    cluster.errors, cluster.read = {}, read
    vmha(cluster, "shutdown", "--power-off")
    assert switched_off() == ["n2", "n3", "n1"]


def test_a_shutdown_that_cannot_end_well_does_not_begin(cluster):
    vmha(cluster, "shutdown", "web", code=2)
    cluster.errors = {("n2", "true"): Refused("ssh cannot log in")}
    cluster.react("--node-down", "n3")
    assert refused(cluster, "shutdown", "--power-off") == ["not-whole", "unreachable"]
    option(cluster, "maintenance-mode", "true")
    assert refused(cluster, "shutdown") == ["would-not-stop"]
    assert cluster.context.effects == []


@pytest.mark.parametrize("text", ["{", '{"phase":"x"}', '{"format":2,"phase":"down"}'])
def test_only_force_removes_an_unreadable_record(cluster, text):
    option(cluster, shutdown.PROPERTY, text)
    assert refused(cluster, "shutdown") == refused(cluster, "startup") == ["unreadable"]
    vmha(cluster, "startup", "--force")
    assert cluster.record is None


@pytest.mark.parametrize(
    ("readings", "log"),
    [
        ([(BATTERY, 50), (MAINS, 10), (BATTERY, 50)], []),
        ([(UNKNOWN, 400)], []),
        ([(BATTERY, 50), (UNKNOWN, 10), (BATTERY, 20)], DOWN[:2]),
        ([(BATTERY, 290), (MAINS, 200)], DOWN[:2] + UP[1:]),
        ([(BATTERY, 330), (UNKNOWN, 200), (CHARGING, 200), (MAINS, 110)], DOWN),
        ([(CRITICAL, 30), (MAINS, 200)], DOWN + UP),
        ([(CRITICAL, 30), (MAINS, 130), (CRITICAL, 30)], DOWN + UP[:2] + DOWN[1:]),
    ],
)
def test_the_service_follows_the_ups_beside_another_operation(cluster, readings, log):
    cluster.context.rival = "drill"
    follow(cluster, *readings)
    assert cluster.log == log


@pytest.mark.parametrize("battery_s", [0, 100, 400])
def test_the_ups_does_not_end_the_shutdown_of_a_person(cluster, battery_s):
    follow(cluster, (BATTERY, battery_s))
    vmha(cluster, "shutdown")
    follow(cluster, (BATTERY, 100), (CRITICAL, 10), (MAINS, 300))
    assert cluster.log == DOWN


def test_nothing_starts_while_another_node_is_on_battery(cluster):
    cluster.set_attribute(shutdown.SUPPLY, BATTERY, None, "n2")
    follow(cluster, (CRITICAL, 30), (MAINS, 200))
    assert refused(cluster, "startup") == ["on-battery"]
    assert cluster.log == DOWN


@pytest.mark.parametrize("has_quorum", ["1", "0"])
def test_a_low_battery_switches_the_node_off_whatever_hangs(cluster, has_quorum):
    cluster.cib.set("have-quorum", has_quorum)
    cluster.is_busy = True
    cluster.errors = {("n1", hosts.STOP_PACEMAKER): Refused("it hangs")}
    cluster.context.vmha("ups", "--power-off", "--yes")
    assert cluster.scripts[-1] == ("n1", hosts.POWER_OFF)
    assert "db" in cluster.record.held if has_quorum == "1" else not cluster.record


@pytest.mark.parametrize(
    ("phase", "by_ups", "sleeper", "waits_s"),
    [
        (None, False, "", 0),
        (None, False, "n1", sleepers.BOOT_S),
        (shutdown.DOWN, False, "", 100),
        (shutdown.DOWN, False, "n3", 5000),
        (shutdown.DOWN, True, "n3", sleepers.BOOT_S),
    ],
)
def test_pacemaker_waits_at_boot(cluster, monkeypatch, phase, by_ups, sleeper, waits_s):
    record = phase and shutdown.Shutdown(phase, by_ups, nodes=("n1", "n2"))
    cib = with_attribute(cluster.cib, sleeper, "vmha-power", sleepers.ASLEEP)
    Path(shutdown.STORED_CIB).write_bytes(etree.tostring(guests.written(cib, record)))
    context, boots = cluster.context, {"n1": 0, "n2": 100, "n3": 5000}
    context.time_s = 0
    monkeypatch.setattr(
        hosts, "members", lambda _: {n for n in boots if boots[n] <= context.time_s}
    )
    said = context.vmha("node-boot")[2]
    assert context.time_s == waits_s
    assert (hosts.GO_ON in said) == (waits_s > 0 and not record)


@pytest.mark.parametrize(
    ("a", "b", "needed", "supply"),
    [
        ("OL CHRG", "OB LB", 1, MAINS),
        ("OL", "OB DISCHRG", 2, BATTERY),
        ("OL", "OB LB", 2, CRITICAL),
        ("OL", "FSD OL", 2, CRITICAL),
        ("OL", "OB CAL", 2, MAINS),
        ("OL", "OL LB", 2, CHARGING),
        ("OL", "WAIT", 2, UNKNOWN),
        ("", "OB", 1, UNKNOWN),
        ("OL", "OL BYPASS", 2, shutdown.BYPASS),
        ("OL", "OL OFF", 2, shutdown.OFF),
        ("OFF", "OB", 1, BATTERY),
        ("OFF", "OB LB", 1, CRITICAL),
    ],
)
def test_two_devices_count_as_in_upsmon(tmp_path, monkeypatch, a, b, needed, supply):
    conf, flags = tmp_path / "upsmon.conf", {"a@x": a, "b@y": b}
    monkeypatch.setattr(nut, "PATHS", [str(conf)])
    with pytest.raises(Refused):
        nut.monitored()
    conf.write_text(
        'MONITOR a@x 1 u it\'s primary\nMONITOR \\\n"b@y" 1 u "a #b" secondary\n'
        f"MONITOR c 0 u p secondary\n# MONITOR d 1\nMONITOR\nMINSUPPLIES {needed}\n"
    )
    monkeypatch.setattr(process, "run", lambda w, _: process.Result(0, flags[w[1]], ""))
    assert nut.supply(nut.monitored()) == supply


@pytest.mark.parametrize(
    "password", ['exa"mple', '"a\\"b"', "a=b", "a\\#b", '""', "a#b\\", '"a"b', '"a']
)
def test_a_password_hides_no_device(tmp_path, monkeypatch, password):
    conf = tmp_path / "upsmon.conf"
    monkeypatch.setattr(nut, "PATHS", [str(conf)])
    conf.write_text(
        f"MONITOR a@x 1 u {password} primary\r\n# continued \\\n"
        'MONITOR b@x 2 u p primary\nSHUTDOWNCMD "/bin/a \\"b\\""'
    )

    assert nut.monitored() == nut.Monitored({"a@x": 1, "b@x": 2}, 1, '/bin/a "b"')
