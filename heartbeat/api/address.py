"""Replaces the IP address of a running guest, and releases the old one early.

Neither needs a journal: the guest's kernel removes an address that nobody confirms.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.domain import running
from vmha.heartbeat.domain.guest_agent import GuestAgent
from vmha.heartbeat.domain.running import ActiveGuest
from vmha.heartbeat.guests import address
from vmha.heartbeat.guests.address import AddressState, Exchange
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.text.durations import duration

MARGIN_S = 120.0


class AddressPlan(NamedTuple):
    """A guest, its agent, and the addresses that it has."""

    guest: ActiveGuest
    agent: GuestAgent
    state: AddressState


class Trial(NamedTuple):
    """The nodes that have reached the new address, and whether the guest keeps it."""

    reached: list[str]
    is_kept: bool


@dataclass
class AddressRequest:
    """``is_attended``: a person can test an address that no node reaches."""

    guest: str
    old: str
    new: str
    wait_s: int
    rest_s: int
    is_attended: bool

    def __post_init__(self) -> None:
        """Raise BadUsage if there is nothing to exchange."""
        if self.old == self.new:
            raise BadUsage("OLD and NEW are the same address", "NEW")

    def exchange(self, state: AddressState) -> Exchange:
        """Return the exchange in a guest that has the old address."""
        return address.exchange(self.old, self.new, state, self.wait_s, self.rest_s)


def replace(
    context: Context, request: AddressRequest, consent: Consent
) -> Outcome[AddressPlan, Trial]:
    """Try the new address, and keep it if ``consent`` agrees a second time."""
    return runner.run(ReplaceAddress(request, consent), context, consent)


def release(
    context: Context, request: AddressRequest, consent: Consent
) -> Outcome[AddressPlan, bool]:
    """Remove the replaced address before its time is over."""
    return runner.run(ReleaseAddress(request), context, consent)


def _look(context: Context, request: AddressRequest) -> AddressPlan:
    guest = running.find(context, request.guest)
    if guest.is_node:
        raise Refused(
            f"{guest.name} is a guest node, and is restarted if it loses the address "
            "of its connection: first remove its cluster_node with vmha edit"
        )
    if guest.is_busy or not guest.answers:
        why = "is being migrated or backed up" if guest.is_busy else "has no agent"
        raise Refused(f"{guest.name} {why}: qemu-guest-agent does not answer there")
    context.progress(f"asking {guest.name}")
    agent = GuestAgent(context, guest)
    return AddressPlan(guest, agent, address.look(request.old, request.new, agent))


@dataclass
class ReplaceAddress(Operation[AddressPlan, Trial]):
    """The guest has both addresses until the new one is confirmed."""

    name = "address"

    request: AddressRequest
    consent: Consent

    def plan(self, context: Context) -> Plan[AddressPlan]:
        """Ask the guest for its addresses and its configuration files."""
        details = _look(context, self.request)
        refusals = self._refusals(details.state)
        facts: dict[str, object] = {"guest": self.request.guest}
        if not refusals:
            exchange = self.request.exchange(details.state)
            facts.update(exchange._asdict(), place=exchange.place._asdict())
        claim = Terms(self.request.wait_s + MARGIN_S)
        return Plan(details, "Try the new address?", claim, refusals, facts)

    def look_again(self, context: Context, plan: Plan[AddressPlan]) -> list[Refusal]:
        """Ask again: somebody else may have changed the address meanwhile."""
        guest, agent, _ = plan.details
        running.require_unchanged(context, guest)
        return self._refusals(address.look(self.request.old, self.request.new, agent))

    def execute(self, context: Context, plan: Plan[AddressPlan]) -> Trial:
        """Raise Unreachable if it is unknown whether the address was kept."""
        exchange = self.request.exchange(plan.details.state)
        members = connections.hosts(
            Configuration(context.cluster.read(context.deadline()))
        )
        reach = partial(address.answering, context, sorted(members))
        confirm = partial(self._is_confirmed, context, exchange)
        guest, agent, state = plan.details
        trial = Trial(*address.execute(exchange, agent, reach, confirm))
        if trial.is_kept:
            address.note_replaced(context, guest, exchange, state)
        return trial

    def _refusals(self, state: AddressState) -> list[Refusal]:
        request = self.request
        return list(address.obstacles(request.guest, request.old, request.new, state))

    def _is_confirmed(
        self, context: Context, exchange: Exchange, before: list[str], now: list[str]
    ) -> bool:
        """Return whether the new address works, and an administrator says so."""
        old, new = exchange.old, exchange.new
        if now:
            context.notice(f"{new} answers {', '.join(now)}")
        elif before:
            names = ", ".join(before)
            context.notice(f"no node reaches {new}, but {names} can reach {old}")
            return False
        else:
            context.notice(f"no node can reach {old} or {new}: try it yourself")
            if not self.request.is_attended:
                context.notice("without --yes you can confirm it")
                return False
        lifetime = duration(exchange.wait_s, exact=True)
        return self.consent.agrees(f"Keep {new}? Otherwise it expires in {lifetime}.")


@dataclass
class ReleaseAddress(Operation[AddressPlan, bool]):
    """Only for an address that is replaced, and that no socket uses."""

    name = "address"

    request: AddressRequest

    def plan(self, context: Context) -> Plan[AddressPlan]:
        """Ask the guest whether it still needs the address."""
        details = _look(context, self.request)
        old = self.request.old
        question = f"{old} is unused now. Remove it?"
        refusals = self._refusals(details.state)
        facts = {"guest": self.request.guest}
        summary = f"{old} is unused now, and will be removed from {self.request.guest}."
        return Plan(
            details, question, Terms(MARGIN_S), refusals, facts, summary=summary
        )

    def look_again(self, context: Context, plan: Plan[AddressPlan]) -> list[Refusal]:
        """Ask again: a client may have connected meanwhile."""
        del context
        agent = plan.details.agent
        return self._refusals(address.look(self.request.old, self.request.new, agent))

    def execute(self, context: Context, plan: Plan[AddressPlan]) -> bool:
        """Remove the address."""
        old = self.request.old
        context.progress(f"removing {old}")
        address.release(old, plan.details.state.addresses[old], plan.details.agent)
        return True

    def _refusals(self, state: AddressState) -> list[Refusal]:
        request = self.request
        return list(address.needed(request.guest, request.old, request.new, state))
