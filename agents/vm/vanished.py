"""Forgets a guest whose end a probe is the first to see.

Pacemaker orders no stop after such a probe. Commands take a record to mean that the
guest runs on this node, so it must not stay until the next reboot.
"""

from __future__ import annotations

import os

from vmha.agents.protocol.agent import Operation
from vmha.agents.vm import attributes
from vmha.agents.vm.presence.record import STARTS, STOPS, UNNAMED, RecordStore


def forget(operation: Operation, store: RecordStore) -> None:
    """Remove the record and the marks, as a stop does; a failure is only logged."""
    try:
        lock = store.hold(operation.instance, STARTS)
        if lock is None:
            return
        try:
            if not _is_needed(operation.instance, store):
                attributes.withdraw(operation, store)
                store.remove(operation.instance)
        finally:
            os.close(lock)
    except OSError as error:
        operation.log.warning(f"the guest's record cannot be removed: {error}")


def _is_needed(instance: str, store: RecordStore) -> bool:
    """Return whether a stop has more to prove than the probe has seen."""
    record = store.read(instance)
    if record and record.pending:
        return True
    return store.is_marked(instance, UNNAMED) or store.is_held(instance, STOPS)
