"""The change that adds one guest, for ``create``, ``add``, ``clone`` and a restore.

It goes through the cluster file if there is one. A guest from a backup gets a resource
like the original's, which the file may not have; ``guest_entry`` enters it afterwards.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.apply import cluster_file, objections, single
from vmha.heartbeat.apply.change import (
    TRIES,
    ChangePlan,
    ConfigurationChange,
    Limits,
    journal,
    planned,
)
from vmha.heartbeat.apply.cluster_file import Draft
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.apply.proposal import Proposal, as_it_is, proposed
from vmha.heartbeat.apply.undo import steps
from vmha.heartbeat.cluster import shutdown
from vmha.heartbeat.cluster.live import Moved
from vmha.heartbeat.clusterfile import editing, writing
from vmha.heartbeat.clusterfile.schema import refused_guest_name
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.forecast import newcomer
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal, of_cluster
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records.revisions import named
from vmha.heartbeat.render.model import GuestClass, GuestEntry
from vmha.heartbeat.storage.interface import Storage
from vmha.heartbeat.text.times import moment

ANSWERS_S = 60.0
LONGEST_NAME = 63  # of a host name
Edit = Callable[[etree._Element], etree._Element]


def has_file(context: Context, path: str | None) -> bool:
    """Return whether a change of guests goes through a cluster file."""
    if path is not None or context.is_saved or os.path.lexists(cluster_file.USUAL):
        return True
    return bool(named(context.cluster.read(context.deadline())))


def require_free_name(view: ClusterView, name: str) -> None:
    """Raise CannotDo unless a guest can get this name."""
    if len(name) > LONGEST_NAME:
        accepted = f"at most {LONGEST_NAME} characters"
    else:
        accepted = refused_guest_name(name)
    if accepted:
        raise CannotDo(f"{name!r} is not accepted: give {accepted}", "NAME")
    ids = (element.get("id") for element in view.document.iterfind("configuration//*"))
    if name in view.cib.hosts or name in ids:
        what = "a guest" if name in view.guests else "something named"
        text = f"the cluster already has {what} {name}: choose another name"
        raise CannotDo(text, "NAME")


def refusals(view: ClusterView, name: str) -> Iterator[Refusal]:
    """Yield why the cluster can take no guest whose disks are still to be made."""
    if held := shutdown.why_held(view.cib, name):
        yield Refusal("shut-down", held)
    yield from of_cluster("", {}, view.state.has_quorum, view.is_maintained, True)
    for node in view.state.nodes.values():
        if node.is_unclean:  # it may still be making this guest
            yield Refusal("not-whole", f"{node.name} is lost: wait until it is fenced")


def of_new(
    context: Context,
    limits: Limits,
    path: str | None,
    guest: GuestEntry,
    storage: Storage,
) -> ConfigurationChange:
    """Return the change for a guest whose storage is new, and the file as it is now."""
    if has_file(context, path):
        draft = _with_guest(cluster_file.editable(context, path), guest)
        scope = Scope(when_ready=storage.when_ready)
        return Apply(limits, draft, scope, command="create", is_announced=False)
    if guest.guest_class:
        raise CannotDo("--class needs a cluster file: see vmha import", "--class")
    return SingleChange(
        limits, guest.name, lambda live: single.added(live, guest), storage.when_ready
    )


def of_existing(limits: Limits, draft: Draft, guest: GuestEntry) -> ConfigurationChange:
    """Return the change for a guest whose storage must be usable already."""
    return Apply(limits, _with_guest(draft, guest), Scope())


@dataclass
class SingleChange(ConfigurationChange):
    """Adds or removes a guest in a cluster without a file; ``vmha undo`` reverts it."""

    name = "remove"
    guest: str
    changed: Edit
    when_ready: Edit = as_it_is

    def plan(self, context: Context) -> ChangePlan:
        """Forecast the changed configuration."""
        view = context.view(self.limits.timeout_s)
        after = self.changed(view.document)
        then = view.forecast.of(self.when_ready(after))
        reasons = tuple(self._objections(context, view.forecast, then))
        proposal = proposed(
            view.document, after, view.deadline, context.progress, self.when_ready
        )
        return planned(proposal._replace(reasons=reasons), self.limits.may_restart)

    def _objections(
        self, context: Context, now: Forecast, then: Forecast
    ) -> Iterator[str]:
        yield from objections.unfinished(now.cib)
        if self.guest in then.guests:
            progress = context.forecast_progress
            yield from newcomer.harms(now, then, self.guest, 1, progress)
        else:
            yield from objections.stopped(now.cib, then)

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Keep what undoes the change, and make it."""
        words = {"file": f"guest {self.guest}", "time": moment(context.now_s())}
        try:
            kept = journal(context).write(steps(proposal.before, proposal.after), words)
        except OSError as error:
            raise CannotDo(f"the data for undo cannot be saved: {error}") from error
        try:
            context.cluster.change(proposal.before, proposal.after, deadline)
        except Unreachable:  # Pacemaker may have taken the patch
            raise
        except AgentError:
            journal(context).drop(kept)
            raise


@dataclass
class ChangeBesideFile(ConfigurationChange):
    """A ``SingleChange`` of a guest that the cluster's file has not taken over.

    ``own_file`` becomes a revision with the journal, also if its text is the same.
    Without that, ``vmha undo`` on another node would revert the apply before it.
    """

    name = "remove"
    single_change: SingleChange
    own_file: Draft

    def plan(self, context: Context) -> ChangePlan:
        """Plan the guest's change alone: the file is not applied."""
        return self.single_change.plan(context)

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Make it, and record it, as an apply does."""
        recording = Apply(
            self.limits, self.own_file, Scope(), command=self.name, is_announced=False
        )
        recording.change(context, proposal, deadline)


@dataclass
class CopyChange(SingleChange):
    """Adds a guest that is made from a backup. ``vmha undo`` does not count it.

    ``changed`` may add ``further`` guests in the same step.
    """

    name = "clone"
    further: Sequence[str] = ()

    def _worst(self, then: Forecast) -> str:
        """Return a new guest that could not start, or else the first one."""
        if not self.further:
            return self.guest
        down = then.outcome(then.now).down()
        return next((name for name in self.further if name in down), self.guest)

    def plan(self, context: Context) -> ChangePlan:
        """Give the objections the code that these commands have for them."""
        plan = super().plan(context)
        coded = [
            replace(r, code="forecast") if r.override else r for r in plan.refusals
        ]
        return replace(plan, refusals=coded)

    def _objections(
        self, context: Context, now: Forecast, then: Forecast
    ) -> Iterator[str]:
        progress = context.forecast_progress
        return newcomer.objections(now, then, self._worst(then), progress=progress)

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Make the change; it is no failure if only Pacemaker's answer is lost.

        A patch can be sent again, because it carries the version of the CIB.
        """
        wanted = Configuration(proposal.after).parameters(self.guest)
        for left in reversed(range(TRIES)):
            try:
                limit = context.deadline(ANSWERS_S)
                context.cluster.change(proposal.before, proposal.after, limit)
            except (Moved, Unreachable) as error:
                now = Configuration(context.cluster.read(context.deadline(ANSWERS_S)))
                if (
                    self.guest in now.primitives
                    and now.parameters(self.guest) == wanted
                ):
                    return
                if isinstance(error, Moved) or not left:
                    raise
            else:
                return


@dataclass
class CopiedChange(CopyChange):
    """The same once its disks are written, which may have taken hours.

    The forecast no longer refuses it. Unless ``is_forced``, a guest that could not
    start or would displace another one is added as stopped, and so are those with it.
    """

    is_forced: bool = False

    def plan(self, context: Context) -> ChangePlan:
        """Say in the proposal's ``warnings`` why it stays stopped."""
        view = context.view(self.limits.timeout_s)
        after = self.changed(view.document)
        harms: tuple[str, ...] = ()
        if not self.is_forced:
            then = view.forecast.of(self.when_ready(after))
            worst = self._worst(then)
            harms = tuple(newcomer.harms(view.forecast, then, worst, tolerate=0))
        if harms:
            for name in (self.guest, *self.further):
                after = with_meta(after, name, {"target-role": "Stopped"})
        proposal = proposed(
            view.document, after, view.deadline, context.progress, self.when_ready
        )
        return planned(proposal._replace(warnings=harms))

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Make the change, and say why the guest does not start."""
        super().change(context, proposal, deadline)
        for harm in proposal.warnings:
            for name in (self.guest, *self.further):
                context.notice(
                    f"warning: {name} stays stopped until vmha start {name}: {harm}"
                )


def _with_guest(draft: Draft, guest: GuestEntry) -> Draft:
    """Return the file with a new guest, with the priority and recovery of its class."""
    classes = draft.file.classes
    if guest.guest_class not in (None, *classes):
        known = ", ".join(classes) or "none"
        text = f"there is no class {guest.guest_class} (known: {known})"
        raise CannotDo(text, "--class")
    of_class = classes.get(guest.guest_class or "", GuestClass(0))
    guest = replace(guest, priority=of_class.priority, recovery=of_class.recovery)
    entry = writing.guest_entry(guest, classes)
    try:
        return draft.changed(editing.with_guest(draft.text, entry))
    except editing.Unfit as error:
        raise CannotDo(f"{error}; add {entry}", "--file") from error
