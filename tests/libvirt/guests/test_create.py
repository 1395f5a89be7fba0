"""libvirt runs and migrates what ``vmha create`` defines, with room to grow."""

import pytest
from lab.clusters.context import FakeContext
from lxml import etree

from vmha.agents.domainxml import document
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.process import run
from vmha.heartbeat.doctor.node.guests import passing_errors
from vmha.heartbeat.guests.create import hosts, media
from vmha.heartbeat.guests.create.definition import definition
from vmha.heartbeat.guests.create.machine import Files, NewDisk
from vmha.heartbeat.guests.resize import slots
from vmha.heartbeat.storage import images

OLD = {
    "chipset": "pc",
    "firmware": "uefi",
    "disks": tuple(NewDisk(1 << 20, bus, "s1") for bus in ("ide", "scsi", "sata")),
    "genid": "5d7e6d0a-9c7b-4b7c-8f6e-3c1f6a1f0001",
    "system": {"serial": "42"},
}


class Nodes:
    def __init__(self, *both):
        self.own, self.hosts = both[0].name, {host.name: host for host in both}

    def run(self, node, script, deadline, stdin=""):
        words = self.hosts[node].inside(["sh", "-c", script])
        done = run(words, Deadline(300), {}, stdin)
        assert done.exit_code == 0, done.stderr
        return done.stdout


@pytest.mark.parametrize("kind", ["linux", "windows", "old"])
def test_libvirt_runs_the_definition(alpha, beta, tmp_path, kind):
    machine = media.usual(f"new-{kind}", kind == "windows")._replace(
        cpu=1, memory_mib=128
    )
    machine = machine._replace(cards=(), iso=str(tmp_path / "deleted.iso"))
    machine = machine._replace(**OLD) if kind == "old" else machine
    context, files = FakeContext(nodes=Nodes(alpha, beta)), Files(str(tmp_path), "new")
    asked = hosts.ask(context, context.nodes.hosts, files.folder, "")
    platform = hosts.platform(context, asked, machine)._replace(cpu=2)
    for number, disk in enumerate(machine.disks):
        images.create(files.disk(number), disk.size_bytes)
    path = tmp_path / "new.xml"
    path.write_text(definition(machine, platform._replace(virtualization="kvm"), files))
    alpha.run("virt-xml-validate", str(path), "domain")
    # Several cores would prevent the migration from Debian 12 to 13.
    assert ("<topology" in path.read_text()) == (kind == "windows")
    path.write_text(definition(machine, platform, files))
    assert passing_errors(document.parse(path.read_text(), kind)) == []
    try:
        alpha.virsh("create", "--paused", str(path))
        running = etree.fromstring(alpha.virsh("dumpxml", machine.uuid))
        assert len(slots.free(running)) >= 6
        assert (tmp_path / "new_VARS.fd").exists() == (kind != "linux")
        if kind == "linux":
            alpha.virsh("setvcpus", machine.uuid, "2")
            target = f"qemu+tcp://{beta.name}/system"
            alpha.virsh("migrate", "--live", "--unsafe", machine.uuid, target)
            assert beta.virsh("domname", machine.uuid) == machine.name
            reports = "qom-get balloon0 free-page-reporting"
            said = beta.virsh("qemu-monitor-command", machine.uuid, "--hmp", reports)
            assert said == "true"
    finally:
        for host in (alpha, beta):
            host.virsh("destroy", machine.uuid, check=False)
