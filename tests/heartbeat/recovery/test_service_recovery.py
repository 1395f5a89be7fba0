"""What three members conclude from their probes, and what they do about it."""

import json

import pytest
from lab.clusters.served import GUEST, Served, set_attribute
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.vm import storage
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.services import ANSWERS, DOWN, SILENT, UNKNOWN, UP
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.drill.course import STARTED, Course, Stage
from vmha.heartbeat.drill.services import ServiceWait
from vmha.heartbeat.render.recovery import POLICY

MOVE = ["move", GUEST, "--uncovered", "--yes", "--no-queue"]
LONG_S = 420


@pytest.fixture
def new(tmp_path, monkeypatch):
    cluster = Served(tmp_path, monkeypatch)
    cluster.set(POLICY, "service")
    monkeypatch.setattr(guest_details, "here", lambda *_: {})
    with cluster.server:
        yield cluster


@pytest.fixture
def served(new):
    assert new.service.state == UNKNOWN
    new.run_for(30)
    assert new.service.state == ANSWERS
    new.effects.clear()
    return new


def test_neither_further_answers_nor_one_miss_change_the_cib(served):
    served.cut = {*served.members}
    served.run_for(30)
    served.cut = set()
    served.run_for(90)
    assert served.effects == []


def test_a_silence_is_published_once_pacemaker_is_idle_with_its_first_miss(served):
    served.server.close()
    served.is_idle = False
    missed_s = served.time_s + 30
    served.run_for(LONG_S)
    assert served.effects == served.failures == []
    served.is_idle = True
    served.run_for(90)
    assert (served.service.state, served.service.since_s) == (SILENT, missed_s)
    assert len(served.effects) == 3


def fail_monitor(cluster, code="7"):
    start = cluster.cib.find(".//lrm_rsc_op[@operation_key='web1_start_0']")
    failure = {"id": "web1_last_failure_0", "call-id": "999", "rc-code": code}
    start.addnext(
        etree.Element("lrm_rsc_op", failure, operation="monitor", interval="10000")
    )


@pytest.mark.parametrize(
    "change",
    [
        lambda c: c.arrive("node1", "start"),
        lambda c: c.arrive("node2", "migrate_from"),
        lambda c: c.arrive("node1", "stop"),
        lambda c: c.set(services.META, "tcp/1"),
        lambda c: c.cib.find(".//node_state[@uname='node1']").set("crmd", "offline"),
        fail_monitor,
    ],
)
def test_an_outdated_answer_does_not_count(served, change):
    change(served)
    assert served.service.state == UNKNOWN


def test_a_degraded_monitor_ends_no_run(served):
    fail_monitor(served, "190")
    assert served.service.state == ANSWERS


@pytest.mark.parametrize("source", ["cib", "prober"])
def test_the_wait_for_a_restart_begins_when_storage_works(served, monkeypatch, source):
    resources = served.cib.find(".//node_state[@uname='node1']//lrm_resources")
    guard = etree.SubElement(resources, "lrm_resource", id="nfs", type="StorageGuard")
    # Pacemaker keeps a degraded result beside the monitor's last success.
    for ident, code, at_s in (
        ("nfs_last_failure_0", "190", "200"),
        ("nfs_monitor_10000", "0", "100" if source == "cib" else "300"),
    ):
        monitor = etree.SubElement(guard, "lrm_rsc_op", id=ident, interval="10000")
        monitor.attrib.update({"call-id": "7", "rc-code": code, "last-rc-change": at_s})
    hanging = [storage.Guarded("nfs", "/srv", storage.Condition.HANGS)]
    if source == "prober":
        monkeypatch.setattr(storage, "guarded", lambda: hanging)
    served.server.close()
    served.run_for(LONG_S)
    monitor.set("last-rc-change", "300")
    hanging.clear()
    served.run_for(270)
    assert served.failures == []
    served.run_for(90)
    assert served.failures == [(GUEST, "node1")]


def test_the_last_answer_of_a_stopped_timer_hides_no_failure(served):
    served.members.remove("node3")
    served.server.close()
    served.run_for(60)
    assert served.service.state == SILENT


def test_observations_go_with_the_key(served):
    served.set(services.META, None)
    assert services.is_in_use(Configuration(served.cib))
    served.run_for(30)
    assert not services.is_in_use(Configuration(served.cib))


def test_a_guest_that_only_its_host_reaches_moves_and_a_refusal_is_retried(served):
    served.cut = {"node2", "node3"}
    served.run_for(120)
    assert (served.service.state, served.moves) == (SILENT, [])
    served.run_for(120)
    assert served.moves == [MOVE]
    served.run_for(300)
    assert (served.moves, served.failures) == ([MOVE, MOVE], [])


@pytest.mark.parametrize(
    ("answers_s", "silent_s", "count"), [(0, 4000, 1), (90, 630, 1), (3690, 630, 3)]
)
def test_another_move_needs_an_answer_and_an_hour(served, answers_s, silent_s, count):
    served.cut = {"node2", "node3"}
    served.run_for(180)
    served.arrive("node2", "migrate_from")
    served.cut = set()
    served.run_for(answers_s, 90)
    served.cut = {"node1", "node3"}
    served.run_for(silent_s + 90, 90)
    assert served.moves == [MOVE] * count


@pytest.mark.parametrize(
    ("members", "gateways", "state", "moves"),
    [
        (3, {"node2": UP}, ANSWERS, []),
        (3, {"node2": DOWN, "node3": DOWN}, UNKNOWN, []),
        (3, {"node1": DOWN, "node2": DOWN, "node3": DOWN}, UNKNOWN, []),
        (3, {"node2": DOWN, "node3": UP}, SILENT, [[*MOVE[:2], "node3", *MOVE[2:]]]),
        (2, {"node2": DOWN}, UNKNOWN, []),
        (2, {"node2": ""}, UNKNOWN, []),
        (2, {"node2": UP}, SILENT, [MOVE]),
    ],
)
def test_a_member_that_may_be_cut_off_has_no_vote(new, members, gateways, state, moves):
    del new.members[members:]
    new.run_for(30)
    new.cut, new.gateways = {*gateways}, gateways
    new.run_for(LONG_S)
    assert (new.service.state, new.moves, new.failures) == (state, moves, [])


@pytest.mark.parametrize("gateway", [DOWN, ""])
def test_a_pair_sees_the_answer_while_the_old_host_is_still_cut_off(new, gateway):
    new.members.remove("node3")
    new.run_for(30)
    new.arrive("node2", "migrate_from")
    new.cut, new.gateways = {"node1"}, {"node1": gateway, "node2": UP}
    new.run_for(LONG_S)
    assert (new.service.state, new.moves) == (ANSWERS, [])


def test_behind_nat_only_the_host_counts(new):
    new.cut = {"node2", "node3"}
    new.run_for(LONG_S)
    assert (new.service.state, new.moves) == (ANSWERS, [])


def test_a_guest_that_nobody_reaches_has_time_to_boot_and_then_moves(served):
    served.arrive("node1", "start")
    served.cut = {*served.members}
    served.run_for(300)
    assert served.moves == []
    served.run_for(120)
    assert (served.moves, served.failures) == ([MOVE], [])


def unmanage(cluster):
    own = cluster.observed.resources[GUEST]._replace(is_managed=False)
    cluster.observed = cluster.observed._replace(resources={GUEST: own})


@pytest.mark.parametrize("is_network", [True, False])
@pytest.mark.parametrize(
    "hold",
    [
        lambda c: c.set(POLICY, "manual"),
        lambda c: c.operations.update(node1="1900000000:reboot"),
        lambda c: c.operations.update(node2="1900000000:move"),
        lambda c: set_attribute(c.cib, "node1", "vmha-paused-web1", "no_space"),
        lambda c: setattr(c, "observed", c.observed._replace(has_quorum=False)),
        unmanage,
    ],
)
def test_a_guest_that_is_held_is_left_alone(served, hold, is_network):
    hold(served)
    if is_network:
        served.cut = {"node2", "node3"}
    else:
        served.server.close()
    served.run_for(630, 90)
    assert (served.service.state, served.moves, served.failures) == (SILENT, [], [])


def test_a_restart_is_a_failure_and_the_next_one_needs_an_answer_first(served):
    served.server.close()
    served.run_for(300)
    assert served.failures == []
    served.run_for(120)
    served.arrive("node1", "start")
    served.run_for(LONG_S)
    assert (served.failures, served.moves) == ([(GUEST, "node1")], [])


@pytest.mark.parametrize(
    "reason",
    [
        lambda c: c.set(POLICY, None),
        lambda c: c.set(services.META, "/bin/false"),
        lambda c: c.set(services.META, "udp/53"),
        lambda c: c.arrive("node1", "start"),
        lambda c: setattr(c, "domain", c.domain._replace(is_busy=True)),
    ],
    ids=["default", "never-answered", "invalid", "boots", "backup"],
)
def test_a_silent_guest_is_not_restarted(served, reason):
    reason(served)
    served.server.close()
    served.run_for(630, 90)
    assert served.failures == served.moves == []


def test_a_jump_of_the_clock_shortens_no_wait(served):
    served.server.close()
    served.run_for(90)
    served.sleep(3600)
    served.run_for(90)
    assert served.failures == []


@pytest.mark.parametrize("address", ["127.0.0.1", "::ffff:127.0.0.1"])
def test_the_node_does_not_answer_for_a_guest(new, monkeypatch, address):
    details = {GUEST: guest_details.GuestDetails(addresses=(address,))}
    monkeypatch.setattr(guest_details, "here", lambda *_: details)
    new.set(services.META, f"tcp/{new.port}")
    new.run_for(60)
    seen = services.observations(Configuration(new.cib))[GUEST]
    assert [own.result for own in seen.values()] == [services.NO_ADDRESS] * 3


def test_a_drill_ends_only_with_an_answer_of_the_new_start(served):
    course = Course(served, served.observed, "node1", 0.0)
    wait = ServiceWait(served, Configuration(served.cib), course)
    course.add(Stage(STARTED, GUEST, "node1"))
    for _ in range(2):
        wait.wait(served.deadline(3))
        assert [difference.code for difference in wait.differences()] == ["silent"]
        served.arrive("node1", "start")
    served.run_for(30)
    wait.wait(served.deadline(3))
    assert list(wait.differences()) == []
    assert course.stages[-1][:3] == (ANSWERS, GUEST, "node1")


def test_the_list_shows_a_silent_service(served):
    served.server.close()
    served.run_for(60)
    served.is_saved = True
    assert "SILENT for 30 s" in served.vmha("list")[1]
    web1, web2 = json.loads(served.vmha("list", "--json")[1])["guests"]
    assert web1["service"]["state"] == SILENT
    assert "service" not in web2
