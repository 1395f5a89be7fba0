"""``lone_node.py AGENT ARGUMENT...`` runs vmha in a host that has no cluster daemons.

Pacemaker's tools work on the file CIB. After each of them that has changed it, the real
scheduler decides, and the real agent starts and stops the guests. So whole commands run
with libvirt and their storage. There are no monitors, restarts or other nodes.
"""

from __future__ import annotations

import os
import re
import sys
from contextlib import nullcontext
from pathlib import Path

CIB = "/run/guests/lone.xml"
EMPTY = """\
<cib validate-with="pacemaker-3.7" crm_feature_set="3.16.0" epoch="1" num_updates="0"
 admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration><crm_config>
<cluster_property_set id="cib-bootstrap-options">{options}</cluster_property_set>
</crm_config><nodes><node id="1" uname="alpha"/></nodes><resources/><constraints/>
</configuration><status><node_state id="1" uname="alpha" in_ccm="true" crmd="online"
 join="member" expected="member"/></status></cib>"""
TOOLS = ("cibadmin", "crm_attribute", "crm_mon", "crm_resource")
ACTION = re.compile(r"Resource action: (\S+) +(start|stop) on")
STEP_S = 120


def cib(options: dict[str, str]) -> str:
    """Return a CIB without guests, with these cluster properties."""
    options = {"cluster-name": "lone", "stonith-enabled": "false", **options}
    pairs = (f'<nvpair id="{n}" name="{n}" value="{v}"/>' for n, v in options.items())
    return EMPTY.format(options="".join(pairs))


def main(agent: str) -> int:
    from vmha.agents import pacemaker
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol import process
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import live
    from vmha.heartbeat.command import main as command
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.operation.context import Context

    real = process.run

    def transition(before: str) -> None:
        guests = {}  # a removed one is stopped with its former parameters
        for text in (before, Path(CIB).read_text()):
            known = Configuration(live.parsed(text))
            for guest in known.guests("vmha", "VirtualMachine"):
                guests[guest] = known.parameters(guest)
        simulate = ["crm_simulate", "--simulate", "-x", CIB, "-O", f"{CIB}.next"]
        actions = ACTION.findall(real(simulate, Deadline(STEP_S)).stdout)
        for guest, action in actions:
            # A simulated start has no digest of the parameters, so they look changed.
            is_restart = {(guest, "stop"), (guest, "start")} <= {*actions}
            if is_restart or guest not in guests:
                continue
            given = {**guests[guest], "force_stop": "true"}
            given["CRM_meta_timeout"] = f"{STEP_S}000"
            environ = {f"OCF_RESKEY_{name}": value for name, value in given.items()}
            environ.update(OCF_RESOURCE_INSTANCE=guest, CIB_file=CIB)
            done = real([agent, action], Deadline(STEP_S), environ)
            assert done.exit_code == 0, done.stderr
        os.rename(f"{CIB}.next", CIB)

    def run(argv, deadline, environ=None, stdin="", hear=None):
        tool = os.path.basename(argv[0])
        if tool not in (*TOOLS, "attrd_updater"):
            return real(argv, deadline, environ, stdin, hear)
        if tool == "attrd_updater":
            argv = [str(Path(__file__).with_name(tool)), *argv[1:]]
        before = Path(CIB).read_text()
        result = real(argv, deadline, {"CIB_file": CIB, **(environ or {})}, stdin)
        if Path(CIB).read_text() != before:
            transition(before)
        return result

    process.run = run
    pacemaker.Cluster.node_name = lambda *_: "alpha"
    live.Cluster.is_idle = live.Cluster.settle = lambda *_: True
    Context.votes = lambda *_: Quorum()
    Context.holder = lambda _: None
    Context.claim = lambda *_: nullcontext()
    return command.main()


if __name__ == "__main__":
    sys.path.insert(0, str(Path(__file__).parents[2] / "path"))
    sys.exit(main(sys.argv.pop(1)))
