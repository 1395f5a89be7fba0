"""``vmha report``: the status, the checks and the ledger on one HTML page."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.api.overview import statuses
from vmha.heartbeat.doctor.catalogue import checks
from vmha.heartbeat.doctor.check import Severity
from vmha.heartbeat.doctor.examination import Report, examine
from vmha.heartbeat.doctor.overview import DOWN, STOPPED, Overview
from vmha.heartbeat.doctor.source import Request, gather
from vmha.heartbeat.history import sla
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.report.answer import SafetyVerdict, answer
from vmha.heartbeat.history.report.contents import Contents, Device, Finding, Server
from vmha.heartbeat.history.report.page import page
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo


def report(
    context: Context, path: str, output: str, days: float, target: float
) -> SafetyVerdict:
    """Write the page, and return its verdict; ``path`` may name a cluster file."""
    overview = next(statuses(context, path)).overview
    findings, unknown = _examined(context, path)
    book = Ledger().read()
    now_s = context.now_s()
    if deletion := sla.deletion(book, now_s, days):
        unknown = (*unknown, deletion)
    now = contents(overview)._replace(
        now_s=now_s,
        findings=findings,
        unknown=(*unknown, *map(str, book.unreadable)),
        found=book,
        days=days,
        target=target,
    )
    html = page(now)
    try:
        write_atomically(output, html, 0o644)
    except OSError as error:
        text = f"{output} cannot be written: {error.strerror}"
        raise CannotDo(text, "--output") from error
    return answer(now, sla.accounts(book, now.now_s, days, target))


def contents(overview: Overview) -> Contents:
    """Return what the cluster's status adds to the report; pure."""
    running = [guest for guest in overview.guests if guest.state not in (DOWN, STOPPED)]
    servers = [
        Server(
            node.name,
            node.state,
            tuple(guest.name for guest in running if guest.node == node.name),
            node.memory_used_mib,
            node.memory_mib,
            node.health.reasons if node.is_sick else (),
        )
        for node in overview.nodes
    ]
    margin = overview.margin if overview.margin and overview.margin.is_current else None
    return Contents(
        0.0,
        overview.cluster,
        overview.has_quorum,
        tuple(servers),
        tuple((g.name, g.why) for g in overview.guests if g.state == DOWN),
        tuple(guest.name for guest in overview.guests if guest.state == STOPPED),
        None if margin is None else margin.tolerates,
        1 if margin is None else margin.wanted,
        "" if margin is None else margin.text[:1].upper() + margin.text[1:],
        tuple(Device(d.name, d.targets, d.is_well, d.answer) for d in overview.devices),
        overview.unfenced,
        protected=overview.protected,
        replicas=overview.replicas,
    )


def _examined(
    context: Context, path: str
) -> tuple[tuple[Finding, ...], tuple[str, ...]]:
    """Have the doctor look; return what was found, and what could not be asked."""
    try:
        evidence = gather(context, Request(path, live=True))
    except AgentError as silence:
        return (), (str(silence),)
    report = examine(evidence, checks())
    silent = tuple(f"{gap.subject}: {gap.reason}" for gap in report.unasked)
    return tuple(_findings(report)), silent


def _findings(report: Report) -> Iterator[Finding]:
    """Yield errors, then warnings; subjects with the same fault together."""
    for severity in (Severity.ERROR, Severity.WARNING):
        alike: dict[tuple[str, str], list[str]] = {}
        for check, finding in report.of(severity):
            alike.setdefault((finding.text, check.remedy), []).append(finding.subject)
        for (text, remedy), subjects in alike.items():
            yield Finding(severity.value, tuple(subjects), text, remedy)
