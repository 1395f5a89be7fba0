"""Which failures can be cleared without disturbing anything that runs.

Called by the timer that retries, and by status. Changes nothing.

A retry makes Pacemaker probe the resource, and a probe that fails restarts it. So only
what is down is retried: a primitive that runs nowhere, or a clone where it does not
run. Of all others only the counts are deleted, which causes no probe.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, times
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import connections, failcounts
from vmha.heartbeat.cluster.failcounts import Failed
from vmha.heartbeat.cluster.observed import Observed, ResourceState
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.forecast.guests import priority_of
from vmha.heartbeat.forecast.scheduler import Decision

EXPIRES_S = 3600.0
MOST_ATTEMPTS = 8  # each is a run of the scheduler, which takes seconds with many hosts


class Retry(NamedTuple):
    """A resource that is down: on one node if it is a clone, else ``node`` is "".

    The ``spared`` nodes stay banned.
    """

    resource: str
    node: str = ""
    spared: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.resource} on {self.node}" if self.node else self.resource

    def sparing(self, node: str) -> Retry:
        """Return it with one more node that stays banned."""
        return self._replace(spared=(*self.spared, node))

    def covers(self, resource: str, node: str) -> bool:
        """Return whether it clears the failures of a resource on a node."""
        is_there = self.node in ("", node) and node not in self.spared
        return resource == self.resource and is_there

    def is_down(self, state: Observed) -> bool:
        """Return whether Pacemaker manages it, and has finished stopping it."""
        own = state.resources.get(self.resource)
        if own is None or own.pending or own.is_blocked or not own.is_managed:
            return False
        return not self.is_active(own)

    def is_active(self, own: ResourceState) -> bool:
        """Return whether the resource may run where this retry would probe it."""
        nodes = (*own.nodes, *own.halves)
        return self.node in nodes if self.node else bool(nodes)

    def command(self) -> list[str]:
        """Return the refresh (decision 0030); --force spares the rest of its group."""
        argv = ["crm_resource", "--refresh", "--force", "--resource", self.resource]
        if self.node:
            argv += ["--node", self.node]
        return argv


class Choice(NamedTuple):
    """``safe`` retries lead to a start; ``harmful`` ones name what they would disturb.

    The others would start nothing now.
    """

    safe: list[Retry]
    harmful: dict[Retry, list[str]]


def wanted(cib: Configuration, state: Observed) -> list[Retry]:
    """Return what is down after failures, the highest priority first. Pure."""
    retries = {of(cib, failed.resource, failed.node) for failed in _ours(cib)}
    down = [retry for retry in retries if retry.is_down(state)]
    return sorted(down, key=lambda retry: (-priority_of(cib, retry.resource), retry))


def expired(cib: Configuration, state: Observed, now_s: float) -> list[Failed]:
    """Return the old counts of what runs, unless Pacemaker expires them. Pure."""
    found = []
    for failed in _ours(cib):
        own = state.resources.get(failed.resource)
        if own is None or own.is_failed or own.is_blocked or not own.is_managed:
            continue
        if times.seconds(cib.meta(failed.resource).get("failure-timeout", "")):
            continue
        is_old = bool(failed.attributes) and now_s - failed.at_s >= EXPIRES_S
        if is_old and of(cib, failed.resource, failed.node).is_active(own):
            found.append(failed)
    return found


def _ours(cib: Configuration) -> list[Failed]:
    failures = failcounts.recorded(cib)
    if not failures:
        return []
    ours = failcounts.retried(cib) - failcounts.held_back(cib)
    return [failed for failed in failures if failed.resource in ours]


def of(cib: Configuration, resource: str, node: str) -> Retry:
    """Return the retry for a failure on a node.

    A lockstep guest counts as a primitive: attaching a secondary pauses its primary.
    """
    is_clone = any(outer.tag != "group" for outer in cib.outer(resource))
    if is_clone and not cib.is_lockstep(resource):
        return Retry(resource, node)
    return Retry(resource)


class RetryForecast:
    """Asks the scheduler about one CIB; raises as ``scheduler.decide`` does."""

    def __init__(self, document: etree._Element, deadline: Deadline) -> None:
        self._document = document
        self._cib = Configuration(document)
        self._deadline = deadline

    def choose(self, retries: Sequence[Retry]) -> Choice:
        """Judge them together, because one may need another in order to start."""
        harmless: list[Retry] = []
        choice = Choice([], {})
        batches = [list(retries)] if retries else []
        while batches:
            batch = batches.pop()
            starting, disturbed = self._outcome([*harmless, *batch])
            if not disturbed:
                harmless += batch
                choice = choice._replace(safe=list(starting))
            elif len(batch) == 1:
                (retry,) = batch
                choice.harmful.setdefault(retry._replace(spared=()), disturbed)
                if not retry.node and retry in starting:
                    # Pacemaker displaces a lesser guest even if another node is empty.
                    batches.append([retry.sparing(starting[retry])])
            else:
                middle = len(batch) // 2
                batches += [batch[middle:], batch[:middle]]
        for retry in choice.safe:
            choice.harmful.pop(retry._replace(spared=()), None)
        return choice

    def may_forget(self, failures: Sequence[Failed]) -> bool:
        """Return whether all that runs stays as it is without these counts."""
        return not self._disturbed(self._decide(self._without_counts(failures)))

    def _outcome(self, retries: Sequence[Retry]) -> tuple[dict[Retry, str], list[str]]:
        """Return which would start where, and what they disturb there.

        A start may fail again. Pacemaker then stops the resource, and tries a primitive
        on the next node: the answer is that of the first attempt that does harm.
        """
        attempts = {retry: retry for retry in retries}
        first: dict[Retry, str] = {}
        for _ in range(MOST_ATTEMPTS):
            then = self._decide(self._refreshed(list(attempts.values())))
            starting = {
                retry: node
                for retry, attempt in attempts.items()
                for node in then.after.get(retry.resource, ())
                if attempt.covers(retry.resource, node)
            }
            if disturbed := self._disturbed(then):
                return starting, sorted(disturbed)
            first = first or starting
            if all(retry.node for retry in starting):
                break
            for retry, node in starting.items():
                if not retry.node:
                    attempts[retry] = attempts[retry].sparing(node)
        if instances := [retry for retry in first if retry.node]:
            disturbed = self._disturbed(self._decide(self._failed_again(instances)))
        return first, sorted(disturbed)

    def _disturbed(self, then: Decision) -> set[str]:
        """Return what runs, and is touched. A fence device fences wherever it runs."""
        anyway = {action._replace(reason="") for action in self._now.actions}
        return {
            action.resource
            for action in then.actions
            if action.source in self._running(action.resource)
            and action.kind not in ("start", "promote")
            and action._replace(reason="") not in anyway
            and self._cib.agent(action.resource)[0] != "stonith"
        }

    def _running(self, resource: str) -> list[str]:
        halves = [node for name, node in self._now.halves if name == resource]
        return [*self._now.before.get(resource, ()), *halves]

    @cached_property
    def _now(self) -> Decision:
        return self._decide(self._document)

    def _decide(self, document: etree._Element) -> Decision:
        return scheduler.decide(document, self._deadline)

    def _refreshed(self, retries: Sequence[Retry]) -> etree._Element:
        """Return the CIB as ``crm_resource --refresh`` leaves it."""
        failures = [
            failed
            for failed in failcounts.recorded(self._cib)
            if any(retry.covers(failed.resource, failed.node) for retry in retries)
        ]
        document = self._without_counts(failures)
        for history in list(self._histories(document, retries)):
            _remove(history)
        return document

    def _failed_again(self, retries: Sequence[Retry]) -> etree._Element:
        """Return the CIB before the stop that has followed each failure.

        The stop of one instance can restart what is ordered after the whole clone.
        """
        document = copy.deepcopy(self._document)
        for history in self._histories(document, retries):
            for stop in history.findall("lrm_rsc_op[@operation='stop']"):
                history.remove(stop)
        return document

    def _histories(
        self, document: etree._Element, retries: Sequence[Retry]
    ) -> Iterator[etree._Element]:
        places = {
            (name, node)
            for retry in retries
            for node in connections.online(self._cib)
            if retry.covers(retry.resource, node)
            for name in failcounts.names(self._cib, retry.resource)
        }
        for state in document.findall("status/node_state"):
            for history in state.findall("lrm/lrm_resources/lrm_resource"):
                name = str(history.get("id")).partition(":")[0]
                if (name, state.get("uname")) in places:
                    yield history

    def _without_counts(self, failures: Sequence[Failed]) -> etree._Element:
        document = copy.deepcopy(self._document)
        gone = {(one.node, name) for one in failures for name in one.attributes}
        for state in document.findall("status/node_state"):
            for pair in state.findall("transient_attributes/*/nvpair"):
                if (state.get("uname"), pair.get("name")) in gone:
                    _remove(pair)
        return document


def _remove(element: etree._Element) -> None:
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)
