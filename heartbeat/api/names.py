"""The names that the shell's completion offers. No other node is asked."""

from __future__ import annotations

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.heartbeat.operation.context import Context

ANSWERS_S = 2.0


def of_kind(context: Context, kind: str, guest: str) -> list[str]:
    """Return each GUEST, NODE, STORAGE, FAULT, or a guest's SNAPSHOT; AgentError."""
    if kind in ("GUEST", "NODE"):
        cib = context.tools.read(context.deadline(ANSWERS_S))
        return cib.of_agents(GUEST_AGENTS) if kind == "GUEST" else [*cib.hosts]
    if kind == "STORAGE":
        from vmha.heartbeat.storage import kinds

        return kinds.names(context.tools.read(context.deadline(ANSWERS_S)))
    if kind == "FAULT":
        from vmha.heartbeat.drill.fault import FAULTS

        return [*FAULTS]
    if kind == "SNAPSHOT" and not context.is_saved:
        return _snapshots(context, guest)
    return []


def _snapshots(context: Context, guest: str) -> list[str]:
    from vmha.heartbeat.snapshot.catalog import Catalog

    cib = Configuration(context.cluster.read(context.deadline()))
    if not context.is_root or guest not in cib.guests("vmha", "VirtualMachine"):
        return []
    known = Catalog(context, cib).of(guest).snapshots()
    return [snapshot.name for snapshot in known if not snapshot.problem]
