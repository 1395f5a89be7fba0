"""``vmha drill``: causes a failure on purpose, after a forecast and with consent."""

from __future__ import annotations

import argparse
import signal
import time
from typing import NoReturn

from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.command import amounts, consent
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.drill.course import Stage
    from vmha.heartbeat.drill.fault import Fault
    from vmha.heartbeat.drill.record import Record
    from vmha.heartbeat.drill.situation import Known
    from vmha.heartbeat.operation.refusal import Refusal

DESCRIPTION = """\
Cause a failure on purpose. vmha first shows the forecast: which guests start again
where, and how long they are down. It refuses if the drill would hurt, and asks for
confirmation. Afterwards it compares the forecast with what has happened. Everything
that a drill breaks repairs itself, even if this command or its node dies; Ctrl-C
repairs it at once.

Faults of a node (without NODE: the one whose last drill is the longest ago):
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

NO = 1
ASKS_S = 90.0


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
        "address is that of another server",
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


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show earlier drills, or do one."""
    if arguments.list:
        return _list(arguments, streams)
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.drill import refusal, situation

    fault = _fault(arguments.fault)
    consent.require_root("a drill")
    deadline = Deadline(ASKS_S)
    nodes = Nodes(situation.own_name(deadline), streams.environ)
    subject = arguments.subject or _next(fault, nodes.own, deadline, streams)
    streams.progress("asking the cluster, its nodes and the fence devices")
    known = situation.look(fault, subject, nodes, deadline)
    against = refusal.reasons(known.now)
    if not arguments.json:
        _forecast(known, streams)
    if any(not (one.can_force and arguments.force) for one in against):
        return _refused(known, against, arguments, streams)
    if arguments.dry_run:
        return _refused(known, [], arguments, streams)
    if not consent.is_given(fault.question.format(subject), arguments, streams):
        streams.say("nothing was done")
        return NO
    return _conduct(known, nodes, arguments, streams)


def _fault(name: str | None) -> Fault:
    """Return the fault of this name; raises BadUsage."""
    from vmha.heartbeat.clusterfile.guesses import Guesser
    from vmha.heartbeat.drill.fault import FAULTS

    if name is None:
        raise BadUsage(f"name a fault: {', '.join(FAULTS)}", "FAULT")
    if name not in FAULTS:
        guess = Guesser().meant(name, FAULTS)
        known = ", ".join(FAULTS)
        raise BadUsage(f"there is no fault {name}{guess} (known: {known})", "FAULT")
    return FAULTS[name]


def _next(fault: Fault, own: str, deadline: Deadline, streams: Streams) -> str:
    """Return the node whose turn it is; raises BadUsage where a name is needed."""
    from vmha.heartbeat.cluster import observed
    from vmha.heartbeat.drill.fault import NODE
    from vmha.heartbeat.drill.record import kept, longest_ago

    if fault.subject != NODE:
        raise BadUsage(f"name the guest: vmha drill {fault.name} GUEST", "GUEST")
    nodes = observed.look(deadline, {}).nodes
    found = [name for name, one in nodes.items() if name != own and one.is_online]
    if not found:
        raise CannotDo("there is no other node to drill")
    return longest_ago(found, kept(streams.say))


def span(times_s: list[float]) -> str:
    """Return the shortest and the longest time, as in "5 s to 11 s"."""
    low, high = duration(round(min(times_s))), duration(round(max(times_s)))
    return low if low == high else f"{low} to {high}"


def _forecast(known: Known, streams: Streams) -> None:
    from vmha.heartbeat.command import shares
    from vmha.heartbeat.command.tables import paragraph

    wanted, fault = known.prediction, known.fault
    parts = [f"{guest} → {node}" for guest, node in sorted(wanted.starts.items())]
    parts += [f"{g} moves to {node}" for g, node in sorted(wanted.moved.items())]
    touched = ", ".join(parts) if parts else "no guest is touched"
    rest = "; nobody else is touched" if parts else ""
    paragraph(streams, f"Forecast: {touched}{rest}.")
    if wanted.outage_s:
        outage = span([*wanted.outage_s.values()])
        about = "at least" if None in wanted.lock_wait_s.values() else "about"
        paragraph(streams, f"Expected outage of each: {about} {outage}.")
        for sentence in shares.waits(known.now.locked):
            paragraph(streams, sentence)
        _sla_left(set(wanted.outage_s), streams)
    if wanted.lost and known.now.has_watchdog:
        text = f"{wanted.lost} may reset itself first: it has a watchdog (sbd)."
        paragraph(streams, text)
    ends = f"The fault ends by itself after {duration(wanted.hold_s, exact=True)}."
    paragraph(streams, f"This proves: {fault.proves}. {ends}")


def _sla_left(guests: set[str], streams: Streams) -> None:
    """Say what the guests' SLA has left, the least first; it matters if all fails."""
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.forecast.notes import listed
    from vmha.heartbeat.history import sla
    from vmha.heartbeat.history.ledger import Ledger

    accounts = sla.accounts(Ledger().read(), time.time())
    left = sorted((one.left_s, one.guest) for one in accounts if one.guest in guests)
    if left:
        names = listed([f"{guest} {duration(left_s)}" for left_s, guest in left])
        paragraph(streams, f"SLA time left: {names}. A planned outage uses none of it.")


def _refused(
    known: Known,
    against: list[Refusal],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Say why nothing is done; also the end of a dry run."""
    if arguments.json:
        forecast = known.prediction._asdict()
        reasons = [one.as_json() for one in against]
        streams.json({"done": False, "refused": reasons, "forecast": forecast})
        return NO if against else 0
    for one in against:
        streams.say(f"refused: {one.text}")
    return NO if against else 0


def _conduct(
    known: Known, nodes: Nodes, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Do the drill, and show how it went."""
    from vmha.heartbeat.drill.conduct import Drill
    from vmha.heartbeat.drill.record import OK

    # A closed terminal ends the drill like Ctrl-C, unless nohup(1) forbids it.
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, _hang_up)

    def tell(stage: Stage) -> None:
        if not arguments.json:
            streams.line(f"{stage.after_s:+7.1f} s  {_said(stage)}")

    found = Drill(known, nodes, arguments.wait, tell).conduct()
    if arguments.json:
        streams.json({"done": found.result == OK, **found._asdict()})
    else:
        _outcome(found, streams)
    return 0 if found.result == OK else NO


def _hang_up(*_: object) -> NoReturn:
    raise Terminated


def _said(stage: Stage) -> str:
    from vmha.heartbeat.drill.course import BACK, FENCED, LOST

    return {
        LOST: f"{stage.node} is lost",
        FENCED: f"{stage.node} is fenced",
        BACK: f"{stage.node} is back",
    }.get(stage.kind, f"{stage.subject} runs on {stage.node}")


def _outcome(found: Record, streams: Streams) -> None:
    from vmha.heartbeat.command.tables import headline

    streams.line()
    if not found.differences:
        headline(streams, "All went as forecast.", "green")
        return
    headline(streams, "Not everything went as forecast:", "red")
    for one in found.differences:
        streams.line(f"  {one['subject']} {one['text']}")


def _list(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the drills that were done from this node."""
    from vmha.heartbeat.command.tables import Table, show
    from vmha.heartbeat.drill.record import kept
    from vmha.heartbeat.text.times import moment

    found = kept(streams.say)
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
    """Return when the last of the predicted guests was started."""
    starts = one.forecast.get("starts")
    wanted: Mapping[str, object] = starts if isinstance(starts, dict) else {}
    after_s = [
        float(str(stage["after_s"]))
        for stage in one.stages
        if stage["kind"] == "started" and stage["subject"] in wanted
    ]
    return f"{max(after_s):.1f}" if after_s else "-"
