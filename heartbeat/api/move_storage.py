"""``vmha move --storage``, ``--confirm`` and ``--abort``.

The work is done on the guest's host. It takes no claim, because a copy may take hours:
it gives way to all that stops, moves or changes the guest.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup.store import stores
from vmha.heartbeat.cluster import digests
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.relay import Route
from vmha.heartbeat.domain.stopped import last_host, require_at_rest
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.moving import copies, journal, resource, steps
from vmha.heartbeat.guests.moving.plan import (
    MovePlan,
    Planner,
    concerned,
    require_movable,
)
from vmha.heartbeat.guests.moving.running import RunningGuest
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal, of_cluster, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.event import COMMAND
from vmha.heartbeat.records.restores import RestoreRecord
from vmha.heartbeat.records.storage_moves import Phase, StorageMove
from vmha.heartbeat.snapshot import listing
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.text.record import SAME_VERSION, Record

PLANS_S = 180.0


class MoveReport(NamedTuple):
    """What ``--json`` prints, and so what another host answers.

    ``moves`` has the new path for each old one, ``keeps`` what stays and why.
    ``unconfirmed``: the guest has moved, and its old copy is still there.
    """

    guest: str
    storage: str = ""
    moves: Mapping[str, str] = {}
    keeps: Mapping[str, str] = {}
    deletes: tuple[str, ...] = ()
    done: bool = False
    unconfirmed: bool = False
    paused_s: float = 0.0
    problem: str = ""


REPORT = Record("answer of a storage move", MoveReport, remedy=SAME_VERSION)
MoveOutcome = Outcome[MoveReport, MoveReport]


def move(
    context: Context, guest: str, storage: str, mib_per_s: int, consent: Consent
) -> MoveOutcome:
    """Move a guest's disks, at any rate for 0; an unfinished move is ended first."""
    return runner.run(MoveDisks(guest, storage, mib_per_s, consent), context, consent)


def confirm(context: Context, guest: str, consent: Consent) -> MoveOutcome:
    """Delete the copy that a guest has left."""
    is_forced = "--force" in consent.overrides
    return runner.run(ConfirmMove(guest, is_forced), context, consent)


def abort(context: Context, guest: str, consent: Consent) -> MoveOutcome:
    """Take an interrupted move back; one that has switched is finished instead."""
    is_forced = "--force" in consent.overrides
    return runner.run(AbortMove(guest, is_forced), context, consent)


@dataclass
class MoveDisks(Operation[MoveReport, MoveReport]):
    """Copies the disks, and switches the guest to them."""

    name = "move"
    guest: str
    storage: str
    mib_per_s: int
    consent: Consent
    _host: str = ""
    _plan: MovePlan | None = None
    _earlier: StorageMove | None = None

    def plan(self, context: Context) -> Plan[MoveReport]:
        """Ask the cluster, and on the guest's host the storages and the forecast."""
        view, self._earlier = _look(context, self.guest)
        answer = MoveReport(self.guest, self.storage)
        question = f"Move the disks of {self.guest} to {self.storage}?"
        if self._earlier and self._earlier.phase is not Phase.UNCONFIRMED:
            context.notice(f"an earlier move of {self.guest} is ended first")
            return _planned(answer, question)
        if refusals := _refusals(view, self.guest):
            return _planned(answer, question, refusals)
        try:
            answer = self._examined(context, view)
        except (Refused, OSError) as error:
            return _planned(answer, question, [Refusal("obstacle", str(error))])
        return _planned(answer, question)

    def _examined(self, context: Context, view: ClusterView) -> MoveReport:
        name = self.guest
        cib = view.cib
        require_movable(view.document, name)
        target = kinds.named(context, cib, self.storage, name)
        if self.storage not in kinds.names(cib):
            self.storage = target.folder  # the other host has another directory
        answer = MoveReport(name, self.storage, unconfirmed=self._earlier is not None)
        if self._earlier:
            if self._earlier.storage != self.storage:
                raise Refused(storage_moves.why_open(cib.meta(name)))
            return answer._replace(done=True)
        where = view.state.where(name)
        if not where:
            if not lifecycle.is_disabled(cib, name):
                raise Refused(f"{name} is down: start it, or run vmha stop {name}")
            require_at_rest(cib, name)
        self._host = where or last_host(cib, name) or context.nodes.own
        if self._host != context.nodes.own:
            consent = self.consent
            if "--yes" in consent.overrides and not consent.is_dry_run:
                return answer  # nobody reads the plan
            return _relayed(context, self._host, [*self._words(), "--dry-run"])
        context.progress(f"asking the hosts and storages about {name}")
        planner = Planner(context, Guest.of(cib, name), target, bool(where))
        plan = planner.plan(self.storage, concerned(cib, name))
        if plan is None:
            return answer._replace(done=True)
        self._plan = _rehearsed(context, view, plan)
        moves = {part.old: part.new for part in plan.parts}
        moves[plan.move.old.config] = plan.move.new.config
        return answer._replace(moves=moves, keeps=plan.kept)

    def _words(self) -> list[str]:
        words = [self.guest, f"--storage={self.storage}"]
        if self.mib_per_s:
            words.append(f"--mib-per-s={self.mib_per_s}")
        return words

    def look_again(self, context: Context, plan: Plan[MoveReport]) -> list[Refusal]:
        """Refuse paths that were taken meanwhile: a failed move would delete them."""
        if self._plan:
            copies.require_free(self._plan)
        return []

    def execute(self, context: Context, plan: Plan[MoveReport]) -> MoveReport:
        """A failure is the answer's ``problem``."""
        try:
            if self._earlier:
                _concluded(context, self.guest, is_forced=False)
                plan = self.plan(context)
                if plan.refusals:
                    raise Refused(plan.refusals[0].text)
            return plan.details if plan.is_empty else self._moved(context, plan.details)
        except (AgentError, OSError) as error:
            return plan.details._replace(problem=str(error))

    def _moved(self, context: Context, answer: MoveReport) -> MoveReport:
        if self._plan is None:
            return _relayed(context, self._host, self._words())
        with steps.alone(context, self.guest):
            paused_s = steps.carry_out(
                context,
                self._plan,
                self.mib_per_s * 1024**2,
                lambda: _require_ready(context, self.guest),
            )
        context.record(COMMAND, self.guest, text="move --storage")
        return answer._replace(done=True, unconfirmed=True, paused_s=round(paused_s, 2))


@dataclass
class AbortMove(Operation[MoveReport, MoveReport]):
    """It deletes no data of the guest, and so asks nothing."""

    name = "move"
    guest: str
    is_forced: bool

    def plan(self, context: Context) -> Plan[MoveReport]:
        """Read the journal."""
        _, begun = _look(context, self.guest)
        if begun is None:
            return _planned(MoveReport(self.guest, done=True))
        is_over = begun.phase is Phase.UNCONFIRMED
        answer = MoveReport(
            self.guest, begun.storage, done=is_over, unconfirmed=is_over
        )
        return _planned(answer)

    def look_again(self, context: Context, plan: Plan[MoveReport]) -> list[Refusal]:
        """Object to nothing: the work reads the journal again."""
        return []

    def execute(self, context: Context, plan: Plan[MoveReport]) -> MoveReport:
        """Lead the move to an end."""
        has_moved = _concluded(context, self.guest, self.is_forced)
        return plan.details._replace(done=True, unconfirmed=has_moved)


@dataclass
class ConfirmMove(Operation[MoveReport, MoveReport]):
    """Deletes the old copy."""

    name = "move"
    guest: str
    is_forced: bool
    _begun: StorageMove | None = None

    def plan(self, context: Context) -> Plan[MoveReport]:
        """Name what is deleted."""
        view, begun = _look(context, self.guest)
        self._begun = begun
        if begun is None:
            return _planned(MoveReport(self.guest, done=True))
        paths = tuple(dict.fromkeys([*begun.disks.values(), *begun.old.files]))
        deletes = tuple(p for p in paths if p in begun.old.files or begun.old.volumes)
        answer = MoveReport(self.guest, begun.storage, deletes=deletes)
        refusals = _refusals(view, self.guest)
        if not begun.has_switched:
            why = storage_moves.why_open(view.cib.meta(self.guest))
            refusals = [Refusal("unfinished", why)]
        plan = _planned(answer, f"Delete the old disks of {self.guest}?", refusals)
        return replace(plan, loses=f"The disks of {self.guest} from before its move.")

    def look_again(self, context: Context, plan: Plan[MoveReport]) -> list[Refusal]:
        """It must still be the same move."""
        if journal.read(context, self.guest) != self._begun:
            raise Refused(f"the move of {self.guest} has changed meanwhile: try again")
        return []

    def execute(self, context: Context, plan: Plan[MoveReport]) -> MoveReport:
        """Delete it on the host that has moved it, which may be alone in seeing it."""
        if host := _other_host(context, self.guest):
            words = _forced([self.guest, "--confirm"], self.is_forced)
            return _relayed(context, host, words)
        with steps.alone(context, self.guest):
            begun = journal.read(context, self.guest)
            if begun and (moved := steps.conclude(context, begun)):
                steps.confirm(context, moved, self.is_forced)
        return plan.details._replace(done=True)


def _planned(
    answer: MoveReport, question: str = "", refusals: list[Refusal] | None = None
) -> Plan[MoveReport]:
    facts = REPORT.as_json(answer)
    return Plan(answer, question, None, refusals or (), facts, is_empty=answer.done)


def _look(context: Context, guest: str) -> tuple[ClusterView, StorageMove | None]:
    view = context.view(PLANS_S)
    if guest not in view.guests:
        raise unknown("guest", guest, view.guests)
    return view, storage_moves.read(view.cib.meta(guest))


def _refusals(view: ClusterView, guest: str) -> list[Refusal]:
    """An absent member would keep the old configuration, and any host its files."""
    state = view.state
    refusals = list(of_cluster("", {}, state.has_quorum, view.is_maintained, True))
    for host in sorted({*view.cib.members, *concerned(view.cib, guest)}):
        node = state.nodes.get(host)
        if node is None or node.is_unclean or not node.is_online:
            text = (
                f"{host} must learn where {guest} has its disks: bring it back online"
            )
            refusals.append(Refusal("not-whole", text))
    return refusals


def _rehearsed(context: Context, view: ClusterView, plan: MovePlan) -> MovePlan:
    """Return the plan with its helpers, unless the guest or Pacemaker is against it."""
    name = plan.move.guest
    _require_no_other_state(context, view.cib, name)
    if plan.is_live:
        guest = RunningGuest.find(context, name)
        if guest is None:
            raise Refused(f"{name} is starting, stopping or moving: try again")
        guest.require_as_planned(plan)
        guest.require_no_block_job()
        if why := digests.why_unacceptable(view.document, context.deadline()):
            raise Refused(
                f"Pacemaker would restart {name} ({why}): run vmha stop {name}, and "
                "move its disks then"
            )
    texts = plan.text, plan.definition()
    switch = resource.Switch(context, plan.move, *texts, plan.is_live, True)
    if problem := switch.disturbance(view):
        raise Refused(problem)
    missing = resource.missing_helpers(view.document, plan.move)
    helpers = tuple(str(element.get("id")) for element in missing)
    return plan._replace(move=plan.move._replace(helpers=helpers))


def _require_ready(context: Context, guest: str) -> None:
    """Look again before the switch: the copy may have taken hours."""
    view = context.view()
    if refusals := _refusals(view, guest):
        raise Refused(refusals[0].text)
    _require_no_other_state(context, view.cib, guest)


def _require_no_other_state(context: Context, cib: Configuration, guest: str) -> None:
    """Refuse while the old storage has more of the guest than its present disks."""
    store = stores(cib).get(guest)
    if store and RestoreRecord(store.folder, store.cluster).read():
        raise Refused(
            f"a restore of {guest} is open: first run vmha backup confirm {guest}, or "
            f"vmha backup revert {guest}"
        )
    names = [snapshot.name for snapshot in listing.of_guest(cib, guest)]
    volumes = Guest.of(cib, guest).storage(context).volumes
    if volumes and volumes.snapshots:
        names += [snapshot.name for snapshot in volumes.snapshots.listing()]
    if names:
        raise Refused(
            f"the snapshots of {guest} cannot move: first delete them (vmha snapshot "
            f"list {guest})"
        )


def _other_host(context: Context, guest: str) -> str:
    """Return the host of a guest's move, unless it is this one or proven off."""
    begun = journal.read(context, guest)
    if begun is None or begun.node == context.nodes.own:
        return ""
    node = context.state(context.deadline()).nodes.get(begun.node)
    if node and node.is_unclean:
        raise Refused(f"{begun.node} may still move {guest}: wait until it is fenced")
    return begun.node if node and node.is_online else ""


def _concluded(context: Context, guest: str, is_forced: bool) -> bool:
    """End an interrupted move; return whether the guest has moved."""
    if host := _other_host(context, guest):
        words = _forced([guest, "--abort"], is_forced)
        return _relayed(context, host, words).unconfirmed
    with steps.alone(context, guest):
        begun = journal.read(context, guest)
        return bool(begun and steps.conclude(context, begun, is_forced))


def _forced(words: list[str], is_forced: bool) -> list[str]:
    return [*words, "--force"] if is_forced else words


def _relayed(context: Context, host: str, words: list[str]) -> MoveReport:
    """Return the answer of the command on another host; raises its problem."""
    relayed = Route(host, ["move", *words]).relay(context, "--yes", "--json")
    if relayed.exit_code not in (0, 1) or not relayed.answer.strip():
        raise Refused(f"vmha move has failed on {host}")
    answer = REPORT.read(relayed.answer, f"the answer of {host}")
    if answer.problem:
        raise Refused(answer.problem)
    return answer
