"""A real Pacemaker cluster in two guests fences through the host cluster.

It is set up as docs/how-to/guest-clusters.md says. The tiny guests web1 and web2 are a
second guest cluster, whose agent runs on a host. The last host is a remote one.
"""

import base64
import os
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from cluster.usual import answer, vmha
from lab import Lab
from lab.checkout import guide
from lab.clusters import servers
from lab.embedded import readme
from lab.embedded.doctor import punctual
from lab.releases.live import NODE
from lab.waiting import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
SETTLE, KEY = ("--yes", "--wait", "120"), "/shared/web-key"
FILE = """\
cluster: {name: lab}
policy: {health: false}
x-slow: &slow {migration_transport: tcp, migrate_options: --unsafe, migration_speed: 1}
guests:
  db1: {config: DB1, guest_cluster: db, prefer: [node1], options: *slow}
  db2: {config: DB2, guest_cluster: db, prefer: [node2], options: *slow}
  web1: {config: WEB1, guest_cluster: web, prefer: [node1], options: *slow}
  web2: {config: WEB2, guest_cluster: web, prefer: [LAST], options: *slow}
guest_clusters:
  db: {}
  web: {keys: [KEY]}
rules: [{spread: [db1, db2]}, {spread: [web1, web2]}]
nodes:
"""
DISK = """<disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/>
<source file='/shared/data.img'/><target dev='vdb' bus='virtio'/><shareable/></disk>"""
PACK = (
    "tar -chf /shared/agent.tar -C / usr/sbin/fence_vmha_guest "
    "usr/lib/python3/dist-packages/vmha.py usr/lib/vmha/live/{agents,fence}"
)
COROSYNC = """\
totem {
version: 2
cluster_name: db
token: 10000
}
quorum {
provider: corosync_votequorum
two_node: 1
}
nodelist {
""" + "".join(
    f"node {{\nname: db{n}\nnodeid: {n}\nring0_addr: {servers.NETWORK}.10{n}\n}}\n"
    for n in (1, 2)
)
START = "exec >/var/log/start 2>&1; corosync; setsid pacemakerd &"


@pytest.fixture(scope="module")
def lab(debs, suite):
    how = {"boot_delay_s": 0, "token_ms": 5000, "quick": True, "remotes": 1}
    with Lab(f"inner-{os.getpid()}", 3, suite, debs, **how) as lab:
        prepare(lab)
        with lab.watch() as watch:
            yield lab
        assert {watch.most_copies(guest) for guest in watch.guests()} == {1}


def prepare(lab):
    first, shared = lab.nodes[0], lab.directory / "shared"
    readme.prepare(lab)
    servers.prepare(lab)
    first.run(["bash", "-ec", f"{PACK}; truncate -s 1M /shared/data.img"])
    first.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", KEY])
    files = {
        "/agent.tar": (shared / "agent.tar").read_bytes(),
        "/etc/corosync/corosync.conf": COROSYNC + "}\n",
    }
    for guest in databases(lab):
        guest.define(files, 384, DISK)
    text = FILE.replace("LAST", lab.nodes[-1].name)
    for name in ("web1", "web2"):
        lab.guest(name)
    for name in ("db1", "db2", "web1", "web2"):
        text = text.replace(name.upper(), lab.guest_file(name))
    text = text.replace("KEY", (shared / "web-key.pub").read_text().strip())
    text += "".join(map(NODE.format, lab.nodes)) + "    remote: true\n"
    (shared / "vmha.yaml").write_text(text)
    vmha(first, "apply", "/shared/vmha.yaml", *SETTLE)


def databases(lab):
    return [servers.Server(lab, f"db{n}", 100 + n) for n in (1, 2)]


def edit(lab, script):
    lab.wait_idle()
    words = ["env", f"EDITOR=sed -i '{script}'", "vmha", "edit", *SETTLE]
    lab.nodes[0].run(words, 300)


def hosts_of(lab, guest):
    """Read the process tables of the hosts, past vmha and libvirt."""
    return [node.name for node in lab.nodes if node.init() and guest in node.guests()]


def fence(lab, action, guest, through="node2,node1", limit_s=120):
    words = ["fence_vmha_guest", "-v", "-o", action, "-n", guest, "-a", through]
    words += ["-k", KEY, "--known-hosts-file=/root/.ssh/known_hosts", "--anonymous"]
    began_s = time.monotonic()
    done = lab.nodes[0].run([*words, f"--power-timeout={limit_s}"], 300, check=False)
    print(f"{action} {guest}: {time.monotonic() - began_s:.1f} s\n{done.stderr}")
    return done


def form_cluster(lab):
    db1, db2 = databases(lab)
    keys, device = (
        body.replace("192.0.2", servers.NETWORK)
        for _, kind, body in guide.blocks("how-to/guest-clusters.md")
        if kind == "sh nodes"
    )
    for guest in (db1, db2):
        guest.shell(f"tar -xf /agent.tar -C /; {START}")
    db1.shell(keys)
    packed = db1.shell("tar -czC /etc pacemaker | base64 -w0")
    db2.shell(f"echo {packed} | base64 -d | tar -xzC /etc")
    public = db1.shell("cat /etc/pacemaker/fence-key.pub").strip()
    edit(lab, f"s|db: {{}}|db: {{keys: [{public}]}}|")

    def shows(words):
        return words in db1.shell("sleep 3; crm_mon -1 || :")

    until(180, partial(shows, "Online: [ db1 db2 ]"), "no cluster forms in the guests")
    db1.shell(device.replace(" ip=", " debug_file=/fence.log ip="))
    until(300, partial(shows, "Started db"), "the fence device does not start")


def test_a_cluster_in_two_guests_fences_one_while_it_migrates(lab):
    (db1, _), first = databases(lab), lab.nodes[0]
    form_cluster(lab)
    first.run(["crm_resource", "-r", "db2", "--move", "--node", lab.nodes[-1].name])
    until(120, lambda: len(hosts_of(lab, "db2")) == 2, "db2 does not migrate")
    began_s = time.monotonic()
    db1.shell("stonith_admin --fence db2 --timeout 180")
    assert hosts_of(lab, "db2") == []
    print(f"fenced while migrating: {time.monotonic() - began_s:.1f} s")
    print(db1.shell("cat /fence.log"))
    lab.wait_idle()
    broken = lab.cluster.status().find("failures/failure[@task='migrate_to']")
    assert broken is not None, "the migration had ended before the fencing"
    first.run(["crm_resource", "-r", "db2", "--clear"])
    edit(lab, "s|health: false|&, migration_limit: 3|")
    late = first.run(["crm_resource", "-r", "db2", "--force-start"], 120, check=False)
    assert "has fenced it" in late.stdout + late.stderr
    first.run(["test", "-e", "/run/vmha/guests/db2.fenced"])
    assert hosts_of(lab, "db2") == []
    assert "vmha start db2" in vmha(first, "status", codes=(1,))
    vmha(first, "history")


def test_the_same_key_is_refused_for_another_group_and_gets_no_shell(lab):
    db1, _ = databases(lab)
    host, before = f"{servers.NETWORK}.1", hosts_of(lab, "web1")
    said = db1.shell(f"! fence_vmha_guest -a {host} -o off -n web1 2>&1")
    assert "may fence only db1, db2" in said
    assert hosts_of(lab, "web1") == before != []
    ssh = "cd /etc/pacemaker; ssh -i fence-key -o UserKnownHostsFile=fence-hosts"
    assert '"refused"' in db1.shell(f"{ssh} {host} touch /shared/shell")
    assert not (lab.directory / "shared/shell").exists()
    assert "prohibited" in db1.shell(f"{ssh} -W {host}:22 {host} 2>&1 || :")
    # As in a clone, the key of a group is on a machine that is not in that group.
    key = base64.b64encode((lab.directory / KEY[1:]).read_bytes()).decode()
    db1.shell(f"umask 077; echo {key} | base64 -d >/copy")
    assert "UUID" in db1.shell(f"! fence_vmha_guest -a {host} -k /copy -n web1 2>&1")


def test_on_starts_the_guest_and_check_accepts_the_group(lab):
    db1, _ = databases(lab)
    db1.shell("stonith_admin --unfence db2 --timeout 180")
    assert hosts_of(lab, "db2")
    lab.wait_idle()
    assert lab.cluster.status().find("failures/failure") is None
    checked = punctual(lambda: answer(lab.nodes[0], "check", codes=(0, 1, 2, 3)))
    findings = checked["findings"]
    own = [f for f in findings if "guest-cluster" in f["check"] or "data.img" in str(f)]
    # The lab's /shared is a local file system.
    assert ["not known to be shared" in str(finding) for finding in own] == [True]


def test_of_two_guests_that_fence_each_other_one_survives(lab):
    guests, hosts = ("web1", "web2"), ("node2", lab.nodes[-1].name)
    with ThreadPoolExecutor() as pool:
        ends = list(pool.map(partial(fence, lab, "off"), guests, hosts))
    assert sorted(end.code for end in ends) == [0, 1]
    assert [len(hosts_of(lab, guest)) for guest in guests] == [e.code for e in ends]
    lab.wait_idle()
    vmha(lab.nodes[0], "start", guests[ends[0].code], "--yes")


def test_a_reboot_restarts_a_guest_unless_an_administrator_has_stopped_it(lab):
    assert fence(lab, "reboot", "web2").code == 0
    until(120, lambda: hosts_of(lab, "web2"), "web2 does not start again")
    lab.wait_idle()
    assert "guest-fence" in vmha(lab.nodes[0], "history", "web2")
    vmha(lab.nodes[0], "stop", "web2", "--yes")
    assert [fence(lab, action, "web2").code for action in ("reboot", "on")] == [0, 1]
    lab.wait_idle()
    assert fence(lab, "status", "web2").code == 2
    vmha(lab.nodes[0], "start", "web2", "--yes")


def test_a_guest_of_a_lost_host_is_off_only_after_that_host_is_fenced(lab):
    lost = lab.node(*hosts_of(lab, "web2"))
    through = f"{lost.name},node1"
    lost.bmc.freeze()
    lost.cut()
    try:
        assert fence(lab, "off", "web2", through, limit_s=20).code == 1
    finally:
        lost.bmc.thaw()
    assert fence(lab, "off", "web2", through, limit_s=240).code == 0
    assert hosts_of(lab, "web2") == []


def test_the_timer_installs_a_missing_key_and_a_revoked_one_is_refused(lab):
    first = lab.nodes[0]
    keys = first.path("/root/.ssh/authorized_keys")
    whole = keys.read_text()
    keys.write_text(whole.splitlines()[0])
    assert fence(lab, "monitor", "web1", "node1").code == 1
    vmha(first, "metrics", "--write", codes=(0, 1))
    assert fence(lab, "monitor", "web1", "node1").code == 0
    edit(lab, "s|web: {keys.*|web: {}|")
    assert keys.read_text().count("\n") == whole.count("\n") - 1
    keys.write_text(whole)  # as on a host that has missed the change
    assert fence(lab, "monitor", "web1", "node1").code == 1
