"""What only a remote host needs to join and to leave: the key, the daemon, its entry.

Called by ``vmha setup``. The key goes from a member to the host over standard input of
ssh, never in a command line. ``vmha apply`` adds the connection together with the fence
device, after every member has reached the host.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from vmha.agents import cib as cibs
from vmha.agents.cib import guest_nodes
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.connections import PORT, address
from vmha.heartbeat.clusterfile.remote_hosts import refused_name
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render import connections, mirror
from vmha.heartbeat.render.connections import KEY
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.machine import HELD, REMOTE, REMOTE_UNIT, Machine
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.steps import CLUSTER_S, SHORT_S, Steps

SHARE, LISTEN, ENTER = "remote-key", "remote-start", "remote-join"
TEXTS = {
    SHARE: "give {} the cluster's key for remote hosts",
    LISTEN: "start pacemaker-remote on {}, now and at boot",
    ENTER: "add {} as a remote host; no guest runs there until its fencing is proven",
}
_WRITE_KEY = f"""\
set -eu
umask 077
rm -f {KEY}.new
{{source}} >{KEY}.new
chgrp haclient {KEY}.new
chmod 640 {KEY}.new
sync {KEY}.new
mv {KEY}.new {KEY}
sync /etc/pacemaker
"""
_NEW_KEY = _WRITE_KEY.format(source="head -c 256 /dev/urandom")
# Without a TLS handshake, which would take the connection away from its member.
_KNOCK = """\
knock() { timeout 5 bash -c ': <"/dev/tcp/$0/$1"' "$@" 2>/dev/null; }
while read -r name address port; do
    (knock $address $port || { sleep 3; knock $address $port; } ||
        echo "$name on TCP port $port") &
done
wait
"""
_ENTRY = """\
<node id="{0}" uname="{0}" type="remote"><instance_attributes id="nodes-{0}">
<nvpair id="nodes-{0}-standby" name="standby" value="on"/></instance_attributes></node>
"""
_ENTER = "cibadmin --modify --allow-create --scope nodes --xml-pipe"
_DISCONNECT = """\
set -eu
crm_resource -r {0} --meta --set-parameter target-role --parameter-value Stopped
for second in $(seq 120); do
    member=$(crm_resource -r {0} --locate --quiet)
    [ -n "$member" ] || exit 0
    sleep 1
done
echo "the connection to {0} does not stop: see vmha status" >&2
exit 1
"""
_DISMISS = f"systemctl disable --quiet --now {REMOTE_UNIT} && rm -f {KEY} {HELD}"
# Pacemaker fences a host without a node_state while a member still has the history of
# its connection, and deletes that history by itself.
# The entry comes last: a later run knows by it that something is left.
_DELETE = """\
set -eu
delete() {{ cibadmin --delete-all --force --xpath "$1" || [ $? = 105 ]; }}
delete "//constraints/rsc_location[@rsc='{0}']"
delete "//resources/primitive[@id='{0}'][@type='remote']"
for second in $(seq 120); do
    code=0
    cibadmin --query --xpath "//lrm_resource[@id='{0}']" >/dev/null 2>&1 || code=$?
    [ $code != 105 ] || break
    sleep 1
done
if [ $code != 105 ]; then
    echo "a member still has the history of {0}: bring all online, and try again" >&2
    exit 1
fi
crm_node --force --remove {0} || :
delete "//status/node_state[@uname='{0}']"
delete "//nodes/node[@uname='{0}']"
"""


def obstacles(site: Site) -> Iterator[Refusal]:
    """Yield why these machines cannot be members and remote hosts."""
    for host in site.machines:
        wanted, other = ("pacemaker", REMOTE)[:: -1 if host.is_remote else 1]
        if host.is_remote and (plan.cluster_of(host) or plan.has_resources(host)):
            yield Refusal("other-cluster", plan.foreign(host))
        elif other in host.packages:
            command = host.os.installer.exchange.format(wanted=wanted, other=other)
            yield Refusal(
                "packages",
                f"{host.name} has the package {other}, which excludes {wanted}: if no "
                f'cluster uses it, run "{command}" there',
            )
    if not site.remote_hosts:
        return
    cib = site.configuration
    if fencing.has_watchdog(cib) or any(m.is_active("sbd") for m in site.members):
        yield Refusal("watchdog", connections.NO_WATCHDOG)
    if mirror.configured(cib.root):
        yield Refusal("mirror", connections.NO_MIRROR)
    new = {site.newcomer, *(machine.name for machine in site.replacements)}
    keys = {m.remote_key for m in site.members if m.name not in new}
    if (cib.remote_hosts or guest_nodes.of(cib.root)) and (len(keys) > 1 or "" in keys):
        text = f"the members do not have the same {KEY}: copy the one in use to all"
        yield Refusal("remote-key", text)
    for host in site.remote_hosts:
        yield from _of_host(site, cib, host)


def _of_host(site: Site, cib: cibs.Configuration, host: Machine) -> Iterator[Refusal]:
    name = host.name
    if not site.addresses[name]:
        text = f"{name} has no IPv4 network in common with all members"
        yield Refusal("network", text)
    if name in cib.remote_hosts:
        return
    if why := refused_name(name):
        yield Refusal("name", f"{name} is not accepted: {why}")
    if cib.within(name) or name in (*cib.members, *guest_nodes.of(cib.root)):
        yield Refusal("name", f"the cluster already uses the name {name}")
    if host.is_controlled:
        text = f"{name} is a remote node of another cluster: take it out there first"
        yield Refusal("other-cluster", text)


def among(steps: list[Step], site: Site) -> list[Step]:
    """Add the steps of remote hosts, before that of the fencing."""
    if not site.remote_hosts:
        return steps
    key = site.machines[0].remote_key
    cib = site.configuration
    missing = {
        SHARE: [m.name for m in site.machines if not key or m.remote_key != key],
        LISTEN: [
            host.name
            for host in site.remote_hosts
            if host.units.get(REMOTE_UNIT) != ("active", "enabled")
        ],
        ENTER: [
            host.name
            for host in site.remote_hosts
            if host.name not in cib.remote_hosts
            and not (host.is_held and "standby" in cib.node_attributes(host.name))
        ],
    }
    place = sum(step.kind != plan.FENCING for step in steps)
    return [*steps[:place], *plan.steps_of(missing, TEXTS), *steps[place:]]


def take(step: Step, site: Site, steps: Steps) -> None:
    """Do one of these steps; raises Refused."""
    first = site.names[0]
    deadline = Deadline(CLUSTER_S)
    if step.kind == SHARE:
        if not site.machines[0].remote_key:
            steps.run([first], _NEW_KEY, deadline)
        key = steps.run([first], f"base64 {KEY}", deadline)[first]
        script = _WRITE_KEY.format(source="base64 -d")
        steps.run(step.nodes, script, deadline, dict.fromkeys(step.nodes, key))
    elif step.kind == LISTEN:
        steps.run(step.nodes, f"systemctl enable --quiet --now {REMOTE_UNIT}", deadline)
    else:
        # The daemon caches its key, and may be older than our drop-ins.
        hold = f"install -D /dev/null {HELD} && sync && systemctl restart {REMOTE_UNIT}"
        steps.run(step.nodes, hold, deadline)
        reach(site, steps)
        for name in step.nodes:
            steps.run([first], _ENTER, deadline, {first: _ENTRY.format(name)})


def reach(site: Site, steps: Steps, given: dict[str, str] | None = None) -> None:
    """Raise Refused unless each member reaches each host, at ``given`` addresses."""
    if not site.remote_hosts:
        return
    cib = site.configuration
    addresses = site.addresses
    lines = ""
    for name in (host.name for host in site.remote_hosts):
        server = addresses[name][0]
        port = PORT
        if name in cib.remote_hosts:
            server, port = address(cib, name)
        lines += f"{name} {(given or {}).get(name, server)} {port}\n"
    members = site.member_names
    each = dict.fromkeys(members, lines)
    for member, text in steps.run(members, _KNOCK, Deadline(SHORT_S), each).items():
        if closed := sorted(text.strip().splitlines()):
            raise Refused(
                f"{member} cannot reach {listed(closed)}, and a connection that moved "
                f"to {member} would fence a healthy host: open the port, and run this "
                "again"
            )


def is_leaver(site: Site) -> bool:
    """Return whether the last machine is a remote host, or has begun to become one."""
    first, host = site.machines[0], site.machines[-1]
    cib = site.configuration
    if host.name in cib.members or host.name in guest_nodes.of(cib.root):
        return False
    has_key = REMOTE in host.packages and "" != host.remote_key == first.remote_key
    is_known = host.name in cib.remote_hosts or cib.node(host.name) is not None
    return is_known or (has_key and not host.is_controlled)


def remove(site: Site, steps: Steps) -> None:
    """Take the last machine, which is empty, out of the cluster; raises Refused."""
    first = site.names[:1]
    name = site.names[-1]
    deadline = Deadline(CLUSTER_S)
    if name in site.configuration.remote_hosts:
        steps.run(first, _DISCONNECT.format(shlex.quote(name)), deadline)
    if site.machines[-1].remote_key == site.machines[0].remote_key:
        steps.run([name], _DISMISS, deadline)
    steps.run(first, _DELETE.format(shlex.quote(name)), deadline)
