"""``vmha ups`` and ``vmha node-boot``: what systemd and upsmon run on each node."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple, NoReturn

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.shutdown import MAINS, SUPPLIES, stored_cib
from vmha.heartbeat.nodes.shutdown import handover, hosts, nut, ups
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context

Policy = ups.Policy
COMMAND = "vmha ups --power-off"


class Readiness(NamedTuple):
    """What this node's UPS reports, and what is wrong with it or its set-up."""

    supply: str
    devices: list[str]
    problems: list[str]


def look(context: Context) -> Readiness:
    """Ask the UPS, and check that this node would act on a power failure."""
    runner.require_root(context, "ups")
    devices = nut.monitored()
    supply = nut.supply(devices)
    problems = [] if supply == MAINS else [f"The UPS {SUPPLIES[supply]}."]
    if not devices.command.endswith(f"{COMMAND} --yes"):
        problems.append(f'upsmon.conf lacks SHUTDOWNCMD "/usr/sbin/{COMMAND} --yes".')
    hosts.name_own(context, stored_cib())
    for unit in ("nut-monitor", "vmha-ups"):
        if hosts.run_on(context, [context.nodes.own], f"systemctl is-active {unit}"):
            problems.append(f"{unit} does not run: systemctl enable --now {unit}")
    # Only nut.target starts nut-monitor at a boot, and not every package enables it.
    for unit in ("nut.target", "vmha-ups"):
        if hosts.run_on(context, [context.nodes.own], f"systemctl is-enabled {unit}"):
            problems.append(f"{unit} does not start at boot: systemctl enable {unit}")
    return Readiness(supply, list(devices.feeds), problems)


def serve(context: Context, policy: Policy) -> NoReturn:
    """Follow the UPS until the process is terminated."""
    runner.require_root(context, "ups")
    service = ups.Service(context, policy)
    try:
        while True:
            service.step(nut.follow(nut.monitored()))
            with hosts.noticed(context):
                handover.answer(lambda: ups.power_off(context))
            context.deadline().sleep(ups.POLL_S)
    finally:
        with suppress(AgentError):
            ups.publish(context, MAINS)  # an old reading must not keep guests down


def power_off(context: Context, consent: runner.Consent) -> None:
    """Stop all guests and this node if the power has failed. Nothing may refuse it."""
    runner.require_root(context, "ups")
    if not consent.agrees("Stop all guests of the cluster, and switch this node off?"):
        raise Refused(runner.DECLINED.text)
    if handover.is_confined():
        if handover.request(context):
            return
        context.notice("vmha-ups.service does not answer: the guests stop in no order")
    ups.power_off(context)


def node_boot(context: Context) -> None:
    """Return when Pacemaker can start here without fencing a node that still boots."""
    runner.require_root(context, "node-boot")
    hosts.await_others(context)
