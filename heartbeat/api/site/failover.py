"""``vmha site failover``: starts guests from their replicas. It also ends a move.

Images, files and resources are made ready under a claim of ownership, and the tickets
come last. So after a kill a guest is either complete and owned, or cannot start.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.api.site import admission, former_volumes
from vmha.heartbeat.api.site.admission import Incoming
from vmha.heartbeat.cluster import ownership, transition
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records import event
from vmha.heartbeat.records.replicas import Pairing, Replica
from vmha.heartbeat.render.backup import backed_up
from vmha.heartbeat.render.recovery import portable
from vmha.heartbeat.site import arrival, departure, entry, identities, store, takeover
from vmha.heartbeat.site.choice import other_site
from vmha.heartbeat.site.owners import Owners
from vmha.heartbeat.site.report import (
    ALIVE,
    LONGEST_S,
    REPORT,
    UNPROVEN,
    GuestReport,
    Problem,
    Report,
)
from vmha.heartbeat.site.server import start_on_server
from vmha.heartbeat.storage import guest_files
from vmha.heartbeat.text.durations import duration


class FailoverPlan(NamedTuple):
    """The guests in start order. One with problems is left out."""

    paired: Pairing
    guests: list[Incoming]


def failover(
    context: Context, guests: Sequence[str], site: str, off: str, consent: Consent
) -> Outcome[FailoverPlan, Report]:
    """Start these guests, or all; ``off`` is a site that a person knows to be off."""
    operation = SiteFailover(guests, site or off, off, "--force" in consent.overrides)
    if off:  # the site may have its power back after a wait
        context.queue_s = 0.0
    return runner.run(operation, context, consent)


def loss(incoming: Incoming, site: str) -> str:
    """Say what a guest loses."""
    guest = incoming.guest
    age_s = _age_s(incoming)
    if incoming.is_ours:
        return f"{guest} belongs to this site already."
    if age_s is None:
        return f"{guest} may lose everything that it has written at site {site}."
    age = duration(math.ceil(age_s), exact=True)
    return f"{guest} loses at most what it has written in the last {age}."


def _age_s(incoming: Incoming) -> float | None:
    age_s = incoming.arrival.replica.age_s() if incoming.arrival else math.inf
    return age_s if math.isfinite(age_s) else None


def _report(plan: FailoverPlan, refusals: Sequence[Refusal] = ()) -> Report:
    def listed(reasons: Sequence[Refusal]) -> tuple[Problem, ...]:
        return tuple(Problem(r.code, r.text, r.can_force) for r in reasons)

    guests = (
        GuestReport(
            incoming.guest,
            None if incoming.problems else incoming.node,
            _age_s(incoming),
            incoming.proof.kind if incoming.proof else None,
            listed(incoming.problems),
            tuple(dict.fromkeys(incoming.warnings)),
        )
        for incoming in plan.guests
    )
    return Report(plan.paired.own, (*guests,), listed(refusals))


@dataclass
class SiteFailover(Operation[FailoverPlan, Report]):
    """It needs no journal: repeat it after a kill."""

    name = "site failover"
    plans_after_wait = True

    guests: Sequence[str]
    site: str
    off: str
    is_forced: bool

    def plan(self, context: Context) -> Plan[FailoverPlan]:
        """Check each replica against this site, and ask the other site."""
        paired = other_site(context, self.site, self.guests)
        guests = self._examined(context, paired)
        refusals = []
        if not paired.is_single:
            fit = [i for i in guests if i.arrival and not i.problems]
            refusals += admission.forecast(context, paired, fit)
        if self.is_forced:
            for incoming in guests:
                incoming.warnings += [p.text for p in incoming.problems if p.can_force]
                incoming.problems = [p for p in incoming.problems if not p.can_force]
        refusals += dict.fromkeys(self._prove(context, paired, guests))
        arriving = _arriving(guests)
        admission.warn_of_guest_clusters(
            Owners(context, paired).cib(), paired, arriving
        )
        plan = FailoverPlan(paired, guests)
        facts = REPORT.as_json(_report(plan, refusals))
        if not (ready := [i for i in guests if not i.problems]):
            refusals += [problem for i in guests for problem in i.problems]
        names = ", ".join(i.guest for i in ready if i.proof)
        return Plan(
            plan,
            names and f"Start {names} at site {paired.own}?",
            None if paired.is_single else Terms(LONGEST_S),
            refusals,
            facts,
            loses=" ".join(loss(i, paired.site) for i in ready if not i.is_ours),
            summary=names and f"{names} will start at site {paired.own}.",
        )

    def _examined(self, context: Context, paired: Pairing) -> list[Incoming]:
        owners = Owners(context, paired)
        stored, unreadable = departure.stored(paired)
        cib = owners.cib()
        hosts = arrival.hosts_of(context, paired)
        records = owners.all(cib)
        known = {name: Incoming(name) for name in {*records, *stored}}
        if missing := set(self.guests) - set(known):
            raise unknown("replicated guest", min(missing), known)
        for sentence in unreadable:
            context.notice(f"warning: {sentence}")
        for guest, replica in stored.items():
            with suppress(AgentError):  # ``_look`` names it
                known[guest].entry = entry.FORMAT.of(replica.entry, guest)
        order = entry.delays_s(i.entry.guest(i.guest) for i in known.values())
        away = [g for g in known if g in stored or not records[g].is_ours]
        guests = [known[guest] for guest in order if guest in (self.guests or away)]
        if not guests:
            raise Refused(
                f"site {paired.site} has sent no replica: see vmha site status"
            )
        residents = identities.asked(cib, hosts)
        for incoming in guests:
            guest = incoming.guest
            incoming.delay_s = order[incoming.guest]
            incoming.is_ours = guest in records and records[guest].is_ours
            try:
                if not incoming.is_ours:
                    context.progress(f"checking the replica of {guest}")
                    replica = _bootable(paired, cib, guest, stored)
                    planned = _look(paired, cib, incoming, replica)
                    arrival.reserve(planned, residents)
                    admission.ask_hosts(context, hosts, incoming, planned.xml)
            except AgentError as error:
                incoming.refuse("replica", error)
        return guests

    def _prove(
        self, context: Context, paired: Pairing, guests: Sequence[Incoming]
    ) -> Iterator[Refusal]:
        """A single server has no tickets, so it asks before each start."""
        owned = {i.guest for i in guests if i.is_ours}
        if paired.is_single and owned:
            owned &= {*Owners(context, paired).domains()}
        asked = {i.guest: i for i in guests if i.guest not in owned}
        if not asked:
            return
        for guest, proof in takeover.proofs(context, paired, asked).items():
            asked[guest].proof = proof
            if not (proof.is_proven or proof.needs_confirmation):
                asked[guest].problems.append(Refusal(ALIVE, proof.text))
            elif proof.needs_confirmation and self.off != paired.site:
                text = (
                    f"{proof.text}. A guest that still runs there would run twice. If "
                    f"you know that it is off, add {ownership.CONFIRM} {paired.site}"
                )
                yield Refusal(UNPROVEN, text, facts={"site": paired.site})

    def look_again(self, context: Context, plan: Plan[FailoverPlan]) -> list[Refusal]:
        """Nothing: the proof is repeated, and the replica is read again."""
        return []

    def execute(self, context: Context, plan: Plan[FailoverPlan]) -> Report:
        """Take and start the guests; one that fails keeps no other one down."""
        paired, guests = plan.details
        with ExitStack() as locks:
            for incoming in (i for i in guests if not i.problems):
                try:
                    locks.enter_context(departure.alone(paired, incoming.guest))
                except AgentError as error:
                    incoming.refuse("busy", error)
            if taken := [i for i in guests if i.proof and not i.problems]:
                with transition.at_once(transition.Urgent.FAILOVER):
                    self._take(context, paired, taken)
            ready = [i for i in guests if not i.problems]
            waited_s = math.inf
            for incoming in ready:
                try:
                    if not paired.is_single:
                        _await_start(context, incoming)
                        continue
                    pause_s = max(0.0, incoming.delay_s - waited_s)
                    context.deadline(pause_s).sleep(pause_s)
                    waited_s = incoming.delay_s
                    is_named = incoming.is_ours and bool(self.guests)
                    if is_named or not incoming.entry.is_stopped:
                        start_on_server(context, paired, incoming.guest)
                        incoming.node = paired.own
                except AgentError as error:
                    incoming.refuse("not-started", error)
        return _report(plan.details)

    def _take(self, context: Context, paired: Pairing, guests: list[Incoming]) -> None:
        owners = Owners(context, paired)
        ours = {guest for guest, record in owners.all().items() if record.is_ours}
        if any(i.is_ours != (i.guest in ours) for i in guests):
            raise Refused("a guest has changed its site meanwhile: try again")
        epochs = {i.guest: i.arrival.replica.epoch if i.arrival else 0 for i in guests}
        with takeover.taking(context, paired, epochs, self.off == paired.site):
            for incoming in (i for i in guests if not i.is_ours):
                try:
                    _prepare(context, paired, incoming)
                except AgentError as error:
                    incoming.refuse("replica", error)
                    del epochs[incoming.guest]  # so it is not taken
                    owners.give_up(incoming.guest)


def _arriving(guests: Sequence[Incoming]) -> list[Incoming]:
    """A move asks for the plan while its site still owns all the guests."""
    away = [i for i in guests if not i.is_ours]
    fit = [i for i in away if all(problem.code == ALIVE for problem in i.problems)]
    return [i for i in fit if not i.problems] or fit


def _bootable(
    paired: Pairing, cib: Configuration, guest: str, stored: Mapping[str, Replica]
) -> Replica:
    record = ownership.of(cib, guest)
    has_run = record and record.has_unsent  # since any record of its images
    if has_run and (own := departure.own_definition(paired, cib, guest)):
        replica = departure.as_replica(paired, guest, own, None)
    elif guest in stored:
        replica = stored[guest]
    else:
        raise Refused("it has no readable replica here")
    identities.require_recorded(cib, replica)
    return replica


def _look(
    paired: Pairing, cib: Configuration, incoming: Incoming, replica: Replica
) -> arrival.Arrival:
    incoming.entry = entry.FORMAT.of(replica.entry, f"site {paired.site}")
    incoming.arrival = arrival.planned(paired, cib, replica, incoming.entry.networks)
    incoming.warnings += incoming.arrival.warnings
    if (
        "monitor_scripts"
        in incoming.entry.parameters.keys() - incoming.arrival.parameters.keys()
    ):
        incoming.warnings.append("its monitor_scripts do not run here")
    is_dropped = incoming.entry.answers and not portable(incoming.entry.answers)
    if is_dropped and incoming.guest not in cib.primitives:
        incoming.warnings.append("its service is not asked here: only tcp/PORT is kept")
    if incoming.entry.has_backups and incoming.guest not in backed_up(cib):
        incoming.warnings.append(f"it gets no backups while it runs at {paired.own}")
    return incoming.arrival


def _prepare(context: Context, paired: Pairing, incoming: Incoming) -> None:
    """Do all but give the guest its ticket. A cycle may have come since the plan."""
    guest = incoming.guest
    cib = Owners(context, paired).cib()
    hosts = arrival.hosts_of(context, paired)
    shown = incoming.arrival
    replica = _bootable(paired, cib, guest, departure.stored(paired)[0])
    if shown is None or shown.replica.uuid != replica.uuid:
        raise Refused("its replica was replaced meanwhile: try again")
    place = store.place(paired, replica.uuid)
    if (record := ownership.of(cib, guest)) and record.has_unsent:
        store.adopt(place, replica)
    planned = _look(paired, cib, incoming, store.promote(place, context.progress))
    if planned.xml != shown.xml:
        arrival.reserve(planned, identities.asked(cib, hosts))
    move = former_volumes.planned(context, planned, str(place))
    incoming.warnings += arrival.install(place, planned, hosts)
    if not paired.is_single:
        config = planned.parameters.get("config", "")
        if guest_files.is_copied(cib, config):  # an absent host has the former disks
            with store.refusing(place):
                guest_files.commit(context, config)
        departure.release(context, paired, guest)
        if any(f.resource == guest for f in context.state(context.deadline()).failures):
            lifecycle.forget_failures(context, guest)
        change = partial(admission.registered, paired=paired, incoming=incoming)
        context.cluster.amend(change, context.deadline(lifecycle.MARGIN_S))
        if move:
            incoming.warnings.append(former_volumes.leave(context, move, planned.xml))
        context.record(event.COMMAND, guest, text=SiteFailover.name)


def _await_start(context: Context, incoming: Incoming) -> None:
    guest = incoming.guest
    incoming.node = None
    cib = Configuration(context.insist(context.cluster.read))
    if why := ownership.why_held(cib, guest) or lifecycle.why_held(cib, guest):
        raise Refused(why)
    if not lifecycle.is_disabled(cib, guest):
        limit_s = lifecycle.longest_s(cib, [guest]) + incoming.delay_s
        if not lifecycle.wait(context, guest, lifecycle.STARTED, limit_s):
            raise Refused(f"it belongs here now, but is down: see vmha explain {guest}")
        incoming.node = context.insist(context.state).where(guest)
