"""What the web page costs with 300 guests, in a running cluster of three nodes.

Their agent is a script that starts no emulator, so Pacemaker's records are real.
For their load, each has a copy of libvirt's record of the one real guest.
"""

import json
import os
import statistics
import time
import uuid
from pathlib import Path

import pytest
from lab import Lab
from lab.browser import Browser
from lab.embedded import readme, timer, web
from lxml import etree
from playwright.sync_api import expect

from vmha.agents.vm.presence.record import FOLDER, Record, RecordStore

pytestmark = [pytest.mark.bench, pytest.mark.timeout(3000)]
GUESTS, ROUNDS, IDLE_S = 300, 5, 600
DAEMONS = ("cockpit-ws", "pacemaker-based", "libvirtd")
AGENT = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="VirtualDomain"/>' ;;
start) : >"/run/$OCF_RESOURCE_INSTANCE" ;;
stop) rm -f "/run/$OCF_RESOURCE_INSTANCE" ;;
monitor) [ -e "/run/$OCF_RESOURCE_INSTANCE" ] || exit 7 ;;
esac
"""
GUEST = """<primitive id="g{0}" class="ocf" provider="bench" type="VirtualDomain">
<instance_attributes id="g{0}-a"><nvpair id="g{0}-c" name="config" value="{1}"/>
</instance_attributes></primitive>"""
# Milliseconds from the start of the frame's loading until its list has a text.
SEEN = """text => new Promise(function look(resolve) {
    const list = document.querySelector("tbody");
    if (list?.textContent.includes(text)) resolve(performance.now());
    else setTimeout(look, 10, resolve);
})"""


@pytest.fixture
def crowded(debs):
    with Lab("web-cost", debs=debs, token_ms=3000, quick=True, cockpit=True) as lab:
        lab.configure(["web1"])
        readme.prepare(lab)  # the nodes are asked over ssh
        add_guests(lab, GUESTS - 1)
        add_load(lab)
        with timer.running(lab.nodes, "vmha-load"):
            yield lab


@pytest.fixture
def chromium(crowded):
    with Browser(web.serve(crowded)) as browser:
        yield browser


def add_guests(lab, count):
    for node in lab.nodes:
        agent = node.path("/usr/lib/ocf/resource.d/bench/VirtualDomain")
        agent.parent.mkdir(exist_ok=True)
        agent.write_text(AGENT)
        agent.chmod(0o755)
    guests = "".join(GUEST.format(n, lab.guest_file("web1")) for n in range(count))
    add = ["cibadmin", "--modify", "--scope=resources", "--xml-pipe"]
    lab.nodes[0].run(add, stdin=f"<resources>{guests}</resources>")
    lab.wait_idle(900)


def add_load(lab):
    (real,) = lab.cluster.where("web1")
    status = etree.parse(lab.node(real).path("/run/libvirt/qemu/web1.xml"))
    status.getroot().set("pid", "1")
    for node in lab.nodes:
        store = RecordStore(str(node.path(FOLDER)))
        for name in (path.name for path in node.path("/run").glob("g[0-9]*")):
            own = status.find("domain/uuid").text = str(uuid.uuid4())
            status.write(node.path(f"/run/libvirt/qemu/{name}.xml"))
            store.write(name, Record(name, own, "qemu", "qemu:///system", ""))
    guests = json.loads(lab.nodes[0].run(["vmha", "load", "--json"], 300).stdout)[
        "guests"
    ]
    assert sum(guest["cpu_percent"] is not None for guest in guests.values()) == GUESTS


def idle_shares(parts):
    """Return the share of a core that each group of processes takes."""
    before_s = {name: processor_s(pids) for name, pids in parts.items()}
    time.sleep(IDLE_S)
    return {n: (processor_s(pids) - before_s[n]) / IDLE_S for n, pids in parts.items()}


def processor_s(pids):
    """Return the time of these processes and all their descendants, also ended ones."""
    total_s = 0.0
    for pid in pids:
        try:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            lists = [
                f.read_text() for f in Path(f"/proc/{pid}").glob("task/*/children")
            ]
        except OSError:
            continue
        total_s += sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        total_s += processor_s(" ".join(lists).split())
    return total_s


def took_s(action):
    began_s = time.monotonic()
    action()
    return time.monotonic() - began_s


def test_the_list_is_quick_and_follows_the_cluster(crowded, chromium, figures):
    node, tab = crowded.nodes[0], chromium.open("node1")
    frame = tab.frame
    frame.get_by_role("link", name="Guests").click()
    status_s, list_s = [], []
    node.run(["vmha", "status"], 300, check=False)  # it remembers its forecast
    for _ in range(ROUNDS):
        time.sleep(5)  # the page's own forecast
        status_s.append(took_s(lambda: node.run(["vmha", "status"], 300, check=False)))
        with frame.expect_navigation(wait_until="commit"):
            frame.evaluate("setTimeout(() => location.reload())")
        list_s.append(frame.evaluate(SEEN, "running") / 1000)
    expect(frame.get_by_role("heading", name=f"{GUESTS} guests")).to_be_visible()
    ratio = statistics.median(list_s) / statistics.median(status_s)
    figures.append(f"list {list_s}, vmha status {status_s}: ratio {ratio:.2f}")

    time.sleep(15)
    node.run(
        ["crm_resource", "-r", "g1", "--meta", "-p", "target-role", "-v", "Stopped"]
    )
    follows_s = took_s(lambda: frame.evaluate(SEEN, "stopped"))
    figures.append(f"from ordering a stop until the page shows it: {follows_s:.2f} s")
    assert ratio < 2
    assert follows_s < 2


def test_an_open_page_is_cheap(crowded, chromium, figures):
    node, tab = crowded.nodes[0], chromium.open("node1")
    frame = tab.frame
    frame.get_by_role("link", name="Guests").click()
    expect(frame.get_by_role("heading", name=f"{GUESTS} guests")).to_be_visible()
    time.sleep(15)
    devtools = tab.page.context.browser.new_browser_cdp_session()
    processes = devtools.send("SystemInfo.getProcessInfo")["processInfo"]
    session = [process["id"] for process in processes if process["type"] == "browser"]
    other = crowded.nodes[1]
    parts = {
        "node": [pid for name in DAEMONS for pid in node.pids(name)],
        "another node": [*other.pids("sshd"), *other.pids("libvirtd")],
        "browser": session,
    }
    shares = idle_shares(parts)
    figures.append(f"of a core: {shares}")

    frame.evaluate("location.hash = '#/nodes/node2'")  # both bars and graphs
    expect(frame.get_by_role("slider", name="Processor")).to_be_visible()
    time.sleep(15)
    with_graphs = idle_shares(parts)
    figures.append(f"of a core, with graphs: {with_graphs}")
    for measured in (shares, with_graphs):
        assert 0 < measured["node"] < 0.02
        assert 0 < measured["another node"] < 0.02
