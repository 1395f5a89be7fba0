"""``vmha show``: one guest with its hardware, load, policy and backups."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import listing, tables, terminal
from vmha.heartbeat.command.listing import UNKNOWN
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.heartbeat.api.listing import ListedGuest
    from vmha.heartbeat.api.show import GuestPolicy, GuestSettings
    from vmha.heartbeat.domain.hardware import DiskReport, Hardware, InterfaceReport
    from vmha.heartbeat.render.model import Backup

DESCRIPTION = """\
Show a guest's state and load, its disks with their size and use, its interfaces, its
firmware, its policy and its backups. A running guest is shown as it runs, another one
as it would start. vmha status GUEST says why it is on its node, or down. "Not
now" lists the commands that its state rules out; --json has the reasons.

Exit codes: 0 shown, whatever its state is; 2 there is no such guest, or the cluster
does not answer."""
EXAMPLES = """\
  vmha show db1
  vmha show db1 --json"""
DISKS = ("disk", "bus", "format", "size", "used", "source")
INTERFACES = ("interface", "model", "attached to", "vlan", "link")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the guest's resource")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the guest."""
    from vmha.heartbeat.api.listing import guests
    from vmha.heartbeat.api.show import settings

    context = terminal.context(arguments, streams)
    (guest,) = guests(context, [arguments.guest])
    own = settings(context, guest.name)
    if arguments.json:
        obstacles = {**guest.obstacles, **own.obstacles}
        streams.json({**guest.as_json(), **own.as_json(), "obstacles": obstacles})
        return 0
    listing.show([guest], context.now_s(), streams)
    if own.hardware:
        _show_devices(own.hardware, streams)
    elif own.problem != guest.problem:
        streams.say(f"warning: its hardware is unknown: {own.problem}")
    for label, text in _facts(guest, own):
        if text:
            tables.paragraph(streams, f"{label + ':':<13}{text}", "  ")
    return 0


def _show_devices(hardware: Hardware, streams: Streams) -> None:
    disks = [_disk(disk) for disk in hardware.disks]
    tables.show(streams, tables.Table("", DISKS, disks, frozenset(("size", "used"))))
    cards = [_interface(card) for card in hardware.interfaces]
    tables.show(streams, tables.Table("", INTERFACES, cards))
    for disk in hardware.disks:
        if disk.problem:
            streams.say(f"warning: {disk.target}: {disk.problem}")


def _disk(disk: DiskReport) -> tuple[str, ...]:
    absent = UNKNOWN if disk.problem else "-"
    notes = [] if disk.device == "disk" else [disk.device]
    if disk.is_read_only and disk.device != "cdrom":
        notes.append("read-only")
    return (
        f"{disk.target} ({', '.join(notes)})" if notes else disk.target,
        disk.bus or "-",
        disk.format or "-",
        absent if disk.size_bytes is None else size(disk.size_bytes),
        absent if disk.used_bytes is None else size(disk.used_bytes),
        disk.source or "empty",
    )


def _interface(card: InterfaceReport) -> tuple[str, ...]:
    return (
        card.mac or "no fixed MAC",
        card.model or "-",
        f"{card.type} {card.source}".strip(),
        ", ".join(map(str, card.vlans)) or "-",
        "up" if card.is_connected else "UNPLUGGED",
    )


def _facts(guest: ListedGuest, own: GuestSettings) -> Iterator[tuple[str, str]]:
    yield "Title", guest.title or ""
    yield "Description", " ".join((guest.description or "").split())
    yield "Tags", ", ".join(guest.tags)
    yield "Addresses", ", ".join(guest.addresses or ())
    if own.hardware:
        yield "Machine", own.hardware.machine
        yield "Processor", own.hardware.cpu_model
        yield "Firmware", _firmware(own.hardware)
        yield "Boots from", ", ".join(own.hardware.boot_order)
        for name, source in own.hardware.removed_disks.items():
            yield "Removed", f"disk {name}, whose data was left in {source}"
        changes = own.next_start
        yield "Next start", UNKNOWN if changes is None else "; ".join(changes)
    yield "Storage", own.storage
    yield "Policy", ", ".join(_policy(own.policy))
    yield "Backups", _backup(own.backup) if own.backup else "not set up"
    yield "Not now", ", ".join(sorted({*guest.obstacles, *own.obstacles}))


def _firmware(hardware: Hardware) -> str:
    parts = [hardware.firmware.upper()]
    if hardware.can_secure_boot:
        parts.append("supports Secure Boot")
    if hardware.has_tpm:
        parts.append("TPM")
    return ", ".join(filter(None, parts))


def _policy(policy: GuestPolicy) -> Iterator[str]:
    if not policy.is_managed:
        yield "NOT MANAGED by Pacemaker"
    if policy.guest_class:
        yield f"class {policy.guest_class}"
    yield f"priority {policy.priority}"
    yield f"recovery {policy.recovery}"
    if policy.stop_timeout_s:
        yield f"stop timeout {duration(policy.stop_timeout_s, exact=True)}"


def _backup(backup: Backup) -> str:
    text = f"every {backup.interval_h} h"
    if backup.at:
        text += f" from {backup.at}"
    text += f" into {backup.folder}"
    if backup.offsite_file:
        text += ", and off site"
    counts = {
        "last": backup.keep_last,
        "daily": backup.keep_daily,
        "weekly": backup.keep_weekly,
        "monthly": backup.keep_monthly,
    }
    kept = ", ".join(f"{count} {word}" for word, count in counts.items() if count)
    return f"{text}; keeps {kept}"
