"""A cluster file or the running cluster as the source of a forecast, and its verdict.

Called by ``vmha plan`` and ``whatif``, and by ``create`` for its last line.
"""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import disks, mirrors
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.corosync import qdevice, quorum, reading
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor import sizes
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.forecast import fit, locks, recovery
from vmha.heartbeat.forecast.failures import Failures, Forecast
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.forecast.outcome import Plan
from vmha.heartbeat.forecast.state import of_file
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render.marks import MARK, MARKED

READ_S = 60.0
LONGEST_S = 3600.0  # for all failures together; progress is shown, and Ctrl-C ends it


class Source(NamedTuple):
    """A cluster: its name, CIB and votes, how many losses are to be survived.

    ``warnings`` are of its origin. ``overhead_mib`` is what each guest of a file needs
    besides its memory; ``is_ours`` says that vmha has set the guests' priorities.
    """

    name: str
    cib: etree._Element
    votes: Quorum
    tolerate: int = 1
    warnings: tuple[str, ...] = ()
    overhead_mib: int = 0
    is_ours: bool = False
    is_file: bool = False
    outgrown: tuple[tuple[str, str], ...] = ()
    unprotected: tuple[GuestMirror, ...] = ()

    def limited(self, plan: Plan, changed: str | None = None) -> Plan:
        """Return a plan without its promise if a guest is larger than it is counted.

        The same holds if a mirror is not in sync.
        The guest ``changed`` gets a new size, or is removed.
        """
        why = sizes.unknown(pair for pair in self.outgrown if pair[1] != changed)
        why = why or mirrors.caveat(self.unprotected)
        return (
            plan._replace(tolerates=0, unknown=why) if why and plan.tolerates else plan
        )

    def forecast(self, context: Context) -> Forecast:
        """Return the forecast; in a file's cluster, what runs nowhere starts first."""
        context.progress("asking Pacemaker's scheduler")
        forecast = Forecast(self.cib, self.votes, context.deadline(LONGEST_S))
        return forecast.settled() if self.is_file else forecast


class Assessment(NamedTuple):
    """``holds``: enough failures are survived. ``fit``: how many more guests fit."""

    source: Source
    forecast: Forecast
    plan: Plan
    holds: bool
    fit: int | None

    def as_json(self) -> dict[str, object]:
        """Return it as ``command/plan.schema.json`` describes it."""
        answer = self.plan.as_json()
        if self.fit is not None:
            is_certain = fit.is_certain(self.fit, self.plan, self.forecast)
            answer.update(fit=self.fit, fit_is_certain=is_certain)
        return answer


def assess(
    context: Context,
    source: Source,
    failures: Failures | None = None,
    size: tuple[int, int] | None = None,
) -> Assessment:
    """Forecast the failures, and how many guests of ``size`` (CPUs, MiB) still fit."""
    forecast = source.forecast(context)
    progress = context.forecast_progress
    wanted = source.tolerate
    examined = failures or max(1, wanted)
    result = source.limited(forecast.promise(examined, progress))
    result = recovery.timed(result, forecast.cib)
    tolerates = result.tolerates
    # policy.tolerate counts nodes, also where racks or fewer nodes were examined.
    if tolerates and wanted > (examined if isinstance(examined, int) else 1):
        tolerates = forecast.plan(wanted, progress).tolerates
    result = result._replace(warnings=(*result.warnings, *source.warnings))
    more = None if size is None else 0
    if size and not source.outgrown:  # no room is promised beside an outgrown guest
        cpu, memory_mib = size
        more = fit.fit(
            forecast, wanted, cpu, memory_mib + source.overhead_mib, progress
        )
    return Assessment(source, forecast, result, tolerates >= wanted, more)


def read_source(context: Context, path: str, tolerate: int | None) -> Source:
    """Return the cluster of a file, or without a path the running one."""
    source = _of_file(path) if path else _live(context)
    if not path and tolerate is None and context.revisions:
        policy = context.revisions.glance(source.cib).section("policy")
        if (asked := policy.get("tolerate", 0)) > source.tolerate:
            context.notice(f"The cluster's file asks for more: add --tolerate {asked}")
    return source if tolerate is None else source._replace(tolerate=tolerate)


def _of_file(path: str) -> Source:
    from vmha.heartbeat.clusterfile.ineffective import sizes_not_counted
    from vmha.heartbeat.clusterfile.reading import read

    file = read(path)
    return Source(
        f"cluster {file.name}",
        of_file(file),
        quorum.of_file(file),
        file.policy.tolerate,
        tuple(text for text in file.warnings if text not in sizes_not_counted(file)),
        file.policy.guest_overhead_mib,
        is_ours=True,
        is_file=True,
    )


def _live(context: Context) -> Source:
    """Read the running cluster; raises what Pacemaker's tools answer.

    Whether two nodes have Corosync's two_node, and a witness, stands in corosync.conf.
    """
    deadline = context.deadline(READ_S)
    document = context.cluster.read(deadline)
    cib = Configuration(document)
    is_saved = context.is_saved
    conf, unread = reading.read_own(deadline, set(cib.members) if is_saved else None)
    if context.is_on_remote_host(cib):
        votes = context.votes(cib, deadline)
        unread = ()
    else:
        votes = quorum.of(conf)
        votes = votes if is_saved else qdevice.counted(votes, deadline)
    has_own = any(cib.meta(name).get(MARK) == MARKED for name in cib.primitives)
    unprotected = tuple(mirrors.unprotected(context.mirrors(cib)))
    exposed = [f"{mirror.text}." for mirror in unprotected]
    return Source(
        "the running cluster",
        document,
        votes,
        warnings=(*exposed, *unread, *_waits(cib, is_saved, deadline)),
        is_ours=has_own,
        unprotected=unprotected,
        outgrown=() if is_saved else sizes.look(Cib(document)),
    )


def _waits(cib: Configuration, is_saved: bool, deadline: Deadline) -> list[str]:
    """Say which guests wait for locks; this machine's mounts are not a saved CIB's."""
    if is_saved:
        named = disks.configured(cib).values()
        return [locks.sentence(share, "guests") for share in named if share]
    return locks.waits(disks.of_guests(cib, cib.of_agents(AGENTS), deadline))
