"""``vmha check``: collects the evidence, and runs all checks on it."""

from __future__ import annotations

from vmha.heartbeat.cluster.saved import Unusable
from vmha.heartbeat.doctor.catalogue import checks
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.doctor.examination import Report, examine
from vmha.heartbeat.doctor.source import Request, gather
from vmha.heartbeat.history.alerts import delivery
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo


def check(context: Context, request: Request) -> tuple[Report, Evidence]:
    """Examine; raises CannotDo for an unusable file, AgentError without a cluster."""

    def undelivered(cib: Cib) -> tuple[str, ...]:
        online = [node for node in cib.nodes if node not in cib.down]
        return delivery.of_nodes(cib.root, online, context.environ)

    context.progress("reading the cluster")
    try:
        evidence = gather(context, request, undelivered)
    except Unusable as problem:
        raise CannotDo(str(problem)) from problem
    context.progress("running the checks")
    return examine(evidence, checks()), evidence
