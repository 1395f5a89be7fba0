"""``vmha alerts``: who gets messages about failures, and whether they arrive."""

from __future__ import annotations

import argparse
import os
import time
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.render.model import Alerts

DESCRIPTION = """\
Show who gets messages about failures, and how many events have not been reported yet.
With --test, send each of them a message from this node, and show the answers. Any node
may have to send, so test it on each.

Exit code 1: a test message was not accepted, or events could not be reported."""
EXAMPLES = """\
  vmha alerts
  vmha alerts --test"""
ANSWERS_S = 20.0
NOBODY = (
    "nobody gets messages: add a section alerts: to the cluster file, then run vmha "
    "apply"
)


class Row(NamedTuple):
    """One target: where it is, and its answer or state."""

    target: str
    to: str
    answer: str
    is_fine: bool = True


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--test", action="store_true", help="send a test message")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the targets; 1 if one of them does not get its messages."""
    from vmha.heartbeat.cluster import live
    from vmha.heartbeat.command import tables
    from vmha.heartbeat.render.alerts import configured

    cib = live.Cluster(streams.environ).read(Deadline(ANSWERS_S))
    alerts = configured(cib)
    if not alerts.are_wanted:
        raise CannotDo(NOBODY)
    rows = _tested(alerts, streams) if arguments.test else _waiting(alerts, streams)
    if arguments.json:
        streams.json({"targets": [row._asdict() for row in rows]})
    else:
        heads = ("target", "to", "answer" if arguments.test else "state")
        tables.show(streams, tables.Table("", heads, [row[:3] for row in rows]))
    return 0 if all(row.is_fine for row in rows) else 1


def _tested(alerts: Alerts, streams: Streams) -> list[Row]:
    from vmha.heartbeat.history.alerts import targets
    from vmha.heartbeat.history.alerts.message import Message

    node = os.uname().nodename
    text = f"Nothing to do: this is a test message from {node} (vmha alerts --test).\n"
    rows = []
    for target, to in targets.of(alerts).items():
        streams.progress(f"sending to {target}")
        try:
            message = Message(f"test message from {node}", text)
            rows.append(Row(target, to, targets.send(target, alerts, message, node)))
        except AgentError as error:
            rows.append(Row(target, to, f"failed: {error}", is_fine=False))
    return rows


def _waiting(alerts: Alerts, streams: Streams) -> list[Row]:
    """Return how many events each target has not got yet."""
    from vmha.heartbeat.history.alerts import delivery, news, targets

    published = delivery.published(streams.environ)
    alive = {n: one for n, one in published.items() if one.is_alive(time.time())}
    rows = []
    for target, to in targets.of(alerts).items():
        count = news.waiting(published, target)
        problems = [f"{count} events are not reported yet"] if count else []
        problems += [
            f"failed on {node}: {one.failures[target]}"
            for node, one in alive.items()
            if target in one.failures
        ]
        if not alive:
            problems = ["no node sends: systemctl status vmha-alerts"]
        said = "; ".join(problems) or "nothing is waiting"
        rows.append(Row(target, to, said, not problems))
    return rows
