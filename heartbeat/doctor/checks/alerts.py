"""Whether the messages about failures would arrive."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.doctor.check import (
    STATUS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render.alerts import configured


@check(
    "alerts-unsent",
    "Alerts that are not sent",
    Severity.WARNING,
    "Each node sends the alerts about its own guests. If its sender does not run or a "
    "target refuses, nobody learns of a failure.",
    "Run vmha alerts --test on the named node, then systemctl restart vmha-alerts.",
    (STATUS,),
)
def alerts_unsent(evidence: Evidence) -> Iterator[CheckResult]:
    """Report what the senders publish; a saved CIB does not hold that."""
    for text in evidence.undelivered or ():
        yield Finding("the cluster", text)
    if evidence.undelivered is None and configured(evidence.cib.root).are_wanted:
        yield Unknown("the cluster", "only the running cluster shows its alert senders")
