"""The first line of the report: is my business safe? Pure.

No: a guest is down, or a failure that the cluster is built for would keep one down.
Yes, but: that works, and something else wants attention or is not known.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from vmha.heartbeat.forecast.notes import counted, listed
from vmha.heartbeat.history import sla
from vmha.heartbeat.history.proofs import proven
from vmha.heartbeat.history.report.contents import ERROR, Contents
from vmha.heartbeat.history.sla import Account
from vmha.heartbeat.records import lags

YES, BUT, NO = "yes", "but", "no"
MACHINE = "virtual machine"
OLD_S = 180 * sla.DAY_S
"""A proof of fencing that is older says little about today's cables and passwords."""


class SafetyVerdict(NamedTuple):
    """Yes, but or no; the sentence after it, and the reasons, the gravest first."""

    word: str
    sentence: str
    reasons: tuple[str, ...] = ()


def answer(now: Contents, accounts: Sequence[Account]) -> SafetyVerdict:
    """Answer the question."""
    dangers = tuple(_dangers(now))
    cautions = tuple(_cautions(now, accounts))
    if dangers:
        return SafetyVerdict(NO, _danger(now), (*dangers, *cautions))
    return SafetyVerdict(BUT if cautions else YES, _safe(now), cautions)


def _danger(now: Contents) -> str:
    if not now.has_quorum:
        return "The servers cannot work together, so nothing is protected."
    if now.down:
        return f"{_count(len(now.down))} not running."
    return "After some failures, virtual machines would stay down."


def _count(machines: int) -> str:
    return f"{counted(machines, MACHINE)} {'is' if machines == 1 else 'are'}"


def _safe(now: Contents) -> str:
    lost = "any one server fails"
    if now.tolerates is not None and now.tolerates > 1:
        lost = f"any {now.tolerates} servers fail"
    who = {1: f"the {MACHINE} starts", 2: f"both {MACHINE}s start"}
    machines = who.get(now.guests, f"all {now.guests} {MACHINE}s run on, or start")
    return f"If {lost}, {machines} again without anybody's help."


def _dangers(now: Contents) -> Iterator[str]:
    if not now.has_quorum:
        yield "Too few servers reach each other to decide anything."
    for name, why in now.down:
        yield f"{name} is down: {why.rstrip('.')}."
    for lag in now.replicas:
        if lag.state == lags.UNOWNED:
            yield f"{lag.guest} runs at neither site: see vmha site status."
    if now.tolerates is None:
        yield "It is not known what a failure would do."
    elif now.tolerates < now.wanted:
        yield f"There is not enough spare capacity: {now.margin.rstrip('.')}."
    for server in now.servers:
        own = [device for device in now.devices if server.name in device.targets]
        is_lost = own and not any(device.is_well for device in own)
        if is_lost or server.name in now.unfenced:
            yield (
                f"If {server.name} fails, its {MACHINE}s stay down, because it cannot "
                "be switched off from outside."
            )
    errors = sum(finding.severity == ERROR for finding in now.findings)
    if errors:
        yield f"vmha check found {counted(errors, 'error')}; see Open points."


def _cautions(now: Contents, accounts: Sequence[Account]) -> Iterator[str]:
    for server in now.servers:
        if server.state != "online":
            yield f"Server {server.name} is not in use: {server.state}."
        if server.sickness:
            yield f"Server {server.name} may fail soon: {server.sickness[0]}."
    if behind := [lag.guest for lag in now.replicas if not lag.is_current]:
        yield f"Not safe from the loss of a whole site: {listed(behind)}."
    missed = [one.guest for one in accounts if one.verdict == sla.MISSED]
    if missed:
        yield f"Down for longer than agreed: {listed(missed)}."
    unproven = [one.guest for one in accounts if one.verdict == sla.UNPROVEN]
    if unproven:
        yield f"Some time has no records, so it is not known: {listed(unproven)}."
    yield from _unproven(now)
    others = sum(finding.severity != ERROR for finding in now.findings)
    if others:
        yield f"vmha check found {counted(others, 'warning')}; see Open points."
    if now.unknown:
        yield "Some things could not be checked; see Open points."


def _unproven(now: Contents) -> Iterator[str]:
    """Yield which servers were never, or long ago, really switched off."""
    proofs = proven(now.found.incidents)
    fenced = [name for device in now.devices for name in device.targets]
    never = [name for name in dict.fromkeys(fenced) if name not in proofs]
    old = [name for name, proof in proofs.items() if now.now_s - proof.at_s > OLD_S]
    if never:
        yield f"Switching off a failed server was never tried with {listed(never)}."
    if old:
        yield f"Switching off was last tried half a year ago with {listed(old)}."
