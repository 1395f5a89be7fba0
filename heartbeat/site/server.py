"""Starts a guest at a site that is a single server, without Pacemaker."""

from __future__ import annotations

from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.replicas import CONFIG, Pairing
from vmha.heartbeat.site import departure, store
from vmha.heartbeat.site.owners import Owners

STARTS_S = 300.0


def start_on_server(context: Context, paired: Pairing, guest: str) -> None:
    """Start a guest of this single server, under ``departure.alone``.

    It is transient: no autostart and no libvirt-guests can start it unasked.
    """
    owners = Owners(context, paired)
    replica = departure.stored(paired)[0].get(guest)
    if why := ownership.why_held(owners.cib(), guest):
        raise Refused(why)
    if replica is None or not replica.is_promoted:
        raise Refused("it has not been started from a replica here")
    if guest not in owners.domains():
        place = paired.place(replica.uuid)
        settings = {**replica.entry}
        if settings.pop("is_stopped", False):  # after a failback it is to run too
            store.adopt(place, replica._replace(entry=settings))
        owners.run(virsh.create(SYSTEM, str(place / CONFIG)), STARTS_S)
