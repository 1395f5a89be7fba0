"""Remote hosts, by a CIB and a log from the lab (Pacemaker 2.1.5).

node1 to node3 are members. web1 has migrated from node5 to node4, whose connection is
on node1; web2 runs on node5.
"""

import json
import time
from pathlib import Path

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import connections, migrations
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.nodes.maintenance import prediction
from vmha.heartbeat.records import clocks, lines, pacemaker, remote_hosts
from vmha.heartbeat.records.event import LOG, LOST, Event, merged

DATA = Path(__file__).resolve().parents[2] / "data"
HOSTS = [f"node{number}" for number in range(1, 6)]
HISTORY = "//node_state[@uname='{}']//lrm_resource[@id='{}']"


@pytest.fixture
def cib():
    return etree.parse(str(DATA / "forecast/remote-hosts.xml")).getroot()


def drop(cib, path):
    assert cib.xpath(path)
    for element in cib.xpath(path):
        element.getparent().remove(element)


def forecast(cib):
    return Forecast(cib, Quorum(), deadline())


def saved(cib, folder):
    vmha = Vmha(folder)
    vmha.cib.write_bytes(etree.tostring(cib))
    return vmha


def test_status_shows_remote_hosts_with_their_members(cib, tmp_path):
    vmha = saved(cib, tmp_path)
    assert vmha("status", "--json") == 0, vmha.said
    status = json.loads(vmha.said)
    assert [node["name"] for node in status["nodes"]] == HOSTS
    assert status["remote_hosts"] == {"node4": "node1", "node5": "node2"}
    assert connections.online(Configuration(cib)) == HOSTS


def test_a_remote_node_of_another_purpose_is_no_host(cib):
    ban = {"rsc-pattern": "web", "node": "node5", "score": "-INFINITY"}
    etree.SubElement(cib.find(".//constraints"), "rsc_location", ban, id="ban")
    assert connections.hosts(Configuration(cib)) == HOSTS  # web2 still runs there
    drop(cib, HISTORY.format("node5", "web2"))
    assert connections.hosts(Configuration(cib)) == HOSTS[:4]
    assert list(forecast(cib).now.nodes) == HOSTS[:4]


def test_a_host_stays_one_while_a_shutdown_bans_all_guests(cib):
    ban = {"rsc-pattern": "web", "node": "node5", "score": "-INFINITY"}
    ban["id"] = "shutdown-by-vmha-web"
    etree.SubElement(cib.find(".//constraints"), "rsc_location", ban)
    cib.find("status").clear()  # as in the stored CIB, which a booting node reads
    assert connections.hosts(Configuration(cib)) == HOSTS


@pytest.mark.parametrize(
    ("lost", "restarted", "survives"),
    [
        (("node1",), [], True),
        (("node4",), ["web1"], True),
        (("node1", "node4"), ["web1"], True),
        (("node3", "node4", "node5"), ["web1", "web2"], True),
        (("node1", "node2"), [], False),
    ],
)
def test_hosts_lose_their_guests_and_only_members_vote(cib, lost, restarted, survives):
    cluster = forecast(cib)
    (outcome,) = cluster.outcomes([lost])
    assert (sorted(outcome.placed), cluster.survives(outcome)) == (restarted, survives)
    assert not {*outcome.placed.values()} & {*lost}
    assert cluster.without(lost)[1].placed == outcome.placed  # with all its probes


def test_guests_of_a_remote_host_without_fencing_stay_down(cib):
    drop(cib, "//*[@id='fence-node4']")
    assert [*forecast(cib).outcomes([("node4",)])[0].down()] == ["web1"]


def test_a_host_in_maintenance_is_emptied_live_and_takes_no_guests(cib):
    predicted = prediction.of("node4", forecast(cib))
    assert (predicted.targets, predicted.restarts) == ({"web1": "node5"}, {})
    (outcome,) = prediction.without("node4", forecast(cib)).outcomes([("node5",)])
    assert sorted(outcome.placed) == ["web1", "web2"]
    assert {*outcome.placed.values()} <= {*HOSTS[:3]}


def test_the_plan_of_a_file_examines_its_remote_hosts(tmp_path):
    vmha = Vmha(tmp_path)
    host = "{remote: true, addresses: [10.0.0.4], capacity: {cpu: 8, memory_mib: 9000}}"
    guest = "{domain: far, cpu: 1, memory_mib: 512, runs_on: n4}"
    vmha.edit("\nguests:\n", f"\n  n4: {host}\nguests:\n  far: {guest}\n")
    assert vmha.on_file("plan", "--json") == 1, vmha.said
    plan, _ = json.JSONDecoder().raw_decode(vmha.said[vmha.said.index("{") :])
    down = {
        loss["lost"][0]
        for loss in plan["failures"]
        if any(entry["guest"] == "far" for entry in loss["unplaced"])
    }
    assert down == {"n4"}  # it has no fence device


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_new_connection_restarts_a_migrated_guest_unless_its_record_is_deleted(
    cib, tmp_path, is_deleted
):
    vmha = saved(cib, tmp_path)
    if is_deleted:
        paths = migrations.finished(Configuration(cib))
        Cluster({"CIB_file": str(vmha.cib)}).delete(paths, deadline())
    cib = vmha.configured()
    history = HISTORY.format("node4", "web1")
    drop(cib, f"{history}/*[@id!='web1_last_0']")
    cib.xpath(f"{history}/*")[0].set("rc-code", "0")  # the probe finds it
    actions = scheduler.decide(cib, deadline()).actions
    assert [action.resource for action in actions] == ([] if is_deleted else ["web1"])


@pytest.mark.parametrize("half", [("node4", "migrate_from"), ("node5", "stop")])
def test_the_record_of_an_unfinished_migration_stays(cib, half):
    drop(cib, f"{HISTORY.format(half[0], 'web1')}/*[@operation='{half[1]}']")
    assert not [p for p in migrations.finished(Configuration(cib)) if "web1" in p]


def test_an_outage_begins_before_the_monitor_that_timed_out(cib):
    log = (DATA / "remote-host-dies.txt").read_bytes().splitlines()
    events, now_s = [], time.time()
    for host in HOSTS:
        own = [
            lines.parsed(raw, now_s) for raw in log if raw.split()[3] == host.encode()
        ]
        events += pacemaker.Reader({}, host).read(own)
    explained = remote_hosts.explained(merged(events), Configuration(cib))
    (failover,) = (i for i in incidents(explained, ["web1"], now_s) if i.outages)
    (outage,) = failover.outages
    assert (failover.subject, failover.stages[0].source) == ("node4", "connection")
    timed_out_s = lines.parsed(log[0], now_s).at_s
    assert timed_out_s - outage.began_s == pytest.approx(5.125, abs=0.01)


@pytest.mark.parametrize(
    ("before", "is_lost"),
    [
        ([], False),
        ([(-1, "stop", "node1")], True),
        ([(1, "stop", "node1")], True),
        ([(-1, "fenced", "node2")], True),
        ([(-60, "stop", "node1")], False),
        ([(-3, "stop", "node1"), (-1, "joined", "node3")], False),
        ([(-3, "migrate_to", "node1"), (-2, "stop", "node1")], False),
        (
            [(-9, "migrate_to", "node1"), (-8, "stop", "node1"), (-1, "stop", "node2")],
            True,
        ),
    ],
)
def test_a_remote_host_is_logged_as_lost_only_when_its_connection_ends(
    cib, before, is_lost
):
    """The DC of Pacemaker 3.0 logs "state is now lost" for each connected host."""
    events = [
        Event(100 + at_s, kind, "node4", node, LOG)
        for at_s, kind, node in [*before, (0, LOST, "node3")]
    ]
    explained = remote_hosts.explained(events, Configuration(cib))
    assert (LOST in [event.kind for event in explained]) == is_lost


@pytest.mark.parametrize(("ahead_s", "offset_s"), [(0, 0), (60, 59.98), (-60, -59.5)])
def test_a_slow_login_does_not_shift_a_right_clock(ahead_s, offset_s):
    clock = clocks.least(clocks.of_answer(0, ahead_s + 0.5, ahead_s + 1, 1.02))
    assert clock.offset_s == pytest.approx(offset_s)
    assert abs(clock.offset_s - ahead_s) <= clock.error_s


def test_votes_come_from_a_member_or_are_unknown():
    def run(member, _script, _deadline):
        if member == "node1":
            raise Refused("no login")
        return "quorum {\n two_node: 1\n}"

    assert qdevice.of_member(["node1", "node2"], run, deadline()) == Quorum(True)
    assert qdevice.of_member(["node1"], run, deadline()).costs
