"""Why a node must not be emptied now. Pure.

Called before the administrator is asked, and again before the first guest leaves a
node. Each reason is one sentence that also says what to do. Those that ``can_force``
are risks that he may accept: see ACCEPTED_BY.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.site import BUSY
from vmha.heartbeat.cluster.sleepers import ASLEEP
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.nodes.maintenance.plan import NodePlan
from vmha.heartbeat.operation.refusal import ONLINE, Refusal, of_cluster

NOT_LIVE, UNCOVERED = "not-live", "uncovered"
ACCEPTED_BY = {NOT_LIVE: "--allow-restart", UNCOVERED: "--uncovered"}
"""The option with which each risk is accepted in advance."""


class Accepted(NamedTuple):
    """The risks that an administrator has accepted."""

    restarts: bool = False
    uncovered: bool = False

    def covers(self, reason: Refusal) -> bool:
        """Return whether a reason is no obstacle any more."""
        is_accepted = {NOT_LIVE: self.restarts, UNCOVERED: self.uncovered}
        return reason.can_force and is_accepted.get(reason.code, False)


def reasons(now: NodePlan) -> list[Refusal]:
    """Return what speaks against emptying a node, the gravest first."""
    if now.halves:
        return [*_of_cluster(now), *_of_halves(now)]
    # While storage needs the node, the forecast's advice to make room would mislead.
    guests = now.storage_needs or [*_of_guests(now), *uncovered(now)]
    return [*_of_cluster(now), *_of_node(now), *guests]


def needed(node: str, seen: Observed, votes: Quorum) -> str:
    """Return why an emptied node must not leave the cluster now, "" if it may.

    The forecast of quorum and room holds only while all other nodes are still there,
    and while the witness still votes.
    """
    words = {name: state.word for name, state in seen.nodes.items()}
    own = words.pop(node, "gone")
    if own != "standby":
        return f"{node} should be on standby, and it is {own}"
    away = [f"{n} is {w}" for n, w in words.items() if w not in (ONLINE, ASLEEP)]
    if away:
        return f"{listed(away)}, so the cluster may need {node}"
    gone = {node, *(name for name, word in words.items() if word == ASLEEP)}
    gone.intersection_update(seen.members)
    if votes.unvoted and not votes.without(gone).survives(len(seen.members), len(gone)):
        return _majority(node, votes.unvoted)
    return ""


def _majority(node: str, unvoted: tuple[str, ...]) -> str:
    text = f"without {node} the cluster has no quorum, and all guests would stop"
    if unvoted:
        return f"{text}, because {qdevice.problem(unvoted)}"
    return f"{text}: add a quorum device"


def _of_cluster(now: NodePlan) -> Iterator[Refusal]:
    yield from of_cluster(
        "maintenance",
        now.nodes,
        now.has_quorum,
        now.is_maintained,
        now.is_idle,
        now.shutdown,
    )
    if not now.prediction.keeps_quorum:
        yield Refusal("majority", _majority(now.node, now.unvoted))


def _of_halves(now: NodePlan) -> Iterator[Refusal]:
    for guest, step in sorted(now.halves.items()):
        text = (
            f"a half of the lockstep guest {guest} must leave {now.node} first: {step}"
        )
        yield Refusal("lockstep", text, facts={"guest": guest})


def _of_node(now: NodePlan) -> Iterator[Refusal]:
    if now.site.is_silent:
        text = f"libvirt does not say which guests run on {now.node}: restart it first"
        yield Refusal("silent", text)
    if now.site.busy:
        names = listed(now.site.busy)
        yield Refusal("busy", f"{names} on {now.node} {BUSY}")
    if len(now.site.domains) > len(now.residents):
        text = (
            f"{now.node} runs {len(now.site.domains)} guests, and the cluster has only "
            f"{len(now.residents)} of them: shut the others down or move them first"
        )
        yield Refusal("strangers", text)


def _of_guests(now: NodePlan) -> Iterator[Refusal]:
    if now.prediction.cost:
        text = f"{now.prediction.cost.rstrip('.')}: make room first (vmha plan)"
        yield Refusal("stays-down", text)
    if now.prediction.disturbed:
        names = listed(now.prediction.disturbed)
        text = (
            f"guests of other nodes would move as well ({names}): give the guests a "
            "resource-stickiness above 0, or make room"
        )
        yield Refusal("disturbed", text)
    if now.prediction.stuck:
        text = (
            f"Pacemaker would leave {listed(now.prediction.stuck)} on {now.node}: "
            "manage the guest again, or remove what blocks it (vmha explain GUEST)"
        )
        yield Refusal("stuck", text)
    for guest, why in sorted(now.unable().items()):
        text = f"{guest} cannot move live: {why.rstrip('.')}"
        yield Refusal(NOT_LIVE, text, ACCEPTED_BY[NOT_LIVE], {"guest": guest})


def uncovered(now: NodePlan) -> Iterator[Refusal]:
    """Yield what the failure of another node would cost while this one is away."""
    names = now.prediction.uncovered
    why = ", because the rest has no quorum" if now.prediction.is_quorum_at_risk else ""
    if names:
        text = (
            f"while {now.node} is away, the failure of another node would leave "
            f"{listed(names)} down{why}"
        )
        facts = {"node": now.node, "guests": names}
        yield Refusal(UNCOVERED, text, ACCEPTED_BY[UNCOVERED], facts)
