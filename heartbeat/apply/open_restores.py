"""Objects to a new backup folder while the old one has the record of a restore.

Called for the plan of a change. A finished restore has no mark in the CIB, so the old
folder is read. If that fails it only warns: a lost folder is a reason for a new one.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import protection, restores
from vmha.heartbeat.render import backup

ANSWERS_S = 15.0


def verified(context: Context, proposal: Proposal) -> Proposal:
    """Add the objections to a proposal."""
    live, then = Configuration(proposal.before), Configuration(proposal.after)
    reasons = (*proposal.reasons, *objections(context, live, then))
    return proposal._replace(reasons=reasons)


def objections(context: Context, live: Configuration, then: Configuration) -> list[str]:
    """Return a sentence for each guest whose restore could no longer be ended."""
    if context.is_saved:
        return []
    leaving: dict[str, list[str]] = {}
    for guest, old in backup.backed_up(live).items():
        stays = guest in then.primitives
        if stays and then.meta(guest).get(backup.FOLDER) != old.folder:
            leaving.setdefault(old.folder, []).append(guest)
    cluster = live.options.get("cluster-name") or backup.NAMELESS
    questions = {
        folder: partial(_restored, folder, cluster, guests)
        for folder, guests in leaving.items()
    }
    restored: list[str] = []
    for folder, answer in together(questions, context.deadline(ANSWERS_S)).items():
        if isinstance(answer, AgentError):
            context.notice(f"warning: {folder} may have an open restore: {answer}")
        else:
            restored += answer
    return [
        f"{guest} needs its folder for backups while its restore is open: first run "
        f"vmha backup confirm {guest}, or vmha backup revert {guest}"
        for guest in restored
    ]


def _restored(folder: str, cluster: str, guests: list[str]) -> list[str]:
    protection.check_declared_mounts(folder)
    restored = []
    for guest in guests:
        record = restores.RestoreRecord(Path(folder, name_for(guest)), cluster)
        if vfs.exists(record.folder / restores.FILE):
            restored.append(guest)
    return restored
