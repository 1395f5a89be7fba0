"""Makes a backup here if the guest runs here, and otherwise has its node make it.

Called by ``vmha backup create``, and by ``vmha clone`` for its fresh backup.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.create import node
from vmha.heartbeat.backup.selection import configuration
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.domain.relay import Route, other_node
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import CREATED, Copy


def back_up(context: Context, store: Store, is_full: bool = False) -> Copy:
    """Back up a guest on the node where it runs; raises AgentError."""
    guest = store.guest
    say = context.progress
    if node.runs_here(guest):
        with locked(node.LOCK, "waiting for another backup on this node", say):
            return node.back_up(
                store,
                say,
                context.notice,
                "it was asked for" if is_full else "",
                lambda: disks_of_others(configuration(context), guest),
            )
    where = other_node(context, guest)
    if not where:
        raise Refused("it does not run, so there is nothing new to copy")
    say(f"{guest}: copying on {where}")
    words = ["backup", "create", "--json"]
    if is_full:
        words.append("--full")
    words.append(guest)
    answer = Route(where, words).relay(context).answer
    if not answer.strip():
        raise Refused(f"the backup on {where} gave no answer")
    created = CREATED.read(answer, f"the answer of the backup on {where}")
    if not created.copies:
        raise Refused(created.failures.get(guest, f"the backup on {where} failed"))
    return created.copies[0]
