"""Troubles that Pacemaker's own status hides are reported as they happened."""

import json
import time

import pytest
from cluster.counting import definition
from cluster.doctor.test_doctor import connect
from cluster.recovery.test_watch import WATCH
from cluster.reports import test_alerts
from cluster.reports.test_ledger import look
from lab.embedded.doctor import punctual
from lab.waiting import until

pytestmark = pytest.mark.long
alerted = test_alerts.alerted

GUEST, POINT = "full1", "/srv/guests"
GUESTS = ("web1", "web2")
TELLS_S = 120.0


@pytest.fixture
def connected(lab):
    connect(lab)
    yield lab
    lab.recover()
    if GUEST in lab.cluster.resources():
        lab.cluster.pcs("resource", "delete", GUEST, timeout_s=120)
    lab.wait_idle()
    for node in lab.nodes:
        node.run(["sh", "-c", "kill $(cat /run/sshd.pid)"], check=False)


@pytest.fixture
def watched(connected):
    connected.cluster.pcs("resource", "create", WATCH, "ocf:vmha:GuestWatch", "clone")
    connected.wait_idle()
    yield connected
    connected.recover()
    connected.cluster.pcs("resource", "delete", WATCH)


def vmha(lab, *words):
    said = lab.nodes[0].run(["vmha", *words, "--json"], TELLS_S, check=False)
    assert said.stdout, said.stderr
    return json.loads(said.stdout)


def findings(lab, check):
    report = punctual(lambda: vmha(lab, "check"))
    return [one for one in report["findings"] if one["check"] == check]


def add(lab, text):
    for node in lab.nodes:
        node.path(lab.guest_file(GUEST)).write_text(text)
    lab.cluster.add_guest(GUEST, lab.guest_file(GUEST))
    lab.cluster.pcs("resource", "update", GUEST, "force_stop=true")
    lab.wait_idle()
    return lab.node(lab.cluster.wait_running(GUEST))


def await_state(lab, guest, state):
    def is_reached():
        return vmha(lab, "explain", guest)["state"] == state

    until(TELLS_S, is_reached, f"it is not said that {guest} {state}")


def await_message(lab, words):
    def has_arrived():
        return words in str(test_alerts.messages(lab))

    until(TELLS_S, has_arrived, f"no message says: {words}")


def test_a_guest_that_full_storage_has_paused(watched, alerted):
    lab, disk = watched, f"{POINT}/{GUEST}.qcow2"
    for node in lab.nodes:
        node.mount_storage(POINT)
    lab.nodes[0].run(["qemu-img", "create", "-q", "-f", "qcow2", disk, "64M"])
    for node in lab.nodes:
        node.storage.fail("full")
    home = add(lab, definition(lab, GUEST, disk).xml().replace("'raw'", "'qcow2'"))
    await_state(lab, GUEST, "is paused")
    status = vmha(lab, "status")
    (row,) = (one for one in status["guests"] if one["name"] == GUEST)
    assert (status["well"], row["state"], row["node"]) == (False, "paused", home.name)
    assert "storage is full" in findings(lab, "guest-paused")[0]["text"]
    assert f'paused{{guest="{GUEST}"}} 1' in home.run(["vmha", "metrics"]).stdout
    await_message(lab, f"Act now: {GUEST} is not executing")
    home.storage.work()
    home.run(["virsh", "resume", GUEST])
    await_state(lab, GUEST, "runs")
    assert findings(lab, "guest-paused") == []


def test_a_guest_that_somebody_has_paused(alerted):
    lab = alerted
    home = lab.node(lab.cluster.wait_running("web1"))
    home.run(["virsh", "suspend", "web1"])
    try:
        await_state(lab, "web1", "is paused")
        await_message(lab, "paused by an administrator")
    finally:
        home.run(["virsh", "resume", "web1"])
    await_state(lab, "web1", "runs")


def test_a_refused_migration_is_foreseen_and_reported(connected):
    lab, disk = connected, f"/dev/shm/{GUEST}.raw"
    for node in lab.nodes:
        node.run(["truncate", "--size=1M", disk])
    device = f"<disk type='file'><source file='{disk}'/><target dev='vda'/></disk>"
    home = add(lab, lab.guest(GUEST).xml().replace("<devices>", f"<devices>{device}"))
    assert disk in findings(lab, "guest-immovable")[0]["text"]
    lab.cluster.pcs("node", "standby", home.name)
    lab.wait_idle()
    lab.cluster.pcs("node", "unstandby", home.name)
    lab.wait_idle()
    (one,) = vmha(lab, "status")["restarted"]
    assert one == {"guest": GUEST, "why": vmha(lab, "explain", GUEST)["restarted"]}
    assert f"migration from {home.name} failed" in one["why"]
    incidents = vmha(lab, "history", GUEST)["incidents"]
    assert [o["cause"] for i in incidents for o in i["outages"]][-1] == "migration"
    last = [one for one in incidents if one["outages"]][-1]
    assert "shared storage" in last["cause"], incidents
    lab.cluster.pcs("resource", "refresh", GUEST)
    lab.wait_idle()
    assert vmha(lab, "status")["restarted"] == []


def test_a_guest_whose_huge_pages_and_processors_no_node_has_is_not_added(connected):
    lab, path, file = connected, "/shared/huge.xml", "/tmp/huge.yaml"
    tuned = (
        "<memoryBacking><hugepages/></memoryBacking>"
        "<cputune><vcpupin vcpu='0' cpuset='4000'/></cputune><os>"
    )
    text = lab.guest(GUEST).xml().replace("<os>", tuned).replace("'MiB'", "'GiB'")
    (lab.directory / path[1:]).write_text(text)
    lab.nodes[0].run(["vmha", "import", "--capacity", "64,999999", "-o", file])
    said = str(vmha(lab, "add", path, "--file", file)["objections"])
    for node in lab.nodes:
        assert f"{node.name}: it needs 131072 MiB in huge pages" in said
        assert f"{node.name}: it is pinned to processor 4000" in said


def test_a_total_power_cut_is_one_story_whatever_the_period(connected, watch):
    lab = connected
    look(lab)
    cut_s = time.time()
    for node in lab.nodes:
        node.power_off()
    off_s, since_s = time.time(), time.monotonic()
    lab.recover()
    for guest in GUESTS:
        watch.wait_tick(guest, since_s, TELLS_S)
    lab.wait_idle()
    connect(lab)
    exact = time.strftime("%Y-%m-%d %H:%M:%S+00:00", time.gmtime(cut_s - 30))
    stories = []
    for since in ("7d", "1h", exact):
        found = vmha(lab, "history", "--since", since)["incidents"]
        failovers = [one for one in found if one["kind"] == "failover"]
        (one,) = (
            one
            for one in failovers
            if one["at_s"] > cut_s or any(o["ended_s"] > off_s for o in one["outages"])
        )
        assert "the whole cluster went down" in one["sentence"], failovers
        assert set(GUESTS) <= {outage["guest"] for outage in one["outages"]}, one
        for outage in one["outages"]:
            assert outage["began_s"] - outage["error_s"] < off_s < outage["ended_s"]
        stories.append((one["cause"], sorted(o["guest"] for o in one["outages"])))
    assert stories == stories[:1] * 3
