"""Lets guests start again at a site that was off, or leaves them to the other site.

Nothing here takes the cluster's claim: ``vmha startup`` holds it while it waits for
these tickets, and each change is one checked patch of the CIB.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.cib import Configuration, membership
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import CONFIRM
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.site import pairing, rounds, takeover
from vmha.heartbeat.site.owners import Owners

ASKING_NODES = 2
AGREE, TAKE, GIVE_UP, NOTHING = "agree", "take", "give-up", "nothing"


class GuestStep(NamedTuple):
    """What is done for a guest that this site shares with ``peer``, and why."""

    guest: str
    peer: str
    action: str
    why: str = ""


class GuestOwner(NamedTuple):
    """Who owns a guest afterwards; ``problem`` is "" if nothing is left to do."""

    guest: str
    site: str
    epoch: int
    problem: str


Steps = list[GuestStep]
Result = list[GuestOwner]


def agree(context: Context) -> list[str]:
    """Do the timer's round with each site; return what has kept it from ending."""
    runner.require_root(context, "site resume")
    problems = []
    for paired in replicas.pairings().values():
        try:
            cib = Owners(context, paired).cib()
            rounds.drop_stale_tickets(context, paired, cib)
            if paired.is_single or context.is_saved or _is_asking(context, cib):
                rounds.agree(context, paired)
        except AgentError as error:
            problems.append(str(error))
    if not context.is_saved:
        for problem in pairing.catch_up(context):
            context.notice(f"warning: {problem}")
    return problems


def _is_asking(context: Context, cib: Configuration) -> bool:
    """Two members ask for all, unless a guest waits: those two may lack the line."""
    members = sorted({*membership.online(cib)} & {*cib.members})
    is_open = any(ownership.problem(cib, g, False) for g in ownership.guests(cib))
    return is_open or not members or context.nodes.own in members[:ASKING_NODES]


def resume(
    context: Context, guests: Sequence[str], off: str, gives_up: bool, consent: Consent
) -> Outcome[Steps, Result]:
    """Resume these guests, or all. ``off`` is a site that a person knows to be off."""
    if gives_up and not guests:
        raise BadUsage("--give-up needs the names of the guests", "GUEST")
    return runner.run(ResumeSite(guests, off, gives_up), context, consent)


@dataclass
class ResumeSite(Operation[Steps, Result]):
    """It needs no journal: repeat it after a kill."""

    name = "site resume"

    guests: Sequence[str]
    off: str
    gives_up: bool

    def plan(self, context: Context) -> Plan[Steps]:
        """Ask for consent unless the other site's answer settles everything."""
        pairings = replicas.pairings()
        if not pairings:
            raise Refused("this node is not paired with a site: see vmha site pair")
        if self.off and self.off not in pairings:
            raise unknown("other site", self.off, pairings)
        known = [g for p in pairings.values() for g in Owners(context, p).all()]
        if missing := set(self.guests) - set(known):
            raise unknown("replicated guest", min(missing), known)
        refusals: list[Refusal] = []
        steps = [
            s for p in pairings.values() for s in self._steps(context, p, refusals)
        ]
        question = loses = summary = ""
        if names := ", ".join(s.guest for s in steps if s.action == TAKE):
            question = (
                f"Run {names} here, without what the other site may have written?"
            )
            summary = f"{names} will lack what the other site may have written."
        if names := ", ".join(s.guest for s in steps if s.action == GIVE_UP):
            question = f"Stop {names} here, in favour of the other site?"
            summary = f"{names} will stop here."
            loses = "Changes that were never sent remain only in a copy of the disks."
        facts = {"steps": [step._asdict() for step in steps]}
        return Plan(
            steps, question, None, refusals, facts, loses=loses, summary=summary
        )

    def _steps(
        self, context: Context, paired: Pairing, refusals: list[Refusal]
    ) -> Steps:
        owners = Owners(context, paired)
        peer = paired.site
        cib = owners.cib()
        records = {
            g: r for g, r in owners.all(cib).items() if g in (self.guests or [g])
        }
        if self.gives_up or not records:
            return [GuestStep(guest, peer, GIVE_UP) for guest in records]
        held = [
            g for g, r in records.items() if r.is_ours and ownership.why_held(cib, g)
        ]
        try:
            peer_status = takeover.ask(paired, cib)
        except AgentError as error:
            steps = {g: GuestStep(g, peer, NOTHING, str(error)) for g in records}
            for guest, proof in takeover.of_silence(
                context, paired, held, error
            ).items():
                steps[guest] = GuestStep(guest, peer, TAKE, proof.text)
                if not proof.is_proven and self.off != peer:
                    refusals.append(self._unproven(peer, proof))
            return list(steps.values())
        steps = {guest: GuestStep(guest, peer, AGREE) for guest in records}
        for guest in held:
            proof = takeover.of_answer(peer_status, peer, guest)
            record = records[guest]
            if proof.needs_confirmation:
                steps[guest] = GuestStep(guest, peer, TAKE, proof.text)
                if self.off != peer:
                    refusals.append(self._unproven(peer, proof))
            elif proof.epoch > record.epoch:
                why = f"site {peer} has had {guest} meanwhile, and has given it up"
                steps[guest] = GuestStep(guest, peer, TAKE, why)
            elif proof.is_proven and ownership.lacks_lease(cib, record):
                why = f"booth has not granted {record.lease}"
                steps[guest] = GuestStep(guest, peer, TAKE, why)
            elif guest in peer_status.unproven:
                context.notice(f"warning: {proof.text}")
        return list(steps.values())

    def _unproven(self, peer: str, proof: takeover.Proof) -> Refusal:
        line = " ".join(["vmha site resume", *self.guests, CONFIRM, peer])
        text = f"{proof.text}. If you know that it runs none of these guests: {line}"
        return Refusal("site-unproven", text, facts={"site": peer})

    def look_again(self, context: Context, plan: Plan[Steps]) -> Sequence[Refusal]:
        """Nothing: each step asks the other site again by itself."""
        return []

    def execute(self, context: Context, plan: Plan[Steps]) -> Result:
        """Change records and tickets; Pacemaker then starts or stops the guests."""
        result = []
        for peer, paired in replicas.pairings().items():
            owners = Owners(context, paired)
            actions = {s.guest: s.action for s in plan.details if s.peer == peer}
            if taken := [guest for guest in actions if actions[guest] == TAKE]:
                takeover.resume(context, paired, taken, self.off == peer)
            if AGREE in actions.values() or not plan.details:  # as at a rebuilt site
                rounds.agree(context, paired)
            if self.gives_up:
                for guest in actions:
                    owners.give_up(guest, has_unsent=True)
                if paired.is_single and actions:
                    rounds.stop_lost(owners)
            cib = owners.cib()
            result += [
                GuestOwner(g, r.site, r.epoch, ownership.problem(cib, g, False))
                for g, r in owners.all(cib).items()
                if g in actions or not self.guests
            ]
        return result
