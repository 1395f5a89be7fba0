"""``vmha resize``: other hardware for a running guest, which it keeps in a failover."""

from __future__ import annotations

import argparse
import re

from vmha.heartbeat.command import amounts, consent, hardware
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.sizes import MEANT_AS_GIB, MIB

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.resize.asking import Nodes
    from vmha.heartbeat.guests.resize.change import Asked
    from vmha.heartbeat.guests.resize.journal import Change
    from vmha.heartbeat.guests.resize.situation import Known

DESCRIPTION = """\
Give a running guest more or fewer processors, more or less memory, larger disks, or
other network cards. vmha first asks Pacemaker's scheduler whether all guests still run
after the loss of a node. Then it changes the running guest, its definition on every
node, and what Pacemaker counts for it. So the guest has the same hardware after a
failover. If one of these steps fails, all are undone, also if this command is killed.
Disks are never made smaller.

What needs a restart of the guest is refused before anything is changed.

Exit codes: 0 the guest has it; 1 refused or undone; 2 bad input, or the cluster
does not answer."""
EXAMPLES = """\
  vmha resize web1 --cpu 4 --memory 8192
  vmha resize db1 --disk vda=200G
  vmha resize db1 --memory 16G --dry-run    # shows what would happen
  vmha resize web1 --add-card bridge=lan1
  vmha resize web1 --remove-card 52:54:00:12:34:56
  vmha resize web1 --undo                   # after an interruption"""

NO = 1
MOST = 10**8  # MiB, as in a cluster file
MAC = r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}"  # an odd first byte is for a group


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
        help="the size of a disk, such as vda=200G; can be repeated",
    )
    _add_cards(parser)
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
        "--force", action="store_true", help="accept the objections of the forecast"
    )
    parser.add_argument("--dry-run", action="store_true", help="change nothing")
    consent.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def _add_cards(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--add-card",
        type=_card,
        action="append",
        default=[],
        metavar="KIND=NAME",
        help="a new network card: bridge=NAME for a bridge of the nodes, network=NAME "
        "for a network of libvirt; add ,model=e1000e or ,mac=ADDRESS if wanted; can be "
        "repeated",
    )
    parser.add_argument(
        "--remove-card",
        type=_mac,
        action="append",
        default=[],
        metavar="ADDRESS",
        help="the hardware address (MAC) of a network card; can be repeated",
    )


def count(text: str) -> int:
    """Return an argument as a number above 0; also for ``clone``."""
    if text.isascii() and text.isdecimal() and 1 <= int(text) <= MOST:
        return int(text)
    raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")


def mib(text: str, bare_unit: int | None = MIB) -> int:
    """Return an argument such as 4096 or 4G in MiB; also for ``clone``."""
    size_mib, typed = amounts.mib(text, bare_unit), text.strip()
    if not size_mib:
        raise argparse.ArgumentTypeError(f"{text!r} is not a size: give more than 0")
    if typed[-1].isdecimal() and size_mib <= MEANT_AS_GIB:
        raise argparse.ArgumentTypeError(
            f"{typed} would be {typed} MiB: write {typed}G, or {typed}M if you mean it"
        )
    if size_mib > MOST:
        raise argparse.ArgumentTypeError(f"{typed} is too much: at most {MOST} MiB")
    return size_mib


def _disk(text: str) -> tuple[str, int]:
    name, equals, size = text.partition("=")
    if not (name and equals):
        raise argparse.ArgumentTypeError(
            f"{text!r} is not NAME=SIZE with M, G or T, such as vda=200G"
        )
    return name, mib(size, None) * MIB


def _mac(text: str) -> str:
    if re.fullmatch(MAC, text.lower()):
        return text.lower()
    raise argparse.ArgumentTypeError(
        f"{text!r} is not the hardware address of a card, such as 52:54:00:12:34:56"
    )


def _card(text: str) -> tuple[str, str, str, str]:
    """Return the fields of ``cards.Wanted``."""
    from vmha.heartbeat.guests.resize.cards import KINDS, MODELS

    given = dict(part.partition("=")[::2] for part in text.split(","))
    kinds = [kind for kind in KINDS if given.get(kind)]
    if len(kinds) != 1 or {*given} - {*kinds, "model", "mac"}:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not bridge=NAME or network=NAME, with model= and mac= if "
            "wanted, such as bridge=lan1,model=virtio"
        )
    model, address = given.get("model", MODELS[0]), given.get("mac")
    if model not in MODELS:
        raise argparse.ArgumentTypeError(
            f"{model!r} is not a model that a running guest can get: give "
            f"{' or '.join(MODELS)}"
        )
    mac = "" if address is None else _mac(address)
    return kinds[0], given[kinds[0]], model, mac


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the change, ask, and make it."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.command.plan import shown
    from vmha.heartbeat.guests.resize import situation
    from vmha.heartbeat.guests.resize.cards import Wanted

    if arguments.undo and arguments.dry_run:
        raise BadUsage("--undo has no dry run: leave out one of them", "--dry-run")
    asked = None if arguments.undo else _asked(arguments)
    consent.require_root("a resize")
    nodes = hardware.nodes_of(streams)
    if asked is None:
        return _undo(arguments, nodes, streams)
    hardware.refuse_unfinished()
    streams.progress("asking the cluster and its nodes")
    known = situation.look(
        arguments.guest,
        asked,
        nodes,
        arguments.tolerate,
        Deadline(hardware.ASKS_S),
        shown(streams),
        tuple(Wanted(*one) for one in arguments.add_card),
    )
    if not arguments.json and not (known.refusals and known.change.is_empty):
        _describe(known, streams)
    if any(not (one.can_force and arguments.force) for one in known.refusals):
        return _refused(known, arguments, streams)
    if known.change.is_empty or arguments.dry_run:
        return _ended(known.change, arguments, streams, is_done=known.change.is_empty)
    if not consent.is_given("Make this change?", arguments, streams):
        streams.say("nothing was changed")
        return NO

    def failed(reason: str, left: list[str]) -> None:
        _failed(reason, left, arguments, streams)

    if not hardware.conduct(known, nodes, streams, failed, "resize"):
        return NO
    return _ended(known.change, arguments, streams, is_done=True)


def _asked(arguments: argparse.Namespace) -> Asked:
    from vmha.heartbeat.guests.resize.change import Asked

    size = arguments.cpu is not None or arguments.memory is not None
    if not (size or arguments.disk or arguments.add_card or arguments.remove_card):
        text = "give at least one of --cpu, --memory, --disk, --add-card, --remove-card"
        raise BadUsage(text, "--cpu")
    return Asked(
        arguments.cpu,
        arguments.memory,
        dict(arguments.disk),
        removed=tuple(dict.fromkeys(arguments.remove_card)),
    )


def _describe(known: Known, streams: Streams) -> None:
    """Show what would change."""
    change = known.change
    streams.line(f"{change.guest} on {change.node}:")
    for line in list(hardware.lines(change)) or ["nothing to change"]:
        streams.line(f"  {line}")
    if known.is_unconfirmed:
        streams.line("  (it does not report its memory: check there that it has more)")


def _refused(known: Known, arguments: argparse.Namespace, streams: Streams) -> int:
    if arguments.json:
        reasons = [one.as_json() for one in known.refusals]
        answer = hardware.as_json(known.change)
        streams.json({**answer, "done": False, "refused": reasons})
        return NO
    for one in known.refusals:
        hint = " (--force accepts it)" if one.can_force else ""
        streams.say(f"refused: {one.text}{hint}")
    streams.say("nothing was changed")
    return NO


def _failed(
    reason: str, left: list[str], arguments: argparse.Namespace, streams: Streams
) -> None:
    if arguments.json:
        streams.json({"done": False, "error": reason, "not_undone": left})
        return
    streams.say(f"the change has failed: {reason}")
    hardware.say_left(arguments.guest, left, streams)


def _undo(arguments: argparse.Namespace, nodes: Nodes, streams: Streams) -> int:
    from vmha.heartbeat.guests.resize.conduct import undo_last

    guest = arguments.guest
    left = undo_last(guest, nodes.own, streams.environ)
    if arguments.json:
        streams.json({"undone": left == [], "not_undone": left or []})
    elif left is None:
        streams.say(f"no change of {guest} was interrupted")
    else:
        hardware.say_left(guest, left, streams)
    return 0 if left == [] else NO


def _ended(
    change: Change, arguments: argparse.Namespace, streams: Streams, is_done: bool
) -> int:
    if arguments.json:
        streams.json({**hardware.as_json(change), "done": is_done, "refused": []})
    elif is_done and not change.is_empty:
        streams.line(
            "Done. If a cluster file describes this guest, change it there too."
        )
    elif not is_done:
        streams.line("Nothing was changed (--dry-run).")
    return 0
