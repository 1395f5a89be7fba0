"""Services in two real guest nodes, typed from docs/how-to/guest-nodes.md.

The tests build on each other.
"""

import json
import os
import time

import pytest
from lab import Lab
from lab.checkout import guide
from lab.clusters import servers
from lab.commands import run
from lab.embedded import plan, readme
from lab.releases.live import NODE
from lab.waiting import until
from lxml import etree

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
KEY, GUESTS, STANDBY, HAPROXY, SHARING = (
    body
    for page in ("how-to/guest-nodes.md", "how-to/guest-services.md")
    for _, _, body in guide.blocks(page)
)
AUTHKEY, SETTLE = "/etc/pacemaker/authkey", ("--yes", "--wait", "180")
HEAD = """\
cluster: {name: lab}
x-lab: &lab
  options: {migration_transport: tcp, migrate_options: --unsafe}
  backup: {folder: /shared/backups}
"""
# The guest needs 5 s where a server with firmware and systemd needs half a minute.
BOOT = "sleep 20; PCMK_logfile=none exec pacemaker-remoted"
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
NGINX = "pid /run/nginx.pid; events {} http { server { listen 8080; return 200 %s; } }"
DISK = """<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
<source file='/shared/%s.qcow2'/><target dev='vda' bus='virtio'/></disk>"""


@pytest.fixture(scope="module")
def lab(debs, suite):
    how = {"boot_delay_s": 45, "token_ms": 3000, "quick": True}
    with Lab(f"nodes-{os.getpid()}", 3, suite, debs, **how) as lab:
        prepare(lab)
        with lab.watch() as watch:
            yield lab
        assert {watch.most_copies(guest) for guest in watch.guests()} == {1}


def prepare(lab):
    first = lab.nodes[0]
    readme.prepare(lab)
    servers.prepare(lab)
    typed(lab, f"{KEY}\nmkdir /shared/backups")
    for name, guest in guests(lab).items():
        typed(lab, f"qemu-img create -f qcow2 /shared/{name}.qcow2 8M")
        files = {
            AUTHKEY: first.path(AUTHKEY).read_bytes(),
            "/etc/rc.local": BOOT,
            "/etc/nginx/nginx.conf": NGINX % name,
            "/etc/haproxy/haproxy.cfg": HAPROXY + "\n",
        }
        guest.define(files, devices=DISK % name)
    for node in lab.nodes:
        node.run(["tee", "-a", "/etc/hosts"], stdin=f"{servers.NETWORK}.101 web1\n")
    apply(lab, GUESTS.replace(", cluster_node:", "} #"))
    for guest in guests(lab).values():
        guest.shell("until ss -ltn | grep -q 3121; do sleep 2; done")


def guests(lab):
    return {f"web{n}": servers.Server(lab, f"web{n}", 100 + n) for n in (1, 2)}


def boots(lab):
    return [guest.shell(BOOT_ID) for guest in guests(lab).values()]


def vmha(lab, *words, check=True):
    lab.wait_idle(240)
    done = lab.nodes[0].run(["vmha", *words], 400, check=False)
    print("$ vmha", *words, f"\n{done.stdout}{done.stderr}"[:3000])
    return done.checked() if check else done


def answer(lab, *words):
    return json.loads(vmha(lab, *words, "--json", check=False).stdout)


def apply(lab, entries, check=True):
    folder = os.path.dirname(lab.guest_file("web1"))
    entries = entries.replace("config: /srv/vm", f"<<: *lab, config: {folder}")
    text = f"{HEAD}{entries}\nnodes:\n" + "".join(map(NODE.format, lab.nodes))
    (lab.directory / "shared/vmha.yaml").write_text(text)
    return vmha(lab, "apply", "/shared/vmha.yaml", *SETTLE, check=check)


def typed(lab, script):
    lab.nodes[0].run(["bash", "-ec", script], 240)
    lab.wait_idle(240)


def fetched(lab, port):
    """Return the guest that answers a client at the service's address, "" for none."""
    get = f"exec 3<>/dev/tcp/{servers.NETWORK}.50/{port}; echo 'GET /' >&3; cat <&3"
    client = ["nsenter", f"--net={plan.read(lab.name).hub}", "timeout", "2"]
    return run([*client, "bash", "-ec", get], 30, check=False).stdout


def lose_host(lab, resource, port):
    """Kill the host under a service; return when it answered, and its guest did."""
    node = lab.cluster.wait_running(resource)
    lost = guests(lab)[node.removesuffix("-node")]
    (other,) = guests(lab).keys() - {lost.name}
    host = lab.node(lab.cluster.wait_running(lost.name))
    began_s = time.monotonic()
    host.power_off()
    until(180, lambda: fetched(lab, port) == other, f"{other} does not take over")
    answered_s = time.monotonic() - began_s
    assert "3121" not in lost.shell("ss -ltn"), f"{lost.name} has booted before"
    lost.shell("until ss -ltn | grep -q 3121; do sleep 1; done")
    booted_s = time.monotonic() - began_s
    lab.recover(240)
    assert lab.cluster.where(resource) == [f"{other}-node"]
    return f"answers after {answered_s:.1f} s, lost guest after {booted_s:.1f} s"


def test_a_connection_that_would_fail_is_not_made(lab):
    web2 = guests(lab)["web2"]
    web2.shell(f"cp {AUTHKEY} /key; echo >>{AUTHKEY}")
    done = apply(lab, GUESTS.replace("true", "{port: 3122}"), check=False)
    web2.shell(f"cp /key {AUTHKEY}")
    assert done.code == 1
    assert "cannot reach port 3122 of web1" in done.stdout + done.stderr
    assert "differs between node1 and web2" in done.stdout + done.stderr
    assert "guest_nodes" not in answer(lab, "status")


def test_running_guests_become_nodes_and_get_nothing_of_ours(lab):
    before = boots(lab)
    apply(lab, GUESTS)
    assert boots(lab) == before
    status = answer(lab, "status")
    assert [node["state"] for node in status["guest_nodes"]] == ["online"] * 2
    assert len(status["nodes"]) == 3
    cib = etree.fromstring(lab.cluster.run(["cibadmin", "-Q"]).stdout)
    states = cib.findall("status/node_state[@remote_node='true']")
    assert [state.findall(".//lrm_resource") for state in states] == [[], []]


def test_a_standby_answers_before_the_lost_guest_has_booted(lab, figures):
    typed(lab, STANDBY)
    assert fetched(lab, 8080) in guests(lab)
    figures.append(f"standby service: {lose_host(lab, 'site-nginx', 8080)}")


def test_daily_work_restarts_neither_guest_nor_service(lab):
    name, before = fetched(lab, 8080), boots(lab)
    server = guests(lab)[name].shell("cat /run/nginx.pid")
    vmha(lab, "move", name, "--yes")
    vmha(lab, "snapshot", "create", name, "first")
    vmha(lab, "backup", "create", name)
    change = ("address", name, guests(lab)[name].address, f"{servers.NETWORK}.9")
    for words, reason in (
        (("reboot", name, "--yes"), "guest node"),
        ((*change, "--yes"), "guest node"),
        (("stop", name, "--yes"), "site-nginx"),
        (("snapshot", "revert", name, "first", "--dry-run"), "site-nginx"),
        (("clone", name, "web3", "--dry-run"), AUTHKEY),
    ):
        done = vmha(lab, *words, check=False)
        assert reason in done.stdout + done.stderr
    assert guests(lab)[name].shell("cat /run/nginx.pid") == server
    assert (fetched(lab, 8080), boots(lab)) == (name, before)
    assert lab.cluster.status().find("failures/failure") is None


def test_a_restore_hands_the_service_over(lab):
    name = fetched(lab, 8080)
    vmha(lab, "backup", "restore", name, "--yes")
    states = [node["state"] for node in answer(lab, "status")["guest_nodes"]]
    assert states == ["online"] * 2
    assert {name, fetched(lab, 8080)} == {"web1", "web2"}
    assert lab.cluster.status().find("failures/failure") is None


def test_two_guests_share_the_load_and_one_takes_all_of_it(lab, figures):
    def is_shared():
        return {fetched(lab, 80) for _ in range(4)} == {"web1", "web2"}

    typed(lab, "pcs resource delete site")
    typed(lab, SHARING)
    until(60, is_shared, "the load is not shared")
    figures.append(f"load sharing: {lose_host(lab, 'front-haproxy', 80)}")
    until(60, is_shared, "the load is not shared again")


def test_nothing_is_left_of_a_removed_node(lab):
    unspread, boot = GUESTS.partition("rules:")[0], boots(lab)[1]
    apply(lab, unspread)
    assert "pool will stop on web1-node" in vmha(lab, "remove", "web1", *SETTLE).stdout
    until(60, lambda: fetched(lab, 80) == "web2", "web2 does not serve")
    apply(lab, "guests:\n  web2: {config: /srv/vm/web2.xml}")
    status = answer(lab, "status")
    assert (len(status["nodes"]), status.get("guest_nodes")) == (3, None)
    assert guests(lab)["web2"].shell(BOOT_ID) == boot
    assert fetched(lab, 80) == ""
