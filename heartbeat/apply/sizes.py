"""Warns if the cluster file changes a guest's size: that does not resize the guest."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.clusterfile.sizes import Configs, NoSize
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.render.model import ClusterFile


def warnings(proposal: Proposal, file: ClusterFile) -> Iterator[str]:
    """Yield one for each new size, unless the guest's definition has that size."""
    before = Configuration(proposal.before)
    after = Configuration(proposal.after)
    configs = Configs()
    for guest in file.guests:
        if guest.name not in before.primitives or guest.name not in after.primitives:
            continue
        old_cpu, old_mib = size(before, guest.name)
        new_cpu, new_mib = size(after, guest.name)
        has_new_cpu = _differs(old_cpu, new_cpu)
        has_new_memory = _differs(old_mib, new_mib)
        if guest.config and (has_new_cpu or has_new_memory):
            with suppress(NoSize):
                defined = configs.size(guest.config)
                has_new_cpu &= defined.cpu != guest.cpu
                has_new_memory &= defined.memory_mib != guest.memory_mib
        options = []
        if has_new_cpu:
            options.append(f"--cpu {guest.cpu}")
        if has_new_memory:
            options.append(f"--memory {guest.memory_mib}")
        if options:
            yield (
                f"this changes only the room that the cluster reserves for {guest.name}"
                f"; to change the guest: vmha resize {guest.name} {' '.join(options)}"
            )


def _differs(old: int, new: int) -> bool:
    """0 is a size that is not counted."""
    return old != new and 0 not in (old, new)
