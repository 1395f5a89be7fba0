"""Three members and two remote hosts: failures, maintenance and everyday commands."""

from __future__ import annotations

import json
import os
import signal
import sys
import time
from typing import TYPE_CHECKING, Any

import pytest
from cluster.agent.test_faults import next_boot
from cluster.drills.test_drill import hang_up, logged_in, other, typed
from cluster.power.test_power import SYSTEMCTL
from cluster.power.test_shutdown import UNITS
from cluster.recovery.test_watch import WATCH
from cluster.reports.test_history import last
from cluster.storage import test_storage_guard
from lab import Lab, Progress
from lab.embedded.readme import share_keys
from lab.waiting import until
from lxml import etree

from vmha.heartbeat.history.outages import STARTS_S

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUEST, OTHER = GUESTS = ("web1", "web2")
HOST, SECOND = "node4", "node5"
NEAR_S = 0.2
STEP_S = 240.0
# As systemd does it, with the unit's ExecStop.
REBOOT = """\
MAINPID=$(pgrep -ox pacemaker-remot) /usr/lib/vmha/stop-remote
echo 'stop pacemaker' >/run/lab/control
while pgrep -x pacemaker-remot; do sleep 0.2; done
reboot -ff
sleep 60"""
guarded = test_storage_guard.guarded


@pytest.fixture(scope="module")
def whole_lab(debs: list[Path], suite: str) -> Iterator[Lab]:
    """Bring up a lab whose guests like the remote hosts better than the members."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    name, progress = f"remote-{os.getpid()}", Progress(sys.stderr)
    options = {"token_ms": 2000, "progress": progress, "quick": True}
    with Lab(name, 3, suite, debs, remotes=2, **options) as lab:
        lab.configure(GUESTS)
        lab.cluster.pcs("resource", "defaults", "update", "resource-stickiness=100")
        for host in (HOST, SECOND):  # as vmha renders it, but sooner
            lab.cluster.pcs(
                "resource",
                "update",
                host,
                "reconnect_interval=20s",
                "op",
                "start",
                "timeout=10s",
            )
        lab.cluster.pcs("resource", "create", WATCH, "ocf:vmha:GuestWatch", "clone")
        for guest in GUESTS:
            lab.cluster.pcs(
                "constraint", "location", guest, "prefers", f"{HOST}=1", f"{SECOND}=1"
            )
        yield lab


@pytest.fixture
def lab(whole_lab: Lab) -> Iterator[Lab]:
    """Give a lab that is whole, with one guest on each remote host."""
    for node in whole_lab.nodes:
        if node.power() == "off":
            node.power_on()
        node.wait_booted()
    whole_lab.cluster.wait_online([node.name for node in whole_lab.members])
    whole_lab.recover()
    hang_up(whole_lab)
    with logged_in(whole_lab):
        for guest, host in zip(GUESTS, (HOST, SECOND)):
            if whole_lab.cluster.wait_running(guest) != host:
                vmha(whole_lab.nodes[0], "move", guest, host, "--yes")
        whole_lab.wait_idle()
        yield whole_lab


def vmha(node: Node, *words: str, code: int = 0) -> str:
    said = node.run(["vmha", *words], STEP_S, check=False)
    assert said.code == code, f"{words}: {said.stdout}{said.stderr}"
    return said.stdout + said.stderr * bool(code)


def answer(node: Node, *words: str) -> Any:
    return json.loads(vmha(node, *words, "--json"))


def boots(lab: Lab) -> dict[str, int | None]:
    """Return what changes for a node when it is fenced."""
    return {
        node.name: init.pid if (init := node.init()) else None for node in lab.nodes
    }


def fencings(lab: Lab, host: str) -> int:
    words = ["stonith_admin", "--history", host, "--verbose", "--output-as=xml"]
    said = lab.cluster.run(words).stdout
    return said.count('action="reboot"') + said.count('action="off"')


@pytest.mark.parametrize("place", ["node1", SECOND])
@pytest.mark.long
def test_everyday_commands(lab: Lab, watch: Watch, place: str) -> None:
    node, names = lab.node(place), [node.name for node in lab.nodes]
    status = answer(node, "status")
    assert [row["name"] for row in status["nodes"]] == names
    assert status["remote_hosts"][HOST] == lab.cluster.wait_running(HOST)
    assert [loss["lost"] for loss in answer(node, "plan")["failures"]] == [
        [name] for name in names
    ]
    assert HOST in vmha(node, "list")
    assert HOST in vmha(node, "explain", GUEST)
    assert HOST in vmha(node, "metrics")
    assert answer(node, "history")["unasked"] == {}
    vmha(node, "tasks")
    vmha(node, "move", GUEST, SECOND, "--yes")
    assert lab.cluster.wait_running(GUEST) == SECOND
    assert watch.breaks(GUEST) == []
    if node.is_remote:
        for words in (["timing"], ["unblock"], ["drill", "cut", HOST]):
            said = node.run(["vmha", *words], check=False)
            assert said.code != 0
            assert "run it on a member" in " ".join(said.stderr.split())


@pytest.mark.long
def test_a_claim_holds_between_members_and_remote_hosts(lab: Lab) -> None:
    claim = ["attrd_updater", "--name", "vmha-operation"]
    for holder, rival in ((HOST, "node1"), ("node1", HOST), (HOST, SECOND)):
        value = f"{time.time() + STEP_S:.0f}:drill"
        lab.node(holder).run([*claim, "--update", value, "--private"])
        try:
            said = vmha(
                lab.node(rival), "move", GUEST, SECOND, "--yes", "--no-queue", code=2
            )
        finally:
            lab.node(holder).run([*claim, "--delete"])
        assert f"vmha drill runs on {holder}" in said


@pytest.mark.long
def test_a_remote_host_dies(lab: Lab, watch: Watch, figures: list[str]) -> None:
    time.sleep(STARTS_S)
    losses = answer(lab.nodes[0], "plan")["failures"]
    (forecast,) = (loss["placed"] for loss in losses if loss["lost"] == [HOST])
    # The cable first: the lab's kernel would close the connections of a dead node.
    before_s = time.monotonic()
    lab.node(HOST).cut()
    began_s = time.monotonic()
    lab.node(HOST).power_off()
    watch.wait_tick(GUEST, began_s, STEP_S, not_on=HOST)
    lab.node(HOST).heal()
    assert {GUEST: lab.cluster.wait_running(GUEST)} == forecast
    executes_s = watch.first_execution(GUEST, began_s, not_on=HOST)
    assert executes_s is not None
    for asker in ("node1", SECOND):
        failover = last(lab.node(asker))
        assert failover["subject"] == HOST
        assert [s["kind"] for s in failover["stages"]][:3] == [
            "lost",
            "fencing",
            "fenced",
        ], failover
        (outage,) = failover["outages"]
        cut_s = min(max(before_s, outage["began_s"]), began_s)  # the cut takes a moment
        off_s = outage["began_s"] - cut_s, outage["ended_s"] - executes_s
        figures.append(
            f"a remote host dies: down for {executes_s - began_s:.1f} s; history on "
            f"{asker} is off by {off_s[0]:+.3f} s and {off_s[1]:+.3f} s"
        )
        assert max(map(abs, off_s)) < NEAR_S + watch.worst_gap_s, failover
    assert watch.breaks(OTHER) == []


def last_cause(lab: Lab, guest: str) -> str:
    """Return what the history gives as the cause of a guest's last failure."""
    incidents = answer(lab.nodes[0], "history")["incidents"]
    own = [o for one in incidents for o in one["outages"] if o["guest"] == guest]
    failures = [outage for outage in own if outage["cause"] != "migration"]
    return max(failures, key=lambda outage: outage["began_s"])["cause"]


@pytest.fixture
def seldom_monitored(lab: Lab) -> Iterator[Lab]:
    """Give a lab in which no monitor of the guest comes by itself during a test."""
    path = f"//primitive[@id='{GUEST}']/operations/op[@name='monitor']"
    found = lab.cluster.run(["cibadmin", "--query", "--xpath", path]).stdout
    monitors = list(etree.fromstring(found).iter("op"))

    def change(intervals: list[str]) -> None:
        for monitor, interval in zip(monitors, intervals):
            changed = f'<op id="{monitor.get("id")}" interval="{interval}"/>'
            lab.cluster.run(["cibadmin", "--modify", "--xml-text", changed])
        lab.wait_idle()

    change([f"{number + 1}h" for number in range(len(monitors))])
    yield lab
    change([monitor.get("interval") for monitor in monitors])
    lab.cluster.run(["crm_resource", "--cleanup", "--resource", GUEST])


def test_a_guest_that_dies_on_a_remote_host_waits_for_no_monitor(
    seldom_monitored: Lab, watch: Watch, is_long: bool
) -> None:
    """Pacemaker ignores a failure that a remote host reports."""
    lab = seldom_monitored
    for _ in range(3 if is_long else 1):
        before = watch.wait_tick(GUEST, time.monotonic(), STEP_S, node=HOST)
        pid = next(c.pid for c in watch.copies(GUEST)[::-1] if c.ended_s is None)
        os.kill(pid, signal.SIGKILL)
        next_boot(watch, GUEST, before)
        lab.wait_idle()
    assert last_cause(lab, GUEST) == "crash"
    assert watch.breaks(OTHER) == []


@pytest.mark.long
@pytest.mark.parametrize(("fault", "fenced"), [("error", set()), ("hang", {HOST})])
def test_a_guest_leaves_a_remote_host_that_has_lost_its_storage(
    guarded: Lab, watch: Watch, fault: str, fenced: set[str]
) -> None:
    guest = test_storage_guard.GUEST
    guarded.cluster.pcs("constraint", "location", guest, "prefers", f"{HOST}=1000")
    guarded.wait_idle()
    host = test_storage_guard.home(guarded, watch)
    assert host.name == HOST
    began_s = time.monotonic()
    host.storage.fail(fault)
    watch.wait_tick(guest, began_s, STEP_S, not_on=HOST)
    assert test_storage_guard.cut(guarded, began_s) == fenced
    guarded.wait_idle()
    assert last_cause(guarded, guest) == "storage"


@pytest.mark.long
def test_a_member_with_connections_dies(lab: Lab, watch: Watch) -> None:
    """Both guests have migrated: one by vmha, one by Pacemaker before the timer ran."""
    lab.cluster.run(["crm_resource", "--move", "--resource", OTHER, "--node", HOST])
    lab.wait_idle()
    lab.cluster.run(["crm_resource", "--clear", "--resource", OTHER])
    lab.wait_idle()
    vmha(lab.node(lab.cluster.dc()), "metrics", "--write")
    assert f"{OTHER}_migrate_to_0" not in lab.cluster.run(["cibadmin", "-Q"]).stdout
    for host in ("node2", HOST):
        vmha(lab.nodes[0], "move", GUEST, host, "--yes")
    copies = [len(watch.copies(guest)) for guest in GUESTS]
    member = lab.node(lab.cluster.wait_running(HOST))
    asker, before = other(lab, member.name), boots(lab)
    since_s = time.time()
    member.cut()
    member.power_off()
    until(
        STEP_S,
        lambda: set(lab.cluster.where(HOST)) - {member.name},
        "no other member connects",
    )
    member.heal()
    lab.wait_idle()
    assert {n for n, boot in boots(lab).items() if boot != before[n]} == {member.name}
    assert [lab.cluster.wait_running(guest) for guest in GUESTS] == [HOST, HOST]
    assert [len(watch.copies(guest)) for guest in GUESTS] == copies
    incidents = answer(asker, "history")["incidents"]
    new = [incident for incident in incidents if incident["at_s"] > since_s - 1]
    assert [(i["subject"], i["outages"]) for i in new] == [(member.name, [])], new


@pytest.mark.long
def test_maintenance_of_a_remote_host(
    lab: Lab, watch: Watch, figures: list[str]
) -> None:
    before, fenced, began_s = boots(lab), fencings(lab, HOST), time.monotonic()
    vmha(lab.nodes[0], "maintain", HOST, "--yes", "--wait", "120", "--", REBOOT)
    figures.append(f"maintenance of a remote host: {time.monotonic() - began_s:.0f} s")
    assert {n for n, boot in boots(lab).items() if boot != before[n]} == {HOST}
    assert fencings(lab, HOST) == fenced
    assert lab.cluster.wait_running(GUEST) == HOST
    assert watch.breaks(GUEST) == watch.breaks(OTHER) == []


@pytest.mark.long
def test_a_drill_cuts_a_remote_host_off(lab: Lab, watch: Watch) -> None:
    fenced = fencings(lab, HOST)
    vmha(lab.nodes[0], *typed(["cut", HOST])[1:])
    assert fencings(lab, HOST) == fenced + 1
    assert watch.breaks(OTHER) == []


@pytest.mark.long
def test_a_remote_host_sleeps_and_wakes(lab: Lab, watch: Watch) -> None:
    script = "cat >/usr/sbin/systemctl <<'END'\n{}END\nchmod +x /usr/sbin/systemctl"
    lab.node(HOST).run(["sh", "-c", script.format(SYSTEMCTL)])
    fenced = fencings(lab, HOST)
    vmha(lab.nodes[0], "power", "sleep", HOST, "--yes")
    assert lab.node(HOST).power() == "off"
    assert "asleep" in vmha(lab.nodes[0], "status")
    vmha(lab.nodes[0], "power", "wake", HOST)
    assert HOST in lab.cluster.online()
    assert fencings(lab, HOST) == fenced
    assert watch.breaks(GUEST) == []


@pytest.mark.long
def test_a_power_cut_and_a_shutdown_of_all_hosts(whole_lab: Lab) -> None:
    """The last scenario: the hosts boot systemd from here on."""
    lab, first = whole_lab, whole_lab.nodes[0]
    share_keys(lab.nodes)
    for node in lab.nodes:
        unit = "systemctl enable pacemaker_remote" * node.is_remote
        units = UNITS.format(address=node.address)
        node.run(["sh", "-ec", f"rm -f /usr/sbin/systemctl\n{units}{unit}"], STEP_S)
    for node in lab.nodes:
        node.cut()
    for node in lab.nodes:
        node.power_off()
        plan = node.directory / "plan.json"
        plan.write_text(json.dumps({**json.loads(plan.read_text()), "bare": True}))
    for node in reversed(lab.nodes):
        node.heal()
        node.power_on()
    until(STEP_S, lambda: first.init() and first.pids("pacemaker-contr"), "no boot")
    lab.cluster.wait_online([node.name for node in lab.nodes], timeout_s=STEP_S)
    lab.wait_idle()
    homes = [lab.cluster.wait_running(guest) for guest in GUESTS]
    assert {*homes} <= {HOST, SECOND}
    power_cut = answer(first, "history", "--last", "failover")["incidents"]
    said = first.run(["vmha", "shutdown", "--power-off", "--yes"], STEP_S, check=False)
    until(
        STEP_S,
        lambda: all(n.power() == "off" for n in lab.nodes),
        said.stdout + said.stderr,
    )
    first.power_on()
    until(STEP_S, lambda: first.init() and first.pids("corosync"), "no boot")
    vmha(first, "startup", "--yes")
    assert [lab.cluster.wait_running(guest) for guest in GUESTS] == homes
    assert fencings(lab, "*") == 0
    assert [(i["subject"], len(i["outages"])) for i in power_cut] == [("", 2)], (
        power_cut
    )
