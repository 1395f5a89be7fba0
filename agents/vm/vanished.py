"""Deals with a recorded guest whose end a probe is the first to see.

After "not running" Pacemaker orders no stop. So the probe either fails, which brings
that stop, or removes the record: commands take one to mean that the guest runs here.
"""

from __future__ import annotations

import os

from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.tpm import record as tpms
from vmha.agents.vm import attributes
from vmha.agents.vm.presence.record import LEFT, STARTS, STOPS, UNNAMED, RecordStore


def probed(operation: Operation, store: RecordStore, outcome: Outcome) -> Outcome:
    """Return 1 if a stop has work to do; else forget the guest, and keep the 7."""
    if why := _needs_stop(operation.instance, store):
        return Outcome(exitcodes.GENERIC, f"{why}; {outcome.sentence}")
    try:
        _forget(operation, store)
    except OSError as error:
        operation.log.warning(f"the guest's record cannot be removed: {error}")
    return outcome


def _needs_stop(instance: str, store: RecordStore) -> str:
    record = store.read(instance)
    if record and record.pending:
        return "a start of it has no result"
    if store.is_marked(instance, UNNAMED):
        return "it may have arrived here under another name"
    if tpms.of_resource(instance):
        return "its TPM still has a working copy here"
    return ""


def _forget(operation: Operation, store: RecordStore) -> None:
    """Remove record and marks, unless an action that Pacemaker has forgotten runs."""
    instance = operation.instance
    lock = store.hold(instance, STARTS)
    if lock is None:
        return
    try:
        if not store.is_held(instance, STOPS):
            store.forget(instance, LEFT)  # its target may still need the announcement
            attributes.withdraw(operation, store)
            store.remove(instance)
    finally:
        os.close(lock)
