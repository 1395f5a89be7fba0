"""The cluster goes off and comes back: by a person, and by NUT with its dummy driver.

These nodes boot systemd, so the packaged units of vmha, Pacemaker and NUT do the work.
NUT is set up by typing docs/how-to/ups.md; only the three times are shorter.
"""

from __future__ import annotations

import json
import os
import sys
import time
from typing import TYPE_CHECKING, Any

import pytest
from cluster.reports.test_alerts import COMMAND, KEEP, messages
from lab import Lab, Progress
from lab.checkout import guide
from lab.embedded.readme import share_keys
from lab.waiting import until

from vmha.heartbeat.cluster.shutdown import PREFIX
from vmha.heartbeat.render.alerts import ID, PATH

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab.embedded.node import Node

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

GUESTS = ["test", "web", "db"]  # the least important first
STEP_S = 240.0
UNITS = """\
systemctl mask pcsd pcsd-ruby libvirt-guests logd e2scrub_reap timers.target
for name in backup offsite snapshots restore-drill; do
    systemctl mask vmha-$name.timer
done
cat >/etc/systemd/system/lab-address.service <<END
[Unit]
Before=network.target network-online.target
[Service]
Type=oneshot
ExecStart=ip address replace {address}/24 dev eth0
ExecStart=ip link set eth0 up
[Install]
WantedBy=multi-user.target
END
systemctl enable lab-address libvirtd-tcp.socket
mkdir -p /etc/systemd/system/vmha-.service.d
printf '[Service]\\nCPUSchedulingPolicy=other\\nNice=0\\n' \\
    >/etc/systemd/system/vmha-.service.d/lab.conf
"""
DRIVER = """\
echo 'ups.status: OL' >/etc/nut/ups.dev
printf '[ups]\\ndriver = dummy-ups\\nport = ups.dev\\n' >>/etc/nut/ups.conf
systemctl restart nut-driver-enumerator
"""
TIMES = (
    "--unimportant-after 1m --all-after 5m --start-after 2m",
    "--unimportant-after 1 --all-after 1h --start-after 1",
)


def typed(node: Node, script: str, check: bool = True) -> str:
    result = node.run(["sh", "-ec", script], STEP_S, check=check)
    print(f"{node.name}# {script}\n{result.stdout}{result.stderr}")
    return result.stdout + result.stderr


def asked(node: Node, *words: str) -> Any:
    return json.loads(node.run(["vmha", *words, "--json"], STEP_S, check=False).stdout)


def boot(*nodes: Node) -> None:
    for node in nodes:
        node.power_on()
    until(
        STEP_S,
        lambda: all(node.init() and node.pids("corosync") for node in nodes),
        "Corosync does not start",
    )


def with_systemd(lab: Lab) -> None:
    """Boot the nodes again, with systemd in place of the lab's supervisor."""
    share_keys(lab.nodes)
    for node in lab.nodes:
        typed(node, UNITS.format(address=node.address))
        node.path(COMMAND).write_text(KEEP)
        node.path(COMMAND).chmod(0o755)
    for node in lab.nodes:
        node.power_off()
        plan = node.directory / "plan.json"
        plan.write_text(json.dumps({**json.loads(plan.read_text()), "bare": True}))
    boot(*lab.nodes)
    lab.cluster.wait_online(timeout_s=STEP_S)


def with_guests(lab: Lab) -> None:
    lab.configure(GUESTS)
    for priority, guest in enumerate(GUESTS):
        lab.cluster.pcs("resource", "meta", guest, f"priority={priority}")
    alert = (f"path={PATH}", f"id={ID}", "options", f"command={COMMAND}")
    lab.cluster.pcs("alert", "create", *alert)


def with_nut(lab: Lab) -> None:
    first, *others = lab.nodes
    typed(first, DRIVER)
    (text,) = [
        text for _, kind, text in guide.blocks("how-to/ups.md") if "nodes" in kind
    ]
    assert TIMES[0] in text
    _, *parts = guide.PLACE.split(text.replace(*TIMES))
    places = {"node1": [first], "the other nodes": others, "every node": lab.nodes}
    for where, script in zip(parts[::2], parts[1::2]):
        for node in places[where]:
            typed(node, script)
    until(STEP_S, lambda: not asked(others[0], "ups")["problems"], "NUT is not ready")


@pytest.fixture(scope="module", params=[3, 2], ids=["three", "two"])
def site(request: pytest.FixtureRequest, debs: list[Path], suite: str) -> Iterator[Lab]:
    with Lab(
        f"ups-{os.getpid()}",
        request.param,
        suite,
        debs,
        boot_delay_s=1.0,
        token_ms=5000,
        progress=Progress(sys.stderr),
        quick=True,
        more_packages=["nut-server"],
    ) as lab:
        with_systemd(lab)
        with_guests(lab)
        with_nut(lab)
        yield lab


class Scenario:
    """What has happened since all guests ran."""

    def __init__(self, lab: Lab) -> None:
        lab.wait_idle()
        self.lab, self.first = lab, lab.nodes[0]
        self.homes = self.places()
        assert sorted(self.homes) == sorted(GUESTS)
        self.began_s, self.began_at_s = time.monotonic(), time.time()

    def places(self) -> dict[str, str]:
        return {g: n.name for n in self.lab.nodes if n.init() for g in n.guests()}

    def ups(self, status: str) -> None:
        root = self.first.path("/") if self.first.init() else self.first.disk
        (root / "etc/nut/ups.dev").write_text(f"ups.status: {status}\n")

    def problems(self) -> set[str]:
        return {problem["code"] for problem in asked(self.first, "status")["problems"]}

    def await_dark(self) -> None:
        nodes = self.lab.nodes
        until(STEP_S, lambda: all(n.power() == "off" for n in nodes), "a node is on")

    def await_halted(self) -> None:
        """Wait until only NUT's primary is on, and waits for the UPS to switch off."""
        first, *others = self.lab.nodes
        until(STEP_S, lambda: first.pids("nutshutdown"), "the primary does not halt")
        until(STEP_S, lambda: all(n.power() == "off" for n in others), "a node is on")

    def await_message(self, words: str) -> None:
        until(STEP_S, lambda: words in str(messages(self.lab)), f"no alert: {words}")

    def check_return(self, stopped: list[str], cause: str) -> None:
        """All is as before, after these guests stopped one by one, and nothing else."""
        until(STEP_S, lambda: self.places() == self.homes, "the guests are not home")
        query = ["cibadmin", "--query"]
        until(STEP_S, lambda: PREFIX not in self.first.run(query).stdout, "leftovers")
        events = self.lab.story().since(self.began_s)
        assert [e for e in events if e.kind.startswith(("fencing", "migrate"))] == []
        steps = [e for e in events if e.subject in GUESTS and e.kind != "start asked"]
        assert [f"{step.kind} {step.subject}" for step in steps] == [
            f"{verb} {moment} {guest}"
            for verb, guests in (("stop", stopped), ("start", stopped[::-1]))
            for guest in guests
            for moment in ("begun", "ended")
        ]
        history = asked(self.first, "history")["incidents"]
        new = [incident for incident in history if incident["at_s"] > self.began_at_s]
        print(*(incident["sentence"] for incident in new), sep="\n")
        (incident,) = [incident for incident in new if incident["kind"] != "move"]
        assert incident["is_over"]
        outages = [(outage["guest"], outage["cause"]) for outage in incident["outages"]]
        assert outages == [(guest, cause) for guest in stopped]
        assert not self.problems() & {"shut-down", "guest-down", "node-not-online"}
        assert "ACT NOW" not in str(messages(self.lab))


def test_power_that_returns_half_way_starts_the_guests_again(site: Lab) -> None:
    scenario = Scenario(site)
    scenario.ups("OB")
    until(STEP_S, lambda: list(scenario.places()) == ["db"], "no guest stops")
    scenario.await_message("after a power failure")
    assert scenario.problems() == {"shut-down", "ups"}
    scenario.ups("OL")
    scenario.check_return(GUESTS[:2], "power")
    scenario.await_message("has ended")


def test_a_low_battery_switches_all_off_and_all_returns_unattended(site: Lab) -> None:
    scenario = Scenario(site)
    typed(site.nodes[1], "attrd_updater -p -n vmha-operation -U 9999999999:drill")
    scenario.ups("OB")
    until(STEP_S, lambda: "test" not in scenario.places(), "no guest stops")
    scenario.ups("OB LB")
    scenario.await_halted()
    scenario.first.power_off()  # as the UPS does
    scenario.ups("OL")
    boot(scenario.first)
    scenario.check_return(GUESTS, "power")

    def is_counted() -> bool:
        typed(site.node(site.cluster.dc()), "systemctl start vmha-ledger")
        accounts = asked(scenario.first, "sla")["guests"]
        return {a["guest"] for a in accounts if a["down_s"].get("power")} == {*GUESTS}

    until(STEP_S, is_counted, "vmha sla lacks the outage")


def test_all_returns_if_the_power_comes_too_late_and_the_ups_stays_on(
    site: Lab,
) -> None:
    scenario = Scenario(site)
    scenario.ups("OB LB")
    status = ["upsc", "ups", "ups.status"]
    until(STEP_S, lambda: "FSD" in scenario.first.run(status).stdout, "no FSD")
    scenario.ups("OL")
    scenario.await_halted()
    until(STEP_S, lambda: all(node.init() for node in site.nodes), "a node stays off")
    scenario.check_return(GUESTS, "power")


def test_a_late_node_is_not_fenced_after_a_shutdown_by_a_person(site: Lab) -> None:
    scenario = Scenario(site)
    *early, late = site.nodes
    typed(late, "vmha shutdown --power-off --yes")
    scenario.await_dark()
    boot(*early)
    log = ["journalctl", "-b", "-u", "vmha-boot", f"--since=@{int(time.time()) - 5}"]
    waits = f"Pacemaker waits for {late.name}:"
    until(STEP_S, lambda: all(waits in n.run(log).stdout for n in early), "no wait")
    assert "the cluster is shut down" in typed(early[0], "vmha status", check=False)
    assert "the cluster is shut down" in typed(early[0], "vmha check", check=False)
    assert late.power() == "off"
    assert not any(node.pids("pacemakerd") for node in early)
    typed(early[0], "vmha startup --yes")
    scenario.check_return(GUESTS, "admin")


def test_a_node_dies_half_way_and_later_does_not_return(site: Lab) -> None:
    scenario = Scenario(site)
    *early, dead = site.nodes
    typed(dead, "systemd-run --unit killed vmha shutdown --yes")
    until(STEP_S, lambda: "test" not in scenario.places(), "no guest stops")
    dead.crash()
    until(STEP_S, dead.init, "the node that died half-way is not fenced")
    site.cluster.wait_online(timeout_s=STEP_S)
    site.wait_idle()
    typed(early[0], "vmha shutdown --yes")
    assert scenario.places() == {}
    assert scenario.problems() == {"shut-down"}
    typed(dead, "vmha shutdown --power-off --yes")
    scenario.await_dark()
    dead.bmc.set_boot_delay(36000.0)
    boot(*early)
    if len(early) == 1:
        assert "vmha unblock" in typed(early[0], "! vmha startup --force --yes")
        typed(early[0], f"vmha unblock --off {dead.name} --yes")
    typed(early[0], "vmha startup --force --yes")
    assert sorted(scenario.places()) == sorted(GUESTS)
    assert asked(early[0], "status")["fencings"][0]["target"] == dead.name
