"""Whether every node has the cluster's own file, and whether that is still true."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.doctor.check import (
    CIB,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.records.revisions import named


@check(
    "file-copies",
    "Cluster's file missing or outdated",
    Severity.WARNING,
    "Every node keeps the cluster's file and its undo history, so that they outlast "
    "the loss of a node. Changes with pcs, crm or an older vmha do not reach the file.",
    "On a node that lacks it, run vmha edit --print: it fetches the file over ssh. If "
    "the cluster differs, see vmha diff, then run vmha edit or vmha apply.",
    (CIB,),
)
def file_copies(evidence: Evidence) -> Iterator[CheckResult]:
    """Report the online nodes that lack the revision which the CIB names."""
    own = evidence.own_file
    for node, has_it in sorted(own.holders.items()):
        if not isinstance(has_it, bool):
            yield Unknown(f"node {node}", str(has_it))
        elif not has_it:
            yield Finding(f"node {node}", "it lacks the cluster's current file")
    if named(evidence.cib.root) and not own.holders:
        yield Unknown("the cluster", "no node was asked for the cluster's file")
    if own.unusable:
        yield Finding("the cluster", f"its file cannot be used: {own.unusable}")
    if evidence.file is None:  # else file-warnings has them
        for warning in own.of_sites:
            yield Finding("the cluster", f"in its file, {warning}")
    if evidence.file is None and own.tolerate > evidence.wanted:
        way = f"vmha plan --tolerate {own.tolerate}"
        text = f"one failure was checked, but its file asks for more: see {way}"
        yield Finding("the cluster", text, Severity.INFO)
    if own.differing:
        text = f"it differs from its file in {own.differing}"
        yield Finding("the cluster", text, Severity.INFO)
