"""Removes what a node has told the cluster about a guest; called by a proven stop."""

from __future__ import annotations

from vmha.agents.protocol.agent import Operation
from vmha.agents.vm import unchecked
from vmha.agents.vm.frozen import Frozen
from vmha.agents.vm.migration import announcement
from vmha.agents.vm.pause import Pause
from vmha.agents.vm.presence.record import FROZEN, HALTED, LEFT, UNCHECKED, RecordStore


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
