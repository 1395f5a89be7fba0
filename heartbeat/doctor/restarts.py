"""The guests that Pacemaker has restarted because a live migration failed. Pure.

Called by status and explain. Pacemaker recovers from a failed migrate_to or
migrate_from by a stop and a start, and then shows the guest as well. Only the failure
remains, until it expires or is removed. For a migration the CIB has no exit reason.
"""

from __future__ import annotations

from vmha.heartbeat.doctor.placement import ObservedPlacement

MIGRATIONS = {"migrate_to": "from", "migrate_from": "to"}


def why_restarted(guest: str, now: ObservedPlacement) -> str:
    """Return the failed migration after which the guest runs again, "" without one."""
    state = now.observed.resources.get(guest)
    if state is None or state.is_failed or state.pending or not now.where(guest):
        return ""
    failed = [
        one
        for one in now.observed.failures
        if one.resource == guest and one.operation in MIGRATIONS
    ]
    if not failed:
        return ""
    # If the source has failed, that is the cause of a failure on the target.
    one = max(failed, key=lambda failure: failure.operation == "migrate_to")
    return (
        f"its live migration {MIGRATIONS[one.operation]} {one.node} failed. vmha "
        f"history {guest} --stages shows why. Remove the cause, then run pcs resource "
        f"refresh {guest}"
    )
