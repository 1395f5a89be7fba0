"""One reading of the cluster: its status, with verdict, remedies and forecasts.

No other node is asked. docs/reference/scripting.md describes its JSON.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.overview import READ_S, Status, overview_of
from vmha.heartbeat.api.watch.losses import Forecaster, Loss, Outlook, unless
from vmha.heartbeat.cluster import live, mirrors
from vmha.heartbeat.corosync import reading as corosync
from vmha.heartbeat.doctor import problems, sizes
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.doctor.problems import Problem
from vmha.heartbeat.doctor.unproven import Memory
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.history import proofs
from vmha.heartbeat.history.incident import FAILOVER
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.nodes.maintenance import record
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import unproven
from vmha.heartbeat.text.times import recorded

HEALTHY, PROBLEMS, UNKNOWN = "healthy", "problems", "unknown"
UNRELATED_TO_FAILOVER = (
    "alerts-",
    "backup-",
    "offsite-",
    "replica-late",
    "replica-missing",
    "replica-drill-failed",
    "service-silent",
)
SAME_FENCING_S = 30.0  # a reboot is complete only after its node was proven off


class FencingProof(NamedTuple):
    """``at_s`` is when fencing last switched the node off, if that is recorded."""

    holds: bool
    at_s: float | None
    text: str


class Reading(NamedTuple):
    """``losses`` is None while the forecast is being made; ``node`` has read it."""

    status: Status
    losses: Mapping[str, Loss] | None
    warnings: Sequence[Problem]
    proofs: Mapping[str, FencingProof]
    maintenance: Sequence[record.Record]
    node: str
    addresses: Mapping[str, Sequence[str]]
    configuration: str
    revision: str

    @property
    def verdict(self) -> str:
        """Return HEALTHY only with a forecast of this very state."""
        if not self.status.overview.is_well:
            return PROBLEMS
        return UNKNOWN if self.losses is None else HEALTHY

    @property
    def sentence(self) -> str:
        """Return the verdict for people."""
        if self.verdict == PROBLEMS:
            count = len(self.status.problems)
            return f"The cluster has {count} problem{'' if count == 1 else 's'}."
        return self.forecast

    @property
    def forecast(self) -> str:
        """Return what a failure would do, whatever other problems there are."""
        overview = self.status.overview
        if overview.shutdown:
            return "There is no forecast until the cluster's shutdown has ended."
        if self.losses is None:
            return "Checking what the loss of a node would do…"
        if not overview.guests:
            return "The cluster has no guests yet."
        # The scheduler does not see all: an agent may refuse to start a guest.
        codes = [problem.code for problem in self.status.problems]
        is_certain = all(code.startswith(UNRELATED_TO_FAILOVER) for code in codes)
        margin = overview.margin
        if margin and margin.holds and margin.tolerates and not is_certain:
            return (
                "Pacemaker would restart the guests of a failed node, but a problem "
                "may keep them from running."
            )
        return problems.margin_sentence(overview) or "There is no forecast."

    def as_json(self) -> dict[str, object]:
        """Return what ``vmha status --json`` has, and more."""
        losses = self.losses
        return {
            **self.status.as_json(),
            "well": self.verdict == HEALTHY,
            "verdict": self.verdict,
            "sentence": self.sentence,
            "forecast": self.forecast,
            "fenced": _fenced_since_failover(self.status),
            "problems": [problem.with_remedy() for problem in self.status.problems],
            "warnings": [warning.with_remedy() for warning in self.warnings],
            "losses": losses and {n: loss._asdict() for n, loss in losses.items()},
            "proofs": {node: last._asdict() for node, last in self.proofs.items()},
            "maintenance": [work._asdict() for work in self.maintenance],
            "node": self.node,
            "addresses": self.addresses,
            "configuration": self.configuration,
            "revision": self.revision,
        }


def read(
    context: Context, memory: Memory, forecaster: Forecaster, revision: str
) -> Reading:
    """Read the cluster without waiting for a forecast; raises AgentError."""
    view = context.view(READ_S)
    outlook: Outlook | None = Outlook(None)  # a cluster that is shut down has none

    def margin_of(cib: Cib, wanted: int) -> Margin | None:
        nonlocal outlook
        if context.revisions:
            policy = context.revisions.glance(view.document).section("policy")
            wanted = max(wanted, policy.get("tolerate", wanted))
        outlook = forecaster.outlook(view, cib, wanted)
        return outlook.margin if outlook else None

    overview = overview_of(context, view, "", memory, margin_of)
    book = None if context.is_saved else Ledger().read()
    now = Status(overview, book.last(FAILOVER) if book else None, unproven.nodes())
    fenced = proofs.proven(book.incidents if book else ())
    warnings = [*now.warnings, *_assumptions(view, now)]
    maintenance = []
    try:
        maintenance = record.records(view.document)
    except Refused as error:
        warnings.append(Problem("maintenance-unreadable", str(error)))
    conf, _ = corosync.read_own(context.deadline(), {*view.cib.members})
    return Reading(
        now,
        _limited(outlook.losses, now) if outlook else None,
        warnings,
        {n.name: _proof(view.cib, n.name, fenced.get(n.name)) for n in overview.nodes},
        maintenance,
        "" if context.is_saved else context.nodes.own,
        corosync.addresses(conf),
        live.version(view.document).rpartition(".")[0],
        revision,
    )


def _fenced_since_failover(now: Status) -> dict[str, object] | None:
    """Return the last fencing, until the ledger has its failover."""
    fencings = [
        (recorded(event.when), event.target)
        for event in now.overview.fencings
        if event.status == "success" and event.action != "on"
    ]
    at_s, node = max(fencings, default=(0.0, ""))
    known_s = 0.0
    if last := now.failover:
        known_s = max([last.at_s, *(stage.at_s for stage in last.stages)])
        if node == last.subject:
            known_s += SAME_FENCING_S
    return {"node": node, "at_s": at_s} if at_s > known_s else None


def _limited(losses: Mapping[str, Loss], now: Status) -> Mapping[str, Loss]:
    """Return the losses without the promises that sizes or mirrors contradict."""
    limited: dict[str, Loss] = {}
    for node, loss in unless(losses, sizes.unknown(now.overview.outgrown)).items():
        needing = [m for m in now.overview.mirrors if not m.survives(node)]
        limited.update(unless({node: loss}, mirrors.caveat(needing)))
    return limited


def _assumptions(view: ClusterView, now: Status) -> Iterator[Problem]:
    """Yield what the forecast only assumes."""
    if untested := sorted(now.untested):
        text = f"Fencing is not proven for {listed(untested)}: run vmha setup again."
        yield Problem("fencing-unproven", text, untested)
    if view.guests and not view.cib.utilization_counts:
        text = "Pacemaker does not count memory, so a failover may overload a node."
        yield Problem("capacity-not-counted", text)


def _proof(cib: Configuration, node: str, last: proofs.Proof | None) -> FencingProof:
    at_s = last.at_s if last else None
    remedy = f"To prove it: vmha drill power {node}"
    if proof.is_outdated(cib, node):
        text = f"Its proof has failed, or was for other addresses. {remedy}"
        return FencingProof(False, at_s, text)
    if fencing.has_only_watchdog(cib, node):
        is_proven = proof.is_by_watchdog(cib, node)
        text = "was proven by vmha setup" if is_proven else "is not proven: vmha check"
        return FencingProof(is_proven, None, f"Its watchdog {text}.")
    ways = fencing.ways(cib, node)
    how = f"In a {last.kind}: {last.path}." if last else ""
    if any(proof.is_proven(cib, node, way) for way in ways):
        return FencingProof(True, at_s, how or "Proven by vmha setup or a drill.")
    if last and ways:
        return FencingProof(True, at_s, f"{how} Its devices may have changed since.")
    return FencingProof(False, at_s, remedy if ways else "It has no fence device.")
