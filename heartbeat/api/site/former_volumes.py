"""Parts a guest from its volumes on LVM or RBD, when it has come home on new images.

That is recorded as an unconfirmed move of its disks. So ``vmha status`` names the old
volumes, which may have unsent changes, and ``vmha move --confirm`` deletes them.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.cib import Configuration, storages
from vmha.agents.cib.storage_moves import STORAGE_MOVE
from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.lookup import definition_text
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.guests.moving.journal import CHANGES_S
from vmha.heartbeat.guests.moving.resource import Switch
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.storage_moves import JOURNAL, Phase, Side, StorageMove
from vmha.heartbeat.site.arrival import Arrival
from vmha.heartbeat.storage import kinds

# The guest keeps its definition's path, but the end of a move deletes the old one.
NO_FILE = "before-failback"


def planned(context: Context, arrival: Arrival, folder: str) -> StorageMove | None:
    """Return the move, before the definition is replaced; None if it keeps a volume."""
    guest = arrival.replica.guest
    parameters = arrival.parameters
    named = {k: parameters[k] for k in storages.WITH_VOLUMES if parameters.get(k)}
    config = parameters.get("config", "")
    new = Definition.of(document.parse(arrival.xml, guest))
    if not (named and config) or any(map(kinds.is_volume, new.locations)):
        return None
    old = Definition.of(document.parse(definition_text(parameters), guest))
    return StorageMove(
        guest,
        folder,
        context.nodes.own,
        Side(f"{config}.{NO_FILE}", named, {}),
        Side(config, {}, {}),
        {d.target: d.location for d in old.disks if kinds.is_volume(d.location)},
        checksum="",
        phase=Phase.UNCONFIRMED,
    )


def leave(context: Context, move: StorageMove, xml: str) -> str:
    """Change the resource and the cluster's file; return the warning for the person.

    A failure keeps no guest down: it can run while it names its former storage.
    """
    guest = move.guest
    volumes = kinds.of_parameters(context, move.old.volumes)
    # After a kill the old definition is gone, so all of its mounts count as new.
    switch = Switch(context, move, "<domain/>", xml, is_live=False)

    def switched(live: etree._Element) -> etree._Element:
        if why := storage_moves.why_open(Configuration(live).meta(guest)):
            raise Refused(why)
        return with_meta(switch.made(live), guest, {STORAGE_MOVE: JOURNAL.text(move)})

    try:
        context.cluster.amend(switched, context.deadline(CHANGES_S))
    except AgentError as error:
        return f"its resource still names {volumes}, which it has left: {error}"
    return f"it has left {volumes}: {move.remedy} deletes its former disks there"
