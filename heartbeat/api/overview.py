"""The cluster's status, for ``vmha status``, ``watch`` and ``report``.

It has no subcommand. It is here because it combines ``doctor`` and ``history``. It must
be quick: no other node is asked, and the margin is a remembered forecast.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.cib.storage_moves import STORAGE_MOVE
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.cluster.sleepers import OFF_ON_PURPOSE
from vmha.heartbeat.doctor import given_up, margin, overview, problems, sizes, tiebreak
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.overview import OpenWork, Overview
from vmha.heartbeat.doctor.placement import ObservedPlacement
from vmha.heartbeat.doctor.problems import Problem
from vmha.heartbeat.doctor.unproven import Memory
from vmha.heartbeat.forecast.failures import time_limit_s
from vmha.heartbeat.history.alerts import delivery
from vmha.heartbeat.history.incident import FAILOVER, Incident
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import lags, protection, unproven
from vmha.heartbeat.render.marks import MAINTENANCE, RESIZE

READ_S = 120.0  # a minute each for the CIB and the state of a large cluster
FORECAST_S = 60.0
RETRIES_S = 20.0


class Status(NamedTuple):
    """``untested`` are the nodes whose fencing ``vmha setup`` has not proven."""

    overview: Overview
    failover: Incident | None = None
    untested: Collection[str] = ()

    @property
    def problems(self) -> list[Problem]:
        """Return what needs attention, the most serious first."""
        return list(problems.of(self.overview))

    @property
    def warnings(self) -> list[Problem]:
        """Return what is worth knowing, but leaves the cluster healthy."""
        return list(problems.warnings(self.overview))

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        last = self.failover
        return {
            **self.overview.as_json(),
            "failover": last and {"at_s": last.at_s, "sentence": last.sentence},
            "problems": [problem._asdict() for problem in self.problems],
        }


def statuses(context: Context, path: str, anew: bool = False) -> Iterator[Status]:
    """Yield the present status each time it is asked for; raises AgentError.

    ``path`` names a cluster file. With ``anew`` the first one waits for a new forecast.
    """
    memory = Memory()  # fence devices are not asked each time
    place = margin.place(context.environ)
    if not anew and (preview := margin.preview(place)):
        context.notice(preview)
    if anew and place:  # it takes minutes: read again afterwards
        _overview(context, path, memory, anew)
        anew = False
    while True:
        now = _overview(context, path, memory, anew)
        failover = None if context.is_saved else Ledger().read().last(FAILOVER)
        yield Status(now, failover, unproven.nodes())
        anew = False


def _overview(context: Context, path: str, memory: Memory, anew: bool) -> Overview:
    view = context.view(READ_S)
    progress = context.forecast_progress

    def margin_of(cib: Cib, wanted: int) -> margin.Margin | None:
        longest_s = time_limit_s(len(cib.nodes), len(cib.guests), max(1, wanted))
        deadline = context.deadline(longest_s if anew else FORECAST_S)
        state = view.state
        votes = view.votes
        place = margin.place(context.environ)
        return margin.of(cib, state, votes, wanted, deadline, place, progress, anew)

    return overview_of(context, view, path, memory, margin_of)


def overview_of(
    context: Context,
    view: ClusterView,
    path: str,
    memory: Memory,
    margin_of: Callable[[Cib, int], margin.Margin | None],
) -> Overview:
    """Judge a view; ``margin_of`` gets the number of failures to be survived."""
    cib = Cib(view.document)
    state = view.state
    votes = view.votes
    wanted = 1
    classes = {}
    name = ""
    deleted: tuple[str, ...] = ()
    if context.revisions:
        entries = context.revisions.glance(view.document).section("guests").sections()
        classes = {guest: entry.get("class", "") for guest, entry in entries}
        deleted = tuple(sorted(classes.keys() - view.cib.primitives.keys()))
    if path:
        from vmha.heartbeat.clusterfile.reading import read

        file = read(path)
        wanted = file.policy.tolerate
        name = file.name
        classes = {g.name: g.guest_class or "" for g in file.guests}
    # After a shutdown the forecast would take the guests for lost.
    survives = None if view.shutdown else margin_of(cib, wanted)
    is_live = not context.is_saved  # this node's files say nothing about a saved CIB
    outgrown = sizes.look(cib) if is_live else ()
    mirrored = context.mirrors(view.cib)
    caveat = sizes.unknown(outgrown) or mirrors.caveat(mirrored)
    survives = survives and survives.unless(caveat)
    failing = memory.look(ObservedPlacement(cib, state)) if is_live else []
    return overview.of(cib, state, survives, classes, failing)._replace(
        cluster=name or cib.option("cluster-name") or "",
        protected=protection.of(cib.configuration, protection.read())
        if is_live
        else (),
        alerts=delivery.look(view.document, state, context.environ),
        replicas=lags.of(cib.configuration, lags.read()) if is_live else (),
        outgrown=outgrown,
        deleted=deleted,
        unfinished=(*_open_maintenance(view), *_open_resize(view), *_open_moves(view)),
        withheld=given_up.withheld(view.cib, state, context.deadline(RETRIES_S)),
        mirrors=mirrored,
        now_s=context.now_s(),
        parting=tiebreak.of(cib, state, votes),
        unvoted=votes.unvoted,
        remote_hosts={
            n: state.where(n) for n in state.nodes if state.nodes[n].is_remote
        },
    )


def _open_maintenance(view: ClusterView) -> Iterator[OpenWork]:
    if not _has_node_attribute(view, MAINTENANCE):
        return
    from vmha.heartbeat.nodes.maintenance import record

    with suppress(BadRecord):  # vmha maintain names it
        for begun in record.records(view.document):
            remedy = "vmha maintain --resume, or vmha maintain --undo"
            yield OpenWork("maintenance", begun.node, remedy)
        for node in record.sleepers(view.document):
            if view.node_states.get(node) not in OFF_ON_PURPOSE:
                yield OpenWork("power change", node, f"vmha power wake {node}")


def _open_resize(view: ClusterView) -> Iterator[OpenWork]:
    if not _has_node_attribute(view, RESIZE):
        return
    from vmha.heartbeat.guests.resize import journal

    with suppress(BadRecord):  # vmha resize names it
        if change := journal.kept(view.document):
            yield OpenWork("resize", change.guest, f"vmha resize {change.guest} --undo")


def _open_moves(view: ClusterView) -> Iterator[OpenWork]:
    if view.document.find(f"configuration//nvpair[@name='{STORAGE_MOVE}']") is None:
        return
    from vmha.heartbeat.records import storage_moves

    for guest in view.guests:
        with suppress(BadRecord):  # vmha move names it
            if move := storage_moves.read(view.cib.meta(guest)):
                done = f"it has moved to {move.storage}; to delete its old disks"
                lead = done if move.has_switched else ""
                yield OpenWork("move of its disks", guest, move.remedy, lead)


def _has_node_attribute(view: ClusterView, name: str) -> bool:
    """Spare a cluster without such a journal the import of its reader."""
    path = f"configuration/nodes/node/instance_attributes/nvpair[@name='{name}']"
    return view.document.find(path) is not None
