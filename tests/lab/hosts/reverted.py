"""A guest on real hosts that gets snapshots and reverts. The test plays Pacemaker."""

import json
import subprocess

from lxml import etree

from lab.clusters.examples import live, probed
from lab.hosts import guests
from lab.hosts.command import START
from lab.hosts.host import PATH

LIMIT_S = 180.0
PRIMITIVE = """\
<primitive id="{}" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="i">{}</instance_attributes>
<meta_attributes id="m">{}</meta_attributes></primitive>"""
AS_NODE = """
import os, signal
from vmha.agents import pacemaker
from vmha.heartbeat.storage import progress
pacemaker.Cluster.node_name = lambda *_: "n1"
progress.SPARE_BYTES = 0
"""
AFTER = """
from vmha.agents.hypervisor.memory import Memory
def step(self, *words, real=Memory.{0}):
    Memory.{0} = real
    result = real(self, *words)
    {1}
    return result
Memory.{0} = step
"""


def _pairs(values):
    return "".join(
        f'<nvpair id="p-{n}" name="{n}" value="{v}"/>' for n, v in values.items()
    )


class Reverted:
    """In its CIB the guest is stopped, so a revert leaves the start to the test."""

    def __init__(self, host, resource, guest, folder, properties=()):
        self.host, self.resource, self.guest = host, resource, guest
        self.cib = folder / "cib.xml"
        resource.cib = folder / "agent.xml"
        host.run("mkdir", "-p", f"/run/copies-{guest.name}")
        meta = {"target-role": "Stopped"}
        meta["vmha-backup-folder"] = self.backups = f"/run/copies-{guest.name}"
        own = PRIMITIVE.format(guest.name, _pairs(resource.parameters), _pairs(meta))
        cib = probed(live(1, own))
        options = cib.find(".//cluster_property_set")
        for name, value in properties:
            etree.SubElement(options, "nvpair", id=name, name=name, value=value)
        self.cib.write_bytes(etree.tostring(cib))

    def begin(self, *words, after=()):
        """Start vmha; ``after`` is a method of Memory, and a statement to follow it."""
        patches = AS_NODE + (AFTER.format(*after) if after else "")
        script = START.replace("raise SystemExit", f"{patches}raise SystemExit")
        return subprocess.Popen(
            self.host.inside(["/usr/bin/python3", "-I", "-c", script, *words]),
            env={"PATH": PATH, "LC_ALL": "C", "CIB_file": str(self.cib)},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def vmha(self, *words):
        """Return the answer of a command that succeeds; ``said`` has its warnings."""
        child = self.begin(*words, "--json")
        out, self.said = child.communicate(timeout=LIMIT_S)
        assert child.returncode == 0, out + self.said
        return json.loads(out)

    def snapshot(self, action, *words):
        """Do the same for an action on the guest's snapshots."""
        return self.vmha("snapshot", action, self.guest.name, *words)

    def listed(self):
        """Return for each snapshot whether it has memory."""
        known = self.snapshot("list")["guests"][self.guest.name]
        return {each["name"]: each["has_memory"] for each in known}

    def revert(self, *words):
        """Stop the guest, and revert it."""
        self.stop()
        return self.snapshot("revert", *words, "--yes")

    def stop(self):
        """Stop the guest."""
        assert self.resource.call(self.host, "stop", LIMIT_S).code == 0

    def configure_agent(self):
        """Give the agent the present resource, and no peers."""
        cib = etree.parse(self.cib)
        etree.strip_elements(cib, "node", "node_state")
        cib.write(self.resource.cib)

    def start(self, host=None):
        """Start the guest, and return its first tick."""
        self.host = host or self.host
        self.configure_agent()
        seen = len(guests.ticks(self.host, self.guest))
        answer = self.resource.call(self.host, "start", LIMIT_S)
        assert answer.code == 0, answer
        self.tick()
        return guests.ticks(self.host, self.guest)[seen]

    def tick(self):
        """Return its next tick."""
        guests.await_tick(self.host, self.guest)
        return guests.ticks(self.host, self.guest)[-1]
