"""Nodes go off and come back, and Pacemaker has no reason to fence any of them.

Down, as with ``pcs cluster stop --all``: Pacemaker ends on all nodes while Corosync
still has quorum. Up: Pacemaker fences each node that it has not seen, so it starts only
when Corosync has them all. No fencing option is ever changed.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from vmha.agents.cib import Configuration
from vmha.agents.hypervisor import virsh
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import connections, fence_agent, sleepers
from vmha.heartbeat.cluster import shutdown as record
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import Lost, Nodes
from vmha.heartbeat.corosync import qdevice, running
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.nodes import remote_host, unblock
from vmha.heartbeat.nodes.power.shutdown import REQUIRE_IDLE
from vmha.heartbeat.operation.context import Context

ASKS_S = 30.0
LEAVES_S = 300.0
OTHERS_S = 120.0
STRAYS_S = 60
TURN_S = 10.0
PAUSE_S = 1.0
GO_ON = "/run/vmha/start-pacemaker"
"""``vmha startup --force`` ends the wait for other nodes with this file."""
END_WAIT = f"mkdir -p -m 700 /run/vmha && touch {GO_ON}"
STOP_PACEMAKER = f"rm -f {GO_ON}; systemctl stop pacemaker"
POWER_OFF = "systemctl stop corosync; systemctl --no-block poweroff"
START = f"""\
systemctl --no-block start pacemaker
! {qdevice.IS_CONFIGURED} || systemctl --no-block start corosync-qdevice"""


def members(context: Context) -> set[str]:
    """Return the nodes that Corosync has; none if it does not answer."""
    try:
        return set(unblock.members(running.settings(context.deadline(ASKS_S))))
    except AgentError:
        return set()


def present(context: Context, cib: Configuration) -> set[str]:
    """Return Corosync's nodes, and the awaited remote hosts that have booted."""
    remote = awaited(cib).intersection(cib.remote_hosts)
    calls = {host: partial(remote_host.listens, cib, host) for host in remote}
    answers = together(calls, context.deadline(ASKS_S))
    return members(context) | {host for host in remote if answers[host] is True}


def has_pacemaker(context: Context) -> bool:
    """Return whether Corosync knows of Pacemaker's controller on any node."""
    groups = process.run(["corosync-cpgtool", "-n"], context.deadline(ASKS_S)).stdout
    return any(group.startswith("crmd") for group in groups.split())


def name_own(context: Context, cib: Configuration) -> None:
    """Give the context this node's name while Pacemaker cannot say it."""
    host = socket.gethostname()
    alike = [n for n in cib.members if n.partition(".")[0] == host.partition(".")[0]]
    own = alike[0] if alike else host
    with suppress(AgentError):
        settings = running.settings(context.deadline(ASKS_S))
        own = running.names(settings).get(settings.get(running.OWN, ""), own)
    context.nodes = Nodes(own, context.environ)


def awaited(cib: Configuration) -> set[str]:
    """Return the nodes that must be there before Pacemaker starts anywhere."""
    shutdown = record.read(cib)
    rests = sleepers.read(cib)
    asleep = {n for n, rest in rests.items() if rest.state in sleepers.OFF_ON_PURPOSE}
    asleep.intersection_update(cib.members)  # nobody connects to a sleeping remote host
    return asleep.union(shutdown.nodes if shutdown else ()).intersection(
        connections.hosts(cib)
    )


def run_on(
    context: Context, nodes: Collection[str], script: str, limit_s: float = ASKS_S
) -> dict[str, str]:
    """Run a script on these nodes at once; return where it has failed, and why."""
    limit = context.deadline(limit_s)
    calls = {n: partial(context.nodes.run, n, script, limit) for n in sorted(nodes)}
    answers = together(calls, limit)
    return {n: str(why) for n, why in answers.items() if isinstance(why, AgentError)}


def power_off(
    context: Context, nodes: Collection[str], remote: Collection[str] = ()
) -> None:
    """Switch these nodes off, this one last; none if any of them is not ready.

    The members close the connections to the ``remote`` hosts when their Pacemaker ends.
    """
    context.progress(f"stopping Pacemaker on {listed(sorted(nodes))}")
    for script, asked in (
        (REQUIRE_IDLE, nodes),
        (STOP_PACEMAKER, {*nodes} - {*remote}),
    ):
        if failures := run_on(context, asked, script, LEAVES_S):
            node, why = next(iter(failures.items()))
            raise Refused(
                f"the nodes stay on because of {node} ({why}): correct that, and run "
                "vmha shutdown --power-off again"
            )
    for node in sorted(nodes, key=lambda name: (name == context.nodes.own, name)):
        context.stage(f"switching {node} off")
        with suppress(Lost):  # its sshd may end before it has answered
            context.nodes.run(node, POWER_OFF, context.deadline(LEAVES_S))


def power_off_own(context: Context) -> None:
    """Switch this node off, whatever fails; the others do the same, without ssh."""
    own = context.nodes.own
    try:
        with noticed(context):
            context.nodes.run(own, STOP_PACEMAKER, context.deadline(LEAVES_S))
        with noticed(context):  # guests that Pacemaker does not know or manage
            limit = context.deadline(STRAYS_S)
            context.nodes.run(own, virsh.SHUT_DOWN_ALL, limit)
        with noticed(context):
            context.deadline(OTHERS_S).until(
                lambda: not has_pacemaker(context), PAUSE_S
            )
        # In turn: Corosync logs nodes that leave at the same moment as failed.
        context.deadline(TURN_S).until(
            lambda: max(members(context), default=own) == own, PAUSE_S / 4
        )
    finally:
        context.nodes.run(own, POWER_OFF, context.deadline(LEAVES_S))


@contextmanager
def noticed(context: Context) -> Iterator[None]:
    """Report a failure, and go on."""
    try:
        yield
    except AgentError as error:
        context.notice(str(error))


def bring_back(
    context: Context, cib: Configuration, nodes: Collection[str]
) -> dict[str, str]:
    """Start the cluster on these nodes, or switch them on; return what has failed."""
    remote = set(nodes).intersection(cib.remote_hosts)
    silent = set(run_on(context, remote, remote_host.START))
    for host in sorted(remote - silent):
        with suppress(AgentError):  # Pacemaker may not run yet
            remote_host.reconnect(context, cib, host)
    silent |= run_on(context, set(nodes) - remote, START).keys() - members(context)
    calls = {node: partial(_switch_on, context, cib, node) for node in sorted(silent)}
    answers = together(calls, context.deadline(2 * ASKS_S))
    return {node: str(why) for node, why in answers.items() if why}


def _switch_on(context: Context, cib: Configuration, node: str) -> str:
    """Use the fence agents directly, because the fencer may not run yet."""
    why = "it has no fence device of its own"
    for way in fencing.own_ways(cib, node):
        limit = context.deadline(ASKS_S)
        results = [fence_agent.switch(cib, name, node, "on", limit) for name in way]
        why = "; ".join(r.said or "its device failed" for r in results if r.exit_code)
        if not why:
            break
    return why


def await_others(context: Context) -> None:
    """Return when Pacemaker may start on this node, which has booted.

    After a person's shutdown nothing is lost by waiting, so there is no limit. A node
    that slept knows of no shutdown, and leaves the decision to the others.
    """
    cib = record.stored_cib()
    shutdown = record.read(cib)
    name_own(context, cib)
    if shutdown and shutdown.is_whole:
        nodes = awaited(cib)
        has_limit = shutdown.by_ups
    elif not shutdown and context.nodes.own in awaited(cib):
        nodes = set(cib.members)
        has_limit = True
    else:
        return
    limit = context.deadline(sleepers.BOOT_S)
    way = "see vmha startup" if shutdown else f"to start it now, run {END_WAIT}"
    reported: set[str] = set()
    while missing := nodes - present(context, cib):
        is_late = has_limit and limit.expired()
        if is_late or os.path.exists(GO_ON) or has_pacemaker(context):
            break
        if missing != reported:
            names = listed(sorted(missing))
            reported = missing
            context.notice(f"Pacemaker waits for {names}: {way}")
        context.deadline().sleep(PAUSE_S)
