"""The early warnings of the ledger's timer: it looks, keeps the look, and announces.

Called by ``api.metrics`` each minute on every node. A remote host sends no alerts, so
the DC announces its warnings too.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from functools import partial

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.doctor import concerns
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.filling import HOUR_S
from vmha.heartbeat.records import live_restores, outlook, warnings

AGAIN_S = 290.0
LOOK_S = 30.0
HOSTS_S = 10.0


def keep(
    cib: Cib, node: str, now_s: float, deadline: Deadline, nodes: Nodes | None = None
) -> None:
    """Look each five minutes, and at certificates each hour; raises OSError.

    With ``nodes`` the remote hosts are asked.
    """
    warnings.warn("live-restore", live_restores.alerts(cib.configuration))
    before = outlook.read()
    if 0 <= now_s - before.at_s < AGAIN_S:
        return
    outlooks = (
        _of_hosts(nodes, cib.remote_hosts, deadline.part(HOSTS_S)) if nodes else {}
    )
    try:
        from vmha.heartbeat.doctor.node.outlook import look
    except ImportError:
        seen = outlook.unseen(now_s, "vmha-agents is not installed here")
    else:
        is_same_hour = now_s // HOUR_S == before.at_s // HOUR_S
        seen = look(cib, node, before, now_s, deadline, keeps_certificates=is_same_hour)
    outlooks[node] = seen
    for topic in outlook.TOPICS:
        warnings.warn(topic, concerns.messages(outlooks, topic, warnings.of(topic)))
    outlook.write(seen)


def _of_hosts(
    nodes: Nodes, hosts: Sequence[str], deadline: Deadline
) -> dict[str, outlook.Outlook]:
    """Return what the timers of these hosts have seen last."""

    def fetch(host: str) -> outlook.Outlook:
        text = nodes.run(host, shlex.join(["cat", outlook.PATH]), deadline)
        return outlook.FORMAT.read(text, f"the outlook of {host}")

    answers = together({host: partial(fetch, host) for host in hosts}, deadline)
    outlooks = {}
    for host, answer in answers.items():
        if isinstance(answer, AgentError):
            outlooks[host] = outlook.unseen(0.0, str(answer))
        else:
            outlooks[host] = answer
    return outlooks
