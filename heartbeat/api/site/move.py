"""``vmha site move`` and ``failback``: guests change their site, and lose nothing.

    send -> check the other site -> stop -> send and compare -> give up -> start there

An error before a guest is given up starts it here again. The other site is checked and
started with the administrator's own ssh, since the key of the line can do neither.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.cib import Configuration, stopped
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.api.guest_operation import FORCE
from vmha.heartbeat.api.roles import StopGuest
from vmha.heartbeat.api.site import admission
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.domain.downtime import STOPS_S, Downtime
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records import event
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.render import marks, replica
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.site import (
    arrival,
    assignment,
    choice,
    departure,
    entry,
    paths,
    server,
)
from vmha.heartbeat.site.connection import destination
from vmha.heartbeat.site.owners import RUNNING, Owners
from vmha.heartbeat.site.report import (
    ALIVE,
    LONGEST_S,
    REPORT,
    UNPROVEN,
    GuestReport,
    Problem,
    Report,
)
from vmha.heartbeat.text.record import Record


class MovePlan(NamedTuple):
    """``leaving`` are guests in start order; the ``gone`` were given up before.

    ``replicas`` are each guest's images that will take the other site's changes.
    """

    paired: Pairing
    leaving: list[str]
    gone: list[str]
    warnings: list[str]
    replicas: Mapping[str, list[str]] = {}


class MoveResult(NamedTuple):
    """The guests at the other site; the images of the ``verified`` were equal."""

    site: str
    guests: tuple[GuestReport, ...]
    verified: tuple[str, ...]
    sent_bytes: int


RESULT = Record("report of a move", MoveResult)


def move(
    context: Context, guests: Sequence[str], site: str, is_back: bool, consent: Consent
) -> Outcome[MovePlan, MoveResult]:
    """Move these guests, or all; ``is_back``: only to a guest's first site."""
    operation = SiteMove(guests, site, is_back, FORCE in consent.overrides)
    return runner.run(operation, context, consent)


def abort(
    context: Context, guests: Sequence[str], site: str, consent: Consent
) -> Outcome[list[str], None]:
    """Let guests start here again that a killed move has left stopped."""
    return runner.run(AbortMove(guests, site), context, consent)


def _is_moving(cib: Configuration, guest: str) -> bool:
    meta = cib.meta(guest) if guest in cib.primitives else {}
    return marks.is_moving(meta)


def _unknown_host(cib: Configuration, guest: str) -> str:
    """Say why a stop would not prove the guest stopped; else ""."""
    for host, reason in stopped.unproven_hosts(cib, guest).items():
        if reason not in RUNNING:
            return f"{guest} may also run on {host}: {reason}; see vmha status"
    return ""


def _images(paired: Pairing, cib: Configuration, guest: str) -> list[str]:
    own = departure.own_definition(paired, cib, guest)
    return [disk.source for disk in paths.writable(own)] if own else []


def _of_guest_clusters(cib: Configuration, plan: MovePlan) -> Iterator[str]:
    """The other site warns too, unless it cannot be asked or has an older vmha."""
    for guest in plan.leaving:
        name, partners = admission.guest_cluster(cib, guest)
        if name:
            yield f"{guest}: {admission.keyless(name, plan.paired.site)}"
        staying = [
            g
            for g in partners
            if g not in plan.leaving and not ownership.is_away(cib, g)
        ]
        yield from (f"{guest}: {text}" for text in admission.split(name, staying))


@dataclass
class SiteMove(Operation[MovePlan, MoveResult]):
    """The guest's mark and its ownership are the journal: repeat it after a kill."""

    name = marks.MOVE

    guests: Sequence[str]
    site: str
    is_back: bool
    is_forced: bool

    def plan(self, context: Context) -> Plan[MovePlan]:
        """Ask this site's scheduler, and the other site for its plan."""
        plan = self._chosen(context)
        site = plan.paired.site
        refusals = list(self._against_stop(context, plan))
        if plan.leaving and all(refusal.can_force for refusal in refusals):
            refusals += self._against_start(context, plan)
        cib = Owners(context, plan.paired).cib()
        warnings = [*plan.warnings, *_of_guest_clusters(cib, plan)]
        replicas = {guest: _images(plan.paired, cib, guest) for guest in plan.leaving}
        plan = plan._replace(warnings=list(dict.fromkeys(warnings)), replicas=replicas)
        names = ", ".join([*plan.gone, *plan.leaving])
        return Plan(
            plan,
            f"Stop {names} here, and start at site {site}?",
            None if plan.paired.is_single else Terms(LONGEST_S),
            refusals,
            {
                "site": site,
                "stops": plan.leaving[::-1],
                "starts": [*plan.gone, *plan.leaving],
                "warnings": plan.warnings,
                "become_replicas": replicas,
            },
        )

    def _chosen(self, context: Context) -> MovePlan:
        paired = choice.other_site(context, self.site, self.guests)
        owners = Owners(context, paired)
        cib = owners.cib()
        records = owners.all(cib)
        ran_here = {*cib.primitives}
        sent = {
            g for g, how in replica.replicated(cib).items() if how.site == paired.site
        }
        if missing := set(self.guests) - set(records) - sent:
            raise unknown("replicated guest", min(missing), records)
        visitors = {
            g for g in ran_here if arrival.is_visitor(paired, cib.parameters(g) or {})
        }
        if paired.is_single:
            stored = departure.stored(paired)[0].values()
            sent = visitors = {r.guest for r in stored if r.is_promoted or not r.files}
        names = sorted({*self.guests} or (visitors if self.is_back else sent))
        for guest in names:
            if guest not in records:
                raise Refused(f"{guest} has no replica yet: run vmha site send {guest}")
            if self.is_back and guest not in visitors:
                raise Refused(
                    f"{guest} has not come from site {paired.site}: run vmha site "
                    "failback at the site that has taken a guest over"
                )
        if not names:
            whose = "has come from" if self.is_back else "is replicated to"
            raise Refused(f"no guest here {whose} site {paired.site}")
        gone = [guest for guest in names if ownership.is_away(cib, guest)]
        ours = [guest for guest in names if guest not in gone]
        assigned = assignment.assignments(context, ours) if ours else {}
        order = entry.delays_s(
            entry.FORMAT.of(own.outgoing.entry, guest).guest(guest)
            for guest, own in assigned.items()
        )
        return MovePlan(paired, list(order), gone, [])

    def _against_stop(self, context: Context, plan: MovePlan) -> Iterator[Refusal]:
        cib = Owners(context, plan.paired).cib()
        for guest in plan.gone:
            plan.warnings.append(f"{guest} was given up before: nothing more is sent")
        for guest in plan.leaving:
            if why := ownership.problem(cib, guest, False):
                yield Refusal("ownership", f"{guest}: {why}")
            elif why := _unknown_host(cib, guest):
                yield Refusal("unproven-host", why)
            elif not (plan.paired.is_single or _is_moving(cib, guest)):
                yield from StopGuest(guest).plan(context).refusals

    def _against_start(self, context: Context, plan: MovePlan) -> Iterator[Refusal]:
        site = plan.paired.site
        try:
            report = _there(context, plan.paired, [*plan.leaving, "--dry-run"])
        except AgentError as error:
            text = (
                f"site {site} cannot be checked ({error}): with {FORCE} the guests are "
                "handed over unchecked, and you start them there"
            )
            yield Refusal("unchecked", text, FORCE)
            return
        plan.warnings.extend(
            f"{g.guest}: {w}" for g in report.guests for w in g.warnings
        )
        own = (problem for guest in report.guests for problem in guest.problems)
        for code, text, can_force in (*report.refusals, *own):
            if code == UNPROVEN:
                why = f"site {site} cannot ask this one: see vmha site status there"
                yield Refusal(code, why)
            elif code != ALIVE:
                override = FORCE if can_force else ""
                yield Refusal(code, f"at site {site}: {text}", override)

    def look_again(self, context: Context, plan: Plan[MovePlan]) -> list[Refusal]:
        """Raise Refused if a guest has changed its site."""
        again = self._chosen(context)
        if again.leaving != plan.details.leaving:
            raise Refused("a guest has changed its site meanwhile: try again")
        return list(self._against_stop(context, again))

    def execute(self, context: Context, plan: Plan[MovePlan]) -> MoveResult:
        """Hand the guests over, and start them there."""
        paired, leaving, gone, *_ = plan.details
        with ExitStack() as locks:
            for guest in leaving:
                locks.enter_context(departure.alone(paired, guest))
            sent_bytes = sum(_send(context, guest, False) for guest in leaving)
            if leaving:
                for refusal in self._against_start(context, plan.details):
                    if not (refusal.can_force and self.is_forced):
                        raise Refused(f"nothing was stopped: {refusal.text}")
            sent_bytes += _hand_over(context, paired, leaving)
        guests = self._start(context, paired, [*gone, *leaving])
        if gone:
            for guest in sorted({*gone} & {*departure.due(context, paired)}):
                _, outcome = departure.by_timer(context, paired, guest)
                context.notice(f"{guest}: {outcome}")
        return MoveResult(paired.site, guests, (*leaving,), sent_bytes)

    def _start(
        self, context: Context, paired: Pairing, guests: list[str]
    ) -> tuple[GuestReport, ...]:
        context.progress(f"starting {', '.join(guests)} at site {paired.site}")
        words = [*guests, "--yes"]
        if self.is_forced:
            words.append(FORCE)
        try:
            report = _there(context, paired, words)
            if not report.refusals:
                return report.guests
            why = report.refusals[0].text
        except AgentError as error:
            why = str(error)
        problem = Problem("not-started", f"site {paired.site} reports no start: {why}")
        return tuple(GuestReport(guest, None, problems=(problem,)) for guest in guests)


def _send(context: Context, guest: str, verify: bool) -> int:
    try:
        sent = assignment.send_now(context, guest, verify)
    except AgentError as error:
        raise Refused(f"{guest} is not moved: {error}") from error
    if verify and not sent.is_verified:
        raise Refused(f"{guest} is not moved: its replica was not compared")
    return sent.sent_bytes


def _hand_over(context: Context, paired: Pairing, guests: Sequence[str]) -> int:
    """No guest is given up before all have an equal replica; return the bytes sent."""
    owners = Owners(context, paired)
    running = owners.domains() if paired.is_single else {}
    try:
        for guest in reversed(guests):
            context.progress(f"stopping {guest}")
            if not paired.is_single:
                context.record(event.COMMAND, guest, result=event.STOP, text=marks.MOVE)
                Downtime(context, guest).hold(f"{marks.MOVE} {guest}")
            elif guest in running:
                limit_s = round(STOPS_S / 4)
                owners.run(virsh.stop(SYSTEM, running[guest], limit_s), STOPS_S)
        sent_bytes = sum(_send(context, guest, True) for guest in guests)
        cib = owners.cib()
        for guest in guests:
            if why := stopped.why_unproven(cib, guest):
                raise Refused(f"nothing was handed over: {why}")
        with uninterrupted(with_children=True):
            for guest in guests:
                departure.hand_over(context, paired, guest)
                context.stage(
                    f"{guest} is handed over; its images are equal at both sites."
                )
    except (AgentError, KeyboardInterrupt):
        with uninterrupted(with_children=True):
            for guest in guests:
                _take_back(context, paired, guest, guest in running)
        raise
    return sent_bytes


def _take_back(context: Context, paired: Pairing, guest: str, has_run: bool) -> None:
    try:
        if ownership.is_away(Owners(context, paired).cib(), guest):
            raise Refused(f"site {paired.site} owns it now")
        departure.release(context, paired, guest)
        if has_run:
            server.start_on_server(context, paired, guest)
    except AgentError as error:
        context.notice(
            f"{guest} may be down ({error}): run vmha site move {guest} again"
        )


def _there(context: Context, paired: Pairing, words: Sequence[str]) -> Report:
    """Run ``vmha site failover`` on the first host there that answers; repeatable."""
    other = replica.sites(Owners(context, paired).cib()).get(paired.site, OtherSite())
    command = ["site", "failover", "--json", f"--site={paired.own}", *words]
    nodes = Nodes("", context.environ)
    failures = []
    for host in dict.fromkeys([*other.hosts, *paired.hosts]):
        limit = context.deadline(LONGEST_S)
        try:
            result = nodes.call(destination(host), command, limit, "", context.progress)
            answer = REPORT.pairs(result.stdout, host)
            if answer.get("site") == paired.site:
                return REPORT.of(answer, host)
            errors = answer.get("errors") or [{"message": "it is another site"}]
            failures.append(f"{host}: {errors[0]['message']}")
        except AgentError as error:
            failures.append(str(error))
    raise Refused("; ".join(failures))


@dataclass
class AbortMove(Operation[list[str], None]):
    """Only for guests that have not been given up."""

    name = marks.MOVE

    guests: Sequence[str]
    site: str

    def plan(self, context: Context) -> Plan[list[str]]:
        """Find the guests that a move holds stopped."""
        paired = choice.other_site(context, self.site, self.guests)
        cib = Owners(context, paired).cib()
        held = [guest for guest in ownership.guests(cib) if _is_moving(cib, guest)]
        guests = list(self.guests) or held
        refusals = []
        for guest in guests:
            if paired.is_single or ownership.is_away(cib, guest):
                text = f"to start {guest} here again, run vmha site failover {guest}"
                refusals.append(Refusal("handed-over", text))
            elif guest not in held:
                refusals.append(Refusal("not-moving", f"no move has stopped {guest}"))
        terms = Terms(STOPS_S * len(guests))
        summary = f"The move of {', '.join(guests)} will be undone."
        facts = {"starts": guests}
        return Plan(guests, "", terms, refusals, facts, not guests, summary=summary)

    def look_again(self, context: Context, plan: Plan[list[str]]) -> Sequence[Refusal]:
        """A move that was still running may have ended."""
        return self.plan(context).refusals

    def execute(self, context: Context, plan: Plan[list[str]]) -> None:
        """Give the guests their former roles."""
        for guest in plan.details:
            Downtime(context, guest).release()
