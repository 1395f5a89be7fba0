"""``vmha storage``: one line for each named storage, file system and thin pool."""

from __future__ import annotations

import argparse
import math

from vmha.heartbeat.command import tables, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.doctor.spaces import SpaceRow

DESCRIPTION = """\
List the storages of the cluster file, the file systems that hold guests' disks or
backups, and the nodes' thin pools, with their free space. All nodes measure them now.
Shared storage is listed once.

Exit codes: 0 all was measured; 1 something is unknown; 2 the cluster does not
answer."""
EXAMPLES = """\
  vmha storage
  vmha storage --json"""
COLUMNS = ("storage", "nodes", "size", "free", "used", "full in", "guests")
NUMBERS = frozenset(COLUMNS[2:])


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """List the storage."""
    from vmha.heartbeat.api.storage import storage
    from vmha.heartbeat.forecast.notes import listed

    view = storage(terminal.context(arguments, streams))
    code = terminal.NO if view.unknown or view.missing or view.unmeasured else 0
    if arguments.json:
        rows = [{**row.space._asdict(), "nodes": row.nodes} for row in view.rows]
        streams.json(
            {
                "storage": rows,
                "unknown": view.unknown,
                "missing": view.missing,
                "named": [storage._asdict() for storage in view.named],
                "unmeasured": view.unmeasured,
            }
        )
        return code
    cells = [_cells(row) for row in view.rows]
    tables.show(streams, tables.Table("", COLUMNS, cells, NUMBERS))
    if not (view.rows or code):
        streams.line("No file system or thin pool holds disks or backups.")
    for node, reasons in sorted(view.unknown.items()):
        for reason in reasons:
            streams.say(f"warning: not measured on {node}: {reason}")
    for name in view.unmeasured:
        streams.say(f"warning: no node has measured the storage {name}")
    if view.missing:
        names = listed(view.missing)
        streams.say(f"warning: no node has found the files of {names}: see vmha check")
    return code


def _cells(row: SpaceRow) -> tuple[str, ...]:
    from vmha.heartbeat.forecast.notes import listed
    from vmha.heartbeat.records.outlook import FILESYSTEM

    space = row.space
    is_filesystem = space.kind == FILESYSTEM
    label = f"{space.name} ({space.kind})"
    if is_filesystem:
        names = ", ".join(space.storages)
        label = f"{names} ({space.name})" if names else space.name
    return (
        label,
        listed(list(row.nodes)),
        size(space.used_bytes + space.free_bytes),
        size(space.free_bytes),
        f"{math.ceil(round(100 * space.level, 6))} %",  # as df does
        "-" if space.full_in_s is None else duration(space.full_in_s),
        str(len(space.guests)) if is_filesystem or space.storages else "-",
    )
