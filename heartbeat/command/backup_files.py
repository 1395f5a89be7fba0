"""The actions ``files`` and ``extract`` of ``vmha backup``."""

from __future__ import annotations

import argparse
import posixpath
from collections import Counter

from vmha.heartbeat.command import clone
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.sizes import size
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.backup.files import Extraction, FileListing, FileSource
    from vmha.heartbeat.backup.files.tree import Entry
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.records.copies import Copy

ENTRIES = ("kind", "mode", "owner", "size", "modified", "name")
FILESYSTEMS = ("file system", "type", "size", "label", "path")
MOST_WARNINGS = 10
"""Of one kind; missing data are always named."""


def add_files(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``files``."""
    _add_source(parser, "accept a damaged backup that --at names")
    text = "a folder or file in the guest; without it, the file systems are shown"
    path = parser.add_argument("path", metavar="PATH", default="", help=text)
    path.required = False  # with nargs="?", argparse takes no path after an option


def add_extract(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``extract``."""
    _add_source(
        parser,
        "do not read the whole backup to compare its checksums, and accept a damaged "
        "one that --at names",
    )
    text = "a file or folder in the guest, such as /etc/hosts or C:/Users"
    parser.add_argument("paths", metavar="PATH", nargs="+", help=text)
    text = "the new folder (default: the names of guest and backup, in this folder)"
    place = parser.add_mutually_exclusive_group()
    place.add_argument("--to", metavar="FOLDER", default="", help=text)
    text = "write one file to standard output; it needs room in /var/tmp meanwhile"
    place.add_argument("--stdout", action="store_true", help=text)


def _add_source(parser: argparse.ArgumentParser, unverified: str) -> None:
    parser.add_argument("guest", metavar="GUEST", help="the guest")
    parser.add_argument("--json", action="store_true", help="print JSON")
    text = f"the newest backup up to {clone.AT}"
    parser.add_argument("--at", metavar="TIME", default="", help=text)
    text = "use a backup of another guest or cluster with this name"
    parser.add_argument("--foreign", action="store_true", help=text)
    text = "read only this file system, such as vdb1; paths begin at its top"
    parser.add_argument("--filesystem", metavar="NAME", default="", help=text)
    parser.add_argument("--unverified", action="store_true", help=unverified)


def _source(arguments: argparse.Namespace) -> FileSource:
    from vmha.heartbeat.api.backup.files import FileSource

    return FileSource(
        arguments.guest,
        arguments.at,
        arguments.foreign,
        arguments.filesystem,
        arguments.unverified,
    )


def run_files(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    """List a folder, or the file systems."""
    from vmha.heartbeat.api.backup.files import list_files

    path = arguments.path or ("/" if arguments.filesystem else "")
    listing = list_files(context, _source(arguments), path)
    if arguments.json:
        streams.json(
            {
                **_backup_fields(listing.copy),
                "filesystems": [system._asdict() for system in listing.filesystems],
                "entries": [entry._asdict() for entry in listing.entries],
                "unreadable": listing.gaps,
            }
        )
    else:
        _show_listing(listing, path, streams)
    return 0


def _show_listing(listing: FileListing, path: str, streams: Streams) -> None:
    from vmha.heartbeat.backup.files.tree import shown
    from vmha.heartbeat.command.tables import Table, show

    if path:
        end = ":" if listing.entries else " is empty."
        streams.line(f"{shown(path)} in {_backup(listing.copy)}{end}")
        rows = [_row(entry) for entry in listing.entries]
    else:
        streams.line(f"The file systems in {_backup(listing.copy)}:")
        rows = [
            (name, kind, size(size_bytes), label or "-", point or "-")
            for name, kind, size_bytes, label, point in listing.filesystems
        ]
    rows = [tuple(map(shown, row)) for row in rows]
    columns = ENTRIES if path else FILESYSTEMS
    show(streams, Table("", columns, rows, frozenset({"size"})))
    if not path:
        streams.line("To list a folder, add its path.")
    for point, reason in listing.gaps.items():
        streams.say(f"warning: {shown(point)} cannot be read: {reason}")


def _row(entry: Entry) -> tuple[str, ...]:
    from vmha.heartbeat.backup.files.tree import FILE, UNKNOWN

    name = posixpath.basename(entry.path)
    if entry.kind == UNKNOWN:
        return entry.kind, "-", "-", "-", "-", name
    try:
        modified = moment(entry.modified_s)
    except (OverflowError, OSError, ValueError):  # a guest can set any time
        modified = "-"
    return (
        entry.kind,
        f"{entry.mode:03o}",
        f"{entry.uid}:{entry.gid}",
        size(entry.size_bytes) if entry.kind == FILE else "-",
        modified,
        f"{name} -> {entry.target}" if entry.target else name,
    )


def run_extract(
    context: Context, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Copy files to this node; 1 if data are missing."""
    from vmha.heartbeat.api.backup.files import extract, send

    if arguments.stdout:
        if arguments.json or len(arguments.paths) > 1 or streams.out.isatty():
            text = "--stdout writes one file into a pipe or a file, and no JSON"
            raise BadUsage(text, "--stdout")
        send(context, _source(arguments), arguments.paths[0], streams.out.buffer)
        return 0
    result = extract(context, _source(arguments), arguments.paths, arguments.to)
    if arguments.json:
        streams.json(
            {
                **_backup_fields(result.copy),
                "folder": result.folder,
                "verified": result.is_verified,
                "complete": result.is_complete,
                **result.written._asdict(),
                "deviations": [d._asdict() for d in result.written.deviations],
            }
        )
    with streams.result():
        _show_extraction(result, streams)
    return int(not result.is_complete)


def _show_extraction(result: Extraction, streams: Streams) -> None:
    from vmha.heartbeat.backup.files.destination import MISSING
    from vmha.heartbeat.backup.files.tree import shown

    paths, files, size_bytes, deviations = result.written
    count = "1 file" if files == 1 else f"{files} files"
    state = "verified" if result.is_verified else "not verified"
    state += "" if result.is_complete else ", incomplete"
    streams.line(f"{count} ({size(size_bytes)}, {state}) from {_backup(result.copy)}:")
    for path in paths:
        streams.line(f"  {shown(result.folder + path)}")
    counts: Counter[str] = Counter()
    omitted = 0
    for path, code, text in deviations:
        counts[code] += 1
        if code == MISSING or counts[code] <= MOST_WARNINGS:
            streams.say(f"warning: {shown(path)}: {text}")
        else:
            omitted += 1
    if omitted:
        streams.say(f"warning: {omitted} more of these kinds; --json lists all")


def _backup(copy: Copy) -> str:
    return f"the backup of {copy.guest} of {moment(copy.at_s)}"


def _backup_fields(copy: Copy) -> dict[str, object]:
    return {"guest": copy.guest, "copy": copy.name, "at_s": copy.at_s}
