"""``vmha status``: the cluster on one screen. The first line is the answer."""

from __future__ import annotations

import argparse
import time
from typing import TYPE_CHECKING

from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.amounts import timeout
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB, size
from vmha.heartbeat.text.times import moment, reprinted

if TYPE_CHECKING:
    from vmha.heartbeat.api.status import Status
    from vmha.heartbeat.doctor.overview import NodeRow, Overview
    from vmha.heartbeat.history.incident import Incident
    from vmha.heartbeat.operation.context import Context

DESCRIPTION = """\
Show whether the cluster is healthy and how many nodes may fail, then its problems, its
nodes and the last failover. --all adds every guest with the reason why it is on its
node, the fence devices and the last fencings. The cluster should survive one failure,
or with a cluster file as many as its policy.tolerate.

With a guest, show only that one: its state, size, addresses and backup, and why it is
there. If a file of that name exists, the file is meant.

Exit codes: 0 healthy, or the guest runs; 1 there are problems, or it does not run; 2
the cluster does not answer."""
EXAMPLES = """\
  vmha status
  vmha status --all
  vmha status web1
  vmha status --watch 5
  vmha status vmha.yaml --json"""
FENCINGS = 5
DONE = "success"  # of a fencing
CLEAR = "\x1b[H\x1b[2J"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "file", nargs="?", metavar="FILE|GUEST", help="a cluster file, or a guest"
    )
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
    from vmha.heartbeat.api.status import is_guest, status

    context = terminal.context(arguments, streams)
    readings = status(context, arguments.file or "", arguments.forecast)
    of_guest = arguments.file and is_guest(context, arguments.file)

    def show() -> int:
        if of_guest:
            return _show_guest(context, arguments, streams)
        return answer(next(readings), arguments, streams)

    if not arguments.watch:
        return show()
    try:
        while True:
            if streams.out.isatty():
                streams.out.write(CLEAR)
            show()
            streams.out.flush()
            time.sleep(max(0.5, arguments.watch))
    except Terminated:
        raise
    except KeyboardInterrupt:
        return 0


def _show_guest(
    context: Context, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Print what explain and list say of one guest, and return the exit code."""
    from vmha.heartbeat.api.explain import explain
    from vmha.heartbeat.api.listing import guests
    from vmha.heartbeat.command.explain import show as show_explanation
    from vmha.heartbeat.command.listing import show as show_table

    (guest,) = guests(context, [arguments.file])
    explanation, lost = explain(context, guest.name)
    if arguments.json:
        streams.json({**guest.as_json(), "explanation": explanation})
    else:
        fencing = [line for node in lost for line in node.lines()]
        show_explanation(explanation, streams, fencing)
        streams.line()
        show_table([guest], context.now_s(), streams)
        if guest.addresses and guest.addresses[1:]:
            streams.line(f"Addresses: {', '.join(guest.addresses)}")
    return 0 if guest.state == "running" else terminal.NO


def answer(status: Status, arguments: argparse.Namespace, streams: Streams) -> int:
    """Print one status, and return its exit code."""
    if arguments.json:
        streams.json(status.as_json())
    else:
        _show(status, streams, arguments.all)
    return 0 if status.overview.is_well else terminal.NO


def _show(status: Status, streams: Streams, is_all: bool) -> None:
    """Show the verdict, the problems, the nodes; with --all the rest."""
    from vmha.heartbeat.command.tables import Table, headline, paragraph, show
    from vmha.heartbeat.doctor.problems import margin_sentence

    overview, failover, faults = status.overview, status.failover, status.problems
    name = f"Cluster {overview.cluster}" if overview.cluster else "This cluster"
    if faults:
        count = "1 problem" if len(faults) == 1 else f"{len(faults)} problems"
        headline(streams, f"{name}: {count}.", "bold red")
        for fault in faults:
            paragraph(streams, fault.text, "  ")
    else:
        headline(streams, f"{name}: healthy.", "bold green", margin_sentence(overview))
    for warning in status.warnings:
        paragraph(streams, warning.text, "  ")
    streams.line()
    columns: tuple[str, ...]
    columns = ("node", "state", "guests", "cpu", "memory", "fencing", "health")
    rows = [_node(node, status) for node in overview.nodes]
    if overview.remote_hosts:
        roles = {
            host: f"remote via {member}" if member else "remote"
            for host, member in overview.remote_hosts.items()
        }
        columns += ("role",)
        rows = [(*row, roles.get(row[0], "member")) for row in rows]
    show(streams, Table("", columns, rows, frozenset(("guests",))))
    for node in overview.guest_nodes:
        runs = ", ".join(node.services) or "no service"
        paragraph(streams, f"Guest node {node.name}: {node.state}, runs {runs}.")
    _show_copies(overview, streams)
    if overview.parting is not None:
        survivor, wait_s = overview.parting
        said = f"If the nodes lose each other, {survivor} survives; if {survivor} fails"
        wait = duration(round(wait_s), exact=True)
        paragraph(streams, f"{said}, the other one waits {wait}.")
    if failover is not None:
        last = f"Last failover: {moment(failover.at_s)}, {failover.sentence}."
        paragraph(streams, last)
        if overview.could_relieve(failover.subject):
            back = f"{failover.subject} is back, and runs no guest."
            paragraph(streams, f"{back} To spread the guests: vmha balance --spread")
    if is_all:
        _show_all(overview, streams)
    else:
        _show_rest(overview, failover, streams)


def _show_copies(overview: Overview, streams: Streams) -> None:
    """Show the guests in lockstep, the mirrors, and the replicas in each place."""
    for pair in overview.lockstep:
        if pair.secondary:  # the others are among the problems
            streams.line(f"Guest {pair.text}.")
    if overview.mirrors:
        in_sync = sum(mirror.is_in_sync for mirror in overview.mirrors)
        streams.line(f"Mirrors: {in_sync} of {len(overview.mirrors)} in sync.")
    for place in sorted({lag.place for lag in overview.replicas}):
        own = [lag for lag in overview.replicas if lag.place == place]
        count = f"{sum(lag.is_current for lag in own)} of {len(own)} current"
        if all(lag.lag_s is not None for lag in own):
            count += f", at most {max(own, key=lambda lag: lag.lag_s or 0.0).behind}"
        streams.line(f"Replicas {place}: {count}.")


def _show_rest(overview: Overview, failover: Incident | None, streams: Streams) -> None:
    """Name guests that move or were stopped on purpose, and the last fencing.

    One that belongs to the last failover is not shown again.
    """
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.forecast.notes import listed

    shown = (failover.subject, DONE) if failover else ()
    for activity in sorted({g.activity for g in overview.guests if g.activity}):
        names = [guest.name for guest in overview.guests if guest.activity == activity]
        paragraph(streams, f"{activity.capitalize()} now: {listed(names)}.")
    if names := [guest.name for guest in overview.guests if guest.state == "stopped"]:
        paragraph(streams, f"Stopped on purpose: {listed(names)}.")
    if overview.fencings:
        event = overview.fencings[0]
        if (event.target, event.status) != shown:
            when = f", {reprinted(event.when)}" if event.when else ""
            done = f"{event.action}, {event.status}"
            streams.line(f"Last fencing: {event.target} ({done}{when})")


def _node(node: NodeRow, status: Status) -> tuple[str, ...]:
    """Return a node's row: what its guests take of it, and whether it can be fenced."""
    cpu = "" if node.cpu is None else f"/{node.cpu}"
    return (
        node.name,
        node.state if node.is_as_wanted else node.state.upper(),
        str(node.guests),
        f"{node.cpu_used}{cpu}",
        _memory(node.memory_used_mib, node.memory_mib),
        _fencing(node.name, status),
        _health(node),
    )


def _health(node: NodeRow) -> str:
    """Return the verdict in words, "-" where nobody has judged the node."""
    word = node.health.word.replace("-", " ") or "-"
    return word.upper() if node.is_sick else word


def _memory(used_mib: int, total_mib: int | None) -> str:
    """Return what is used, of how much if that is known; a shared unit stands once."""
    used = size(used_mib * MIB)
    if total_mib is None:
        return used
    total = size(total_mib * MIB)
    number, unit = used.split()
    return f"{number if total.endswith(unit) else used}/{total}"


def _fencing(node: str, status: Status) -> str:
    """Say whether the devices of a node answered their last monitor."""
    if node in status.overview.unfenced:
        return "NO DEVICE"
    own = [device for device in status.overview.devices if node in device.targets]
    failing = [device.name for device in own if not device.is_well]
    if failing:
        return f"FAILS: {', '.join(failing)}"
    if node in status.untested:
        return "NOT PROVEN"
    if node in status.overview.watchdogs:
        return "reachable, watchdog" if own else "watchdog"
    return "reachable" if own else "-"


def _show_all(overview: Overview, streams: Streams) -> None:
    """Show every guest with its reason, the fence devices, the last fencings."""
    from vmha.heartbeat.command.tables import Table, show

    guests = [
        (
            guest.name,
            guest.guest_class or str(guest.priority),
            guest.state
            if guest.state == "running"
            else (guest.activity or guest.state).upper(),
            guest.node or "-",
            guest.why,
        )
        for guest in sorted(
            overview.guests, key=lambda g: (g.state == "running", g.name)
        )
    ]
    show(streams, Table("Guests", ("guest", "class", "state", "node", "why"), guests))
    fencing = [
        (d.name, "ok" if d.is_well else "FAILS", ", ".join(d.targets) or "?", d.answer)
        for d in overview.devices
    ]
    heads = ("device", "state", "fences", "answer")
    show(streams, Table("Fence devices", heads, fencing))
    events = [
        (reprinted(e.when), e.target, e.action, e.status, e.by or "-")
        for e in overview.fencings[:FENCINGS]
    ]
    titles = ("when", "node", "action", "result", "by")
    show(streams, Table("Last fencings", titles, events))
    quorum = "quorum" if overview.has_quorum else "no quorum"
    streams.line(f"DC {overview.dc or 'none'}, {quorum}, Pacemaker {overview.version}")
