"""A cluster for the guest that users have (``lab.images.uefi``), and ways to ask both.

The last node serves the storage with GlusterFS, which libvirt knows as shared. It has
no room for guests, and stays up.
"""

from __future__ import annotations

import json
import os
import shutil
from functools import partial
from typing import TYPE_CHECKING, Any
from uuid import uuid5

from lab.embedded import files, readme
from lab.images import agent, uefi
from lab.images.guest import NAMESPACE
from lab.waiting import until

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.node import Node

GUEST, BRIDGE = "office", "lan7"
VOLUME, POINT, COPIES = "guests", "/srv/guests", "/shared/copies"
TPM_FOLDER = "/var/lib/libvirt/swtpm"
FILE = "/shared/vmha.yaml"
WORKS_S = 500.0
NODE = """\
  {name}:
    addresses: [{address}]
    capacity: {{cpu: 8, memory_mib: {memory_mib}}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: {bmc}, username: {user},
      password_file: {secret}}}]]
"""
CLUSTER = """\
cluster: {{name: {name}}}
nodes:
{nodes}classes:
  gold:
    priority: 3
    limits: {{disk_iops: 5000}}
    backup: {{folder: {copies}, every_h: 24}}
policy: {{health: false}}
"""


def provide(lab: Lab) -> None:
    """Configure the cluster; give each node the storage, the network, the guest."""
    server = lab.nodes[-1]
    readme.prepare(lab)
    server.run(["glusterd"], WORKS_S)
    gluster = ("gluster", "--mode=script", "volume")
    brick = f"{server.name}:/var/lib/gluster-brick"
    server.run([*gluster, "create", VOLUME, brick, "force"], WORKS_S)
    # OVMF writes its variables byte by byte. With write-behind, Gluster queues these
    # writes, each takes longer than the one before, and a boot takes many minutes.
    server.run([*gluster, "set", VOLUME, "performance.write-behind", "off"], WORKS_S)
    server.run([*gluster, "start", VOLUME], WORKS_S)
    definition = uefi.DOMAIN.format(
        name=GUEST,
        uuid=uuid5(NAMESPACE, GUEST),
        folder=POINT,
        bridge=BRIDGE,
        serial=f"{files.SERIALS}/{GUEST}.serial",
    )
    for node in lab.nodes:
        mount(lab, node)
        node.path(lab.guest_file(GUEST)).write_text(definition)
        node.run(["ip", "link", "add", BRIDGE, "up", "type", "bridge"])
        node.run(["ip", "address", "add", "192.0.2.1/24", "dev", BRIDGE])
    shutil.copy(uefi.disk(), lab.directory / "shared/uefi.raw")
    image = f"{POINT}/{GUEST}.qcow2"
    convert = ["qemu-img", "convert", "-O", "qcow2", "/shared/uefi.raw", image]
    server.run(convert, WORKS_S)
    server.run(["mkdir", COPIES])
    server.path(FILE).write_text(_described(lab))
    vmha(server, "apply", FILE, "--yes", "--wait", "200")


def _described(lab: Lab) -> str:
    nodes = (
        NODE.format(
            name=node.name,
            address=node.address,
            memory_mib=128 if node is lab.nodes[-1] else 4096,
            bmc=node.bmc.address,
            user=node.bmc.user,
            secret=readme.PASSWORD.format(node.name),
        )
        for node in lab.nodes
    )
    return CLUSTER.format(name=lab.name, nodes="".join(nodes), copies=COPIES)


def mount(lab: Lab, node: Node) -> None:
    """Mount the storage, and the TPM's folder once it is there, as fstab would."""
    script = f"""
        mkdir -p {POINT} {TPM_FOLDER}
        mountpoint -q {POINT} ||
            mount -t glusterfs {lab.nodes[-1].name}:/{VOLUME} {POINT}
        [ ! -d {POINT}/swtpm ] || mountpoint -q {TPM_FOLDER} ||
            mount --bind {POINT}/swtpm {TPM_FOLDER}
    """
    node.run(["sh", "-ec", script], WORKS_S)


def settle(lab: Lab) -> None:
    """Bring back what a fault has taken, and forget its failures."""
    lab.recover(WORKS_S)
    for node in lab.nodes:
        mount(lab, node)
    if lab.cluster.status().find("./failures/failure") is not None:
        lab.cluster.run(["crm_resource", "--cleanup"])
        lab.wait_idle(WORKS_S)


def vmha(node: Node, *words: str, codes: tuple[int, ...] = (0,)) -> str:
    """Run the installed command and return all that it says."""
    done = node.run(["vmha", *words], WORKS_S, check=False)
    print(f"{node.name}# vmha {' '.join(words)}\n{done.stdout}{done.stderr}")
    assert done.code in codes, done.stdout + done.stderr
    return done.stdout if "--json" in words else done.stdout + done.stderr


def answer(node: Node, *words: str, codes: tuple[int, ...] = (0,)) -> Any:
    """Return the command's answer for programs."""
    return json.loads(vmha(node, *words, "--json", codes=codes))


def home(lab: Lab, guest: str = GUEST) -> Node:
    """Return the node where a guest runs."""
    return lab.node(lab.cluster.wait_running(guest, WORKS_S))


def inside(lab: Lab, guest: str = GUEST):
    """Return the way to run a script in a guest where it runs now."""
    node = home(lab, guest)

    def virsh(*words: str) -> str:
        return node.run(["virsh", "-q", *words], 60, check=False).stdout

    return partial(agent.shell, virsh, guest)


def boot(lab: Lab) -> str:
    """Return the id of the guest's present boot."""
    return inside(lab)("cat /proc/sys/kernel/random/boot_id")


def mark(lab: Lab) -> uefi.Marks:
    """Write a new word to the guest's disk, UEFI variables and TPM."""
    word = os.urandom(4).hex()
    uefi.remember(inside(lab), word)
    return uefi.Marks(word, word, word)


def marks(lab: Lab, guest: str = GUEST) -> uefi.Marks:
    """Return what a guest finds in these three places."""
    return uefi.remembered(inside(lab, guest))


def await_address(lab: Lab, address: str) -> None:
    """Wait until the guest answers its node over its network card."""
    node, ping = home(lab), ["ping", "-c", "1", "-W", "1", address]
    until(60, lambda: node.run(ping, check=False).code == 0, f"{address} is silent")


def add_loop_devices(node):
    """Give a node what a restore drill needs; it has no devtmpfs that would."""
    os.mknod(node.path("/dev/loop-control"), 0o020660, os.makedev(10, 237))
    for minor in range(64):
        os.mknod(node.path(f"/dev/loop{minor}"), 0o060660, os.makedev(7, minor))
