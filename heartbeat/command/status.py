"""``vmha status``: the cluster on one screen.

Everything is read: nodes and resources by crm_mon, capacity and fencing in the CIB. The
margin is a forecast that is remembered. Nothing is asked of other nodes.
The first line is the answer.
"""

from __future__ import annotations

import argparse
import time
from typing import TYPE_CHECKING

from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.command.amounts import timeout
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.records import unproven
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB, size
from vmha.heartbeat.text.times import moment, reprinted

if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.doctor.cib import Cib
    from vmha.heartbeat.doctor.margin import Margin
    from vmha.heartbeat.doctor.overview import NodeRow, Overview
    from vmha.heartbeat.doctor.unproven import Memory
    from vmha.heartbeat.history.incident import Incident
    from vmha.heartbeat.records.protection import Protection

DESCRIPTION = """\
Show whether the cluster is healthy and how many nodes may fail, then its problems, its
nodes and the last failover. --all adds every guest with the reason why it is on its
node, the fence devices and the last fencings. The cluster should survive one failure,
or with a cluster file as many as its policy.tolerate.

Exit codes: 0 healthy, 1 there are problems, 2 the cluster does not answer."""
EXAMPLES = """\
  vmha status
  vmha status --all
  vmha status --watch 5
  vmha status vmha.yaml --json"""
ANSWERS_S = 60.0
FENCINGS = 5
DONE = "success"  # of a fencing
MAINTAINED = " Work on it has not ended: see vmha maintain or vmha power."
NO_QUORUM = "No quorum: nothing runs. If other nodes do not come back: vmha unblock."
CLEAR = "\x1b[H\x1b[2J"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("file", nargs="?", metavar="FILE", help="a cluster file")
    again = "repeat the output every SECONDS (default: 2) until Ctrl-C"
    parser.add_argument(
        "--watch", nargs="?", type=timeout, const=2.0, metavar="SECONDS", help=again
    )
    parser.add_argument(
        "--all",
        action="store_true",
        help="show also guests, fence devices and the last fencings",
    )
    anew = "make a new forecast, even if that takes minutes, as in a large cluster"
    parser.add_argument("--forecast", action="store_true", help=anew)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the cluster once, or again and again."""
    from vmha.heartbeat.doctor.unproven import Memory

    memory = Memory()
    if not arguments.watch:
        return _once(arguments, streams, memory)
    try:
        while True:
            if streams.out.isatty():
                streams.out.write(CLEAR)
            _once(arguments, streams, memory)
            arguments.forecast = False
            streams.out.flush()
            time.sleep(max(0.5, arguments.watch))
    except Terminated:
        raise
    except KeyboardInterrupt:
        return 0


def _once(arguments: argparse.Namespace, streams: Streams, memory: Memory) -> int:
    from vmha.heartbeat.doctor.margin import place

    found = look(arguments.file or "", streams, memory, arguments.forecast)
    if arguments.forecast and place(streams.environ):  # minutes may have passed
        found = look(arguments.file or "", streams, memory)
    failover = last_failover(streams.environ)
    if arguments.json:
        last = failover and {"at_s": failover.at_s, "sentence": failover.sentence}
        streams.json({**found.as_json(), "failover": last})
    else:
        _show(found, failover, streams, arguments.all)
    return 0 if found.is_well else 1


def look(path: str, streams: Streams, memory: Memory, anew: bool = False) -> Overview:
    """Read the cluster; raises AgentError where it does not answer.

    ``memory`` is that of what fence devices answered; ``anew`` waits for a forecast.
    """
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import observed, sleepers
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.doctor import overview, parting, sizes
    from vmha.heartbeat.doctor.cib import Cib
    from vmha.heartbeat.doctor.placement import Situation
    from vmha.heartbeat.forecast.failures import time_limit_s
    from vmha.heartbeat.history.alerts import delivery

    cib = Cib(Cluster(streams.environ).read(Deadline(ANSWERS_S)))
    now = observed.look(Deadline(ANSWERS_S), streams.environ)
    seen = sleepers.marked(now, cib.configuration)
    wanted, classes, name = 1, {}, ""
    if path:
        from vmha.heartbeat.clusterfile.reading import read

        file = read(path)
        wanted, name = file.policy.tolerate, file.name
        classes = {g.name: g.guest_class or "" for g in file.guests}
    longest_s = time_limit_s(len(cib.nodes), len(cib.guests), max(1, wanted))
    deadline = Deadline(longest_s if anew else ANSWERS_S)
    votes = _votes(cib, streams.environ, deadline)
    found = margin_of(cib, seen, wanted, streams, deadline, anew)
    is_saved = "CIB_file" in streams.environ
    outgrown = () if is_saved else sizes.look(cib)
    found = found and found.unless(sizes.unknown(outgrown))
    failing = [] if is_saved else memory.look(Situation(cib, seen))
    whole = overview.of(cib, seen, found, classes, failing)
    return whole._replace(
        cluster=name or cib.option("cluster-name") or "",
        protected=_protected(cib, streams.environ),
        alerts=delivery.look(cib.configuration.root, seen, streams.environ),
        outgrown=outgrown,
        now_s=time.time(),
        parting=parting.of(cib, seen, votes),
        unvoted=votes.unvoted,
    )


def _protected(cib: Cib, environ: Mapping[str, str]) -> tuple[Protection, ...]:
    """Return how old backups are, by this node's notes; a saved CIB has none."""
    from vmha.heartbeat.records import protection

    if environ.get("CIB_file"):
        return ()
    return protection.of(cib.configuration, protection.read())


def last_failover(environ: Mapping[str, str]) -> Incident | None:
    """Return the last failover in this node's ledger; a saved CIB has none."""
    from vmha.heartbeat.history.incident import FAILOVER
    from vmha.heartbeat.history.ledger import Ledger

    return None if environ.get("CIB_file") else Ledger().read().last(FAILOVER)


def margin_of(
    cib: Cib,
    seen: Observed,
    wanted: int,
    streams: Streams,
    deadline: Deadline,
    anew: bool,
) -> Margin | None:
    """Return how many failures are survived; raises AgentError."""
    from vmha.heartbeat.command.plan import shown
    from vmha.heartbeat.doctor import margin

    where = margin.place(streams.environ)
    votes = _votes(cib, streams.environ, deadline)
    return margin.of(cib, seen, votes, wanted, deadline, where, shown(streams), anew)


def _votes(cib: Cib, environ: Mapping[str, str], deadline: Deadline) -> Quorum:
    """Return what decides over quorum, by this node's Corosync.

    For a saved CIB its file counts only if it names the same nodes.
    """
    from vmha.heartbeat.corosync import qdevice

    nodes = set(cib.nodes) if environ.get("CIB_file") else None
    return qdevice.own_quorum(deadline, nodes)


def _show(
    found: Overview, failover: Incident | None, streams: Streams, is_all: bool
) -> None:
    """Show the verdict, what asks for somebody, the nodes; with --all the rest."""
    from vmha.heartbeat.command.tables import Table, headline, paragraph, show
    from vmha.heartbeat.command.troubles import of_unchecked

    faults = problems(found)
    name = f"Cluster {found.cluster}" if found.cluster else "This cluster"
    if faults:
        count = "1 problem" if len(faults) == 1 else f"{len(faults)} problems"
        headline(streams, f"{name}: {count}.", "bold red")
        for fault in faults:
            paragraph(streams, fault, "  ")
    else:
        headline(streams, f"{name}: healthy.", "bold green", _margin(found))
    for warning in of_unchecked(found):
        paragraph(streams, warning, "  ")
    streams.line()
    columns = ("node", "state", "guests", "cpu", "memory", "fencing", "health")
    rows = [_node(node, found) for node in found.nodes]
    show(streams, Table("", columns, rows, frozenset(("guests",))))
    if found.parting is not None:
        survivor, wait_s = found.parting
        said = f"If the nodes lose each other, {survivor} survives; if {survivor} fails"
        wait = duration(round(wait_s), exact=True)
        paragraph(streams, f"{said}, the other one waits {wait}.")
    if failover is not None:
        last = f"Last failover: {moment(failover.at_s)}, {failover.sentence}."
        paragraph(streams, last)
        if found.could_relieve(failover.subject):
            back = f"{failover.subject} is back, and runs no guest."
            paragraph(streams, f"{back} To spread the guests: vmha balance --spread")
    if is_all:
        _show_all(found, streams)
    else:
        _show_rest(found, failover, streams)


def _show_rest(found: Overview, failover: Incident | None, streams: Streams) -> None:
    """Name guests that move or were stopped on purpose, and the last fencing.

    One that belongs to the last failover is not shown again.
    """
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.forecast.notes import listed

    shown = (failover.subject, DONE) if failover else ()
    for state, title in (
        ("moving", "Starting, moving or stopping now"),
        ("stopped", "Stopped on purpose"),
    ):
        names = [guest.name for guest in found.guests if guest.state == state]
        if names:
            paragraph(streams, f"{title}: {listed(names)}.")
    for event in found.fencings[:1]:
        if (event.target, event.status) != shown:
            when = f", {reprinted(event.when)}" if event.when else ""
            done = f"{event.action}, {event.status}"
            streams.line(f"Last fencing: {event.target} ({done}{when})")


def problems(found: Overview) -> list[str]:
    """Return what asks for somebody, the gravest first; empty for a healthy cluster."""
    from vmha.heartbeat.command import protected, troubles
    from vmha.heartbeat.corosync.qdevice import problem
    from vmha.heartbeat.doctor.unproven import failures

    said = [] if found.has_quorum else [NO_QUORUM]
    said += [f"A vote is missing: {problem(found.unvoted)}."] if found.unvoted else []
    for one in found.unproven:
        lines = " ".join(f"{line.rstrip('.')}." for line in one.lines())
        said.append(
            f"{one.node} is lost, and fencing it {failures(one.attempts)}. Its guests "
            f"stay down until it is proven off. {lines}"
        )
    said += [
        f"Node {node.name} is {node.state}.{MAINTAINED if node.is_maintained else ''}"
        for node in found.nodes
        if not node.is_as_wanted
    ]
    said += [_sickness(node) for node in found.nodes if node.is_sick]
    said += troubles.of_guests(found)
    failing = [(one.answer, one.name) for one in found.devices if not one.is_well]
    said += troubles.alike(failing, "Fence device {} fails", "Fence devices {} fail")
    said += [f"Node {node} has no fence device." for node in found.unfenced]
    if found.margin is not None and not found.margin.holds:
        said.append(_margin(found))
    return [*said, *found.alerts, *protected.problems(found.protected, found.now_s)]


def _sickness(node: NodeRow) -> str:
    """Say why guests leave a node, or why it gets no new ones."""
    from vmha.agents.health.node.findings import LEAVE

    why = "; ".join(node.health.reasons) or "the node does not show the reason"
    if node.health.stays:
        stays = f"but stay, because {node.health.stays}"
        return f"Guests should leave {node.name}, {stays}: {why}."
    if node.health.word != LEAVE:
        return f"Node {node.name} gets no new guests: {why}."
    guests = "1 guest" if node.leaving == 1 else f"{node.leaving} guests"
    left = f" {guests} still to move." if node.leaving else ""
    return f"Guests leave {node.name}: {why}.{left}"


def _margin(found: Overview) -> str:
    """Say how many nodes may fail, and how old that forecast is."""
    margin = found.margin
    if margin is None:
        return ""
    text = f"{margin.text[:1].upper()}{margin.text[1:]}"
    if margin.holds and margin.tolerates:
        nodes = "one node" if margin.tolerates == 1 else f"{margin.tolerates} nodes"
        count = sum(guest.state != "stopped" for guest in found.guests)
        few = {1: "the guest", 2: "both guests"}
        guests = few.get(count, f"all {count} guests")
        text = f"Any {nodes} may fail; {guests} would run again"
    return f"{text}.{_age(margin)}"


def _age(margin: Margin) -> str:
    """Say how old a margin is that was not worked out now."""
    if margin.age_s < 1 or not margin.is_current:
        return ""
    age = duration(round(margin.age_s))
    return f" (forecast of {age} ago, still valid)"


def _node(node: NodeRow, found: Overview) -> tuple[str, ...]:
    """Return a node's row: what its guests take of it, and whether it can be fenced."""
    cpu = "" if node.cpu is None else f"/{node.cpu}"
    return (
        node.name,
        node.state if node.is_as_wanted else node.state.upper(),
        str(node.guests),
        f"{node.cpu_used}{cpu}",
        _memory(node.memory_used_mib, node.memory_mib),
        _fencing(node.name, found),
        _health(node),
    )


def _health(node: NodeRow) -> str:
    """Return the verdict in words, "-" where nobody has judged the node."""
    word = node.health.word.replace("-", " ") or "-"
    return word.upper() if node.is_sick else word


def _memory(used_mib: int, has_mib: int | None) -> str:
    """Return what is used, of how much if that is known; a shared unit stands once."""
    used = size(used_mib * MIB)
    if has_mib is None:
        return used
    has = size(has_mib * MIB)
    number, unit = used.split()
    return f"{number if has.endswith(unit) else used}/{has}"


def _fencing(node: str, found: Overview) -> str:
    """Say whether the devices of a node answered their last monitor."""
    if node in found.unfenced:
        return "NO DEVICE"
    own = [device for device in found.devices if node in device.targets]
    failing = [device.name for device in own if not device.is_well]
    if failing:
        return f"FAILS: {', '.join(failing)}"
    if node in unproven.nodes():
        return "NOT PROVEN"
    return "reachable" if own else "-"


def _show_all(found: Overview, streams: Streams) -> None:
    """Show every guest with its reason, the fence devices, the last fencings."""
    from vmha.heartbeat.command.tables import Table, show

    guests = [
        (
            guest.name,
            guest.guest_class or str(guest.priority),
            guest.state if guest.state == "running" else guest.state.upper(),
            guest.node or "-",
            guest.why,
        )
        for guest in sorted(found.guests, key=lambda g: (g.state == "running", g.name))
    ]
    show(streams, Table("Guests", ("guest", "class", "state", "node", "why"), guests))
    fencing = [
        (d.name, "ok" if d.is_well else "FAILS", ", ".join(d.targets) or "?", d.answer)
        for d in found.devices
    ]
    heads = ("device", "state", "fences", "answer")
    show(streams, Table("Fence devices", heads, fencing))
    events = [
        (reprinted(e.when), e.target, e.action, e.status, e.by or "-")
        for e in found.fencings[:FENCINGS]
    ]
    titles = ("when", "node", "action", "result", "by")
    show(streams, Table("Last fencings", titles, events))
    quorum = "quorum" if found.has_quorum else "no quorum"
    streams.line(f"DC {found.dc or 'none'}, {quorum}, Pacemaker {found.version}")
