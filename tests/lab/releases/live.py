"""Plays live.script in a lab of three nodes with the packages of a release."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path

from lab import Lab
from lab.commands import Result
from lab.embedded import readme
from lab.embedded.node import Node
from lab.images import bootsector, initramfs
from lab.images.cache import CACHE
from lab.images.guest import Image
from lab.releases import invocations
from lab.releases.recording import Recording
from lab.waiting import until

COMMAND_S = 600.0
NODE = """\
  {0.name}:
    addresses: [{0.address}]
    capacity: {{cpu: 8, memory_mib: 2048}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: {0.bmc.address}, username: {0.bmc.user},
      password_file: /etc/pacemaker/bmc-{0.name}}}]]
"""
GUEST = """\
  {0}:
    config: /shared/{0}.xml
    class: of-{0}
    prefer: [{1}]
    options: {{migration_transport: tcp, migrate_options: --unsafe}}
"""
HOMES = {"data1": "node1", "grows": "node1", "web1": "node2"}
CLASSES = "classes:\n" + "".join(f"  of-{name}: {{priority: 1}}\n" for name in HOMES)
CARD_AND_AGENT = """\
<interface type='bridge'><source bridge='lan5'/><model type='virtio'/></interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
</devices>"""


def offered(debs: list[Path], release: str, suite: str = "bookworm") -> Recording:
    """Return the answers of these packages; each is also shown on standard error."""
    how = {"boot_delay_s": 0, "token_ms": 3000, "quick": True}
    name = f"offered-{os.getpid()}"
    with Lab(name, 3, suite, debs, more_packages=["restic"], **how) as lab:
        if release == "2b4736ed":  # it could back up only a QEMU that runs as root
            for node in lab.nodes:
                _run_qemu_as_root(node)
        prepare(lab)
        return invocations.play("live", release, partial(_run, lab))


def _run(lab: Lab, line: str) -> Result:
    result = lab.nodes[0].run(["sh", "-c", f"cd /shared; {line}"], COMMAND_S, False)
    answer = " ".join((result.stdout + result.stderr).split())
    sys.stderr.write(f"$ {line}\n  {result.code}: {answer[:1000]}\n")
    if "--yes" in line and result.ok:
        lab.wait_idle()
    if line == "vmha node-events --json" and result.ok:
        return _with_events_of(lab.nodes[2], result)
    return result


def _with_events_of(survivor: Node, result: Result) -> Result:
    """Only the DC logs its decisions, and either survivor may have been the DC."""
    own = json.loads(result.stdout)
    other = survivor.run(["vmha", "node-events", "--json"], COMMAND_S)
    own["events"] += json.loads(other.stdout)["events"]
    return Result(result.argv, result.code, json.dumps(own), result.stderr)


def _run_qemu_as_root(node: Node) -> None:
    with node.path("/etc/libvirt/qemu.conf").open("a") as conf:
        conf.write('user = "root"\ngroup = "root"\nremember_owner = 0\n')
    node.service("stop", "libvirtd")
    until(60, lambda: not node.pids("libvirtd"), "libvirtd does not stop")
    node.service("start", "libvirtd")
    until(60, lambda: node.run(["virsh", "uri"], check=False).ok, "libvirtd is silent")


def prepare(lab: Lab) -> None:
    """Write the guests and vmha.yaml; "grows" has Linux, an agent and an address."""
    readme.prepare(lab)
    shared = lab.directory / "shared"
    linux = initramfs.cached(CACHE, initramfs.administered("192.0.2.5"))
    shutil.copytree(linux, shared / "linux")
    image = Image(Path("/shared/linux/vmlinuz"), Path("/shared/linux/initrd.img"))
    data = replace(lab.guest("data1"), disk="/shared/data1.qcow2")
    grows = replace(
        lab.guest("grows"), image=image, memory_mib=256, disk="/shared/grows.img"
    )
    roomy = grows.xml().replace("<vcpu>1<", "<vcpu current='1'>4<")
    nodes = "".join(map(NODE.format, lab.nodes))
    guests = "".join(GUEST.format(*home) for home in HOMES.items()) + CLASSES
    for name, text in {
        "data1.xml": data.xml().replace("type='raw'", "type='qcow2'"),
        "grows.xml": roomy.replace("</devices>", CARD_AND_AGENT),
        "web1.xml": lab.guest("web1").xml(),
        "web2.xml": lab.guest("web2").xml(),
        "vmha.yaml": f"cluster: {{name: lab}}\nnodes:\n{nodes}guests:\n{guests}",
    }.items():
        (shared / name).write_text(text)
    (shared / "sector.img").write_bytes(bootsector.image().ljust(1 << 20, b"\0"))
    for node in lab.nodes:
        node.run(["ip", "link", "add", "lan5", "up", "type", "bridge"])
        node.run(["ip", "address", "add", "192.0.2.1/24", "dev", "lan5"])


def comparable(recorded: Recording, today: Recording) -> Recording:
    """Leave out what depends on the moment and the host, such as a warning about load.

    These are the ids of findings and rings, generated MAC addresses, the content of a
    list that is empty today, and whether a value is null. Other keys are required.
    """
    return {
        line: {fact for fact in facts if not _varies(fact, today.get(line, set()))}
        for line, facts in recorded.items()
    }


def _varies(fact: str, today: set[str]) -> bool:
    path, _, kind = fact.partition(":")
    paths = {other.partition(":")[0] for other in today}
    if fact.startswith((".findings[].check:text=", ".rings.")) or ".card_52:" in fact:
        return True
    if path in paths:
        return kind == "null" or f"{path}:null" in today
    for step in re.finditer(r"\[\]|\.\*|\.[^.[]+", path):
        parent = path[: step.start()]
        if path[: step.end()] not in paths:
            is_null = f"{parent}:null" in today and f"{parent}:object" not in today
            return is_null or (step[0] in ("[]", ".*") and parent in paths)
    return False
