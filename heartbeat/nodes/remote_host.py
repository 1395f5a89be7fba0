"""Takes an empty remote host out of the cluster, and brings one back.

Called by maintenance, power and startup. A member joins by itself when it has booted.
A remote host waits for a member to connect, and that has failed while it was away.
"""

from __future__ import annotations

import shlex
import socket

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.operation.context import Context

START = "[ ! -d /run/systemd/system ] || systemctl start pacemaker_remote"
CONNECTS_S = 2.0
# After a clean shutdown there is no failure to clean up, and the scheduler does not run
# before its next recheck. Any change of an attribute makes it run. This node may be a
# remote host too: see Cluster.set_attribute.
CHANGE = "crm_attribute --lifetime reboot --name vmha-reconnect"
RESCHEDULE = f"{CHANGE} --update 1; {CHANGE} --delete"


def listens(cib: Configuration, host: str) -> bool:
    """Return whether pacemaker-remoted runs there, even if no member is connected."""
    try:
        with socket.create_connection(connections.address(cib, host), CONNECTS_S):
            return True
    except OSError:
        return False


def disconnect(context: Context, host: str) -> None:
    """Stop the connection, so that no member tries to reach a host that is off."""
    _change(context, host, "--meta --set-parameter target-role -v Stopped")


def reconnect(context: Context, cib: Configuration, host: str) -> None:
    """Let a member connect again, if the host is offline and listens.

    A host that is still to be fenced is left alone: the failure is Pacemaker's only
    record of that.
    """
    state = context.state(context.deadline())
    node = state.nodes.get(host)
    connection = state.resources.get(host)
    is_waiting = node and node.word == "offline" and connection and not connection.nodes
    if is_waiting and listens(cib, host):
        _change(context, host, "--cleanup")
        context.await_migrations()
        context.nodes.run(context.nodes.own, RESCHEDULE, context.deadline())


def wake(context: Context, cib: Configuration, host: str) -> None:
    """Take ``disconnect`` back; raises AgentError while the host does not answer."""
    context.nodes.run(host, START, context.deadline())
    _change(context, host, "--meta --delete-parameter target-role")
    reconnect(context, cib, host)


def _change(context: Context, host: str, options: str) -> None:
    context.await_migrations()
    script = f"crm_resource --resource {shlex.quote(host)} {options}"
    context.nodes.run(context.nodes.own, script, context.deadline())
