"""Operations on one running guest: reboot and address."""

from __future__ import annotations

import base64
import json

from lxml import etree

from lab.clusters.context import FakeContext
from lab.operations import Case
from vmha.heartbeat.cluster import shutdown
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState

NODES = ("n1", "n2", "n3")
RESOURCE = """\
<primitive id="{0}" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="{0}-i">
<nvpair id="{0}-c" name="config" value="/etc/guests/{0}.xml"/>
<nvpair id="{0}-m" name="shutdown_mode" value="agent"/>
</instance_attributes></primitive>"""
DESCRIPTION = """\
answers=yes
definition=
<domain type='kvm'><name>web 1</name><uuid>12ab</uuid>
<on_reboot>restart</on_reboot></domain>
"""
OLD, NEW = "10.0.0.5", "10.0.0.9"
SEEN = f"""\
2: eth0    inet {OLD}/24 scope global eth0\\       valid_lft forever
file /etc/network/interfaces
"""
KEPT = f"""\
2: eth0    inet {OLD}/24 scope global eth0\\       valid_lft 3000sec
2: eth0    inet {NEW}/24 scope global eth0\\       valid_lft forever
"""


class Cluster:
    """Pacemaker and three nodes; the guests run on n2."""

    own = "n1"

    def __init__(self, guests=("web1",)):
        members = "".join(f"<node id='{n[1]}' uname='{n}'/>" for n in NODES)
        self.cib = etree.fromstring(
            f"<cib><configuration><crm_config/><nodes>{members}</nodes><resources>"
            f"{''.join(map(RESOURCE.format, guests))}</resources><constraints/>"
            "</configuration><status/></cib>"
        )
        nodes = {name: NodeState(name, True) for name in NODES}
        resources = {name: ResourceState(name, "Started", ("n2",)) for name in guests}
        state = Observed("n1", "", True, nodes, resources, (), ())
        self.context = FakeContext(self, self, state, self)
        self.description, self.is_settled, self.environ = DESCRIPTION, True, {}

    def read(self, deadline):
        return self.cib

    def is_idle(self, deadline):
        return self.is_settled

    settle = is_idle

    def run(self, node, script, deadline):
        if "definition=" in script:
            return self.description
        if shutdown.STORED_CIB in script:
            return ""
        return self.carry_out(node, script)

    def carry_out(self, node, script):
        self.context.effect((node, script))
        return "began=1.0\nrestarted=3.0\nanswers=9.0\n"


def reboot(*_):
    context = Cluster().context
    return Case(context, ["reboot", "web1", "--yes"], lambda: bool(context.records))


class Network(Cluster):
    """A guest's agent, and the addresses that n2 reaches."""

    def __init__(self, seen=SEEN):
        super().__init__()
        self.reached, self.seen, self.ran = [OLD, NEW], seen, []
        self.notes = []

    def carry_out(self, node, script):
        if script.startswith("ping"):
            return "yes" * (node == "n2" and any(a in script for a in self.reached))
        if " metadata " in script:
            self.notes.append(script)
            return ""
        if "guest-exec-status" not in script:
            steps = {"neighbour": "look", "trap": "keep", "delete": "drop", "": "try"}
            step = next(name for word, name in steps.items() if word in script)
            if step != "look":
                self.context.effect(step)
            self.ran.append(step)
        output = base64.b64encode(self.seen.encode()).decode()
        status = {"pid": 1, "exited": True, "exitcode": 0, "out-data": output}
        return json.dumps({"return": status})


def address(seen, last, *flags):
    network, words = Network(seen), ["address", "web1", OLD, NEW, "--yes", *flags]
    return Case(network.context, words, lambda: network.ran[-1:] == [last])


CASES = {
    "Reboot": reboot,
    "ReplaceAddress": lambda *_: address(SEEN, "keep"),
    "ReleaseAddress": lambda *_: address(KEPT, "drop", "--release"),
}
