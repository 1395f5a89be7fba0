"""``vmha site drill``: which replicas boot, when, and whether this node has room."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup.drills import OVERHEAD_MIB, lendable_mib
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.domain.sandbox import boot
from vmha.heartbeat.domain.sandbox.life import Sign
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Replica
from vmha.heartbeat.records.trials import PASSED
from vmha.heartbeat.site import arrival, drills, entry, store
from vmha.heartbeat.site.drills import Candidate, Recovery
from vmha.heartbeat.site.owners import Owners
from vmha.heartbeat.text.sizes import of_mib

Candidates = list[Candidate]


class DrillReport(NamedTuple):
    """``recovery_s`` is None unless all have booted, and a minimum unless confirmed."""

    guests: Sequence[Recovery]
    recovery_s: float | None
    is_confirmed: bool


def drill(
    context: Context,
    guests: Sequence[str],
    script: str,
    timeout_s: int,
    consent: Consent,
) -> Outcome[Candidates, DrillReport]:
    """Boot the named replicas, else all that a failover would start."""
    if script and not (os.path.isfile(script) and os.access(script, os.X_OK)):
        raise CannotDo(f"{script} cannot be run", "--script")
    sign = Sign(script and os.path.abspath(script), timeout_s)
    return runner.run(SiteDrill(guests, sign), context, consent)


@dataclass
class SiteDrill(Operation[Candidates, DrillReport]):
    """It takes no claim, which would keep a failover waiting."""

    name = "site drill"

    guests: Sequence[str]
    sign: Sign

    def plan(self, context: Context) -> Plan[Candidates]:
        """Put the replicas in order, and compare their memory with the node's."""
        chosen = _in_start_order(self._chosen(context))
        guests = [
            {
                "guest": candidate.replica.guest,
                "site": candidate.paired.site,
                "delay_s": candidate.delay_s,
                "memory_mib": candidate.memory_mib,
                "fault": candidate.fault or None,
            }
            for candidate in chosen
        ]
        refusals = _against(context, chosen)
        summary = "The replicas will be booted for a test, in an isolated network."
        return Plan(chosen, "", None, refusals, {"guests": guests}, summary=summary)

    def look_again(self, context: Context, plan: Plan[Candidates]) -> list[Refusal]:
        """Return nothing: no question came between."""
        return []

    def execute(self, context: Context, plan: Plan[Candidates]) -> DrillReport:
        """Boot them; the site has recovered when its last guest has."""
        guests = drills.run(context, plan.details, self.sign)
        if not all(guest.has_booted for guest in guests):
            return DrillReport(guests, None, is_confirmed=False)
        is_confirmed = all(guest.outcome == PASSED for guest in guests)
        return DrillReport(guests, max(guest.took_s for guest in guests), is_confirmed)

    def _chosen(self, context: Context) -> Candidates:
        every = {c.replica.guest: c for c in _candidates(context, bool(self.guests))}
        for guest in self.guests:
            if guest not in every:
                known = listed([*every]) if every else "none"
                text = f"{guest} has no replica at this site (replicas: {known})"
                raise CannotDo(text, "GUEST")
        if self.guests:
            return [every[guest] for guest in {*self.guests}]
        for guest in [g for g in every if every[g].replica.entry.get("is_stopped")]:
            context.notice(f"{guest} is stopped at its site: name it to boot it")
            del every[guest]
        return [*every.values()]


def _candidates(context: Context, are_named: bool) -> Iterator[Candidate]:
    """Yield every guest of the other sites, also one whose replica has not arrived."""
    for paired in replicas.pairings().values():
        stored, unreadable = replicas.read(paired, context.deadline())
        if unreadable and not are_named:
            raise Refused(unreadable[0])
        owners = Owners(context, paired)
        arrived = replicas.by_guest(stored)
        cib = owners.cib()
        records = owners.all(cib)
        for guest in sorted({*records, *arrived}):
            if guest not in records or not records[guest].is_ours:
                replica = arrived.get(guest, Replica("", guest, ()))
                yield _examined(Candidate(paired, replica), cib)


def _examined(candidate: Candidate, cib: Configuration) -> Candidate:
    """A definition that a failover would refuse must not pass a drill."""
    paired, replica = candidate.paired, candidate.replica
    if replica.is_promoted or not (replica.moment and replica.files):
        fault = f"no complete replica has arrived from {paired.site}"
        return Candidate(paired, replica._replace(files={}), fault=fault)
    try:
        networks = entry.FORMAT.of(replica.entry, replica.guest).networks
        xml = arrival.planned(paired, cib, replica, networks).xml
        memory_mib = sizes.of_xml(xml, replica.guest).memory_mib
    except (AgentError, sizes.NoSize) as error:
        if (newer := store.load(candidate.place)) and newer != replica:
            return _examined(Candidate(paired, newer), cib)  # a commit came between
        return candidate._replace(fault=str(error))
    return candidate._replace(memory_mib=memory_mib + OVERHEAD_MIB)


def _in_start_order(candidates: Candidates) -> Candidates:
    bootable = (candidate.replica for candidate in candidates if not candidate.fault)
    delays_s = entry.delays_s(
        entry.FORMAT.of(r.entry, r.guest).guest(r.guest) for r in bootable
    )
    delayed = (c._replace(delay_s=delays_s.get(c.replica.guest, 0)) for c in candidates)
    return sorted(delayed, key=lambda c: (c.delay_s, c.replica.guest))


def _against(context: Context, chosen: Candidates) -> list[Refusal]:
    if not chosen:
        text = "this site has no replica to boot: vmha site status shows where they are"
        return [Refusal("no-replica", text)]
    needs_mib = sum(candidate.memory_mib for candidate in chosen)
    is_single = chosen[0].paired.is_single
    free_mib = boot.available_mib() if is_single else lendable_mib(context)
    if needs_mib <= free_mib:
        return []
    text = (
        f"the guests need {of_mib(needs_mib)}, and this node can spare "
        f"{of_mib(free_mib)}: name fewer guests, or use another node"
    )
    return [Refusal("no-room", text)]
