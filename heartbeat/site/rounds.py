"""One round of agreement with the other site: ask it, then follow ``agreement``.

Called by a timer on every node, and by ``vmha site resume``. Without an answer no
ticket is granted, and none is revoked.
"""

from __future__ import annotations

from collections.abc import Collection

from vmha.agents.cib import Configuration, tickets
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.heartbeat.cluster import ownership, transition
from vmha.heartbeat.cluster.ownership import Holding, Ownership, PeerStatus
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import event
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.render import replica
from vmha.heartbeat.site import agreement, booth, leases, takeover
from vmha.heartbeat.site.owners import NAME, Owners, lacks_quorum

SHUTS_DOWN_S = 90


def drop_stale_tickets(context: Context, paired: Pairing, cib: Configuration) -> None:
    """Revoke the tickets of a site that has no quorum or has lost its lease.

    The peer may take its guests now, and one surviving node would pass the tickets on
    to those that return. Only the status changes: with a new epoch, the CIB of a
    minority would replace the majority's.
    """
    records = Owners(context, paired).all(cib)
    stale = {guest for guest, r in records.items() if r.is_ours and r.lease}
    if stale and booth.holds(context, cib, paired.own):
        stale = set()
    if not lacks_quorum(cib):
        for guest in sorted(stale):
            _record_lost_lease(context, cib, guest, records[guest].lease)
    else:
        state = context.state(context.deadline())
        here = {
            n.name for n in state.nodes.values() if n.is_online and not n.is_unclean
        }
        stale |= {guest for guest in records if state.where(guest) not in here}
    names = {tickets.TICKET + guest for guest in stale}
    if lacks_quorum(cib):
        names.add(ownership.HEARD + paired.site)
    names &= tickets.granted(cib)
    if names:
        paths = [f"/cib/{tickets.STATES}[@id='{name}']" for name in sorted(names)]
        with transition.at_once(transition.Urgent.OWNERSHIP):
            context.cluster.delete(paths, context.deadline())


def _record_lost_lease(
    context: Context, cib: Configuration, guest: str, lease: str
) -> None:
    """Tell history why a guest stops: its stop looks like an administrator's."""
    if guest not in cib.primitives or tickets.TICKET + guest not in tickets.granted(
        cib
    ):
        return
    if cib.meta(guest).get("target-role", "").lower() != "stopped":
        context.record(event.TICKET, guest, text=lease)


def agree(context: Context, paired: Pairing) -> None:
    """Bring records and tickets in line with the peer's answer; raises AgentError."""
    owners = Owners(context, paired)
    cib = owners.with_uuids()
    before = owners.all(cib)
    # The lease is read first: an answer from before its return proves nothing.
    has_booth = not paired.is_single and bool(booth.settings(paired.own))
    has_lease = has_booth and booth.holds(context, cib, paired.own)
    _warn_of_booth(context, paired)
    peer_status = takeover.ask(paired, cib)
    sent = {g for g, how in replica.replicated(cib).items() if how.site == paired.site}
    new = _newcomers(cib, paired, peer_status, sent)
    if anew := _created_anew(owners, cib, peer_status):
        owners.note_uuids(anew)  # the next round decides on these

    def decided(guest: str, held: Holding) -> Holding:
        if held.record != before.get(guest):  # the answer is older than that change
            return held
        theirs = peer_status.guests.get(guest)
        is_active = guest in peer_status.active
        record, is_granted = agreement.agreed(
            new.get(guest, held), theirs, is_active, guest in peer_status.unproven
        )
        if record and record.is_ours and guest in cib.primitives:
            if has_lease and guest in sent:
                record = agreement.leased(record, booth.stops_within_s(cib, guest))
            elif not (has_booth and guest in sent):
                record = agreement.withdrawn(record, theirs)
            if record.lease and not has_lease:
                is_granted = held.is_granted
        return Holding(record, is_granted)

    after = owners.change([*before, *new], decided)
    if paired.is_single:
        stop_lost(owners)
    else:
        leases.note_answer(context, after, paired.site, peer_status)
        if ownership.hosts_of(after, paired.site) != peer_status.hosts:
            owners.note_hosts(peer_status.hosts)
    needed_s = max(
        (r.stop_s for r in owners.all(after).values() if r.is_ours), default=0
    )
    if has_booth and booth.acquire_after_s(paired.own) < needed_s:
        setting = f"acquire-after = {needed_s} at its ticket in {booth.CONFIG}"
        context.notice(f"warning: this site's lease is proof only with {setting}")
    _return_lease(context, paired, after, owners.all(after).values())
    if has_booth and not has_lease:
        booth.call(context, "grant", paired.own)


def _warn_of_booth(context: Context, paired: Pairing) -> None:
    if not paired.is_single:
        for fault in booth.warnings(paired.own):
            context.notice(f"warning: {fault}")


def _created_anew(
    owners: Owners, cib: Configuration, peer_status: PeerStatus
) -> dict[str, str]:
    """Return the UUIDs that no cycle has recorded, of guests that both sites own."""
    uuids = {}
    for guest, ours in owners.all(cib).items():
        theirs = peer_status.guests.get(guest)
        if ours.is_ours and theirs and theirs.is_ours:
            uuid = owners.uuid(cib, guest)
            if uuid not in ("", ours.uuid):
                uuids[guest] = uuid
    return uuids


def _newcomers(
    cib: Configuration, paired: Pairing, peer_status: PeerStatus, sent: Collection[str]
) -> dict[str, Holding]:
    """Return the peer's guests that have no record here, with what to assume.

    A rebuilt site may already have the resource. A guest that is not replicated to the
    peer only has the same name, and is left alone.
    """
    first = Holding(Ownership(paired.own, 1, paired.site), True)
    return {
        guest: first if guest in sent else Holding()
        for guest in sorted({*peer_status.guests} - {*ownership.guests(cib)})
        if guest in sent or (guest not in cib.primitives and NAME.fullmatch(guest))
    }


def _return_lease(
    context: Context,
    paired: Pairing,
    cib: Configuration,
    records: Collection[Ownership],
) -> None:
    """Give the peer its lease back once it knows of every failover."""
    is_open = any(r.is_claimed or (r.is_ours and r.is_unilateral) for r in records)
    if not is_open and booth.holds(context, cib, paired.site):
        booth.call(context, "revoke", paired.site)


def stop_lost(owners: Owners) -> None:
    """Stop the guests of the other site on a single server, which has no Pacemaker."""
    running = owners.domains()
    for guest, record in owners.all().items():
        if guest in running and not record.is_ours:
            script = virsh.stop(SYSTEM, running[guest], SHUTS_DOWN_S)
            owners.run(script, 2 * SHUTS_DOWN_S)
