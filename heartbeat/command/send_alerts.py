"""``vmha send-alerts``: the service that sends messages (vmha-alerts.service)."""

from __future__ import annotations

import argparse
from typing import Callable, NoReturn

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Send messages about failures, until it is terminated. systemd runs this on each node as
vmha-alerts.service; only one node sends."""
EXAMPLES = "  systemctl status vmha-alerts"
ANSWERS_S = 20.0
AGAIN_S = 1.0


def add(parser: argparse.ArgumentParser) -> None:
    """Declare no arguments."""
    del parser


def run(arguments: argparse.Namespace, streams: Streams) -> NoReturn:
    """Do what is due, again and again; systemd starts it again after an error."""
    from vmha.agents.pacemaker import Cluster as Tools
    from vmha.agents.protocol.log import Log
    from vmha.heartbeat.history.alerts.cluster import Cluster
    from vmha.heartbeat.history.alerts.sender import TICK_S, Sender

    del arguments
    node = own_name(Tools(streams.environ).node_name, Deadline(ANSWERS_S))
    log = Log("vmha-alerts", streams.environ)
    sender = Sender(node, Cluster(streams.environ), log)
    try:
        while True:
            sender.step()
            Deadline(TICK_S).sleep(TICK_S)
    finally:
        sender.end()


def own_name(ask: Callable[[Deadline], str], deadline: Deadline) -> str:
    """Return this node's name; systemd starts the service before Pacemaker answers."""
    while deadline.remaining_s() > 2 * AGAIN_S:
        try:
            return ask(deadline)
        except (Refused, Unreachable):
            deadline.sleep(AGAIN_S)
    return ask(deadline)
