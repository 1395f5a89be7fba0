"""Pairs two sites, in both directions, over the administrator's ssh."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.site import keys, pairing
from vmha.heartbeat.site.connection import destination
from vmha.heartbeat.site.keys import Keys
from vmha.heartbeat.site.pairing import Facts

STEP_S = 120.0


class Sides(NamedTuple):
    """What each site is to know about the other one."""

    here: Keys
    there: Keys


def pair(
    context: Context, request: PairSites, consent: Consent
) -> Outcome[Sides, None]:
    """Exchange keys, and try the line in both directions."""
    return runner.run(request, context, consent)


def node_site(context: Context, step: str, request: str) -> object:
    """Take one step for another node or site, and return the answer for JSON."""
    runner.require_root(context, "node-site")
    return pairing.call(step).serve(context, request, context.deadline(STEP_S))


@dataclass
class PairSites(Operation[Sides, None]):
    """It needs no journal: a second run keeps the keys, and completes the first."""

    name = "site pair"

    hosts: Sequence[str]
    folder: str
    remote_folder: str
    own_hosts: Sequence[str] = ()

    def plan(self, context: Context) -> Plan[Sides]:
        """Ask both sites for their names and nodes."""
        keys.check("a host", keys.HOST, [*self.hosts, *self.own_hosts])
        keys.check(
            "an absolute path", r"/[^\0-\x1f]+", (self.folder, self.remote_folder)
        )
        folders = [os.path.normpath(path) for path in (self.folder, self.remote_folder)]
        asked = Sides(*(Keys(Pairing("", "", folder)) for folder in folders))
        own, other = self._both(context, "describe", asked)
        sides = Sides(
            _side(own, other, folders[0], self.hosts),
            _side(other, own, folders[1], self.own_hosts),
        )
        refusals = [
            *_against(sides.here.paired, own),
            *_against(sides.there.paired, other),
        ]
        facts = {
            "site": other.name,
            "own": own.name,
            "hosts": sides.here.paired.hosts,
            "own_hosts": sides.there.paired.hosts,
            "folder": folders[0],
            "remote_folder": folders[1],
        }
        question = f"Let {own.name} and {other.name} write replicas to each other?"
        if any(paired.site == other.name for paired in own.pairings):
            question = f"This replaces the pairing with {other.name}. {question}"
        return Plan(sides, question, None, refusals, facts)

    def look_again(self, context: Context, plan: Plan[Sides]) -> list[Refusal]:
        """Each step checks its own conditions."""
        return []

    def execute(self, context: Context, plan: Plan[Sides]) -> None:
        """No key is accepted anywhere before both folders have passed."""
        prepared = self._both(context, "prepare", plan.details)
        here, there = (
            side._replace(paired=side.paired._replace(key=other.key))
            for side, other in zip(plan.details, reversed(prepared))
        )
        self._both(context, "spread", Sides(here, there))
        tried = self._both(context, "try", Sides(here, there))
        for side, facts, flag in zip((here, there), tried, ("HOST", "--own-host")):
            if not facts.hosts:
                raise Refused(
                    f"the keys are installed, but {side.paired.own} cannot send to "
                    f"{side.paired.site}: pair again, with a reachable address "
                    f"as {flag}"
                )

    def _both(self, context: Context, step: str, sides: Sides) -> tuple[Facts, Facts]:
        own = pairing.step(context, step, sides.here)
        host = self.hosts[0]
        nodes = Nodes("", context.environ)  # a node there may have this one's name
        deadline = context.deadline(STEP_S)
        try:
            other = pairing.call(step).over_ssh(
                nodes, destination(host), sides.there, deadline
            )
        except AgentError as error:
            raise Refused(f"{host}: {error}") from error
        for warning in (*own.warnings, *other.warnings):
            context.notice(f"warning: {warning}")
        return own, other


def _side(own: Facts, other: Facts, folder: str, given: Sequence[str]) -> Keys:
    """A site that is paired again keeps its addresses, unless new ones are given."""
    before = [h for p in own.pairings if p.site == other.name for h in p.hosts]
    more = () if other.is_single and (given or before) else other.hosts
    hosts = pairing.merged(given or before, more, own.hosts)
    paired = Pairing(other.name, own.name, folder, hosts, is_single=own.is_single)
    return Keys(paired, other.host_keys)


def _against(new: Pairing, site: Facts) -> Iterator[Refusal]:
    if new.site == new.own:
        text = f"both sites have the name {new.own}: each cluster needs its own"
        yield Refusal("same-name", text)
    elif not new.hosts:
        text = "both sites have the same node names: give addresses with --own-host"
        yield Refusal("no-hosts", text)
    for old in site.pairings:
        if old.site == new.site and old._replace(hosts=new.hosts, key="") != new:
            kind = "single server" if old.is_single else "cluster"
            text = (
                f"the {kind} {old.own} is paired with {old.site}, with replicas in "
                f"{old.folder}: to change that, run vmha site forget --site "
                f"{old.site} there"
            )
            yield Refusal("paired", text)
