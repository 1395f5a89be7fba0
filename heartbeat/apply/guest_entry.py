"""Keeps the cluster's file true after a command has resized or cloned a guest.

The guest is changed already, so a failure here is a warning. What follows from the new
entry, such as timeouts, is applied with it, unless that would affect a running guest or
revert somebody's change.
"""

from __future__ import annotations

import copy as copying
from collections.abc import Callable, Sequence
from dataclasses import replace

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply import cluster_file, succession
from vmha.heartbeat.apply.cluster_file import NAME, Draft
from vmha.heartbeat.apply.difference import differing
from vmha.heartbeat.apply.proposal import applied, proposed
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records.revisions import Amendment, named, naming
from vmha.heartbeat.render import backup, recovery
from vmha.heartbeat.render.marks import PREFIX, is_own
from vmha.heartbeat.render.model import GuestEntry
from vmha.heartbeat.storage import kinds

AMENDS_S = 120.0
Edit = Callable[[str, Draft, GuestEntry, Configuration], tuple[str, Amendment]]


def update(context: Context, guest: str, **sizes: int) -> None:
    """Set ``cpu`` and ``memory_mib``; by default to what Pacemaker counts now."""

    def edit(
        guest: str, draft: Draft, entry: GuestEntry, cib: Configuration
    ) -> tuple[str, Amendment]:
        cpu, needed_mib = size(cib, guest)
        memory_mib = needed_mib - draft.file.policy.guest_overhead_mib
        wanted = sizes or {"cpu": cpu, "memory_mib": memory_mib}
        new = {key: n for key, n in wanted.items() if n != getattr(entry, key)}
        return succession.with_sizes(draft.text, guest, new), Amendment(guest, wanted)

    _amend(context, guest, [guest], edit)


def copy(context: Context, original: str, *names: str) -> None:
    """Add the entries of guests whose resources were made after ``original``."""

    def edit(
        name: str, draft: Draft, entry: GuestEntry, cib: Configuration
    ) -> tuple[str, Amendment]:
        parameters = cib.parameters(name) or {}
        (cpu, memory_mib) = size(cib, name)
        if memory_mib == draft.file.needed_mib(entry):
            memory_mib = entry.memory_mib
        guests = {guest.name for guest in draft.file.guests}
        orders = cib.root.iterfind("configuration/constraints/rsc_order")
        awaited = {order.get("first") for order in orders if order.get("then") == name}
        mounts = local_files.mounters(cib)  # it may be on another storage
        after = ({*entry.after} - guests - mounts) | (mounts & awaited)
        guest = replace(
            kinds.entered(entry, parameters),
            name=name,
            cpu=cpu,
            memory_mib=memory_mib,
            config=parameters.get("config"),
            domain=parameters.get("domain"),
            after=tuple(sorted(after)),
            guest_cluster=None,
            cluster_node=None,
            replica=None,
            answers=cib.meta(name).get(recovery.ANSWERS),
            tags=(),
            runs_on=None,
            start_order=None,
            start_delay_s=0,
        )
        if entry.backup and not backup.configured(cib.meta(name)):  # a restored one
            guest = replace(guest, backup=None, guest_class=None)
        text = succession.with_guest(draft.text, guest, draft.file, original)
        return text, Amendment(name)

    _amend(context, original, names, edit)


def _amend(context: Context, known: str, guests: Sequence[str], edit: Edit) -> None:
    """Change the entries of ``guests``, if the cluster's file has ``known``."""
    if (store := context.revisions) is None:
        return
    deadline = context.deadline(AMENDS_S)
    adopt = "" if known in guests else " --adopt"
    names = ", ".join(guests)
    subject = f"{names} is" if len(guests) == 1 else f"{names} are"
    outcome = ""

    def amended(live: etree._Element) -> etree._Element:
        nonlocal outcome
        if not named(live):
            outcome = f"If you keep a cluster file, update {names} there too."
            return live
        revision = store.get(named(live), live)
        draft = Draft(revision.text, reading.parse(revision.text, NAME))
        entry = next((g for g in draft.file.guests if g.name == known), None)
        if entry is None:
            return live
        cib = Configuration(live)
        text = draft.text
        amendments = []
        for guest in guests:
            text, amendment = edit(guest, Draft(text, draft.file), entry, cib)
            revision = succession.amended(revision, text, amendment)
            amendments.append(amendment)
        after = _following(live, draft.changed(text), amendments, deadline)
        if text == draft.text and (after is None or not differing(live, after)):
            return live
        outcome = f"{subject} updated in {NAME}."
        if after is None:
            after = live
            outcome += f" The cluster differs from it: see vmha diff{adopt}"
        checksum = cluster_file.spread(context, revision, live)
        cluster_file.await_idle(context, deadline)
        return naming(after, checksum)

    try:
        context.cluster.amend(amended, deadline)
    except (AgentError, CannotDo, BadClusterFile, editing.Unfit) as error:
        way = f"vmha edit{adopt}"
        outcome = f"warning: {subject} not updated in {NAME} ({error}): run {way}"
    if outcome:
        context.notice(outcome)


def _following(
    live: etree._Element,
    draft: Draft,
    amendments: Sequence[Amendment],
    deadline: Deadline,
) -> etree._Element | None:
    """Return the CIB with the draft applied; None if that does more than amend it."""
    base = copying.deepcopy(live)
    resources = {f"resource {amendment.guest}" for amendment in amendments}
    clones = [amendment.guest for amendment in amendments if not amendment.sizes]
    for guest in clones:  # the file's constraints replace the clone's copies
        for section in base.iterfind("configuration/constraints"):
            own = [str(c.get("id")).removeprefix(PREFIX) for c in section if is_own(c)]
            copies = {f"{guest}-{ident}" for ident in own}
            section[:] = [c for c in section if c.get("id") not in copies]
    old = applied(base, draft.unedited or draft.file, deadline, adopt=True)
    new = applied(base, draft.file, deadline, adopt=True)
    foreign = [
        (subject, fact)
        for subject, fact in differing(base, new.cib) - differing(old.cib, new.cib)
        # Of a guest whose size is only in its definition, both files are alike.
        if not (subject in resources and fact.endswith(" timeout"))
    ]
    if foreign or new.conflicts or proposed(live, new.cib, deadline).actions:
        return None
    return new.cib
