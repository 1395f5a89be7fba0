"""Where the evidence comes from: files that were named, or the cluster of this node.

Called by ``api.check``; here the effects are, and none in the checks.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import mirrors, saved, shutdown
from vmha.heartbeat.cluster.live import refuse_if_shut_down
from vmha.heartbeat.corosync import quorum
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor import asking, cib, facts
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.evidence import Evidence, Facts, OwnFile
from vmha.heartbeat.forecast import state
from vmha.heartbeat.forecast.failures import Forecast, loss_count, time_limit_s

if TYPE_CHECKING:
    from vmha.heartbeat.forecast.failures import Progress
    from vmha.heartbeat.forecast.outcome import Plan
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.render.model import ClusterFile

NAME_ANSWERS_S = 5.0
CIB_ANSWERS_S = 30.0  # 3000 guests on 30 nodes are 49 MB
FILE_ANSWERS_S = 30.0


@dataclass(frozen=True)
class Request:
    """What was named on the command line.

    ``asks`` tells that the nodes of the live cluster are to be asked.
    """

    file: str = ""
    cib: str = ""
    facts: Sequence[str] = ()
    live: bool = False
    asks: bool = True


def gather(
    context: Context,
    request: Request,
    undelivered: Callable[[Cib], tuple[str, ...]] | None = None,
    look_at_file: Callable[[Cib], OwnFile] | None = None,
) -> Evidence:
    """Return the evidence; raises AgentError or BadClusterFile for an unusable source.

    Without any source the cluster of this node is meant. A CIB counts before the one
    that a cluster file would become. Unusable (an AgentError) is raised for a file that
    was named. ``undelivered`` asks a running cluster why alerts may not arrive.
    """
    environ, progress = context.environ, context.forecast_progress
    is_live = request.live or not (request.file or request.cib or request.facts)
    if is_live and context.is_saved:  # it stands for the running cluster
        request = replace(request, cib=request.cib or environ["CIB_file"])
        is_live = False
    file = _file(request.file) if request.file else None
    found = _configuration(request, is_live, file)
    given = {one.node: one for one in map(_saved, request.facts)}
    asks = is_live and request.asks
    answers: Mapping[str, Facts] = {}
    unasked: Mapping[str, str] = {}
    if asks:
        own = asking.own_name(context.deadline(NAME_ANSWERS_S))
        nodes = [n for n in found.nodes if n not in (*given, *found.asleep)]
        answers, unasked = asking.ask(nodes, own, environ)
    own_file = look_at_file(found) if asks and look_at_file else OwnFile()
    plan, why_not = planned(found, file, {**answers, **given}, progress)
    return Evidence(
        file=file,
        plan=plan,
        why_no_plan=why_not,
        cib=found,
        has_cib=bool(is_live or request.cib or file),
        facts={**answers, **given},
        unasked=unasked,
        was_asked=asks,
        own_file=own_file,
        mirrors=context.mirrors(found.configuration) if is_live else (),
        undelivered=undelivered(found) if is_live and undelivered else None,
    )


def rendered(file: ClusterFile) -> Cib:
    """Return the CIB that ``vmha render`` would make of a cluster file."""
    from vmha.heartbeat.render import cib as writing
    from vmha.heartbeat.render.rendering import configuration

    return Cib(writing.document(configuration(file)), is_rendered=True)


def planned(
    found: Cib,
    file: ClusterFile | None,
    answers: Mapping[str, Facts],
    progress: Progress | None = None,
) -> tuple[Plan | None, str]:
    """Return the forecast for the failures to be survived, or why there is none.

    Of a configuration in which nothing runs it is that after everything has started.
    """
    if not found.guests or not found.nodes:
        return None, ""
    if record := shutdown.read(found.configuration):  # its guests would count as lost
        return None, record.state
    wanted = max(1, file.policy.tolerate) if file is not None else 1
    if progress:  # a large cluster takes a minute before its first failure
        progress(0, loss_count(len(found.nodes), wanted))
    deadline = Deadline(time_limit_s(len(found.nodes), len(found.guests), wanted))
    cib = found.root
    if found.is_rendered and file is not None:
        cib = state.of_file(file)
    elif not found.has_status:
        names = mirrors.configured(found.configuration).values()
        cib = state.in_sync(state.with_state(cib, {}), names)
    try:
        cluster = Forecast(cib, _votes(found, file, answers), deadline)
        if not found.has_status:
            cluster = cluster.settled()
        return cluster.plan(wanted, progress), ""
    except AgentError as problem:
        return None, str(problem)


def _votes(
    found: Cib, file: ClusterFile | None, answers: Mapping[str, Facts]
) -> Quorum:
    """Return what decides over quorum: what runs counts over what the file wants.

    Where neither says it, two nodes are taken for two_node, without which they could
    not fail over at all.
    """
    parts = [
        one for facts_of in answers.values() for one in [facts_of.part("corosync")]
    ]
    known = [part for part in parts if part is not None]
    if not known and file is not None:
        return quorum.of_file(file)
    if not known:
        return Quorum(two_node=len(found.members) == 2)
    return Quorum(
        any(part.flag("two_node") for part in known),
        any(part.flag("qdevice") for part in known),
        any(part.flag("last_man") for part in known),
        *(
            tuple(dict.fromkeys(text for part in known for text in part.texts(name)))
            for name in ("quorum_costs", "quorum_gains", "unvoted")
        ),
    )


def _configuration(request: Request, is_live: bool, file: ClusterFile | None) -> Cib:
    if request.cib:
        return _named(request.cib)
    if is_live:
        try:
            return facts.read_cib(Deadline(CIB_ANSWERS_S))
        except Refused:
            refuse_if_shut_down()
            raise
    return rendered(file) if file is not None else cib.nothing()


def _file(path: str) -> ClusterFile:
    from vmha.heartbeat.clusterfile.reading import read

    return read(path)


def _named(path: str) -> Cib:
    try:
        found = cib.parse(saved.text(path, Deadline(FILE_ANSWERS_S)))
    except Refused as problem:
        raise saved.Unusable(f"{path} cannot be used: {problem}") from problem
    if not found.nodes:
        raise saved.Unusable(
            f"{path} cannot be used: it has no node, so there is nothing to look at; "
            "save the CIB of a cluster (cibadmin --query)"
        )
    return found


def _saved(path: str) -> Facts:
    text = saved.text(path, Deadline(FILE_ANSWERS_S))
    try:
        return asking.read(text)
    except Refused as problem:
        raise saved.Unusable(f"{path}: {problem}") from problem
