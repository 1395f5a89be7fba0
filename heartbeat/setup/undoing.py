"""A cluster without guests becomes single servers again, also one that is half made.

Called by ``vmha setup --undo``. It never stops a guest and never touches a disk. The
packages, the names in /etc/hosts and root's own ssh key stay: other things may use them
by now. A run that was killed is continued by the next one.
"""

from __future__ import annotations

import shlex

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup import bridge, plan, ports
from vmha.heartbeat.setup.controllers import PASSWORD_FILE
from vmha.heartbeat.setup.leaving import DROP_KEYS
from vmha.heartbeat.setup.plan import CLUSTER, FENCING, FIREWALL, GUESTS, TRUST, Step
from vmha.heartbeat.setup.steps import CLUSTER_S, NOT_HELD

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site
    from vmha.heartbeat.setup.steps import Steps

TEXTS = {
    CLUSTER: "stop the cluster and pcsd on {}, and delete the cluster's configuration",
    FENCING: "delete the controllers' passwords on {}, and the accounts that vmha made",
    GUESTS: "leave starting and stopping of guests to libvirt again on {}",
    bridge.KIND: "remove the bridge that vmha made on {}",
    TRUST: "no longer let root log in from the other nodes on {}",
    FIREWALL: "close the ports that vmha opened in firewalld on {}",
}

STOP = "systemctl stop pacemaker"
# With their tokens the nodes could still configure each other.
DESTROY = f"""\
set -eu
rm -rf /var/lib/vmha/unproven /var/lib/vmha/replacing
pcs cluster destroy
rm -f /etc/systemd/system/sbd.service.d/vmha.conf
{NOT_HELD}
pcs pcsd deauth
pcs host deauth
systemctl disable --quiet --now pcsd
"""
FORGET = """\
set -eu
[ ! -e /var/lib/vmha/account.json ] || vmha node-account {name} --remove >&2
rm -f {files}
"""
UNMASK = "systemctl unmask --quiet libvirt-guests"


def obstacles(site: Site) -> Iterator[Refusal]:
    """Yield what would be lost with the cluster, and was not made by a set-up."""
    for one in site.machines:
        members = plan.cluster_of(one)
        if members is not None and members != {*site.names}:
            yield Refusal(
                "other-cluster",
                f"the cluster of {one.name} has the nodes "
                f"{listed(sorted(members)) or '(unknown)'}: name exactly these",
            )
    used = sorted({name for one in site.machines for name in plan.workload(one)})
    if remote := site.configuration.remote_hosts:
        text = f"the cluster has the remote hosts {listed(remote)}"
        yield Refusal("resources", f"{text}: run vmha setup --leave for each")
    elif used:
        yield Refusal(
            "resources",
            f"the cluster still has {listed(used)}: remove guests with vmha remove, "
            "and other resources with pcs resource delete",
        )


def missing(site: Site, own: str) -> list[Step]:
    """Return what is left of a set-up; the command runs on the node ``own``, if any."""
    machines = site.machines
    left = {
        CLUSTER: [m.name for m in machines if plan.cluster_of(m) is not None],
        FENCING: [m.name for m in machines if m.secrets],
        GUESTS: [m.name for m in machines if m.at_boot("libvirt-guests") == "masked"],
        bridge.KIND: [m.name for m in machines if bridge.reversal(site, m)],
        TRUST: [m.name for m in machines if _keys(m, site, own)],
        FIREWALL: [m.name for m in machines if ports.opened(m)],
    }
    return plan.steps_of(left, TEXTS)


def _keys(machine: Machine, site: Site, own: str) -> list[str]:
    """Return the other nodes' keys on a machine. That of ``own`` was there before."""
    others = (one for one in site.machines if one.name not in (machine.name, own))
    return [one.keys.own for one in others if one.keys.own in machine.keys.authorized]


def take(step: Step, site: Site, steps: Steps, own: str) -> None:
    """Do a step; raises Refused."""
    deadline = Deadline(CLUSTER_S)
    if step.kind == CLUSTER:
        # Everywhere first: a Pacemaker that still ran could fence a node that vanishes.
        steps.run(step.nodes, STOP, deadline)
        settings = site.machine(step.nodes[0]).os.settings
        steps.run(step.nodes, DESTROY.format(settings=settings), deadline)
    elif step.kind == FIREWALL:
        for machine in site.machines:
            steps.close_ports(machine, ports.opened(machine))
    elif step.kind == FENCING:
        files = shlex.join(PASSWORD_FILE.format(name) for name in site.names)
        for name in step.nodes:
            script = FORGET.format(name=shlex.quote(name), files=files)
            steps.run([name], script, deadline)
    elif step.kind == GUESTS:
        steps.run(step.nodes, UNMASK, deadline)
    else:
        keys = {m.name: "\n".join([*_keys(m, site, own), ""]) for m in site.machines}
        steps.run(step.nodes, DROP_KEYS, deadline, keys)
