"""Moves guests live to nodes that were chosen for them, a few at a time.

Called by maintenance, and by whatever else moves guests. A move is a temporary location
constraint, written for several guests in one change, only after Pacemaker's scheduler
has confirmed that it migrates these guests and touches no other one. After each change
the cluster must be idle again and every guest must have arrived without a restart;
otherwise nothing further is moved. The constraints keep the guests where they are until
they are released. They expire by themselves, so a killed command leaves nothing behind
for good. An order of an administrator is stronger (crm_resource --move: INFINITY).

``placed``, ``released``, ``kept`` and ``batches`` are pure.
"""

from __future__ import annotations

import copy
from functools import partial

from lxml import etree

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import migrations
from vmha.heartbeat.cluster.failures import refresh
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.operation.context import IDLE, Context
from vmha.heartbeat.render import marks
from vmha.heartbeat.render.expiring import PULL, date, location
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.forecast.scheduler import Decision

    # Guests, each with the node that it goes to; ANYWHERE: it may go, but live.
    Moves = Mapping[str, str]
    Make = Callable[[etree._Element], etree._Element]
    Tell = Callable[[int, int], None]

PREFIX = marks.MIGRATION
MIGRATE, START = "migrate", "start"
ANYWHERE = ""
AT_ONCE = 2  # more share one link, and none of them converges
LIMIT = "migration-limit"
ASKS_S = 60.0
SETTLES_S = 1800.0  # the longest a few migrations may take


class Halted(AgentError):
    """Something went otherwise than forecast; nothing further is done."""


class Unfit(AgentError):
    """The forecast is against a change, and it was not made."""


def placed(cib: etree._Element, moves: Moves, until_s: float) -> etree._Element:
    """Return a CIB in which these guests belong to their nodes, until then."""
    made = released(cib, moves)
    container = made.find("configuration/constraints")
    if container is None:
        return made
    for guest, node in sorted(moves.items()):
        container.append(location(PREFIX + guest, guest, node, PULL, until_s))
    return made


def released(
    cib: etree._Element, guests: Collection[str] | None = None
) -> etree._Element:
    """Return a CIB without the constraints of these guests, None for all."""
    made = copy.deepcopy(cib)
    for guest, one in _constraints(made).items():
        parent = one.getparent()
        if parent is not None and (guests is None or guest in guests):
            parent.remove(one)
    return made


def kept(cib: etree._Element) -> dict[str, str]:
    """Return the guests that a move keeps on a node, with that node."""
    found = {}
    for guest, one in _constraints(cib).items():
        place = one.find("rule/expression")
        found[guest] = str(place.get("value")) if place is not None else ""
    return found


def expired(cib: etree._Element, now_s: float) -> list[str]:
    """Return the guests whose constraint has no effect any more, but is still there."""
    now = date(now_s)
    return [
        guest
        for guest, one in _constraints(cib).items()
        if any(str(span.get("end")) <= now for span in one.iter("date_expression"))
    ]


def _renewed(
    cib: etree._Element, moves: Moves, now_s: float, kept_s: float
) -> etree._Element:
    """Return a CIB with these moves; they and the earlier ones hold for so long."""
    valid = kept(released(cib, expired(cib, now_s)))
    return placed(cib, {**valid, **moves}, now_s + kept_s)


def _constraints(cib: etree._Element) -> dict[str, etree._Element]:
    found = cib.iterfind("configuration/constraints/rsc_location")
    return {
        str(one.get("rsc")): one
        for one in found
        if str(one.get("id")).startswith(PREFIX)
    }


def batches(
    moves: Moves, together: Mapping[str, Collection[str]], at_once: int
) -> list[dict[str, str]]:
    """Return the moves in groups of ``at_once``; who must be together moves together.

    ``together`` names for each guest those that it follows.
    """
    left = dict(sorted(moves.items()))
    found: list[dict[str, str]] = [{}]
    while left:
        unit = {}
        pending = [next(iter(left))]
        while pending:
            guest = pending.pop()
            if guest not in left:
                continue
            unit[guest] = left.pop(guest)
            pending += together.get(guest, ())
            pending += [one for one in left if guest in together.get(one, ())]
        if found[-1] and len(found[-1]) + len(unit) > at_once:
            found.append({})
        found[-1].update(unit)
    return [one for one in found if one]


def against(
    decision: Decision,
    moves: Moves,
    guests: Collection[str],
    may_restart: Collection[str] = (),
) -> list[str]:
    """Return what the forecast has against a change that is to move these guests only.

    Those in ``may_restart`` may also be stopped and started.
    """
    found = []
    for action in decision.actions:
        name, kind = action.resource, action.kind
        if name not in guests or (kind == START and name not in moves):
            continue  # a guest that starts was down
        why = f" ({action.reason})" if action.reason else ""
        if name not in moves:
            found.append(f"{name} would {kind} as well{why}")
        elif action.is_blocked or not (kind == MIGRATE or name in may_restart):
            found.append(f"{name} would {kind}, not move live{why}")
    for guest, node in moves.items():
        place = decision.where(guest)
        if place is None or node not in (ANYWHERE, place):
            wanted = f", not on {node}" if node else ""
            found.append(f"{guest} would run on {place or 'no node'}{wanted}")
    return found


def failed(
    moves: Moves, before: Observed, after: Observed, may_restart: Collection[str] = ()
) -> list[str]:
    """Return which guests did not arrive, or were restarted on their way."""
    old = {(one.resource, one.node, one.call) for one in before.starts}
    new = {
        one.resource
        for one in after.starts
        if (one.resource, one.node, one.call) not in old
    }
    found = []
    for guest, node in sorted(moves.items()):
        place = after.where(guest)
        if place is None or node not in (ANYWHERE, place):
            wanted = f", not on {node}" if node else ""
            found.append(f"{guest} is on {place or 'no node'}{wanted}")
        elif guest in new and guest not in may_restart:
            found.append(f"{guest} was restarted on {place} instead of moved live")
    return found


def limit(options: Mapping[str, str]) -> int:
    """Return how many guests move at once: the cluster's limit, or a careful one."""
    text = options.get(LIMIT, "")
    return int(text) if text.isdecimal() and int(text) else AT_ONCE


class Mover:
    """Carries moves out in a cluster; ``guests`` are all that it has.

    Those in ``may_restart`` are stopped and started where they cannot move live.
    """

    def __init__(
        self,
        context: Context,
        guests: Collection[str],
        may_restart: Collection[str] = (),
    ) -> None:
        self._context = context
        self._cluster = context.cluster
        self._guests = guests
        self._may_restart = may_restart

    def willing(self, moves: Moves, until_s: float) -> dict[str, str]:
        """Return the moves that a constraint can bring about.

        The others belong to their node by INFINITY, and only leave it on standby.
        """
        cib = self._cluster.read(self._context.deadline(ASKS_S))
        decision = scheduler.decide(
            placed(cib, moves, until_s), self._context.deadline(ASKS_S)
        )
        return {guest: n for guest, n in moves.items() if decision.where(guest) == n}

    def carry_out(
        self, groups: Iterable[Moves], until_s: float, tell: Tell | None = None
    ) -> None:
        """Move one group after the other; raises Unfit or Halted at the first problem.

        The guests are kept where they are until ``until_s``, or until a change of the
        caller releases them. Each group gets that much time anew: Pacemaker restarts a
        guest whose constraint expires during its migration.
        """
        groups = list(groups)
        done = 0
        count = sum(map(len, groups))
        kept_s = until_s - self._context.now_s()
        for group in groups:
            now_s = self._context.now_s()
            make = partial(_renewed, moves=group, now_s=now_s, kept_s=kept_s)
            self.change(make, group, _goal(group, done, count))
            done += len(group)
            if tell:
                tell(done, count)

    def change(self, make: Make, moves: Moves, goal: str = IDLE) -> None:
        """Change the configuration so that these guests move, and no others.

        Raises Unfit if the forecast is against it, and nothing was done; Halted if it
        went otherwise, or Pacemaker does not finish. ``goal`` is shown during the wait.
        """
        before = self._context.state(self._context.deadline(ASKS_S))

        def checked(cib: etree._Element) -> etree._Element:
            made = make(cib)
            decision = scheduler.decide(made, self._context.deadline(ASKS_S))
            problems = against(decision, moves, self._guests, self._may_restart)
            if problems:
                raise Unfit("; ".join(problems))
            return made

        self._cluster.amend(checked, self._context.deadline(ASKS_S))
        if not self._context.settle(SETTLES_S, goal):
            raise Halted(f"Pacemaker has not finished within {duration(SETTLES_S)}")
        after = self._context.insist(self._context.state, ASKS_S)
        problems = failed(moves, before, after, self._may_restart)
        if problems:
            raise Halted("; ".join(problems))
        has_remote = any(node.is_remote for node in after.nodes.values())
        if has_remote and migrations.forget(
            self._cluster, self._context.deadline(ASKS_S)
        ):
            self._context.settle(SETTLES_S)
        if self._may_restart and refresh(before, after, self._context.await_migrations):
            self._context.settle(SETTLES_S)


def _goal(group: Moves, done: int, count: int) -> str:
    """Name only the first move, so that the progress fits on one line of a terminal."""
    guest, node = next(iter(group.items()))
    moved = f" ({done} of {count} guests moved)" if count > 1 else ""
    return f"{guest} runs on {node or 'another node'}{moved}"
