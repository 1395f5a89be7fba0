"""How a site's record and ticket of one guest change (docs/decisions/0055, 0058). Pure.

Three invariants, which tests/lab/ownership/sites.pml checks:

- A site gets a ticket only after the peer has answered that it neither owns, claims nor
  runs the guest, or after proof or a person's word that the peer is off. No answer
  makes a site the owner: only ``taken`` does.
- A site yields only to an ownership that descends from its own. It must also be of the
  same UUID, which the model leaves out.
- A site keeps its lease while the peer may rely on it.
"""

from __future__ import annotations

from vmha.heartbeat.cluster.ownership import Holding, Ownership, lease_of


def is_released(theirs: Ownership | None, is_active: bool) -> bool:
    """Return whether the peer's own record keeps it from running the guest."""
    return bool(theirs and not (theirs.is_ours or theirs.is_claimed or is_active))


def descends(later: Ownership, earlier: Ownership) -> bool:
    """Return whether one site's ownership is known to follow that of the other.

    An owner is unilateral until its peer answers that it knows the epoch and is not the
    owner. Whatever the peer takes after that answer descends from this ownership.
    Before it, a higher epoch only shows that the peer has counted more steps.
    """
    return later.epoch > earlier.epoch and not earlier.is_unilateral


def agreed(
    held: Holding, theirs: Ownership | None, is_active: bool, is_unproven: bool = False
) -> Holding:
    """Return a holding after the peer's answer.

    ``is_active``: it may run there. ``is_unproven``: it is not seen running.
    """
    ours = held.record
    runs_there = is_active and not is_unproven
    if ours is None or not ours.is_ours:
        return Holding(_of_other_site(ours, theirs))
    if theirs is None:  # it may have taken the guest, and forgotten that
        return held._replace(record=ours._replace(is_contested=False))
    if theirs.is_ours:
        if ours.uuid and theirs.uuid and ours.uuid != theirs.uuid:  # two guests
            return held._replace(record=ours._replace(is_contested=True))
        if descends(theirs, ours):
            lost = Ownership(ours.peer, 0, ours.peer, has_unsent=True, uuid=ours.uuid)
            return Holding(_following(lost, theirs))
        is_contested = runs_there or not descends(ours, theirs)
        return held._replace(record=ours._replace(is_contested=is_contested))
    if theirs.epoch > ours.epoch and not held.is_granted:
        # The guest was away unnoticed, so the images here may be old: a person decides.
        return Holding(ours._replace(is_contested=False))
    settled = ours._replace(
        epoch=max(ours.epoch, theirs.epoch),
        is_unilateral=ours.is_unilateral and theirs.epoch < ours.epoch,
        is_contested=runs_there,
    )
    return Holding(settled, held.is_granted or is_released(theirs, is_active))


def _of_other_site(
    ours: Ownership | None, theirs: Ownership | None
) -> Ownership | None:
    if theirs and theirs.is_ours and (not ours or theirs.epoch >= ours.epoch):
        return _following(ours or Ownership(theirs.site, 0, theirs.site), theirs)
    if ours is None or may_rely(theirs, ours):
        return ours
    return without_lease(ours)


def _following(ours: Ownership, theirs: Ownership) -> Ownership:
    return ours._replace(
        epoch=theirs.epoch,
        is_unilateral=False,
        lease=theirs.lease,
        stop_s=theirs.stop_s,
        uuid=theirs.uuid or ours.uuid,
    )


def admitted(ours: Ownership, epoch: int, uuid: str) -> Ownership:
    """Return the record after the peer has begun a cycle as the owner in ``epoch``."""
    if epoch > ours.epoch or ours.is_unilateral:
        ours = without_lease(ours)  # a person may have resumed it without its lease
    return ours._replace(epoch=epoch, is_unilateral=False, uuid=uuid or ours.uuid)


def given_up(ours: Ownership, has_unsent: bool) -> Holding:
    """Return the holding of a site that leaves the guest to its peer."""
    if not ours.is_ours:
        return Holding(ours._replace(is_claimed=False))
    left = Ownership(ours.peer, ours.epoch + 1, ours.peer, is_unilateral=True)
    return Holding(
        left._replace(has_unsent=has_unsent, lease=ours.lease, uuid=ours.uuid)
    )


def taken(ours: Ownership, site: str, released_at: int) -> Holding:
    """Return the holding of ``site`` when it takes a guest.

    ``released_at`` is the epoch of a peer that has released it, 0 if the peer is off.
    Neither a second confirmation nor taking back an unseen hand-over raises the epoch
    again: a peer with an older vmha yields to any higher one.
    """
    is_raised = not ours.is_unilateral and not (ours.is_ours and released_at)
    epoch = max(ours.epoch + is_raised, released_at)
    if not ours.own_lease:
        ours = without_lease(ours)
    record = ours._replace(
        site=site,
        epoch=epoch,
        is_unilateral=epoch > released_at,
        is_contested=False,
        is_claimed=False,
        has_unsent=False,
    )
    return Holding(record, True)


def may_rely(theirs: Ownership | None, ours: Ownership) -> bool:
    """Return whether a peer that answers may take the end of our lease as proof.

    It copies ``stop_s`` from each of our answers, and 0 is no proof.
    """
    if not ours.own_lease or theirs is None or theirs.is_ours:
        return False
    return bool(ours.stop_s or theirs.stop_s)


def without_lease(record: Ownership) -> Ownership:
    """Return a record that needs no lease, and relies on none."""
    return record._replace(lease="", stop_s=0)


def leased(ours: Ownership, stop_s: int) -> Ownership:
    """Return the record of an owner that holds its lease."""
    return ours._replace(lease=lease_of(ours.site), stop_s=stop_s)


def withdrawn(ours: Ownership, theirs: Ownership | None) -> Ownership:
    """Return the next record of a site that wants to do without its lease.

    It first announces that the lease is no proof, and sheds it once the peer knows.
    """
    return ours._replace(stop_s=0) if may_rely(theirs, ours) else without_lease(ours)
