"""Whose the snapshots are that a repository has under a guest's name.

Called by ``sending`` and ``fetching``. As in the folder of copies, the name alone says
nothing: a snapshot belongs to a guest (UUID) of a cluster.
"""

from __future__ import annotations

import shlex

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.offsite.repository import Busy
from vmha.heartbeat.records.copies import DEFINITION, uuid_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.backup.offsite.repository import Repository, Snapshot
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.records.copies import Owner


def identified(repository: Repository, snapshot: Snapshot) -> Snapshot:
    """Return a snapshot with its UUID; version 1 has it only in the definition."""
    if snapshot.is_tagged:
        return snapshot
    try:
        text = repository.text(snapshot, f"{snapshot.places[-1]}/{DEFINITION}")
    except Busy:
        raise
    except Refused:  # the snapshot lacks the file
        text = ""
    return snapshot._replace(owner=snapshot.owner._replace(uuid=uuid_in(text)))


def listed(repository: Repository, store: Store) -> list[Snapshot]:
    """Return all snapshots of a name, and the guest's own from before its renames.

    The newest copy is first. Raises AgentError.
    """
    snapshots = repository.snapshots(store.guest)
    former = store.former
    for name in former.names:
        owner = store.owner._replace(uuid=former.uuid)
        snapshots += own(repository, repository.snapshots(name), owner)
    return sorted(snapshots, key=lambda one: (one.copy, one.at_s), reverse=True)


def own(
    repository: Repository, snapshots: Sequence[Snapshot], owner: Owner
) -> list[Snapshot]:
    """Return the snapshots that are known to be of a guest; raises AgentError."""
    found = []
    for one in snapshots:
        if one.owner.cluster == owner.cluster and owner.uuid is not None:
            # Without a UUID in its definition, a guest has another one at each start.
            is_own = not one.is_tagged and not owner.uuid
            if is_own or identified(repository, one).owner == owner:
                found.append(one)
    return found


def chosen(snapshots: Sequence[Snapshot], wanted: str) -> list[Snapshot]:
    """Return the snapshots of the one owner that ``wanted`` names; pure.

    It is CLUSTER, UUID, CLUSTER/UUID, or "" for any. Raises Refused unless exactly one
    owner fits.
    """
    newest = {one.owner: one.copy for one in reversed(snapshots)}
    fitting = [
        o for o in newest if wanted in ("", o.cluster, _named(o)) or wanted == o.uuid
    ]
    if len(fitting) == 1:
        return [one for one in snapshots if one.owner == fitting[0]]
    choices = [
        f"--owner {shlex.quote(_named(o))} (newest backup {newest[o]})"
        for o in fitting or newest
    ]
    reason = "several guests with this name have off-site backups"
    if not fitting:
        reason = f"no off-site backup with this name belongs to {wanted}"
    raise Refused(f"{reason}: choose {' or '.join(reversed(choices))}")


def _named(owner: Owner) -> str:
    return f"{owner.cluster}/{owner.uuid or 'none'}"
