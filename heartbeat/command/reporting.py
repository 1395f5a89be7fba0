"""``vmha report``: one page that answers "is my business safe?".

Asks the cluster as ``vmha status`` does, the doctor, and the ledger. The page itself is
made by ``history.report``, which knows neither of them.
"""

from __future__ import annotations

import argparse
import time
from typing import TYPE_CHECKING

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command.sla import days, percent
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.heartbeat.doctor.examination import Report
    from vmha.heartbeat.doctor.overview import Overview
    from vmha.heartbeat.history.report.contents import Contents, Finding

DESCRIPTION = """\
Write a report for people who do not know Pacemaker: one HTML file, without anything
that a browser would have to load. Its first line says whether the business is safe.
Then follow servers, spare capacity, failovers and drills, outages of each guest, the
last proof of fencing, the age of backups, and open points.

Exit codes: 0 written, 2 the cluster does not answer, or the file cannot be written."""
EXAMPLES = """\
  vmha report -o report.html
  vmha report vmha.yaml -o report.html --days 90"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("file", nargs="?", metavar="FILE", help="a cluster file")
    parser.add_argument(
        "-o", "--output", metavar="FILE", required=True, help="the HTML file to write"
    )
    parser.add_argument(
        "--days", type=days, default=30.0, metavar="N", help="the period (default: 30)"
    )
    parser.add_argument(
        "--target",
        type=percent,
        default=99.95,
        metavar="PERCENT",
        help="how much of the time a guest has to be up (default: 99.95)",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Collect everything and write the page."""
    from vmha.agents.protocol.files import write_atomically
    from vmha.heartbeat.history import sla
    from vmha.heartbeat.history.report import page
    from vmha.heartbeat.history.report.answer import answer

    now = collected(arguments, streams)
    text = page.page(now)
    try:
        write_atomically(arguments.output, text, 0o644)
    except OSError as error:
        raise CannotDo(
            f"{arguments.output} cannot be written: {error.strerror}", "--output"
        ) from error
    accounts = sla.accounts(now.found, now.now_s, now.days, now.target)
    found = answer(now, accounts)
    streams.line(f"{arguments.output}: {found.sentence}")
    return 0


def collected(arguments: argparse.Namespace, streams: Streams) -> Contents:
    """Ask the cluster, the doctor and the ledger; raises AgentError."""
    from vmha.heartbeat.command.status import look
    from vmha.heartbeat.doctor.unproven import Memory
    from vmha.heartbeat.history.ledger import Ledger

    overview = look(arguments.file or "", streams, Memory())
    findings, unknown = _examined(arguments, streams)
    book = Ledger().read()
    return contents(overview)._replace(
        now_s=time.time(),
        findings=findings,
        unknown=(*unknown, *map(str, book.unreadable)),
        found=book,
        days=arguments.days,
        target=arguments.target,
    )


def contents(found: Overview) -> Contents:
    """Return what the cluster's status adds to the report; pure."""
    from vmha.heartbeat.doctor.overview import DOWN, STOPPED
    from vmha.heartbeat.history.report.contents import Contents, Device, Server

    running = [guest for guest in found.guests if guest.state not in (DOWN, STOPPED)]
    servers = [
        Server(
            node.name,
            node.state,
            tuple(guest.name for guest in running if guest.node == node.name),
            node.memory_used_mib,
            node.memory_mib,
            node.health.reasons if node.is_sick else (),
        )
        for node in found.nodes
    ]
    margin = found.margin if found.margin and found.margin.is_current else None
    return Contents(
        0.0,
        found.cluster,
        found.has_quorum,
        tuple(servers),
        tuple((g.name, g.why) for g in found.guests if g.state == DOWN),
        tuple(guest.name for guest in found.guests if guest.state == STOPPED),
        None if margin is None else margin.tolerates,
        1 if margin is None else margin.wanted,
        "" if margin is None else margin.text[:1].upper() + margin.text[1:],
        tuple(Device(d.name, d.targets, d.is_well, d.answer) for d in found.devices),
        found.unfenced,
        protected=found.protected,
    )


def _examined(
    arguments: argparse.Namespace, streams: Streams
) -> tuple[tuple[Finding, ...], tuple[str, ...]]:
    """Have the doctor look; return what was found, and what could not be asked."""
    from vmha.heartbeat.command.plan import shown
    from vmha.heartbeat.doctor import examination
    from vmha.heartbeat.doctor.catalogue import checks
    from vmha.heartbeat.doctor.source import Request, gather

    request = Request(arguments.file or "", live=True)
    try:
        evidence = gather(request, streams.environ, shown(streams))
    except AgentError as silence:
        return (), (str(silence),)
    report = examination.examine(evidence, checks())
    silent = tuple(f"{gap.subject}: {gap.reason}" for gap in report.unasked)
    return tuple(_findings(report)), silent


def _findings(report: Report) -> Iterator[Finding]:
    """Yield errors, then warnings; subjects with the same fault together."""
    from vmha.heartbeat.doctor.check import Severity
    from vmha.heartbeat.history.report.contents import Finding

    for severity in (Severity.ERROR, Severity.WARNING):
        alike: dict[tuple[str, str], list[str]] = {}
        for check, finding in report.of(severity):
            alike.setdefault((finding.text, check.remedy), []).append(finding.subject)
        for (text, remedy), subjects in alike.items():
            yield Finding(severity.value, tuple(subjects), text, remedy)
