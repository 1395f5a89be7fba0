"""``vmha drill``: causes a failure on purpose, after a forecast and with consent."""

from __future__ import annotations

import argparse

from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.command.tables import Table, headline, paragraph, show
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.drill.plan import DrillPlan
    from vmha.heartbeat.drill.record import Record

DESCRIPTION = """\
Cause a failure on purpose. vmha first shows the forecast: which guests start again
where, and how long they are down. It refuses if the drill is unsafe, and asks for
confirmation. Afterwards it compares the forecast with what has happened. Everything
that a drill breaks repairs itself, even if this command or its node dies; Ctrl-C
repairs it at once.

Faults of a node (without NODE: the least recently tested one):
  cut: its cluster network is cut.
  power: its own fence device switches it off.
  freeze: Corosync and pacemakerd are stopped, as if the node hung.
  controller: its management controller is silent, then the node is cut off.
  storage: the storage that a StorageGuard watches hangs.
  libvirtd: libvirt's daemon is killed.
  libvirtd-hang: libvirt's daemon hangs.

Faults of a guest:
  crash: its emulator is killed.
  hang: its emulator is stopped.

Exit codes: 0 all went as forecast, or a dry run found no obstacle; 1 refused, or
something was different; 2 bad input, or the cluster does not answer."""
EXAMPLES = """\
  vmha drill cut node2 --dry-run          # what would happen
  vmha drill cut node2
  vmha drill crash web1
  vmha drill power --yes                  # the next node in turn, asks nothing
  vmha drill --list"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("fault", metavar="FAULT", nargs="?", help="see above")
    name = "the node or guest that it happens to"
    parser.add_argument("subject", metavar="NODE|GUEST", nargs="?", help=name)
    parser.add_argument("--list", action="store_true", help="show earlier drills")
    parser.add_argument("--dry-run", action="store_true", help="only the forecast")
    consent.add(parser)
    parser.add_argument(
        "--force",
        action="store_true",
        help="accept the risk that either of two nodes is fenced, that guests on "
        "NFS 3 stay down until their node has booted, or that an unproven fence "
        "address is that of another machine",
    )
    parser.add_argument(
        "--wait",
        type=amounts.wait,
        default=BOOT_S,
        metavar="S",
        help=(
            "wait up to S (seconds, or as 5m) until the node is back (default: "
            "%(default)s)"
        ),
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def only_reads(arguments: argparse.Namespace) -> bool:
    """Return whether it only lists the earlier drills."""
    return bool(arguments.list)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show earlier drills, or do one."""
    from vmha.heartbeat.api import drill

    context = terminal.context(
        arguments, streams, lambda p: _forecast(p.details, streams)
    )
    if arguments.list:
        return _list(drill.earlier(context), arguments, streams)
    allowed = terminal.consent(arguments, streams)
    fault = arguments.fault or ""
    subject = arguments.subject or ""
    outcome = drill.drill(context, fault, subject, arguments.wait, allowed)
    if record := outcome.result:
        if arguments.json:
            streams.json({"done": not record.differences, **record._asdict()})
        with streams.result():
            _outcome(record, streams)
        return terminal.NO if record.differences else 0
    if not arguments.json:
        return terminal.refused(outcome.refusals, streams)
    refused = [r.as_json() for r in outcome.plan.refusals] if outcome.refusals else []
    streams.json({"done": False, "refused": refused, **outcome.plan.facts})
    return terminal.NO if outcome.refusals else 0


def span(times_s: list[float]) -> str:
    """Return the shortest and the longest time, as in "5 s to 11 s"."""
    low, high = duration(round(min(times_s))), duration(round(max(times_s)))
    return low if low == high else f"{low} to {high}"


def _forecast(plan: DrillPlan, streams: Streams) -> None:
    from vmha.heartbeat.forecast import locks

    wanted, fault = plan.prediction, plan.fault
    parts = [f"{guest} → {node}" for guest, node in sorted(wanted.starts.items())]
    parts += [f"{g} moves to {node}" for g, node in sorted(wanted.moved.items())]
    touched = ", ".join(parts) if parts else "no guest is touched"
    rest = "; no other guest is affected" if parts else ""
    paragraph(streams, f"Forecast: {touched}{rest}.")
    for pair in (pair for pair in plan.pairs if pair.secondary):
        if pair.guest in plan.takeovers:
            paragraph(streams, f"{pair.guest} is taken over, and keeps its memory.")
        elif pair.secondary == wanted.lost:
            paragraph(streams, f"{pair.guest} loses its secondary, and pauses briefly.")
    if wanted.outage_s:
        outage = span([*wanted.outage_s.values()])
        about = "at least" if None in wanted.lock_wait_s.values() else "about"
        paragraph(streams, f"Expected outage of each: {about} {outage}.")
        for sentence in locks.waits(plan.now.locked):
            paragraph(streams, sentence)
        _sla_left(plan.sla_left_s, streams)
    if wanted.lost and plan.now.has_watchdog:
        text = f"{wanted.lost} may reset itself first: it has a watchdog (sbd)."
        paragraph(streams, text)
    ends = f"The fault ends by itself after {duration(wanted.hold_s, exact=True)}."
    paragraph(streams, f"This proves: {fault.proves}. {ends}")


def _sla_left(left_s: Mapping[str, float], streams: Streams) -> None:
    """Say what the guests' SLA has left, the least first; it matters if all fails."""
    from vmha.heartbeat.forecast.notes import listed

    if left := sorted((seconds, guest) for guest, seconds in left_s.items()):
        names = listed([f"{guest} {duration(seconds)}" for seconds, guest in left])
        paragraph(streams, f"SLA time left: {names}. A planned outage uses none of it.")


def _outcome(found: Record, streams: Streams) -> None:

    streams.line()
    if not found.differences:
        headline(streams, "All went as forecast.", "green")
        return
    headline(streams, "Not everything went as forecast:", "red")
    for one in found.differences:
        streams.line(f"  {one['subject']} {one['text']}")


def _list(found: list[Record], arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the drills that were done from this node."""

    if arguments.json:
        streams.json([one._asdict() for one in found])
        return 0
    if not found:
        streams.line("No drill was done from this node yet.")
        return 0
    rows = [
        [moment(one.began_s), one.fault, one.subject, _result(one), _longest(one)]
        for one in found
    ]
    columns = ("time", "fault", "subject", "result", "longest outage s")
    show(streams, Table("", columns, rows, frozenset({columns[-1]})))
    return 0


def _result(one: Record) -> str:
    texts = (f"{d['subject']} {d['text']}" for d in one.differences)
    return "; ".join(texts) or {"ok": "as forecast"}.get(one.result, one.result)


def _longest(one: Record) -> str:
    """Return when the last of the predicted guests was started, or answered."""
    starts = one.forecast.get("starts")
    wanted: Mapping[str, object] = starts if isinstance(starts, dict) else {}
    after_s = [
        float(str(stage["after_s"]))
        for stage in one.stages
        if stage["kind"] in ("started", "answers") and stage["subject"] in wanted
    ]
    if after_s and any(entry.get("code") == "silent" for entry in one.differences):
        return f"more than {max(after_s):.1f}"
    return f"{max(after_s):.1f}" if after_s else "-"
