"""When guests start that start together: head starts, in seconds.

Pure. Pacemaker's own means, an order constraint, is not used between guests: a live
migration waits for it like a start, while the start that it waits for may wait until
that guest has made room. Pacemaker breaks such a circle off and leaves guests down
("Transition failed: terminated"). A delay waits for nobody, so it keeps nobody down.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence

from vmha.heartbeat.render.model import ClusterFile, GuestEntry

STEP_S = 3
"""The head start before the next position: a guest executes within a second or so."""

ORDER, AFTER, DELAY = "vmha-start-order", "vmha-after", "vmha-delay"
"""Meta attributes that keep what the file says, for ``vmha import``."""
FORMER_ORDER = "vmha-turn"
"""The first release's name for ORDER."""


def delays_s(file: ClusterFile) -> dict[str, int]:
    """Return for how many seconds each guest's start is held back."""
    return of_guests(file.guests)


def of_guests(guests: Sequence[GuestEntry]) -> dict[str, int]:
    """Return the same for guests without a file."""
    position = _positions(guests)
    return {
        guest.name: STEP_S * position[guest.name] + guest.start_delay_s
        for guest in guests
    }


def attributes(file: ClusterFile) -> dict[str, dict[str, str]]:
    """Return the meta attributes that keep each guest's start order."""
    names = {guest.name for guest in file.guests}
    return {guest.name: meta_of(guest, names) for guest in file.guests}


def meta_of(guest: GuestEntry, names: Collection[str]) -> dict[str, str]:
    """Return those of one guest; ``names`` are the guests that it may follow."""
    meta = {}
    if guest.start_order is not None:
        meta[ORDER] = str(guest.start_order)
    if after := sorted({name for name in guest.after if name in names}):
        meta[AFTER] = ",".join(after)
    if meta and guest.start_delay_s:
        meta[DELAY] = str(guest.start_delay_s)
    return meta


def _positions(guests: Sequence[GuestEntry]) -> dict[str, int]:
    """Return how many others come before each guest, one after the other.

    The reader refuses circles; the number of rounds is bounded all the same.
    """
    names = {guest.name for guest in guests}
    position = dict.fromkeys(names, 0)
    orders = sorted({g.start_order for g in guests if g.start_order is not None})
    earlier = dict(zip(orders[1:], orders))
    for _ in range(len(names) + 1):
        last: defaultdict[int, int] = defaultdict(int)
        for guest in guests:
            if guest.start_order is not None:
                last[guest.start_order] = max(
                    last[guest.start_order], position[guest.name]
                )
        found = {}
        for guest in guests:
            before = [position[name] for name in guest.after if name in names]
            if guest.start_order is not None and guest.start_order in earlier:
                before.append(last[earlier[guest.start_order]])
            found[guest.name] = max(before, default=-1) + 1
        if found == position:
            break
        position = found
    return position
