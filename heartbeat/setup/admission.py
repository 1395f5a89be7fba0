"""The steps that bring a replacement into the cluster; each can be repeated.

Called by ``vmha setup``, with a survivor as the first machine. No survivor's Corosync
or Pacemaker is stopped or reconfigured. The replacement has an empty CIB and no fence
device until it is in the survivors' membership. Functions raise AgentError.
"""

from __future__ import annotations

import shlex
from dataclasses import replace

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import fence_agent, local_files
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.corosync import reading
from vmha.heartbeat.forecast import proof
from vmha.heartbeat.forecast.fencing import ways
from vmha.heartbeat.records import revisions
from vmha.heartbeat.render.model import ClusterFile, Device, Node
from vmha.heartbeat.setup import controllers, fencing, remote_hosts, starting
from vmha.heartbeat.setup.controllers import Controller
from vmha.heartbeat.setup.machine import QDEVICE, REPLACING, Machine
from vmha.heartbeat.setup.site import Site
from vmha.heartbeat.setup.steps import CLUSTER_S, RELEASE, SHORT_S, Steps

MEETS_S = 90
SHARED_BY_MEMBERS = (
    "/etc/corosync/authkey",
    "/etc/corosync/qdevice",  # all nodes show the witness the same certificate
    "/etc/pacemaker",
    fence_agent.SECRETS,
    revisions.FOLDER,
)
# The comment is the one that the step TRUST gives a node's key.
FORGET = """\
set -eu
cd ~root/.ssh
sed -i --follow-symlinks -e {keep} -e '/^ssh-.* root@{name}$/d' authorized_keys
ssh-keygen -R {name} -f known_hosts
"""
# Debian's packages start a cluster of this machine alone.
CLEAR = f"""\
set -eu
install -D /dev/null {REPLACING}
for unit in pacemaker {QDEVICE} corosync sbd; do
    ! systemctl is-enabled --quiet $unit 2>/dev/null || systemctl disable --quiet $unit
done
systemctl stop pacemaker corosync
rm -rf /var/lib/pacemaker/cib/* /etc/corosync/qdevice/net/nssdb
rm -f {reading.PATH} /etc/corosync/authkey /etc/pacemaker/authkey
sync {REPLACING} /var/lib/vmha /var/lib/pacemaker/cib
"""
STANDBY = "crm_attribute --type nodes --node {} --name standby --update on"
SET_PASSWORD = """\
umask 077; cat >{0}.new && sync {0}.new && mv {0}.new {0} && sync "$(dirname {0})"
"""  # noqa: S105
# Corosync alone at first. Apart from the survivors, this node could win the witness's
# vote, and so cost them their quorum.
MEET = f"""\
set -eu
cat >{reading.PATH}
sync {reading.PATH}
systemctl start corosync
end=$(($(date +%s) + {MEETS_S}))
members() {{{{ timeout 10 corosync-cmapctl runtime.members | grep -c '= joined$'; }}}}
until [ "$(members)" -gt {{survivors}} ]; do
    if [ "$(date +%s)" -ge $end ]; then
        systemctl stop corosync
        echo "Corosync does not reach the other nodes: allow UDP ports 5405-5412" >&2
        exit 1
    fi
    sleep 1
done
"""


class Admission:
    """The way of one replacement into the cluster at ``site``."""

    def __init__(self, nodes: Nodes, steps: Steps, site: Site, name: str) -> None:
        self._nodes = nodes
        self._steps = steps
        self._site = site
        self._name = name
        self._survivor = site.names[0]
        self._machine: Machine = site.machines[site.names.index(name)]

    def forget_old_server(self) -> None:
        """Delete its ssh keys on the others; the caller's ssh has accepted the new."""
        site = self._site
        own = self._machine.keys.own
        keep = rf"\#{own}#b" if own else ""  # this run may log in with that key
        script = FORGET.format(name=self._name, keep=shlex.quote(keep))
        stale = [m.name for m in site.machines if m.knows_another(self._machine)]
        self._steps.run(stale, script, Deadline(SHORT_S))

    def renew_account(self, given: Controller | None) -> None:
        """Make sure that a survivor can log in to its controller, which may be new."""
        name = self._name
        file = self._fencing_file()
        own = replace(file, nodes=tuple(n for n in file.nodes if n.name == name))
        devices = fencing.Fencing(self._nodes, [self._survivor], own)
        try:
            devices.reach()
        except Refused as error:
            if not (given or self._machine.has_controller):
                text = f"{error}; if it has a new password, add --controllers"
                raise Refused(text) from error
        else:
            return
        new = given or controllers.with_new_account(self._nodes, name)
        options = fencing.controllers(own)[name].options
        if new.username != options.get("username"):
            raise Refused(
                f"the account on the controller of {name} is now {new.username}: set "
                "that as the username of its fence device with vmha edit"
            )
        devices.log_in({name: new.password})
        script = SET_PASSWORD.format(shlex.quote(options["password_file"]))
        # The first survivor comes last: a later run asks only that one.
        for member in reversed(self._site.member_names):
            self._nodes.run(member, script, Deadline(SHORT_S), f"{new.password}\n")

    def copy_files(self) -> None:
        """Give it the keys and passwords, and the definitions that its probes need."""
        name = self._name
        cib = self._site.configuration
        if self._site.witness and QDEVICE not in self._machine.packages:
            self._steps.install([self._machine], {name: [QDEVICE]})
        self._steps.run([name], CLEAR, Deadline(CLUSTER_S))
        paths = {*SHARED_BY_MEMBERS, *local_files.passwords(cib)}
        local_files.copy(self._nodes, self._survivor, name, paths)
        local_files.copy_definitions(self._nodes, self._survivor, name, cib)
        fencing.Fencing(self._nodes, [name], self._fencing_file()).reach()

    def enter(self) -> None:
        """Let it join on standby; the old server's proof no longer counts."""
        name = self._name
        site = self._site
        run = self._steps.run
        remote_hosts.reach(site, self._steps)
        hold = STANDBY.format(name)
        if len(ways(site.configuration, name)) == 1:
            hold += f" && {shlex.join(proof.revoking(name))}"
        run([self._survivor], hold, Deadline(SHORT_S))
        script = MEET.format(survivors=len(site.survivors)) + starting.START
        conf = {name: f"{site.machines[0].corosync}\n"}
        run([name], script + starting.awaiting([name]), Deadline(2 * CLUSTER_S), conf)

    def release(self) -> None:
        """Let guests and mirrors run there; that ends the replacement."""
        run = self._steps.run
        deadline = Deadline(SHORT_S)
        run([self._survivor], RELEASE.format(self._name), deadline)
        run([self._name], f"rm -f {REPLACING} && sync /var/lib/vmha", deadline)

    def _fencing_file(self) -> ClusterFile:
        """Return each node's first fence device as the CIB has it now."""
        cib = self._site.configuration
        nodes = []
        for name in self._site.names:
            if levels := ways(cib, name):
                first, *_ = levels[0]
                pairs = (cib.parameters(first) or {}).items()
                options = {k: v for k, v in pairs if not k.startswith("pcmk_")}
                device = Device(cib.agent(first)[2], options)
                nodes.append(Node(name, fencing=((device,),)))
        return ClusterFile("", "", tuple(nodes))
