"""Reads and writes the journal of a move. Functions raise AgentError.

Each write names the journal that it replaces. So a move cannot switch after another
node has abandoned it, and the other way round.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable
from functools import partial

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.storage_moves import STORAGE_MOVE
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import shutdown
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.storage_moves import JOURNAL, Phase, StorageMove

CHANGES_S = 60.0
STORES_S = 90.0  # a member that is lost meanwhile must be fenced
ANSWERS_S = 15.0
AGAIN_S = 0.5
# Pacemaker answers a change before it writes it. It flushes the new file and then its
# digest, and renames them in that order (cib_file_write_with_digest).
_AWAIT = """\
for _ in $(seq 250); do
    if grep -qF {stamp} {cib} && [ ! {cib} -nt {cib}.sig ]; then
        exec sync {cib} "$(dirname {cib})"
    fi
    sleep 0.02
done
echo "Pacemaker has not written "{cib} >&2
exit 1
"""

Edit = Callable[[etree._Element], etree._Element]


def configuration(context: Context) -> Configuration:
    """Return the CIB as it is now."""
    return Configuration(context.cluster.read(context.deadline()))


def read(context: Context, guest: str) -> StorageMove | None:
    """Return a guest's journal."""
    return storage_moves.read(configuration(context).meta(guest))


def begin(context: Context, move: StorageMove, check: Edit) -> StorageMove:
    """Write the journal of a new move, before anything is made for it."""
    begun = move._replace(stamp=os.urandom(12).hex())
    _replace(context, move.guest, None, begun, check)
    await_stored(context, begun)
    return begun


def advance(
    context: Context, move: StorageMove, phase: Phase, edit: Edit | None = None
) -> StorageMove:
    """Record a phase, and make another change of the CIB in the same patch."""
    advanced = move._replace(phase=phase, stamp=os.urandom(12).hex())
    _replace(context, move.guest, move, advanced, edit)
    return advanced


def abandon(context: Context, move: StorageMove) -> StorageMove:
    """Rule out a switch, also one that only a lost node has stored.

    When that node returns, Pacemaker takes the CIB with the higher version.
    """

    def outranking(live: etree._Element) -> etree._Element:
        after = with_meta(live, move.guest, {})
        after.set("admin_epoch", str(int(live.get("admin_epoch", "0")) + 1))
        return after

    is_own = move.node == context.nodes.own
    return advance(context, move, Phase.ABANDONED, None if is_own else outranking)


def end(context: Context, move: StorageMove, edit: Edit | None = None) -> None:
    """Delete the journal."""
    _replace(context, move.guest, move, None, edit)


def await_stored(context: Context, move: StorageMove) -> None:
    """Wait until each member that is not proven off has this journal on its disk.

    These have quorum. So after a power cut no nodes get quorum without one of them.
    """
    deadline = context.deadline(STORES_S)
    stored: set[str] = set()
    while problem := _why_unstored(context, move, stored, deadline):
        if deadline.remaining_s() < ANSWERS_S:
            raise Refused(f"the move would not survive a power cut: {problem}")
        context.show_wait("each member has stored the configuration", deadline)
        deadline.sleep(AGAIN_S)


def _why_unstored(
    context: Context, move: StorageMove, stored: set[str], deadline: Deadline
) -> str:
    limit = deadline.part(ANSWERS_S)
    state = context.state(limit)
    if not state.has_quorum:
        return "the cluster has no quorum"
    words = {"stamp": move.stamp, "cib": shutdown.STORED_CIB}
    script = _AWAIT.format(**{key: shlex.quote(word) for key, word in words.items()})
    questions = {
        name: partial(context.nodes.run, name, script, limit)
        for name, node in state.nodes.items()
        if (node.is_online or node.is_unclean) and not node.is_remote
        if name not in stored
    }
    problem = ""
    for name, answer in together(questions, limit).items():
        if isinstance(answer, AgentError):
            problem = f"{name}: {answer}"
        else:
            stored.add(name)
    return problem


def _replace(
    context: Context,
    guest: str,
    old: StorageMove | None,
    new: StorageMove | None,
    edit: Edit | None,
) -> None:
    def replaced(live: etree._Element) -> etree._Element:
        present = storage_moves.read(Configuration(live).meta(guest))
        if present == new:  # only the answer to the patch was lost
            return live
        if present != old:
            raise Refused(f"another command has begun or ended a move of {guest}")
        if live.get("have-quorum") == "0":
            raise Refused("the cluster has no quorum: vmha check says why")
        after = edit(live) if edit else live
        return with_meta(after, guest, {STORAGE_MOVE: JOURNAL.text(new) if new else ""})

    context.cluster.amend(replaced, context.deadline(CHANGES_S))
