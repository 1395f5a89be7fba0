"""Two user-mode nodes that can have every kind of storage, set up by ``vmha setup``.

They share a LUN over iSCSI and two folders of an NFS server. Each has a disk for
mirrors, swtpm, and Ceph's clients; a Ceph itself belongs into ``room.network``.
Corosync is configured beforehand, with two links: pcs needs too long for that here.
"""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

from lab.commands import Result, run
from lab.embedded.plan import BMC_OPERATOR, BMC_PASSWORD
from lab.images import bootsector
from lab.waiting import until

from .array import Array, second_address
from .bare import CONSOLE_HOOK, SETUP_S
from .cluster import COROSYNC, NODE, Cluster
from .machine import COMMAND_S, Machine
from .room import Room, bmc_address, on_each

if TYPE_CHECKING:
    from collections.abc import Sequence

SETUP = "vmha setup node1 node2 --controllers controllers"
LVM = f"--lvm san={Array.device}"
MIRROR = "--mirror /dev/ubdb"
FOLDER, BACKUPS = "/srv/guests", "/srv/backup"
IMAGE = "/srv/guest.raw"
"""On each node: a guest that writes numbered blocks, and reports them."""
SMALL = "--cpu 1 --memory 128 --network none --yes --timeout 600"
LUN_MIB = 1024
EXPORT = r"""
    cd /lib/systemd/system
    systemctl stop vmha-*.timer
    mkdir -p /guests /backup /etc/nfs.conf.d
    printf '%s 192.0.2.0/24(rw,no_root_squash,no_subtree_check)\n' /guests /backup \
        >/etc/exports
    printf '[nfsd]\nvers3=n\nlease-time=30\ngrace-time=30\n' >/etc/nfs.conf.d/lab.conf
    systemctl start nfs-server"""
# Timers, sessions and restarts of libvirtd would take most of these machines' time.
PREPARE = rf"""
    cd /lib/systemd/system
    for unit in vmha-*.timer vmha-alerts.*; do
        ln -sf /dev/null /etc/systemd/system/$unit
    done
    sed -i -E '/_(systemd|motd)/d' /etc/pam.d/common-session /etc/pam.d/sshd
    rm -f /etc/init.d/*
    echo LIBVIRTD_ARGS= >/etc/default/libvirtd
    mkdir -p /etc/libvirt/hooks {FOLDER} {BACKUPS}
    echo {shlex.quote(CONSOLE_HOOK)} >/etc/libvirt/hooks/qemu
    chmod +x /etc/libvirt/hooks/qemu
    echo 'nas:/guests {FOLDER} nfs _netdev,vers=4.2 0 0' >>/etc/fstab
    echo 'nas:/backup {BACKUPS} nfs _netdev,vers=4.2 0 0' >>/etc/fstab"""
START = r"""
    mount -at nfs
    systemctl -q enable --now corosync pacemaker
    # A fenced node must not be back before the other has waited for the long token.
    mkdir /etc/systemd/system/corosync.service.d
    printf '[Service]\nExecStartPre=sleep 45\n' >$_/late.conf
    sync"""
# The host's load must not look like a sick node.
NO_HEALTH = """
    { vmha edit --print; echo 'policy: {health: false}'; } | vmha apply - --yes"""


class StoragePair:
    """node1 and node2 in a room of user-mode machines: ``boot``, then ``set_up``."""

    def __init__(self, room: Room) -> None:
        self.room = room
        self.array = Array(room)

    @property
    def nodes(self) -> list[Machine]:
        return self.room.machines[:2]

    def boot(self) -> None:
        """Start the machines and an empty cluster, and connect their storage."""
        room = self.room
        room.boot("node1", "node2", "nas")
        self.array.serve(LUN_MIB)
        on_each(room.machines, Machine.wait_booted)
        room.machines[2].run(EXPORT)
        on_each(self.nodes, self._prepare)
        Cluster(room, self.nodes).wait_members()
        lines = shlex.join(
            f"{node.name} {bmc_address(node.name)} {BMC_OPERATOR} {BMC_PASSWORD}"
            for node in self.nodes
        )
        self.at_desk(f"umask 077; printf '%s\\n' {lines} >controllers")

    def _prepare(self, node: Machine) -> None:
        listed = "".join(
            NODE.format(n.name, i, f"{n.address}\n ring1_addr: {second_address(n)}")
            for i, n in enumerate(self.nodes, 1)
        )
        self.room.connect_bmc(node)
        node.write("/etc/corosync/corosync.conf", COROSYNC.format(nodes=listed, two=1))
        node.write(IMAGE, bootsector.image(keeps_blocks=True))
        node.run(PREPARE)
        self.array.connect(node)
        node.run(START)

    def set_up(self, options: Sequence[str] = (LVM, MIRROR)) -> None:
        """Run ``vmha setup``, which restarts each node once."""
        done = self.at_desk(f"{SETUP} {' '.join(options)} --yes")
        on_each(self.nodes, Machine.hang_up)
        assert done.ok, done
        on_each(self.nodes, lambda node: node.run("virsh capabilities >/dev/null"))
        self.nodes[0].run(NO_HEALTH)

    def at_desk(self, line: str) -> Result:
        """Run a command on the administrator's machine."""
        words = ("chroot", str(self.room.programs), "sh", "-c", f"cd /tmp; {line}")
        return run(self.room.inside(*words), SETUP_S, False)

    def confirmed(self, guest: str, *nodes: Machine) -> list[int]:
        """Return the counts that a guest of ``IMAGE`` has reported as written."""
        files = [node.outside / f"{guest}.console" for node in nodes or self.nodes]
        text = b"".join(file.read_bytes() for file in files if file.exists())
        return [int(count) for count in re.findall(rb"wrote (\d+)\.", text)]

    def roles(self, guest: str) -> list[Machine]:
        """Wait for new writes; return the guest's node, then the other one."""
        before = {node: len(self.confirmed(guest, node)) for node in self.nodes}

        def news(node: Machine) -> int:
            return len(self.confirmed(guest, node)) - before[node]

        until(COMMAND_S, lambda: max(map(news, self.nodes)) > 2, "it does not write")
        return sorted(self.nodes, key=news, reverse=True)
