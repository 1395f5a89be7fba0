"""The change that adds one guest: through the cluster file, or without one."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass, replace

from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.apply import cluster_file, objections, single
from vmha.heartbeat.apply.change import (
    ChangePlan,
    ConfigurationChange,
    Limits,
    journal,
    planned,
)
from vmha.heartbeat.apply.cluster_file import Draft
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.apply.proposal import Proposal, proposed
from vmha.heartbeat.apply.undo import steps
from vmha.heartbeat.clusterfile import editing, writing
from vmha.heartbeat.forecast.newcomer import harms
from vmha.heartbeat.forecast.state import in_sync
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records.revisions import named
from vmha.heartbeat.render.model import GuestClass, GuestEntry
from vmha.heartbeat.text.times import moment


def has_file(context: Context, path: str | None) -> bool:
    """Return whether a change of guests goes through a cluster file."""
    if path is not None or context.is_saved or os.path.lexists(cluster_file.USUAL):
        return True
    return bool(named(context.cluster.read(context.deadline())))


def adding(
    context: Context, limits: Limits, path: str | None, guest: GuestEntry
) -> ConfigurationChange:
    """Return the change, for the file as it is now."""
    mirrors = (guest.mirror,) if guest.mirror else ()
    if has_file(context, path):
        draft = with_guest(cluster_file.editable(context, path), guest)
        scope = Scope(new_mirrors=mirrors)
        return Apply(limits, draft, scope, command="create", is_announced=False)
    if guest.guest_class:
        raise CannotDo("--class needs a cluster file: see vmha import", "--class")
    return SingleChange(
        limits, guest.name, lambda live: single.added(live, guest), mirrors
    )


@dataclass
class SingleChange(ConfigurationChange):
    """Adds or removes a guest in a cluster without a file; ``vmha undo`` reverts it."""

    name = "remove"
    guest: str
    changed: Callable[[etree._Element], etree._Element]
    new_mirrors: tuple[str, ...] = ()

    def plan(self, context: Context) -> ChangePlan:
        """Forecast the changed configuration."""
        view = context.view(self.limits.timeout_s)
        after = self.changed(view.document)
        then = view.forecast.of(in_sync(after, self.new_mirrors))
        if self.guest in then.guests:
            against = harms(
                view.forecast, then, self.guest, 1, context.forecast_progress
            )
        else:
            against = objections.stopped(view.cib, then)
        reasons = (*objections.unfinished(view.cib), *against)
        proposal = proposed(
            view.document, after, view.deadline, context.progress, self.new_mirrors
        )
        return planned(proposal._replace(reasons=reasons))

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


def with_guest(draft: Draft, guest: GuestEntry) -> Draft:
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
