"""Looks for the guest on a node where the resource is not started.

Called by a probe and a stop without a record. Somebody may have started the guest by
hand. It may also run under VirtualMachine, while lockstep is turned on or off.
"""

from __future__ import annotations

from vmha.agents.lockstep.instance import Instance
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.vm.monitor import ENDING_POLL_S, TRANSIENT_S, unclaimed
from vmha.agents.vm.presence import claims
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observer
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.presence.states import Presence


def find(instance: Instance) -> Identity | None:
    """Return the guest, unless it is proven absent or belongs to another resource.

    Raises Unreachable if the definition cannot be read, and a running guest may be it.
    """
    operation = instance.operation
    observer = Observer()
    ours = claims.of(operation, RecordStore())
    try:
        guest = identities.from_parameters(operation.values, operation.deadline)
    except AgentError as problem:
        if unclaimed(operation, observer, ours) == []:
            return None
        raise Unreachable(f"{problem}; the guest may run here") from problem
    if is_gone(instance, guest, TRANSIENT_S) or holder(instance, guest):
        return None
    return None if claims.preferred_owner(operation, ours) else guest


def is_gone(instance: Instance, guest: Identity, patience_s: float) -> bool:
    """Return whether libvirt and the process table prove it within some seconds."""
    observer = Observer()
    deadline = instance.operation.deadline
    return deadline.part(patience_s).until(
        lambda: observer.look(guest, deadline).presence is Presence.NOT_RUNNING,
        ENDING_POLL_S,
    )


def holder(instance: Instance, guest: Identity) -> str:
    """Return the resource that has recorded the guest here, "" if there is none."""
    recorded = [*RecordStore().claims(), *instance.store.claims()]
    return next((c.resource for c in recorded if guest.is_same(c.record)), "")
