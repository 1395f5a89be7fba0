"""One round on the DC: retries what is down, and forgets old failures of what runs.

It only clears failures. Pacemaker decides whether and where a guest starts, and the
agent makes all checks of a start. It takes no claim: a guest must not stay down for
hours because a node is being maintained.
"""

from __future__ import annotations

from collections.abc import Sequence

from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.protocol.notes import Notes
from vmha.heartbeat.cluster import connections, failcounts, live, transition
from vmha.heartbeat.cluster.failcounts import Failed
from vmha.heartbeat.forecast import retries
from vmha.heartbeat.forecast.retries import Retry, RetryForecast
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.recovery import postdated
from vmha.heartbeat.recovery.backoff import LONGEST_S, Backoff
from vmha.heartbeat.recovery.definitions import where_readable
from vmha.heartbeat.render.timeouts import DEVICE_RETRY_S

FORECAST_S = 240.0
TOOL_S = 70.0  # crm_resource itself waits a minute for the controllers
EXPIRY = "old failures"  # their key in the backoff; no resource has such a name


def clear(context: Context, notes: Notes, monotonic_s: float) -> None:
    """Do what is due; raises AgentError, or OSError if the notes cannot be kept."""
    view = context.view(FORECAST_S)
    if not view.state.has_quorum:
        return
    down = retries.wanted(view.cib, view.state)
    old = retries.expired(view.cib, view.state, context.now_s())
    old += postdated.bans(view.cib, view.state, context.now_s())
    offline = postdated.connections(view.cib, view.state, context.now_s())
    backoff = Backoff(notes, {EXPIRY, *map(str, [*down, *offline])}, monotonic_s)
    overdue = [one for one in offline if backoff.has_waited(str(one), offline[one])]
    due = [one for one in down if backoff.is_due(str(one), _longest_s(view.cib, one))]
    try:
        if due:
            _retry(context, view, backoff, due, down)
        elif old and backoff.is_due(EXPIRY):
            _forget(context, view, old)
            backoff.postpone(EXPIRY)
        if overdue:
            _reconnect(context, view, backoff, overdue[0])
    finally:
        backoff.save()


def _longest_s(cib: Configuration, retry: Retry) -> float:
    return DEVICE_RETRY_S if cib.agent(retry.resource)[0] == "stonith" else LONGEST_S


def _reconnect(
    context: Context, view: ClusterView, backoff: Backoff, retry: Retry
) -> None:
    """One in a round that has changed nothing else: each change outdates the view."""
    if _is_current(context, view) and _may_go_on(context, view):
        backoff.count(str(retry))
        context.stage(f"the failure of {retry} is dated in the future: it expires now")
        pacemaker.answer(retry.command(), context.deadline(TOOL_S), {})


def _retry(
    context: Context,
    view: ClusterView,
    backoff: Backoff,
    due: Sequence[Retry],
    down: Sequence[Retry],
) -> None:
    if not _is_current(context, view):
        return
    forecast = RetryForecast(view.document, view.deadline)
    safe = forecast.choose(where_readable(context, view.cib, due)).safe
    waiting: Sequence[Retry] = ()
    if len(safe) < len(due) < len(down):
        # Those that can only start together stay due until the last of them is.
        waiting = forecast.choose(where_readable(context, view.cib, down)).safe
    for key in {*map(str, due)} - {*map(str, safe), *map(str, waiting)}:
        backoff.postpone(key)
    if not safe or not _is_current(context, view):
        return
    for retry in safe:
        if not _may_go_on(context, view):
            return
        if retry.is_down(context.state(context.deadline())):
            number = backoff.count(str(retry))
            context.stage(f"{retry} is down after failures: retry {number}")
            _refresh(context, view.cib, retry)


def _refresh(context: Context, cib: Configuration, retry: Retry) -> None:
    nodes = [retry.node]
    if retry.spared:
        nodes = [node for node in connections.online(cib) if node not in retry.spared]
    for name in failcounts.names(cib, retry.resource):
        for node in nodes:
            argv = Retry(name, node).command()
            pacemaker.answer(argv, context.deadline(TOOL_S), {})


def _forget(context: Context, view: ClusterView, old: Sequence[Failed]) -> None:
    """Delete the counts; the history stays, so that nothing is probed."""
    forecast = RetryForecast(view.document, view.deadline)
    if not forecast.may_forget(old):
        harmless = next((one for one in old if forecast.may_forget([one])), None)
        old = [harmless] if harmless else []
    if not _is_current(context, view):
        return
    for failed in old:
        if not _may_go_on(context, view):
            return
        context.stage(f"old failures of {failed.resource} on {failed.node} expire")
        for name in failed.attributes:
            argv = ["crm_attribute", "--node", failed.node, "--name", name]
            argv += ["--lifetime", "reboot", "--delete"]
            pacemaker.answer(argv, context.deadline(TOOL_S), {})


def _is_current(context: Context, view: ClusterView) -> bool:
    """Return whether Pacemaker is idle, and the CIB is still that of the forecast."""
    deadline = context.deadline()
    if not context.cluster.is_idle(deadline):
        return False
    return context.cluster.version(deadline) == live.version(view.document)


def _may_go_on(context: Context, view: ClusterView) -> bool:
    """Return whether the configuration is unchanged, and no migration has begun."""
    deadline = context.deadline()
    document = context.cluster.read(deadline)
    if _settings(document) != _settings(view.document):
        return False
    cib = Configuration(document)
    return not transition.in_the_way(cib, lambda: context.cluster.is_idle(deadline))


def _settings(document: etree._Element) -> list[object]:
    """Return the configuration without the time that each refresh writes into it.

    Source: controld_trigger_delete_refresh in Pacemaker's controller.
    """
    return [
        (element.tag, dict(element.items()))
        for element in document.iterfind("configuration//*")
        if element.get("name") != "last-lrm-refresh"
    ]
