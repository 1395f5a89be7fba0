"""``vmha check``: collects the evidence, and runs all checks on it."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply import defaults
from vmha.heartbeat.cluster.saved import Unusable
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.doctor.catalogue import checks
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.evidence import Evidence, OwnFile
from vmha.heartbeat.doctor.examination import Report, examine
from vmha.heartbeat.doctor.source import Request, gather
from vmha.heartbeat.history.alerts import delivery
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records.revisions import named


def check(context: Context, request: Request) -> tuple[Report, Evidence]:
    """Examine; raises CannotDo for an unusable file, AgentError without a cluster."""

    def undelivered(cib: Cib) -> tuple[str, ...]:
        online = [node for node in cib.nodes if node not in cib.down]
        return delivery.of_nodes(cib.root, online, context.environ)

    context.progress("reading the cluster")
    try:
        evidence = gather(context, request, undelivered, partial(own_file, context))
    except Unusable as problem:
        raise CannotDo(str(problem)) from problem
    context.progress("running the checks")
    disturbed = dict(defaults.disturbed(evidence.cib.configuration))
    evidence = replace(evidence, disturbed=disturbed)
    return examine(evidence, checks()), evidence


def own_file(context: Context, cib: Cib) -> OwnFile:
    """Ask the nodes for the cluster's file, and compare the cluster with it."""
    if not named(cib.root) or (store := context.revisions) is None:
        return OwnFile()
    from vmha.heartbeat.apply.cluster_file import NAME
    from vmha.heartbeat.apply.difference import changes
    from vmha.heartbeat.apply.proposal import applied
    from vmha.heartbeat.clusterfile import sites
    from vmha.heartbeat.clusterfile.reading import parse

    try:
        file = parse(store.get(named(cib.root), cib.root).text, NAME)
        target = applied(cib.root, file, context.deadline())
    except (AgentError, BadClusterFile) as error:
        return OwnFile(store.holders(cib.root), unusable=str(error).partition("\n")[0])
    subjects = {change.subject for change in changes(cib.root, target.cib)}
    subjects |= {conflict.subject for conflict in target.conflicts}
    differing = listed(sorted(subjects)) if subjects else ""
    return OwnFile(
        store.holders(cib.root),
        file.policy.tolerate,
        differing=differing,
        of_sites=tuple(sites.warnings(file)),
    )
