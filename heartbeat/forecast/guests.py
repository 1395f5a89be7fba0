"""The guests of a CIB, however they were configured, with what each needs. Pure.

Called by the forecast, the doctor and import. Sizes stand in the utilization, under the
names of VirtualDomain and vmha's agents or that of older set-ups. Of guests that must
be together vmha gives the first one the size of all, and keeps what each needs in the
meta attribute ``vmha-size``.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, is_false, number
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.render.placement import SIZE

AGENTS = GUEST_AGENTS
CPU = "cpu"
MEMORY = ("hv_memory", "host_memory", "memory")


class ScheduledGuest(NamedTuple):
    """A guest that is meant to run; ``is_managed``: it is also restarted."""

    name: str
    cpu: int
    memory_mib: int
    priority: int
    is_managed: bool


def meant_to_run(cib: Configuration) -> dict[str, ScheduledGuest]:
    """Return the guests by name, without disabled ones and those of another site."""
    found = {}
    for name in sorted(cib.of_agents(AGENTS)):
        meta = cib.meta(name)
        if meta.get("target-role", "").lower() == "stopped":
            continue
        if ownership.is_away(cib, name):
            continue
        cpu, memory_mib = size(cib, name)
        is_managed = not is_false(meta.get("is-managed"))
        found[name] = ScheduledGuest(
            name, cpu, memory_mib, priority_of(cib, name), is_managed
        )
    return found


def priority_of(cib: Configuration, name: str) -> int:
    """Return the priority by which a guest is placed; in lockstep, its clone's."""
    meta = cib.meta(name)
    if cib.is_lockstep(name):
        for clone in cib.outer(name):
            meta |= cib.pairs(clone, "meta_attributes")
    return number(meta.get("priority", "0"))


def size(cib: Configuration, name: str) -> tuple[int, int]:
    """Return a guest's processors and MiB, 0 for what it does not say."""
    own = cib.meta(name).get(SIZE, "").split(",")
    if len(own) == 2:
        return number(own[0]), number(own[1])
    needs = cib.utilization(name) or {}
    memory = (number(needs[key]) for key in MEMORY if number(needs.get(key, "0")))
    return number(needs.get(CPU, "0")), next(memory, 0)


def memory_name(cib: Configuration) -> str:
    """Return the name under which memory is counted here."""
    used = {key for r in cib.primitives for key in cib.utilization(r) or ()}
    return next((name for name in MEMORY if name in used), MEMORY[0])
