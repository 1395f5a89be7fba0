"""Tests a new connection to a guest before diff, apply or undo propose it.

Pacemaker restarts a guest to which it cannot connect, and no forecast shows that.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain import running
from vmha.heartbeat.domain.guest_agent import GuestAgent
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render.guest_nodes import KEY, by_guest
from vmha.heartbeat.render.model import GuestNode

NO_KEY = "none"
DIGEST = f"{{ sha256sum <{KEY}; }} 2>/dev/null || echo {NO_KEY}"
# Pacemaker's controller reads the key as this user.
_MEMBER = f"/sbin/runuser -u hacluster -- sh -c '{DIGEST}'"
_CONNECT = "timeout 5 bash -c ': </dev/tcp/$0/$1' {} 2>/dev/null || echo closed"


def verified(context: Context, proposal: Proposal) -> Proposal:
    """Add an objection for each new or changed connection that may fail."""
    if context.is_saved:
        return proposal
    before = by_guest(Configuration(proposal.before))
    reasons = [*proposal.reasons]
    for guest, node in by_guest(Configuration(proposal.after)).items():
        old = before.get(guest)
        if old and replace(old, connect_timeout_s=node.connect_timeout_s) == node:
            continue
        if why := "; ".join(_obstacles(context, guest, node)):
            reasons.append(
                f"Pacemaker restarts {guest} again and again if it cannot connect to "
                f"it: {why} (see docs/how-to/guest-nodes.md)"
            )
    return proposal._replace(reasons=tuple(reasons))


def _obstacles(context: Context, guest: str, node: GuestNode) -> Iterator[str]:
    """Of a guest that does not run, only the members' keys can be tested."""
    state = context.state(context.deadline())
    deadline = context.deadline()
    script = _MEMBER
    if is_running := state.where(guest) is not None:
        script += "; " + _CONNECT.format(shlex.join([node.address, str(node.port)]))
    calls = {m: partial(context.nodes.run, m, script, deadline) for m in state.members}
    answers = together(calls, deadline)
    if is_running:
        try:
            agent = GuestAgent(context, running.find(context, guest))
            answers[guest] = agent.run(DIGEST)
        except AgentError as error:
            answers[guest] = error
    holders: dict[str, list[str]] = {}
    for name, answer in answers.items():
        if isinstance(answer, AgentError):
            yield f"the key of {name} cannot be compared ({answer})"
        else:
            holders.setdefault((answer.split() or [NO_KEY])[0], []).append(name)
    if lacking := holders.pop(NO_KEY, []):
        yield f"Pacemaker cannot read {KEY} on {', '.join(lacking)}"
    if len(holders) > 1:
        yield f"{KEY} differs between {' and '.join(n[0] for n in holders.values())}"
    if closed := [n for n, a in answers.items() if str(a).split()[-1:] == ["closed"]]:
        yield f"{', '.join(closed)} cannot reach port {node.port} of {node.address}"
