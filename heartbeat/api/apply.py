"""``vmha apply``: makes the cluster what the file says, in one step, or not at all."""

from __future__ import annotations

from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.apply.change import (
    ChangeOutcome,
    Limits,
)
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import Consent


def apply(
    context: Context,
    limits: Limits,
    consent: Consent,
    path: str | None,
    scope: Scope,
    against: str | None = None,
) -> ChangeOutcome:
    """Apply a file, or the cluster's; ``against`` is the version the CIB must have."""
    draft = cluster_file.read(context, path)
    if "--overwrite" in consent.overrides:
        draft = draft._replace(is_current=True)
    operation = Apply(limits, draft, scope, against)
    outcome = runner.run(operation, context, consent)
    proposal = outcome.plan.details
    if proposal and outcome.plan.is_empty and not consent.is_dry_run:
        operation.keep_text(context, proposal)
    return outcome
