"""``vmha choices``: the values for --storage, --class and --host-group."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import tables, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.sizes import size

DESCRIPTION = """\
List what vmha create accepts for --storage, --class and --host-group. The free space is
measured from this node. See also vmha image list and vmha networks.

Exit codes: 0 all was read; 1 something is unknown; 2 the cluster does not answer."""
EXAMPLES = """\
  vmha choices
  vmha choices --json"""
COLUMNS = ("storage", "kind", "free", "remarks")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """List the choices."""
    from vmha.heartbeat.api.choices import choices

    answer = choices(terminal.context(arguments, streams))
    is_unknown = answer.classes is None or any(s.problem for s in answer.storages)
    code = terminal.NO if is_unknown else 0
    if arguments.json:
        streams.json(answer.as_json())
        return code
    rows = [
        (
            storage.name,
            storage.kind,
            "unknown" if storage.free_bytes is None else size(storage.free_bytes),
            storage.problem or ("the default" if storage.is_default else ""),
        )
        for storage in answer.storages
    ]
    tables.show(streams, tables.Table("", COLUMNS, rows, frozenset({"free"})))
    if not rows:
        streams.line("Storages: none; give the path of a shared folder")
    if answer.classes is not None:
        streams.line(f"Classes: {', '.join(answer.classes) or 'none'}")
    streams.line(f"Host groups: {', '.join(answer.host_groups) or 'none'}")
    return code
