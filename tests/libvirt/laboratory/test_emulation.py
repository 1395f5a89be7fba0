"""The lab's QEMU loses no write in a migration: a guest that breaks is a finding."""

from __future__ import annotations

import json
from typing import Callable

from lab.hosts import guests
from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.images.guest import Guest

PAGE = 4096  # bytes


def test_a_guest_that_writes_counts_on_after_each_migration(
    alpha: Host,
    beta: Host,
    writing: Callable[..., tuple[Resource, Guest]],
    is_long: bool,
) -> None:
    _, guest = writing(linux=True)  # the other guest never reads what it writes
    said = alpha.virsh("qemu-monitor-command", guest.name, "query-memory-size-summary")
    size = json.loads(said)["return"]["base-memory"]
    assert size % (64 * PAGE), "lab.images.emulator has not started this QEMU"
    boot = guests.ticks(alpha, guest)[-1].boot

    source, target = alpha, beta
    for _ in range(60 if is_long else 1):
        there = f"qemu+tcp://{target.name}/system"
        source.virsh("migrate", "--live", guest.name, there)
        guests.await_tick(target, guest)
        assert guests.ticks(target, guest)[-1].boot == boot
        source, target = target, source
