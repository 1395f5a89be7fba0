"""Looks for a new guest outside its host group, before diff, apply or undo propose it.

A guest may run before it becomes a resource. Neither Pacemaker's probes nor its start
look outside its group, so it would then run twice.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from dataclasses import replace
from functools import cache, partial

from vmha.agents.cib import GUEST_AGENTS, Configuration, host_groups
from vmha.agents.domainxml import document, identity
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.target import Conflict
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.guest_details import GuestQuery, query
from vmha.heartbeat.domain.inventory import NODES_S
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import Plan

UNIDENTIFIED = "{} may run outside its host group: "


def verified(context: Context, proposal: Proposal) -> Proposal:
    """Add a conflict for each such guest, and an objection for what is unknown."""
    before, after = Configuration(proposal.before), Configuration(proposal.after)
    closed = {} if context.is_saved else host_groups.outside(after)
    if not closed:
        return proposal
    online = set(connections.online(before))
    doubts = []
    conflicts = [*proposal.conflicts]

    @cache
    def running(uri: str) -> dict[str, str | AgentError]:
        limit = context.deadline(NODES_S)
        script = virsh.active(uri)
        calls = {h: partial(context.nodes.run, h, script, limit) for h in online}
        return together(calls, limit)

    for guest in sorted(closed.keys() & after.of_agents(GUEST_AGENTS)):
        given = query(after, guest, False)
        outside = sorted(online & closed[guest])
        is_known = guest in before.primitives and query(before, guest, False) == given
        if is_known or not outside:
            continue
        try:
            uri, names = _identity(context, given, sorted(online - closed[guest]))
        except AgentError as error:
            doubts.append(UNIDENTIFIED.format(guest) + str(error))
            continue
        for host in outside:
            listing = running(uri)[host]
            if isinstance(listing, AgentError):
                doubts.append(f"{host} may run a guest of another group: {listing}")
            elif any(virsh.lists(listing, name) for name in names if name):
                text = (
                    f"guest {guest} runs on {host}, which would be outside its host "
                    "group: first shut it down, or give it the group of that host"
                )
                conflicts.append(Conflict(f"resource {guest}", text))
    reasons = (*proposal.reasons, *dict.fromkeys(doubts))
    return proposal._replace(conflicts=tuple(conflicts), reasons=reasons)


def before_definition(plan: Plan[Proposal | None], guest: str) -> Plan[Proposal | None]:
    """Drop the objection to a guest that has no definition yet; plan again after it."""
    words = UNIDENTIFIED.format(guest)
    proposal = plan.details
    refusals = [r for r in plan.refusals if not r.text.startswith(words)]
    if proposal is None or len(refusals) == len(plan.refusals):
        return plan
    reasons = tuple(text for text in proposal.reasons if not text.startswith(words))
    proposal = proposal._replace(reasons=reasons)
    facts = {**plan.facts, **proposal.as_json()}
    return replace(plan, details=proposal, refusals=refusals, facts=facts)


def _identity(
    context: Context, given: GuestQuery, group: Iterable[str]
) -> tuple[str, list[str]]:
    """Return a guest's URI, and its name and UUID; raises AgentError."""
    if given.domain:
        name = identity.canonical_uuid(given.domain) or given.domain
        return given.hypervisor or SYSTEM, [name]
    script = f"cat {shlex.quote(given.config)}"
    why = ""
    for host in (context.nodes.own, *group):
        try:
            text = context.nodes.run(host, script, context.deadline())
        except AgentError as error:
            why = str(error)
            continue
        xml = document.parse(text, given.config)
        uri = given.hypervisor or identity.hypervisor(xml) or SYSTEM
        return uri, [identity.declared_name(xml), identity.declared_uuid(xml)]
    raise Refused(f"its definition cannot be read ({why})")
