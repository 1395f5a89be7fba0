"""``vmha resize``: other hardware for a guest, which it keeps in a failover."""

from __future__ import annotations

import argparse
import os
import re
from collections.abc import Iterator, Mapping
from functools import partial

from vmha.agents.network import vlan
from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.command.tables import paragraph
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MEANT_AS_GIB, MIB, of_mib, size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.heartbeat.api.resize import Failure, HardwareRequest
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.resize.journal import Change
    from vmha.heartbeat.guests.resize.plan import ResizePlan
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Give a guest more or fewer processors, more or less memory, other disks, another ISO,
other network cards, or another boot order. Connect and disconnect its cards.

vmha first asks Pacemaker's scheduler whether all guests still run
after the loss of a node. Then it changes the running guest, its definition on every
node, and what Pacemaker counts for it. So the guest has the same hardware after a
failover. If one of these steps fails, all are undone, also if this command is killed.
Disks are never made smaller, and a removed disk keeps its data.

What needs a restart of the guest is refused before anything is changed. With
--next-start, and for a stopped guest, only the definitions change.

Exit codes: 0 changed; 1 refused or undone; 2 bad input, or the cluster
does not answer."""
EXAMPLES = """\
  vmha resize web1 --cpu 4 --memory 8192
  vmha resize db1 --disk vda=200G           # or vda=+50G
  vmha resize db1 --new-disk 100G
  vmha resize db1 --remove-disk vdb         # --attach-disk vdb brings it back
  vmha resize db1 --boot cdrom,vda
  vmha resize db1 --iso /srv/guests/tools.iso
  vmha resize db1 --memory 64G --next-start
  vmha resize db1 --memory 16G --dry-run    # shows what would happen
  vmha resize web1 --add-card bridge=lan1   # or bridge=lan1,vlan=20
  vmha resize web1 --vlan 52:54:00:12:34:56=30
  vmha resize web1 --remove-card 52:54:00:12:34:56
  vmha resize web2 --connect                # all cards, as after a clone
  vmha resize web1 --undo                   # after an interruption"""

MOST = 10**8  # MiB, as in a cluster file
LONGEST_DESCRIPTION = 1000  # the journal in the CIB has it twice for each node
MAC = r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}"  # an odd first byte is for a group
_DONE = {
    "now": "{0} runs with the change now.",
    "next-start": "{0} gets the change at its next start: vmha restart {0}",
    "stopped": "{0} gets the change at its next start: vmha start {0}",
}
_WORDS: Mapping[str, tuple[str, float]] = {
    "quota": ("{:g} % of a processor each", 1000),
    "shares": ("weight {:g}", 1),
    "total_bytes_sec": ("{:g} MiB/s", MIB),
    "total_iops_sec": ("{:g} requests/s", 1),
    "inbound.average": ("{:g} Mbit/s in", 125),
    "outbound.average": ("{:g} Mbit/s out", 125),
}
"""A limit by libvirt's name, in words, and how many of its units are one of ours."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the guest's resource")
    parser.add_argument(
        "--cpu", type=count, metavar="N", help="the number of processors"
    )
    parser.add_argument(
        "--memory", type=mib, metavar="SIZE", help="its memory, in MiB or as 8G"
    )
    parser.add_argument(
        "--disk",
        type=_disk,
        action="append",
        default=[],
        metavar="NAME=SIZE",
        help="the size of a disk, such as vda=200G or vda=+50G; can be repeated",
    )
    _add_drives(parser)
    _add_cards(parser)
    _add_links(parser)
    parser.add_argument(
        "--boot",
        type=_boot_order,
        default=(),
        metavar="DEVICES",
        help="the boot order from its next start, such as cdrom,vda: names of drives, "
        "addresses of cards, or disk, cdrom and network for the first of that kind",
    )
    text = "what the guest is for; an empty text removes its description"
    parser.add_argument("--description", type=_description, metavar="TEXT", help=text)
    parser.add_argument(
        "--next-start",
        action="store_true",
        help="leave the running guest as it is; this allows more than its maximum",
    )
    parser.add_argument(
        "--tolerate",
        type=int,
        choices=range(9),
        default=1,
        metavar="N",
        help="number of node failures to survive afterwards (default: 1)",
    )
    parser.add_argument(
        "--undo", action="store_true", help="undo a change that was interrupted"
    )
    parser.add_argument(
        "--force", action="store_true", help="accept objections, such as the forecast's"
    )
    parser.add_argument("--dry-run", action="store_true", help="change nothing")
    consent.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def _add_drives(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--new-disk",
        type=lambda text: mib(text, None) * MIB,
        action="append",
        default=[],
        metavar="SIZE",
        help="add an empty disk beside its first one, such as 100G; can be repeated",
    )
    parser.add_argument(
        "--remove-disk",
        action="append",
        default=[],
        metavar="NAME",
        help="take a disk away, such as vdb; its data is kept; can be repeated",
    )
    parser.add_argument(
        "--attach-disk",
        action="append",
        default=[],
        metavar="NAME",
        help="give it a removed disk back; can be repeated",
    )
    medium = parser.add_mutually_exclusive_group()
    medium.add_argument(
        "--iso",
        type=os.path.abspath,
        metavar="FILE",
        help="put this image into its CD drive; every node must have it",
    )
    medium.add_argument("--eject", action="store_true", help="empty its CD drive")


def _add_cards(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--add-card",
        type=_card,
        action="append",
        default=[],
        metavar="KIND=NAME",
        help="a new network card: bridge=NAME for a bridge of the nodes, network=NAME "
        "for a network of libvirt; add ,vlan=TAG or ,model=e1000e or ,mac=ADDRESS if "
        "wanted; can be repeated",
    )
    parser.add_argument(
        "--remove-card",
        type=_mac,
        action="append",
        default=[],
        metavar="ADDRESS",
        help="the hardware address (MAC) of a network card; can be repeated",
    )


def _add_links(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--connect",
        type=_mac,
        nargs="?",
        action="append",
        default=[],
        metavar="ADDRESS",
        help="plug in the cable of this card, or of all cards; can be repeated",
    )
    parser.add_argument(
        "--disconnect",
        type=_mac,
        action="append",
        default=[],
        metavar="ADDRESS",
        help="unplug the cable of a card, which stays in the guest; can be repeated",
    )
    parser.add_argument(
        "--vlan",
        type=_vlan,
        action="append",
        default=[],
        metavar="ADDRESS=TAG",
        help="put a card into this VLAN of its bridge, or into none; can be repeated",
    )


def count(text: str) -> int:
    """Return an argument as a number above 0; also for ``clone``."""
    if text.isascii() and text.isdecimal() and 1 <= int(text) <= MOST:
        return int(text)
    raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")


def mib(text: str, bare_unit: int | None = MIB) -> int:
    """Return an argument such as 4096 or 4G in MiB; also for ``clone``."""
    size_mib = amounts.mib(text, bare_unit)
    typed = text.strip()
    if not size_mib:
        raise argparse.ArgumentTypeError(f"{text!r} is not a size: give more than 0")
    if typed[-1].isdecimal() and size_mib <= MEANT_AS_GIB:
        raise argparse.ArgumentTypeError(
            f"{typed} would be {typed} MiB: write {typed}G, or {typed}M if you mean it"
        )
    if size_mib > MOST:
        raise argparse.ArgumentTypeError(f"{typed} is too much: at most {MOST} MiB")
    return size_mib


def _disk(text: str) -> tuple[str, int, bool]:
    """Return a name, bytes, and whether they are an addition."""
    name, equals, size = text.partition("=")
    if not (name and equals):
        raise argparse.ArgumentTypeError(
            f"{text!r} is not NAME=SIZE with M, G or T, such as vda=200G"
        )
    return name, mib(size.removeprefix("+"), None) * MIB, size.startswith("+")


def _mac(text: str) -> str:
    if re.fullmatch(MAC, text.lower()):
        return text.lower()
    raise argparse.ArgumentTypeError(
        f"{text!r} is not the hardware address of a card, such as 52:54:00:12:34:56"
    )


def _boot_order(text: str) -> tuple[str, ...]:
    names = tuple(name.strip() for name in text.lower().split(","))
    if not all(names) or len({*names}) < len(names):
        raise argparse.ArgumentTypeError(
            f"{text!r} is not a list of different devices, such as cdrom,vda"
        )
    return names


def _description(text: str) -> str:
    is_text = re.sub("[\n\t\xa0]", "", text).isprintable()
    if not is_text or len(text) > LONGEST_DESCRIPTION:
        raise argparse.ArgumentTypeError(
            f"give at most {LONGEST_DESCRIPTION} printable characters"
        )
    return text.strip()


def _vlan(text: str) -> tuple[str, int]:
    """Return a card's address and its tag, 0 for none."""
    address, equals, tag = text.partition("=")
    if not equals:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not ADDRESS=TAG or ADDRESS=none, such as 52:54:00:12:34:56=20"
        )
    try:
        return _mac(address), 0 if tag == "none" else vlan.tag_of(tag)
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"{error}, or none") from error


def _tagged(bridge: str, tag: str) -> str:
    """Return the bridge of a VLAN."""
    if not bridge:
        raise argparse.ArgumentTypeError("vlan= needs bridge=NAME, not a network")
    try:
        return vlan.on(bridge, vlan.tag_of(tag)).bridge
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error


def _card(text: str) -> tuple[str, str, str, str]:
    """Return the fields of ``cards.NewCard``."""
    from vmha.heartbeat.api.resize import KINDS, MODELS

    given = dict(part.partition("=")[::2] for part in text.split(","))
    kinds = [kind for kind in KINDS if given.get(kind)]
    if len(kinds) != 1 or {*given} - {*kinds, "model", "mac", "vlan"}:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not bridge=NAME or network=NAME, with vlan=, model= and "
            "mac= if wanted, such as bridge=lan1,model=virtio"
        )
    model, address = given.get("model", MODELS[0]), given.get("mac")
    if model not in MODELS:
        raise argparse.ArgumentTypeError(
            f"{model!r} is not a model that a running guest can get: give "
            f"{' or '.join(MODELS)}"
        )
    mac = "" if address is None else _mac(address)
    if text.count("vlan=") > 1:
        raise argparse.ArgumentTypeError("a card has one VLAN: add a card for each")
    if "vlan" in given:
        given["bridge"] = _tagged(given.get("bridge", ""), given["vlan"])
    return kinds[0], given[kinds[0]], model, mac


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the change, ask, and make it."""
    from vmha.heartbeat.api.resize import HardwareRequest, NewCard, Resize, resize, undo

    context = terminal.context(arguments, streams, partial(_show, streams))
    if arguments.undo and arguments.dry_run:
        raise BadUsage("--undo has no dry run: leave out one of them", "--dry-run")
    if arguments.undo:
        return _undone(arguments, streams, undo(context, arguments.guest))
    asked = _asked(arguments)
    cards = tuple(NewCard(*card) for card in arguments.add_card)
    if asked == HardwareRequest(is_later=asked.is_later) and not cards:
        text = "give at least one of --cpu, --memory, --disk, --add-card, --remove-card"
        text += ", --new-disk, --remove-disk, --attach-disk, --iso, --eject, --boot"
        raise BadUsage(
            f"{text}, --connect, --disconnect, --vlan, --description", "--cpu"
        )
    _require_consistent(asked)
    failed = partial(_failed, arguments, streams)
    request = Resize(arguments.guest, asked, arguments.tolerate, cards, failed)
    outcome = resize(context, request, terminal.consent(arguments, streams))
    plan = outcome.plan
    is_refused = bool(outcome.refusals)
    is_done = not is_refused and (plan.is_empty or not arguments.dry_run)
    done = "\n".join(_done(arguments.guest, plan.facts))
    if outcome.result:
        failed(outcome.result)
    elif arguments.json:
        refused = [refusal.as_json() for refusal in plan.refusals if is_refused]
        end = {"sentence": done} if is_done and not plan.is_empty else {}
        streams.json({**plan.facts, "done": is_done, "refused": refused, **end})
    elif is_refused:
        terminal.refused(outcome.refusals, streams)
    elif not is_done:
        streams.line("Nothing was changed (--dry-run).")
    if is_done and not (outcome.result or plan.is_empty):
        with streams.result():
            streams.line(done)
    return terminal.NO if outcome.result or is_refused else 0


def _done(guest: str, facts: Mapping[str, Any]) -> Iterator[str]:
    """Yield the lines that end a change."""
    yield _DONE[facts["when"]].format(guest)
    if facts["boot"] and facts["when"] == "now":
        yield f"The boot order holds from its next start: vmha restart {guest}"
    for name, source in facts["removed_disks"].items():
        yield f"The data of {name} stays in {source}"
        yield f"To get it back: vmha resize {guest} --attach-disk {name}"


def _require_consistent(asked: HardwareRequest) -> None:
    """Raise BadUsage if two options want opposite things of one device."""
    devices = asked.devices
    changed_disks = (*devices.attached_disks, *asked.disks, *devices.boot)
    changed_cards = (*devices.connected, *devices.disconnected, *devices.boot)
    for flag, names, others in (
        ("--remove-disk", devices.removed_disks, changed_disks),
        ("--remove-card", asked.removed, (*changed_cards, *devices.vlans)),
        ("--disconnect", devices.disconnected, devices.connected),
    ):
        if both := {*names} & {*others}:
            text = f"{flag} {min(both)} contradicts another option: leave one out"
            raise BadUsage(text, flag)
    if devices.attached_disks and asked.new_disks:  # they could get the same slot
        text = "use --attach-disk first, and --new-disk in a second command"
        raise BadUsage(text, "--new-disk")


def _asked(arguments: argparse.Namespace) -> HardwareRequest:
    from vmha.heartbeat.api.resize import EVERY_CARD, DeviceRequest, HardwareRequest

    devices = DeviceRequest(
        removed_disks=tuple(dict.fromkeys(arguments.remove_disk)),
        attached_disks=tuple(dict.fromkeys(arguments.attach_disk)),
        connected=tuple(mac or EVERY_CARD for mac in arguments.connect),
        disconnected=tuple(dict.fromkeys(arguments.disconnect)),
        boot=arguments.boot,
        vlans=dict(arguments.vlan),
        description=arguments.description,
    )
    is_added = {name: is_more for name, _, is_more in arguments.disk}
    return HardwareRequest(
        arguments.cpu,
        arguments.memory,
        {name: size_bytes for name, size_bytes, _ in arguments.disk},
        removed=tuple(dict.fromkeys(arguments.remove_card)),
        relative=tuple(filter(is_added.get, is_added)),
        new_disks=tuple(arguments.new_disk),
        iso="" if arguments.eject else arguments.iso,
        is_later=arguments.next_start,
        devices=devices,
    )


def _failed(arguments: argparse.Namespace, streams: Streams, failure: Failure) -> None:
    if arguments.json:
        streams.json({"done": False, **failure._asdict()})
    with streams.result():
        streams.say(f"the change has failed: {failure.error}")
        _show_undone(arguments.guest, failure.not_undone, streams)


def _undone(
    arguments: argparse.Namespace, streams: Streams, left: list[str] | None
) -> int:
    if arguments.json:
        streams.json({"undone": left == [], "not_undone": left or []})
    with streams.result():
        _show_undone(arguments.guest, left, streams)
    return 0 if left == [] else terminal.NO


def _show_undone(guest: str, left: list[str] | None, streams: Streams) -> None:
    if left is None:
        streams.say(f"no change of {guest} was interrupted")
    else:
        kept = "\n".join(f"not undone: {part}" for part in left)
        streams.say(kept or f"{guest} is as it was before")


def _show(streams: Streams, plan: Plan[ResizePlan]) -> None:
    if not (plan.refusals and plan.is_empty):
        change = plan.details.change
        is_later = plan.details.when != "now"
        place = "at its next start" if is_later else f"on {change.node}"
        lines = [*_edited(plan.facts, is_later), *_devices(plan.facts), *_lines(change)]
        _print(f"{change.guest} {place}", lines, plan.details.takes_s, streams)
    if plan.details.is_unconfirmed:
        streams.line("  (it does not report its memory: check there that it has more)")


def show_change(change: Change, streams: Streams) -> None:
    """Show what would change; also for ``limit``."""
    _print(
        f"{change.guest} on {change.node}", [*_lines(change)], change.takes_s, streams
    )


def _print(title: str, lines: list[str], takes_s: int, streams: Streams) -> None:
    streams.line(f"{title}:")
    last = f"takes about {duration(takes_s)}" if takes_s else "nothing to change"
    for line in (*lines, last):
        paragraph(streams, line, "  ")


def _edited(facts: Mapping[str, Any], is_later: bool) -> Iterator[str]:
    """Yield the changes of drives, and those for the next start."""
    if is_later:
        old, new = facts["before"], facts["after"]
        if old["cpu"] != new["cpu"]:
            yield f"processors: {old['cpu']} → {new['cpu']}"
        if old["memory_mib"] != new["memory_mib"]:
            yield f"memory: {of_mib(old['memory_mib'])} → {of_mib(new['memory_mib'])}"
        for verb, macs in facts["cards"].items():
            yield from (f"network card {mac}: {verb}" for mac in macs)
        yield from (_grown(name, **disk) for name, disk in facts["disks"].items())
    if iso := facts["iso"]:
        yield f"CD drive: {iso['before'] or 'empty'} → {iso['after'] or 'empty'}"
    for name, disk in facts["new_disks"].items():
        yield f"new disk {name}: {size(disk['size_bytes'])} in {disk['path']}"
    if facts["new_disks"]:
        yield (
            "(a restore of an earlier backup leaves a new disk as it is; a revert to "
            "an earlier snapshot needs --remove-disk first)"
        )


def _devices(facts: Mapping[str, Any]) -> Iterator[str]:
    """Yield the changes of links, the boot order and removed disks."""
    is_now = facts["when"] == "now"
    for verb in ("connected", "disconnected"):
        yield from (f"network card {mac}: {verb}" for mac in facts[verb])
    for mac, bridges in facts["bridges"].items():
        old, new = (vlan.of_bridge(name) or name for name in bridges.values())
        yield f"network card {mac}: {old} → {new}"
    if "new_description" in facts:
        yield f"description: {' '.join(facts['new_description'].split()) or 'none'}"
    if boot := facts["boot"]:
        before = ", ".join(boot["before"]) or "the default"
        when = ", from its next start" if is_now else ""
        yield f"boot order: {before} → {', '.join(boot['after'])}{when}"
    for name, source in facts["attached_disks"].items():
        yield f"disk {name}: attached again, with the data in {source}"
    for name, source in facts["removed_disks"].items():
        yield f"disk {name}: removed; its data and snapshots stay in {source}"
    if facts["removed_disks"]:
        yield (
            "(new backups and snapshots lack a removed disk, and a second site "
            "deletes its replica; take the disk out of the guest's fstab)"
        )
        if is_now:
            yield "(unmount it first: a guest also gives up a disk that it still uses)"


def _grown(name: str, before: int, after: int) -> str:
    sizes = f"{size(before, exact=True)} → {size(after, exact=True)}"
    return f"disk {name}: {sizes}, which cannot be undone"


def _lines(change: Change) -> Iterator[str]:
    """Yield what changes, one line each."""
    before, after = change.running
    if after.cpu != before.cpu:
        yield f"processors: {before.cpu} → {after.cpu}"
    if after.memory_kib != before.memory_kib:
        yield (
            f"memory: {of_mib(before.memory_kib // 1024)} → "
            f"{of_mib(after.memory_kib // 1024)}"
        )
        if after.total_kib == before.total_kib:
            yield (
                f"(Pacemaker still counts {of_mib(after.total_kib // 1024)}: the "
                "guest may get it back without a restart)"
            )
    yield from (f"network card {mac}: new" for mac in after.macs)
    yield from (f"network card {mac}: removed" for mac in before.macs)
    for place, values in after.limits.items():
        if values != before.limits.get(place, {}):
            each = dict(values)
            if after.is_container and "quota" in each:  # it is for all processors
                each["quota"] //= after.cpu
            yield f"limit of {place}: {_limits(each)}"
    for name, (old, new) in change.disks.items():
        yield _grown(name, old, new)
    differing = [n for n, pair in change.definitions.items() if pair.differs]
    if differing:
        yield f"its definition on {', '.join(differing)}"


def _limits(values: Mapping[str, int]) -> str:
    """Return the limits of one place for people; other people's by libvirt's names."""
    parts = []
    for name, value in values.items():
        words, unit = _WORDS.get(name, (f"{name} {{:g}}", 1))
        parts.append(words.format(value / unit))
    return ", ".join(parts) or "none"
