"""``vmha image``: lists, adds and deletes the files from which guests are made."""

from __future__ import annotations

import argparse
import os
import re

from vmha.heartbeat.command import consent, disks, tables, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.image.add import AddPlan

DESCRIPTION = """\
Keep ISOs, disk images and exported guests for vmha create, in the folder vmha-images of
a shared storage. An image appears completely or not at all, replaces no file, and
leaves room for the guests. One that a guest uses is not deleted.

Exit codes: 0 done; 1 refused, or the list may be incomplete; 2 bad input, or the image
was not stored."""
EXAMPLES = """\
  vmha image list
  vmha image add debian-13-netinst.iso
  vmha image add https://example.org/debian-13.qcow2
  vmha image delete debian-13-netinst.iso"""
COLUMNS = ("image", "kind", "size", "on", "used by")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the actions and their arguments."""
    actions = parser.add_subparsers(dest="action", metavar="ACTION")
    parser.add_argument("--json", action="store_true", help="print JSON")

    def action(name: str, text: str) -> argparse.ArgumentParser:
        own = actions.add_parser(name, help=text, description=text, allow_abbrev=False)
        own.add_argument(
            "--json", action="store_true", default=argparse.SUPPRESS, help="print JSON"
        )
        return own

    action("list", "show the images, and the guests that use them (the default)")
    adding = action("add", "store a file, a download or standard input")
    text = "a file, a URL of https or http, or - for standard input"
    adding.add_argument("origin", metavar="SOURCE", help=text)
    text = "its file name (default: that of the source)"
    adding.add_argument("--name", dest="file", metavar="NAME", default="", help=text)
    text = "a shared folder of vmha choices (default: the usual one)"
    adding.add_argument("--storage", metavar="STORAGE", default="", help=text)
    text = "keep it only with this SHA-256 or SHA-512"
    adding.add_argument("--checksum", type=_checksum, metavar="HEX", help=text)
    text = "keep it only with exactly this size"
    adding.add_argument("--size", type=_bytes, metavar="BYTES", help=text)
    disks.add_dry_run(adding)
    deleting = action("delete", "delete an added image that no guest uses")
    deleting.add_argument("image", metavar="IMAGE", help="its name or path")
    text = "accept an offline node, or that a snapshot may need it"
    deleting.add_argument("--force", action="store_true", help=text)
    consent.add(deleting)
    disks.add_dry_run(deleting)


def _checksum(text: str) -> str:
    digits = text.strip().lower()
    if not re.fullmatch("([0-9a-f]{64}){1,2}", digits):
        raise argparse.ArgumentTypeError("give 64 or 128 hexadecimal digits")
    return digits


def _bytes(text: str) -> int:
    if not re.fullmatch("[0-9]{1,18}", text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of bytes")
    return int(text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry the action out."""
    actions = {"list": _list, "add": _add, "delete": _delete}
    return actions[arguments.action or "list"](arguments, streams)


def _list(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.image.listing import images

    answer = images(terminal.context(arguments, streams))
    code = terminal.NO if answer.unknown or answer.unread else 0
    if arguments.json:
        streams.json(answer.as_json())
        return code
    rows = [
        (
            image.path,
            image.kind,
            size(image.size_bytes),
            ", ".join(image.nodes or ["shared storage"]),
            ", ".join(image.guests) or ("unknown" if answer.unread else "-"),
        )
        for image in answer.images
    ]
    tables.show(streams, tables.Table("", COLUMNS, rows, frozenset({"size"})))
    if not (rows or answer.unknown):
        streams.line("There are no images: vmha image add stores one.")
    for reason in answer.unknown:
        streams.say(f"warning: images may be missing: {reason}")
    if answer.unread:
        streams.say(f"warning: the drives of {', '.join(answer.unread)} are unknown")
    return code


def _add(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.image import add as api

    if arguments.origin == "-" and not arguments.file:
        raise BadUsage("standard input needs --name", "--name")
    options = api.ImageOptions(
        arguments.origin,
        arguments.file,
        arguments.storage,
        arguments.size,
        arguments.checksum or "",
    )
    context = terminal.context(arguments, streams, lambda p: _plan(p.details, streams))
    outcome = api.add(context, terminal.consent(arguments, streams), options)
    if outcome.result is None:
        return disks.dry_run(outcome.plan, arguments, streams)
    path, size_bytes, checksum = outcome.result
    text = f"{os.path.basename(path)} is stored ({size(size_bytes)})."
    if arguments.json:
        streams.json({"done": True, **outcome.result._asdict(), "sentence": text})
    with streams.result():
        streams.line(f"{text}\nSHA-{4 * len(checksum)}: {checksum}")
    return 0


def _plan(plan: AddPlan, streams: Streams) -> None:
    image = plan.image
    length = "size unknown" if image.size_bytes is None else size(image.size_bytes)
    streams.line(f"{image.path.name} ({length}) will be stored in {image.path.parent}.")
    if plan.others:
        streams.line(f"It will be copied to {', '.join(plan.others)}.")


def _delete(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.image.delete import delete

    context = terminal.context(arguments, streams)
    outcome = delete(context, terminal.consent(arguments, streams), arguments.image)
    if outcome.refusals and arguments.json:
        refused = [refusal.as_json() for refusal in outcome.refusals]
        streams.json({"done": False, "refused": refused})
        return terminal.NO
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if outcome.result is None:
        return disks.dry_run(outcome.plan, arguments, streams)
    text = f"{os.path.basename(outcome.result)} is deleted."
    if arguments.json:
        streams.json({"done": True, "path": outcome.result, "sentence": text})
    with streams.result():
        streams.line(text)
    return 0
