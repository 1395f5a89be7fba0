"""Removes what a node has told the cluster about a guest that is proven gone."""

from __future__ import annotations

from contextlib import suppress

from vmha.agents import attributes
from vmha.agents.pacemaker import STOPPING_ATTRIBUTE, Cluster
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm import unchecked
from vmha.agents.vm.frozen import Frozen
from vmha.agents.vm.migration import announcement
from vmha.agents.vm.pause import ANSWERS_S, Pause
from vmha.agents.vm.presence.record import (
    FROZEN,
    HALTED,
    LEFT,
    SHUTS_DOWN,
    UNCHECKED,
    RecordStore,
)


def withdraw(operation: Operation, store: RecordStore) -> None:
    """Remove each attribute for which there is a mark."""
    instance = operation.instance
    if store.is_marked(instance, LEFT):
        announcement.withdraw(operation)
    if store.is_marked(instance, FROZEN):
        Frozen(instance, store, operation.environ).forget(operation.deadline)
    if store.is_marked(instance, HALTED):
        Pause(instance, store, operation.environ).end(operation.deadline)
    if store.is_marked(instance, UNCHECKED):
        unchecked.end(operation, store)
    if store.is_marked(instance, SHUTS_DOWN):
        name = STOPPING_ATTRIBUTE + instance
        limit = operation.deadline.part(ANSWERS_S)
        with suppress(AgentError, OSError):  # it expires by itself
            attributes.withdraw(Cluster(operation.environ), name, limit)
