"""The whole of ``vmha resize`` on real hosts; only Pacemaker is a stand-in."""

from __future__ import annotations

import json
import subprocess

import pytest
from lxml import etree

from lab.checkout.ocf_root import CHECKOUT
from lab.clusters.context import Killed
from lab.hosts import guests
from lab.operations.resize import Hosts
from vmha.agents.protocol.errors import Unreachable

DRIVES = """<disk type='file'><driver name='qemu' type='qcow2' cache='none'/>
<source file='{}'/><target dev='vda' bus='virtio'/>
<iotune><total_iops_sec>900</total_iops_sec></iotune></disk>
<disk type='file' device='cdrom'><target dev='hdc' bus='ide'/><readonly/></disk>
</devices>"""


class Pair(Hosts):
    """The guest "a" on n1 and n2. ``after`` is called with each edit that was sent."""

    def __init__(self, hosts, vmha, guest, folder):
        super().__init__("a")
        self.hosts, self.vmha = dict(zip(("n1", "n2"), hosts)), vmha
        self.guest, self.folder, self.config = guest, folder, guests.config_path(guest)
        self.after, self.dead = lambda _: None, ""
        del self.cib.find("configuration/nodes")[len(hosts) :]
        self.cib.find(".//nvpair[@name='config']").set("value", self.config)
        self.place()

    def define(self, image, room=""):
        self.xml = self.guest.xml().replace("</devices>", DRIVES.format(image))
        self.xml = self.xml.replace("<os>", room or "<os>")
        for host in self.hosts.values():
            host.run("qemu-img", "create", "-q", "-f", "qcow2", str(image), "1M")
            guests.put_config(host, self.guest, self.xml)

    def call(self, node, command, deadline, stdin):
        if node == self.dead:
            raise Unreachable("no answer")
        self.context.effect(node)
        words = self.hosts[node].inside([str(self.vmha), *command])
        done = subprocess.run(
            words, input=stdin, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        if (request := json.loads(stdin))["step"] == "do":
            self.after(request["edit"])
        return done

    def run(self, node, script, deadline, stdin=""):
        if script == "sh -e":
            return self.hosts[node].run("sh", "-ec", stdin).stdout
        environ = {"PYTHONPATH": str(CHECKOUT / "tests/path")}
        script = script.replace("python3 -I", "python3 -B")  # vmha is not installed
        return self.hosts[node].run("sh", "-c", script, environ=environ).stdout

    def place(self, *nodes):
        resources = self.context.observed.resources
        resources["a"] = resources["a"]._replace(nodes=nodes)

    def start(self, node, by="config"):
        for host in self.hosts.values():
            host.virsh("destroy", self.guest.name, check=False)
        self.host = self.hosts[node]
        ways = {"config": ("create", self.config), "domain": ("start", self.guest.name)}
        self.host.virsh(*ways[by])
        self.place(node)

    def resize(self, *words, code=0):
        done = self.context.vmha("resize", "a", "--yes", "--json", *words)
        assert done[0] == code, done
        return json.loads(done[1])

    def refusal(self, *words):
        return self.resize(*words, code=1)["refused"][0]["text"]

    def killed(self, when, *words):
        def kill(edit):
            if when.items() <= edit.items():
                self.context.dies_after = 0

        self.after = kill
        with pytest.raises(Killed):
            self.resize(*words)
        self.context.dies_after = None

    def live(self, path):
        return etree.fromstring(self.host.virsh("dumpxml", self.guest.name)).xpath(path)

    def defined(self, path):
        files = (host.path(self.config) for host in self.hosts.values())
        return [etree.fromstring(file.read_bytes()).xpath(path) for file in files]

    def capacity(self, disk):
        return int(self.host.virsh("domblkinfo", self.guest.name, disk).split()[1])

    def iso(self, name):
        (self.folder / name).write_bytes(bytes(32768) + b"\1CD001".ljust(2048, b"\0"))
        return str(self.folder / name)
