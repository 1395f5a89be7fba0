"""After each ordinary fault a guest comes back by itself, without any command."""

import json
import os
import time

import pytest
from cluster.reports import test_alerts as alerts
from lab.images import mortal
from lab.recovery import MOUNT, away, staged
from lab.waiting import never, until

GUESTS = ("web", "db", "loop", "linux")


@pytest.fixture(scope="module")
def stage(debs, suite, pytestconfig):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    with staged(debs, suite) as made:
        for name in GUESTS:
            made.enter(name, linux=name == "linux", disk=name == "db")
        if pytestconfig.getoption("--long"):
            made.more = f"alerts: {{command: {alerts.COMMAND}}}\n"
            for node in made.lab.nodes:
                alerts.begin(node)
        made.apply()
        on_dc(made, "metrics", "--write")  # the ledger counts a guest from then on
        yield made


@pytest.fixture(autouse=True)
def lab(stage):
    """The logs of a test's lab are kept if it fails."""
    return stage.lab


@pytest.fixture
def bystander(stage):
    """web keeps its QEMU throughout the test."""
    pid = stage.settled("web").pid
    yield
    assert stage.settled("web").pid == pid


def on_dc(stage, *words):
    dc = stage.lab.node(stage.lab.cluster.dc())
    return dc.run(["vmha", *words], 300, check=False).stdout


def await_outage(stage, guest, cause):
    def is_counted():
        on_dc(stage, "metrics", "--write")
        (account,) = json.loads(on_dc(stage, "sla", guest, "--json"))["guests"]
        return account["outages"].get(cause) == 1

    until(30, is_counted, f"the ledger has no {cause} of {guest}")


def problems(stage):
    answer = json.loads(stage.vmha("status", "--json").stdout)
    return {problem["code"]: problem for problem in answer["problems"]}


def test_a_guest_of_one_line_leaves_a_node_on_standby_live(stage):
    since_s = time.monotonic()
    source = stage.settled("web").node
    with stage.standby(source):
        assert stage.awaited("web", since_s).node != source
    stage.settled("web")
    assert len({seen.tick.boot for seen in stage.watch.sightings("web", since_s)}) == 1


@pytest.mark.usefixtures("bystander")
def test_a_guest_whose_kernel_panics_is_restarted(stage):
    before = stage.settled("linux")
    stage.awaited("linux", stage.order("linux", mortal.PANIC))
    assert stage.settled("linux").pid != before.pid
    assert "panic" in stage.vmha("history", "linux").stdout
    await_outage(stage, "linux", "panic")


@pytest.mark.usefixtures("bystander")
def test_a_guest_starts_when_its_disk_is_back(stage, is_long):
    with away(stage.export / "db.raw"):
        since_s = stage.kill("db")
        until(60, lambda: "guest-down" in problems(stage), "db is not down")
        stage.lab.wait_idle()
        if is_long:
            until(120, lambda: stage.retries("db")[1:], "there is no second retry")
            never(20, lambda: stage.successor("db", since_s), "db runs without a disk")
    stage.awaited("db", since_s)
    until(60, lambda: stage.retries("db"), "it came back without a retry")


@pytest.mark.usefixtures("bystander")
def test_a_guest_that_dies_again_and_again_moves_and_then_waits(stage, is_long):
    nodes = {stage.settled("loop").node}
    for _ in range(3):
        nodes.add(stage.awaited("loop", stage.kill("loop")).node)
    assert len(nodes) > 1
    if is_long:
        for _ in range(6):
            nodes.add(stage.awaited("loop", stage.kill("loop")).node)
        assert len(nodes) == 3
        until(60, lambda: stage.retries("loop"), "it was never slowed down")


@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.usefixtures("bystander")
def test_a_hung_guest_is_restarted_and_a_busy_one_is_left_alone(stage):
    stage.enter("busy", linux=True)
    stage.apply()
    busy_s = stage.order("busy", mortal.BUSY)
    never(70, lambda: stage.successor("busy", busy_s), "the busy guest was restarted")
    stage.awaited("linux", stage.order("linux", mortal.HANG))
    stage.settled("linux")
    assert stage.successor("busy", busy_s) is None
    assert "hung" in stage.vmha("history", "linux").stdout
    stage.vmha("stop", "busy", "--yes").checked()
    await_outage(stage, "linux", "hang")


@pytest.mark.long
def test_the_crash_loop_and_the_retries_above_were_announced_once(stage):
    def sent(words):
        texts = [text for own in alerts.messages(stage.lab).values() for text in own]
        return [text for text in texts if words in text]

    assert len(sent("loop crashes repeatedly")) == 1
    assert len(sent("db runs again")) == 1


@pytest.mark.long
@pytest.mark.usefixtures("bystander")
def test_a_mount_that_fails_on_one_node_returns_and_disturbs_nobody(stage):
    node = next(n for n in stage.lab.nodes if n.name != stage.settled("web").node)
    with stage.standby(node.name):
        until(60, lambda: len(stage.lab.cluster.where("data")) == 2, "still mounted")
        node.run(["sh", "-c", f"rm -r {MOUNT} && touch {MOUNT}"])
    until(60, lambda: stage.retries("data"), "the mount is not retried")
    until(60, lambda: "mount-failed" in problems(stage), "status hides the mount")
    node.run(["sh", "-c", f"rm {MOUNT} && mkdir {MOUNT}"])
    mounted = ["mountpoint", MOUNT]
    until(60, lambda: not node.run(mounted, check=False).code, "it stays unmounted")


@pytest.mark.long
def test_all_guests_start_if_the_storage_is_the_last_after_a_blackout(stage):
    for node in stage.lab.nodes:
        node.power_off()
    since_s = time.monotonic()
    stage.journal.clear()
    with away(stage.export):
        for node in stage.lab.nodes:
            node.power_on()
        until(120, lambda: stage.retries("data"), "the mount is not retried")
        until(60, lambda: "mount-failed" in problems(stage), "status hides the mount")
        print(stage.vmha("status").stdout)
    for name in GUESTS:
        stage.awaited(name, since_s)
    until(60, lambda: "mount-failed" not in problems(stage), "a mount stays failed")


@pytest.mark.long
def test_a_guest_that_pcs_has_deleted_is_named_with_its_way_back(stage):
    stage.lab.cluster.pcs("resource", "delete", "loop", timeout_s=300)
    stage.lab.wait_idle()
    assert problems(stage)["guest-deleted"]["subjects"] == ["loop"]
    stage.vmha("apply", "--yes", "--wait", "200").checked()
    stage.settled("loop")
    assert "guest-deleted" not in problems(stage)
