"""``vmha list``: one line for each guest."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import selection, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB, size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.api.listing import ListedGuest

DESCRIPTION = """\
List the guests with their state, node, size, address, newest verified backup, load and
uptime. The address comes from the guest agent, else from libvirt's DHCP leases, else
from the node's ARP table. The uptime counts from the guest's start or its last move.

Exit codes: 0 listed, whatever the states are; 2 there is no such guest, or the cluster
does not answer."""
EXAMPLES = """\
  vmha list
  vmha list web1 db1 --json"""
COLUMNS = ("guest", "state", "node", "cpu", "memory", "address", "backup")
NUMBERS = frozenset(("cpu", "memory", "load", "uptime"))
UNKNOWN = "unknown"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="default: all")
    selection.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """List the guests."""
    from vmha.heartbeat.api import listing

    context = terminal.context(arguments, streams)
    names = arguments.guests
    if selection.is_used(arguments):
        names = selection.guests(context, arguments)
    guests = listing.guests(context, names)
    if arguments.json:
        streams.json({"guests": [guest.as_json() for guest in guests]})
    elif guests:
        show(guests, context.now_s(), streams)
    else:
        streams.line("The cluster has no guests.")
    return 0


def show(guests: Sequence[ListedGuest], now_s: float, streams: Streams) -> None:
    """Print the table, and why something in it is unknown."""
    from vmha.heartbeat.command import tables
    from vmha.heartbeat.forecast.notes import listed

    rows = [_row(guest, now_s) for guest in guests]
    columns: tuple[str, ...] = COLUMNS
    if any(guest.mirror for guest in guests):
        columns += ("mirror",)
        rows = [(*row, _mirror(guest)) for row, guest in zip(rows, guests)]
    if any(guest.lockstep for guest in guests):
        columns += ("lockstep",)
        labels = [str(g.lockstep["label"]) if g.lockstep else "-" for g in guests]
        rows = [(*row, label) for row, label in zip(rows, labels)]
    if any(guest.service for guest in guests):
        columns += ("service",)
        rows = [(*row, _service(guest, now_s)) for row, guest in zip(rows, guests)]
    columns += ("load", "uptime")
    rows = [(*row, *_load_and_uptime(guest)) for row, guest in zip(rows, guests)]
    tables.show(streams, tables.Table("", columns, rows, NUMBERS))
    if unplugged := [guest.name for guest in guests if guest.unplugged]:
        streams.say(f"note: unplugged network interfaces in {listed(unplugged)}")
    for problem in dict.fromkeys(guest.problem for guest in guests if guest.problem):
        names = [guest.name for guest in guests if guest.problem == problem]
        streams.say(f"warning: no details of {listed(names)}: {problem}")
    for guest in guests:
        if guest.node and guest.service and guest.service["why"]:
            text = "{answers} is {state}: {why}".format_map(guest.service)
            streams.say(f"warning: {guest.name}: {text}")


def _load_and_uptime(guest: ListedGuest) -> tuple[str, str]:
    absent = UNKNOWN if guest.node else "-"
    return (
        absent if guest.cpu_percent is None else f"{guest.cpu_percent:.0f} %",
        absent if guest.uptime_s is None else duration(guest.uptime_s),
    )


def _service(guest: ListedGuest, now_s: float) -> str:
    if guest.service is None or not guest.node:
        return "-"
    if guest.service["state"] != "silent":
        return str(guest.service["state"])
    silent_s = now_s - float(str(guest.service["since_s"]))
    return f"SILENT for {duration(max(0, round(silent_s)))}"


def _mirror(guest: ListedGuest) -> str:
    if guest.mirror is None:
        return "-"
    label = str(guest.mirror["label"])
    return label if guest.mirror["protected"] else f"NOT PROTECTED: {label}"


def _row(guest: ListedGuest, now_s: float) -> tuple[str, ...]:
    backup = {"off": "-", "none": "NONE"}.get(guest.backup, UNKNOWN)
    if guest.backup_at_s and guest.backup != UNKNOWN:
        backup = f"{duration(max(0, round(now_s - guest.backup_at_s)))} ago"
    is_usual = guest.state in ("running", "stopped")
    state = guest.state if is_usual else guest.state.upper()
    return (
        guest.name,
        guest.activity or state,
        guest.node or "-",
        str(guest.cpu or UNKNOWN),
        size(guest.memory_mib * MIB) if guest.memory_mib else UNKNOWN,
        UNKNOWN if guest.addresses is None else next(iter(guest.addresses), "-"),
        f"{backup}, LATE" if guest.backup == "late" else backup,
    )
