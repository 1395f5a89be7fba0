"""What a running guest gets only at its next start. Pure; for ``vmha show``.

Only its size, its boot order, and which disks and cards it has are compared.
"""

from __future__ import annotations

from vmha.heartbeat.domain.guest_details import CONTAINER, GuestDetails
from vmha.heartbeat.text.sizes import of_mib


def changes(running: GuestDetails, defined: GuestDetails) -> list[str] | None:
    """Return a phrase for each difference; None if a side is unknown."""
    now, then = running.hardware, defined.hardware
    if now is None or then is None:
        return None
    phrases = []
    if running.kind != CONTAINER:  # libvirt's XML keeps the size that it started with
        if defined.cpu != running.cpu:
            phrases.append(f"processors {defined.cpu}")
        if abs(defined.memory_mib - running.memory_mib) > 1:  # libvirt rounds up
            phrases.append(f"memory {of_mib(defined.memory_mib)}")
    if then.boot_order and then.boot_order != now.boot_order:
        phrases.append(f"boot order {', '.join(then.boot_order)}")
    before = {disk.target for disk in now.disks}
    after = {disk.target for disk in then.disks}
    if all(card.mac for card in then.interfaces):  # else each start makes them up
        before |= {card.mac for card in now.interfaces}
        after |= {card.mac for card in then.interfaces}
    phrases += [f"with {name}" for name in sorted(after - before)]
    return phrases + [f"without {name}" for name in sorted(before - after)]
