"""Operations on the hardware of guests: resize and limit."""

from __future__ import annotations

import json
from pathlib import PurePath
from types import SimpleNamespace

from lxml import etree

from lab.operations import Case
from lab.operations.guests import NODES, Cluster
from vmha.heartbeat.guests.resize import calls
from vmha.heartbeat.guests.resize.change import DefinedHardware, Running, RunningDisk
from vmha.heartbeat.guests.resize.definition import Hardware

FILE = """\
cluster: {name: demo}
nodes:
  n1: {capacity: {cpu: 8, memory_mib: 8192}}
classes:
  bronze: {priority: 1, limits: {disk_iops: 100}}
  gold: {priority: 3}
guests:
  a: {cpu: 1, memory_mib: 512, class: bronze}
  b: {cpu: 1, memory_mib: 512, class: bronze}
  c: {cpu: 1, memory_mib: 512, class: gold}
  d: {cpu: 1, memory_mib: 512, class: bronze}
"""
MIB = 1024**2
NOW = Hardware(1, 4, MIB, MIB, limits={"cpu": {}, "disk vda": {}})
DISKS = {"vda": RunningDisk(64 * MIB), "vdb": RunningDisk(512 * MIB)}


class Hosts(Cluster):
    """Nodes that answer vmha node-hardware; ``replies`` fail the steps of a guest."""

    own = "desk"

    def __init__(self, guests="abcd"):
        super().__init__(guests)
        self.guests = {name: dict.fromkeys((*NODES, calls.RUN), NOW) for name in guests}
        self.replies = {}

    def call(self, node, command, deadline, stdin):
        assert command == ["node-hardware"]
        reply = self.reply(node, calls.REQUEST.read(stdin, "the request"))
        return SimpleNamespace(stdout=json.dumps(reply))

    def reply(self, node, request):
        guest = PurePath(request.source).stem
        has = self.guests[guest]
        if request.step == calls.LOOK:
            running = Running(has[calls.RUN], 1, True, DISKS, -1)._asdict()
            return {
                "definition": DefinedHardware(has[node])._asdict(),
                "running": running,
            }
        if guest not in self.replies:
            self.context.effect((node, request.step))
            place = calls.RUN if request.step == calls.RUN else node
            limits = {**has[place].limits, **request.after.limits}
            has[place] = request.after._replace(limits=limits)
        return self.replies.get(guest, {})

    def set_permanent_attribute(self, node, name, value, deadline):
        self.context.effect((node, name))
        member = self.cib.find(f"configuration/nodes/node[@uname='{node}']")
        del member[:]
        if value is not None:
            pairs = etree.SubElement(member, "instance_attributes", id=node)
            etree.SubElement(pairs, "nvpair", id=name, name=name, value=value)

    def limited(self):
        """Return the guests that have a limit, running and in every definition."""
        return [
            name
            for name, places in self.guests.items()
            if all(has.limits.get("disk vda") for has in places.values())
        ]


def resize(*_):
    hosts = Hosts()
    return Case(
        hosts.context,
        ["resize", "a", "--cpu=2", "--yes"],
        lambda: {has.cpu for has in hosts.guests["a"].values()} == {2},
        [["resize", "a", "--undo"]],
    )


def limit(tmp_path, _):
    hosts, file = Hosts(), tmp_path / "vmha.yaml"
    file.write_text(FILE)
    return Case(
        hosts.context,
        ["limit", str(file), "a", "b", "--yes"],
        lambda: hosts.limited() == ["a", "b"],
        [["resize", guest, "--undo"] for guest in "ab"],
    )


CASES = {"Resize": resize, "Limit": limit}
