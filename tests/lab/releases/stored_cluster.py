"""A cluster that runs the packages of a release, and gets a past from its commands.

``stored_recorder`` takes its samples from it;
tests/cluster/upgrade/test_mixed_versions.py upgrades it. The packages are built from
git's history.
"""

import fcntl
import json
import os
import shlex
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from lab import Lab, Progress
from lab.checkout.builds import ROOT, built
from lab.commands import run
from lab.embedded.readme import share_keys
from lab.hosts.guests import as_root
from lab.images.guest import Image, image
from lab.waiting import until

FILE, COPIES = "/shared/vmha.yaml", "/shared/copies"
GUEST, DISK, SECRET = "data1", "/shared/data1.qcow2", "/etc/pacemaker/bmc.secret"
HOMES = {GUEST: "node1", "web1": "node2", "web2": "node3"}
COMMAND_S = 600.0
SSHD = "mkdir -p /run/sshd && ssh-keygen -q -A && /usr/sbin/sshd -o UsePAM=no"
NODE = """\
  {0.name}:
    addresses: [{0.address}]
    capacity: {{cpu: 8, memory_mib: 1024}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: {0.bmc.address}, username: {0.bmc.user},
      password_file: {1}}}]]
"""
# The nodes share a folder, which libvirt takes for one of each node's own: --unsafe.
GUESTS = """\
guests:
  data1: {config: /shared/data1.xml, class: gold, prefer: [node1], start: {order: 1},
    options: {migration_transport: tcp, migrate_options: --unsafe}}
  web1: {config: /shared/web1.xml, priority: 1, prefer: [node2], start: {order: 2},
    options: {migration_transport: tcp}}
  web2: {config: /shared/web2.xml, prefer: [node3], start: {order: 2},
    options: {migration_transport: tcp}}
rules:
  - {spread: [web1, web2], hard: false}
"""
SETTINGS = {
    "88e13462": """\
cluster: {name: shop, token_ms: 3000}
classes: {gold: {priority: 3}}
""",
    "2b4736ed": f"""\
cluster: {{name: shop, detection_ms: 6600}}
classes:
  gold:
    priority: 3
    backup: {{folder: {COPIES}, every_h: 12, keep: {{last: 9}}}}
alerts: {{command: /usr/bin/true}}
""",
}
SETTINGS["0566b87a"] = SETTINGS["2b4736ed"]


def packages(commit, folder):
    """Build the Debian packages of a commit in an empty folder."""
    git = ["git", "-c", f"safe.directory={ROOT}", "-C", str(ROOT)]
    run([*git, "archive", "--output", f"{folder}/tree.tar", commit], 60)
    run(["tar", "-C", str(folder), "-xf", f"{folder}/tree.tar"], 60)
    return list(built(folder, folder / "dist").values())


@contextmanager
def released(commit, folder, suite="bookworm"):
    """Yield three nodes with a guest each, configured by the release's ``apply``."""
    debs, progress = packages(commit, folder), Progress(sys.stderr)
    name = f"shop-{os.getpid()}"
    lab = Lab(name, 3, suite, debs, 4.0, 3000, progress, quick=True)
    with lab:
        configure(lab, commit)
        yield lab


def configure(lab, commit):
    """Write the guests' definitions and the cluster file, and apply it."""
    first, nodes = lab.nodes[0], "nodes:\n"
    for node in lab.nodes:
        node.run(["install", "-D", "-m", "600", "/dev/null", SECRET])
        node.path(SECRET).write_text(node.bmc.password)
        node.run(["sh", "-c", SSHD])
        node.run(["systemd-tmpfiles", "--create", "--prefix=/var/log/vmha"])
        nodes += NODE.format(node, SECRET)
    share_keys(lab.nodes)
    first.path(FILE).write_text(SETTINGS[commit] + nodes + GUESTS)
    first.path(COPIES).mkdir()
    first.run(["qemu-img", "create", "-q", "-f", "qcow2", DISK, "1M"])
    shutil.copytree(image(writes=True).kernel.parent, first.path("/shared/writing"))
    writing = Image(Path("/shared/writing/vmlinuz"), Path("/shared/writing/initrd.img"))
    counting = replace(lab.guest(GUEST), image=writing, disk=DISK)
    # 2b4736ed makes no backup of a guest whose QEMU has another user.
    text = as_root(counting).replace("type='raw'", "type='qcow2'")
    text = text.replace("<vcpu>1<", "<vcpu current='1'>4<")
    first.path(f"/shared/{GUEST}.xml").write_text(text)
    for name in ("web1", "web2"):
        first.path(f"/shared/{name}.xml").write_text(lab.guest(name).xml())
    vmha(first, f"apply {FILE} --yes --wait 180")
    for guest, home in HOMES.items():
        move(lab, guest, home)


def vmha(node, command, codes=(0,)):
    """Run a command that must end with one of the exit codes; return its JSON."""
    result = node.run(["vmha", *shlex.split(command), "--json"], COMMAND_S, check=False)
    output = f"{node.name}: vmha {command}: {result.stdout}{result.stderr}"
    assert result.code in codes, output
    assert result.stdout, output
    return json.loads(result.stdout)


def move(lab, guest, node):
    """Have Pacemaker bring a guest to a node, unless it is there."""
    if lab.cluster.wait_running(guest) != node:
        lab.cluster.run(["crm_resource", "-r", guest, "--move", "--node", node])
        lab.cluster.wait_where(guest, [node], COMMAND_S)
        lab.wait_idle()
        lab.cluster.run(["crm_resource", "-r", guest, "--clear"])
        lab.wait_idle()


def resize_journal(node, options):
    """Return the journal of a resize, which waits for a lock meanwhile."""
    query = ["crm_attribute", "--node", node.name, "--name", "vmha-resize", "-Gq"]
    with ThreadPoolExecutor() as pool:
        with node.path("/run/vmha/size.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            resize = pool.submit(vmha, node, f"resize {GUEST} {options} --yes")
            until(120, lambda: node.run(query, check=False).code == 0, "no journal")
            journal = node.run(query).stdout.strip()
        resize.result()
    return journal


def send_alerts(node):
    """Do what vmha-alerts.service does."""
    node.run(["sh", "-c", "setsid vmha send-alerts >>/var/log/lab/alerts.log 2>&1 &"])


def keep_ledger(lab):
    """Do what vmha-ledger.timer does each minute."""
    for node in lab.nodes:
        node.run(["vmha", "metrics", "--write", "/tmp/vmha.prom"], COMMAND_S)


def lose_node3(lab):
    """Put an outage of web2 into the ledger; then node and guest come back."""
    keep_ledger(lab)
    with lab.watch() as watch:
        lost_s = time.monotonic()
        lab.node("node3").power_off()
        watch.wait_tick("web2", lost_s, COMMAND_S, not_on="node3")
    lab.recover()
    move(lab, "web2", "node3")
    lab.node("node3").run(["sh", "-c", SSHD])
    keep_ledger(lab)
