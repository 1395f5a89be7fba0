"""The guest ``web`` in a cluster of machines, and what every storage must do for it.

What it has read from its disk and written there is taken from its own console, on each
node: see ``images.bootsector``.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from lab.images import bootsector

from .cluster import by_hand

if TYPE_CHECKING:
    from .cluster import Cluster
    from .machine import Machine

IMAGE = "~/web.img"  # where the documentation has it
CONSOLE = "/var/log/libvirt/qemu/web.console"
LINE = re.compile(r"(found|wrote|failed) (\d+)\.\r?$", re.MULTILINE)
KVM = f"""\
<domain type='kvm'>
  <name>web</name>
  <uuid>5d7e6d0a-9c7b-4b7c-8f6e-3c1f6a1f0001</uuid>
  <memory unit='MiB'>64</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='q35'>hvm</type></os>
  <features><acpi/><apic/><smm state='off'/></features>
  <cpu mode='host-model'/>
  <devices>
    <disk type='{{kind}}' device='disk'>
      <driver name='qemu' type='{{format}}' cache='none'/>
      <source {{source}}='{{path}}'/>
      <target dev='vda' bus='virtio'/>
    </disk>
    <controller type='usb' model='none'/>
    <serial type='pty'><log file='{CONSOLE}' append='on'/></serial>
  </devices>
</domain>
"""
# The guest's BIOS spins while its disk waits. Its node's clock then runs at a fifteenth
# of the others' (machine.CLOCK): it may miss a grace time, or a node that joins.
THROTTLE = "virsh schedinfo web --live --set vcpu_quota=10000"


def definition(path: str) -> str:
    """The KVM guest with this disk: a device, or a file with its format as ending."""
    if path.startswith("/dev/"):
        return KVM.format(kind="block", format="raw", source="dev", path=path)
    ending = path.rpartition(".")[2]
    return KVM.format(kind="file", format=ending, source="file", path=path)


def without_kvm(xml: str) -> str:
    """A definition for a user-mode machine."""
    plain = xml.replace("  <cpu mode='host-model'/>\n", "")
    return plain.replace("type='kvm'", "type='qemu'")


class Web:
    """The resource ``web``, whose image is put on node1; ``config`` is for ``xml``."""

    console = CONSOLE

    def __init__(
        self, cluster: Cluster, xml: str, config: str = "/srv/guests/web.xml"
    ) -> None:
        self._cluster = cluster
        self._xml = xml
        self.config = config
        cluster.any.write("web.img", bootsector.image())
        cluster.any.run(f"truncate -s 16M {IMAGE}")

    def create(self, parameters: str = "") -> None:
        """Write its definition and create it stopped, as the manual's recipes say."""
        for node in self._cluster.nodes:
            node.write(self.config, self._xml)
        (line,) = by_hand("pcs resource create web ")
        own = line.replace("/srv/guests/web.xml", f"{self.config} {parameters}")
        self._cluster.pcs(f"{by_hand('pcs resource defaults')[0]}\n{own} --disabled")

    def start(self) -> int:
        """Let the cluster start it; return the count that it found on its disk."""
        self._set("target-role", "Started")
        self._cluster.settle()
        return self._booted(self.home, 0)

    def stop(self) -> None:
        self._set("target-role", "Stopped")
        self._cluster.settle()

    @property
    def home(self) -> Machine:
        """The one node where Pacemaker has it."""
        name = self._cluster.any.run("crm_resource --quiet --locate --resource web")
        (node,) = (node for node in self._cluster.nodes if node.name == name)
        return node

    def said(self, node: Machine, word: str) -> list[int]:
        """The counts that it has said with this word on a node; no error is allowed."""
        text = node.run(f"[ ! -e {self.console} ] || cat {self.console}")
        lines = LINE.findall(text)
        assert "failed" not in dict(lines), f"its disk failed on {node.name}"
        return [int(count) for said, count in lines if said == word]

    def wait_written(self, node: Machine, count: int) -> None:
        """Wait until its last write on a node is beyond a count."""
        last = f"grep -ao '^wrote [0-9]*\\.' {self.console} | tail -n 1 | tr -dc 0-9"
        node.until(f'[ "0$({last})" -gt {count} ]')

    def migrate(self) -> None:
        """Move it to the other node, where it must count on without a boot."""
        source = self.home
        target = self._cluster.other(source)
        boots = self.said(target, "found")
        # An idle libvirtd ends, and here it starts more slowly than the agent waits.
        target.run("systemd-run -q virsh event --all --loop; virsh version")
        source.run("crm_resource --move --resource web")
        self._cluster.settle()
        source.run("crm_resource --clear --resource web")
        assert self.home is target
        self.wait_written(target, self.said(source, "wrote")[-1])
        assert self.said(target, "found") == boots, "it was restarted, not migrated"
        assert not source.call("pgrep -f '^[^ ]*qemu-system.*guest=web'").ok

    def lose_its_node(self, storage_hangs: bool = False) -> Machine:
        """Cut its node's power: it runs on the other, with every confirmed write."""
        dead = self.home
        survivor = self._cluster.other(dead)
        boots = len(self.said(survivor, "found"))
        confirmed = self.said(dead, "wrote")[-1]
        self._cluster.lose(dead)
        assert self._booted(survivor, boots) >= confirmed
        self._cluster.settle(storage_has_hung=storage_hangs)
        history = survivor.run(f"stonith_admin --history {dead.name} --output-as xml")
        assert 'status="success"' in history, history
        return dead

    def back_up_and_restore(self) -> None:
        self._set("vmha-backup-folder", "/srv/backup")
        self._set("vmha-backup-every-h", "4")
        self.goes_back("vmha backup create web", "vmha backup restore web --yes")
        self.home.run("vmha backup confirm web --yes")

    def goes_back(self, save: str, restore: str) -> None:
        """After the second command its disk has the count of the first one's time."""
        node = self.home
        before = self.said(node, "wrote")[-1]
        node.run(save)
        after = self.said(node, "wrote")[-1] + 1  # one write may be under way
        self.wait_written(node, after)
        alive = [one for one in self._cluster.nodes if one.is_on()]
        boots = {one: len(self.said(one, "found")) for one in alive}
        node.run(restore)
        self._cluster.settle()
        node = self.home
        assert before <= self._booted(node, boots[node]) <= after

    def _booted(self, node: Machine, boots: int) -> int:
        """Wait for one more boot than ``boots`` and a write; return what it found."""
        node.until(f"[ $(grep -ac 'found [0-9]*\\.' {self.console}) -gt {boots} ]")
        (count,) = self.said(node, "found")[boots:]
        self.wait_written(node, count)
        return count

    def _set(self, name: str, value: str) -> None:
        self._cluster.any.run(f"crm_resource -r web --meta -p {name} -v {value}")
