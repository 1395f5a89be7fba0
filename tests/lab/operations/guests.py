"""Operations on one running guest: reboot and address."""

from __future__ import annotations

from lxml import etree

from lab.clusters.context import FakeContext
from lab.operations import Case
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
        return self.carry_out(node, script)

    def carry_out(self, node, script):
        self.context.effect((node, script))
        return "began=1.0\nrestarted=3.0\nanswers=9.0\n"


def reboot(*_):
    context = Cluster().context
    return Case(context, ["reboot", "web1", "--yes"], lambda: bool(context.records))


CASES = {"Reboot": reboot}
