"""``vmha alerts`` and ``send-alerts``: the targets of messages, and their sender."""

from __future__ import annotations

import os
from typing import NamedTuple, NoReturn

from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.log import Log
from vmha.heartbeat.history.alerts import delivery, news, targets
from vmha.heartbeat.history.alerts.cluster import Cluster
from vmha.heartbeat.history.alerts.message import Message
from vmha.heartbeat.history.alerts.sender import TICK_S, Sender
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.render.alerts import configured
from vmha.heartbeat.render.model import Alerts

AGAIN_S = 1.0
ANSWERS_S = 20.0
NOBODY = (
    "nobody gets messages: add a section alerts: to the cluster file, then run vmha "
    "apply"
)


class Target(NamedTuple):
    """One target: where it is, and its answer or state."""

    target: str
    to: str
    answer: str
    is_fine: bool = True


def alerts(context: Context, is_test: bool = False) -> list[Target]:
    """Return the state of each target, or its answer to a test message."""
    settings = configured(context.cluster.read(context.deadline(ANSWERS_S)))
    if not settings.are_wanted:
        raise CannotDo(NOBODY)
    return _tested(context, settings) if is_test else _waiting(context, settings)


def _tested(context: Context, alerts: Alerts) -> list[Target]:
    node = os.uname().nodename
    text = f"Nothing to do: this is a test message from {node} (vmha alerts --test).\n"
    rows = []
    for target, to in targets.of(alerts).items():
        context.progress(f"sending to {target}")
        try:
            message = Message(f"test message from {node}", text)
            rows.append(Target(target, to, targets.send(target, alerts, message, node)))
        except AgentError as error:
            rows.append(Target(target, to, f"failed: {error}", is_fine=False))
    return rows


def _waiting(context: Context, alerts: Alerts) -> list[Target]:
    """Return how many events each target has not got yet."""
    published = delivery.published(context.environ)
    alive = {n: s for n, s in published.items() if s.is_alive(context.now_s())}
    rows = []
    for target, to in targets.of(alerts).items():
        count = news.waiting(published, target)
        problems = [f"{count} events are not reported yet"] if count else []
        problems += [
            f"failed on {node}: {sender.failures[target]}"
            for node, sender in alive.items()
            if target in sender.failures
        ]
        if not alive:
            problems = ["no node sends: systemctl status vmha-alerts"]
        said = "; ".join(problems) or "nothing is waiting"
        rows.append(Target(target, to, said, not problems))
    return rows


def send_alerts(context: Context) -> NoReturn:
    """Do what is due, again and again; systemd starts it again after an error."""
    node = own_name(context)
    environ = context.environ
    sender = Sender(node, Cluster(environ), Log("vmha-alerts", environ))
    try:
        while True:
            sender.step()
            context.deadline(TICK_S).sleep(TICK_S)
    finally:
        sender.end()


def own_name(context: Context) -> str:
    """Return this node's name; systemd starts the service before Pacemaker answers."""
    deadline = context.deadline(ANSWERS_S)
    while deadline.remaining_s() > 2 * AGAIN_S:
        try:
            return context.tools.node_name(deadline)
        except (Refused, Unreachable):
            deadline.sleep(AGAIN_S)
    return context.tools.node_name(deadline)
