"""No guest runs at both sites: cold starts, confirmations, controllers and booth.

Each scenario begins with db1 at north.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from lab.embedded.sites import SECRET, two_sites
from lab.images import root
from lab.progress import Progress
from lab.waiting import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
PAGE = Path(__file__).parents[3] / "docs/how-to/site-proof.md"
SUITE = "trixie"  # Debian 12's booth hangs on Linux 6.9 and later


@pytest.fixture(scope="module")
def sites(debs):
    with two_sites(f"owners-{os.getpid()}", SUITE, debs) as both:
        yield both


@pytest.fixture(scope="module")
def pair(sites):
    sites.pair()
    sites.replicate(db1=sites.north.add_guest("db1"))
    home = sites.north.home("db1")
    sites.north.vmha("site", "send", "db1", on=home)
    sites.north.cluster.wait_idle()
    assert len(sites.north.boots("db1")) == 1
    return sites


def tick(*both):
    for site in both:
        print(site.vmha("site", "resume", "--automatic", check=False).stderr)


def runs(site):
    return any("db1" in node.guests() for node in site.nodes)


def record(site):
    words = ["crm_attribute", "-qGn", "vmha-owner-db1"]
    return json.loads(site.cluster.run(words).stdout)


def holds(site, ticket):
    words = ["crm_ticket", "-t", ticket, "-G", "granted"]
    return "true" in site.cluster.speaker().run(words, check=False).stdout


def forced_start(site):
    words = ["crm_resource", "-r", "db1", "--force-start"]
    result = site.cluster.speaker().run(words, 120, check=False)
    assert not runs(site)
    return result.stdout + result.stderr


def test_a_cold_start_waits_for_the_other_site_and_needs_nobody(pair):
    north = pair.north
    north.power_off()
    north.power_on()
    assert "vmha site resume db1" in forced_start(north)
    assert "--confirm-off" in north.vmha("status", check=False).stdout
    tick(north)
    north.wait_writing("db1")


def test_a_dead_line_prevents_no_local_failover(pair):
    north = pair.north
    pair.cut()
    try:
        tick(north)
        north.home("db1").power_off()
        north.wait_writing("db1")
    finally:
        pair.heal()
        north.power_on()
    assert holds(north, "vmha-guest-db1")


def test_a_node_that_survives_without_quorum_passes_no_ticket_on(pair):
    north = pair.north
    home = north.home("db1")
    (survivor,) = (node for node in north.nodes if node.name != home.name)
    for node in north.nodes:
        node.run(["corosync-cmapctl", "-s", "quorum.two_node", "u8", "0"])
    home.power_off()

    def is_dropped():
        north.vmha("site", "resume", "--automatic", check=False, on=survivor)
        return not holds(north, "vmha-guest-db1")

    until(90, is_dropped, "the ticket stays")
    north.power_on()
    survivor.run(["corosync-cmapctl", "-s", "quorum.two_node", "u8", "1"])
    assert not runs(north)
    tick(north)
    north.wait_writing("db1")


def test_controllers_are_proof_and_a_second_owner_is_loud_until_it_gives_up(pair):
    north, south = pair.north, pair.south
    device = {"agent": "fence_vmha_ipmi", "password_file": SECRET}
    given = {
        n.name: {**device, "ip": n.bmc.address, "username": n.bmc.user}
        for n in north.nodes
    }
    with south.editing() as file:
        file["sites"] = {"north": {"hosts": list(given), "controllers": given}}
    tick(south)
    north.power_off()
    south.vmha("site", "failover", "db1", "--yes")
    pair.cut()
    north.power_on()
    assert north.vmha("site", "resume", "--yes", check=False).code == 1
    north.vmha("site", "resume", "--confirm-off", "south", "--yes")
    north.wait_writing("db1")
    pair.heal()
    tick(north, south)
    for site in (north, south):
        assert "--give-up" in site.vmha("status", check=False).stdout
        assert not site.vmha("site", "send", "db1", check=False).ok

    south.vmha("site", "resume", "db1", "--give-up", "--yes")
    south.cluster.wait_where("db1", [], 200)
    south.cluster.wait_idle()
    assert "site north owns it" in forced_start(south)
    south.cluster.run(["crm_ticket", "-t", "vmha-guest-db1", "--grant", "--force"])
    south.cluster.wait_idle()
    assert not runs(south)
    tick(south, north)
    south.cluster.run(["crm_resource", "--cleanup", "-r", "db1"])
    south.cluster.wait_idle()  # until it is probed again, it may run anywhere
    south.vmha("site", "send", "--due")
    north.vmha("site", "send", "db1")


def install_booth(node):
    progress = Progress(sys.stderr)
    base = root.base(SUITE, progress)
    layer = root.extra_layer("booth", ["booth-pacemaker"], base, progress)
    shutil.copytree(layer / "usr", node.path("/usr"), symlinks=True, dirs_exist_ok=True)
    node.path("/etc/booth").mkdir(exist_ok=True)


@contextmanager
def booth(pair):
    """Follow the page, with shorter times. South's hub is the third place."""
    text, lines = re.findall(r"```text\n(.*?)```", PAGE.read_text(), re.DOTALL)[-2:]
    north, south = (
        s.nodes[0].address.rpartition(".")[0] for s in (pair.north, pair.south)
    )
    for old, new in {
        "192.0.2.10": f"{north}.250",
        "198.51.100.10": f"{south}.250",
        "203.0.113.10": f"{south}.254",
        "expire = 180": "expire = 30\ntimeout = 2\nretries = 3",
        "acquire-after = 360": "acquire-after = 120",
    }.items():
        assert old in text
        text = text.replace(old, new)
    for node in pair.nodes:
        install_booth(node)
        node.path("/etc/booth/vmha.conf").write_text(text)
        node.path("/etc/booth/authkey").write_text("only for this lab")
        node.path("/etc/booth/authkey").chmod(0o600)
    daemon = ["boothd", "daemon", "-S", "-c", "third", "-l", "/run/third.pid"]
    host = pair.south.nodes[0]
    # booth's agent would take a process with the same configuration for its own.
    host.path("/etc/booth/third.conf").write_text(text)
    words = [
        f"--net={pair.south.plan.hub}" if w == "-n" else w for w in host.command(daemon)
    ]
    with subprocess.Popen(words):
        try:
            for site, net in ((pair.north, north), (pair.south, south)):
                site.cluster.run(
                    ["sh", "-ec", lines.replace("192.0.2.10", f"{net}.250")]
                )
                site.cluster.wait_running("booth")
            yield
        finally:
            print(
                host.run(["grep", "booth", "/var/log/messages"], check=False).stdout[
                    -4000:
                ]
            )
            host.power_off()


def test_booth_stops_an_isolated_site_and_leaves_the_failover_to_a_person(pair):
    north, south = pair.north, pair.south
    north.cluster.pcs("property", "set", "stonith-timeout=20")
    north.cluster.pcs("resource", "update", "db1", "op", "stop", "timeout=40")
    boots = north.boots("db1")
    with booth(pair), pair.watch() as watch:
        until(50, lambda: tick(north, south) or record(south)["lease"], "no lease")
        assert (record(south)["stop_s"], north.boots("db1")) == (120, boots)
        pair.cut()
        assert not south.vmha("site", "failover", "db1", "--yes", check=False).ok
        until(90, lambda: holds(south, "vmha-lease-north"), "booth keeps the lease")
        south.cluster.wait_idle()
        assert (runs(north), runs(south)) == (False, False)
        south.vmha("site", "failover", "db1", "--yes")
        pair.heal()
        until(
            60,
            lambda: tick(south, north) or holds(north, "vmha-lease-north"),
            "the lease does not return",
        )
        north.cluster.wait_idle()
        assert (runs(north), runs(south)) == (False, True)
    assert watch.most_copies("db1") == 1
