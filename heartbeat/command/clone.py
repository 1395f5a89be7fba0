"""``vmha clone``; ``vmha backup restore --as`` shares its options and its printer."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, disks, seed, terminal
from vmha.heartbeat.command.resize import count, mib
from vmha.heartbeat.text.sizes import of_mib
from vmha.heartbeat.text.times import both

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.clone import CloneOutcome, CloneResult
    from vmha.heartbeat.backup.clone.newcomer import Newcomer
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Make new guests from another one, and add them to the cluster. Each gets another name,
UUID, network addresses (MAC) and disks. The original may run or be stopped: a template
is a stopped guest. It is copied as it is now, unless --at names one of its backups.

vmha asks Pacemaker's scheduler first whether all guests still run after the loss of a
node. virt-sysprep, if this node has it, renews host name, host keys and machine id.
With --address the guest's cloud-init does that too, and sets the address. The guest may
still have the original's, so its cards are unplugged, unless you add --connect.

Exit codes: 0 all new guests run; 1 refused, or one does not start; 2 bad input."""
EXAMPLES = """\
  vmha clone template web1 web2 web3 --address dhcp --connect
  vmha clone web1 web2 --address 192.0.2.7/24 --gateway 192.0.2.1 --dns 192.0.2.53
  vmha clone db1 db1-test --cpu 2 --memory 4096 --at '2026-12-16 20:00+01:00'"""
AT = "this time, such as '2026-12-16 20:00+01:00'; UTC without an offset"
RENEWED = "virt-sysprep gave it a new host name, SSH host keys and machine id."
SAME = "It may still have the original's host name, SSH host keys and machine id: {}."
SEEDED = "If it has cloud-init, that now renews these, and sets the IP address."
SAME_ADDRESS = "Static IP addresses are still those of the original."
RENEWED_CONTAINER = "It has a new host name, SSH host keys and machine id."
SAME_INSIDE = "IP addresses that its own files set are still those of the original."
NO_NETWORK = "It has no network. To give it one, see docs/reference/containers.md."
UNPLUGGED = (
    "Its network cards are unplugged. Check its addresses with vmha console, then "
    "plug them in: vmha resize {} --connect"
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the original")
    parser.add_argument("names", metavar="NEW", nargs="+", help="the new guests")
    at = f"use the newest backup up to {AT}"
    parser.add_argument("--at", metavar="TIME", default="", help=at)
    foreign = "with --at: use a backup of another guest or cluster with this name"
    parser.add_argument("--foreign", action="store_true", help=foreign)
    parser.add_argument("--cpu", type=count, metavar="N", help="number of processors")
    parser.add_argument("--memory", type=mib, metavar="SIZE", help="in MiB, or as 8G")
    seed.add_address(parser)
    add_common(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")
    consent.add(parser)
    disks.add_dry_run(parser)


def add_common(parser: argparse._ActionsContainer, forces: str = "") -> None:
    """Declare what a restore beside the original has as well."""
    folder = "a storage's name, or a folder for its disks (default: as the original)"
    parser.add_argument(
        "--disks", "--storage", metavar="STORAGE", default="", help=folder
    )
    connected = (
        "plug its network cards in; only if DHCP or cloud-init gives it new addresses"
    )
    parser.add_argument("--connected", "--connect", action="store_true", help=connected)
    # With two names, these abbreviations would be ambiguous.
    short = ("--co", "--con", "--conn", "--conne", "--connec")
    parser.add_argument(
        *short, dest="connected", action="store_true", help=argparse.SUPPRESS
    )
    force = "accept the objections of the forecast"
    parser.add_argument("--force", action="store_true", help=force + forces)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Make the guest; 1 if that is refused, or it does not start."""
    from vmha.heartbeat.api import clone as api

    network = seed.network(arguments)
    if network:
        for remark in network.remarks():
            streams.say(remark)
    name, *further = arguments.names
    size = (arguments.cpu, arguments.memory)
    options = api.CloneOptions(
        name, arguments.disks, *size, arguments.connected, network
    )
    wanted = api.BackupChoice(arguments.at, arguments.foreign)
    context = terminal.context(arguments, streams, lambda p: _plan(p.details, streams))
    allowed = terminal.consent(arguments, streams)
    outcome = api.clone(context, arguments.guest, wanted, options, allowed, further)
    return _ended(outcome, arguments, streams)


def restore_as(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do the same for the arguments of ``vmha backup restore --as``."""
    from vmha.heartbeat.api import clone as api

    options = api.CloneOptions(
        arguments.new, arguments.disks, is_connected=arguments.connected
    )
    wanted = api.BackupChoice(arguments.at, arguments.foreign)
    context = terminal.context(arguments, streams, lambda p: _plan(p.details, streams))
    allowed = terminal.consent(arguments, streams)
    outcome = api.restore_as(context, arguments.guests[0], wanted, options, allowed)
    return _ended(outcome, arguments, streams)


def _plan(guests: list[Newcomer], streams: Streams) -> None:
    copy = guests[0].copy
    wanted = guests[0].wanted
    names = ", ".join(new.wanted.name for new in guests)
    if copy.name:
        streams.line(f"{names}, from the backup {copy.name} of {copy.guest}:")
        streams.line(f"  taken at {both(copy.at_s)}")
    else:
        state = "is stopped" if copy.was_stopped else "keeps running"
        streams.line(f"{names}, from {copy.guest}, which {state}:")
    streams.line(f"  processors: {wanted.cpu}, memory: {of_mib(wanted.memory_mib)}")
    for new in guests:
        for path in new.written:
            streams.line(f"  {path}")
    for lacking in guests[0].guest.lacks:
        streams.line(f"  without {lacking}")


def _ended(
    outcome: CloneOutcome,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    if outcome.refusals and arguments.json:
        streams.json({"done": False, "refused": [r.text for r in outcome.refusals]})
        return terminal.NO
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if outcome.result is None:
        return disks.dry_run(outcome.plan, arguments, streams)
    is_done = all(result.node for result in outcome.result)
    if arguments.json:
        answers = [_answer(result) for result in outcome.result]
        streams.json({"done": is_done, **answers[0], "guests": answers})
    with streams.result():
        _report(outcome.result, arguments.connected, streams)
    return int(not is_done)


def _answer(result: CloneResult) -> dict[str, object]:
    guest = result.new.guest
    return {
        "guest": guest.name,
        "uuid": guest.uuid,
        "node": result.node,
        "lacks": guest.lacks,
        "sysprep": not result.not_renewed,
    }


def _report(results: list[CloneResult], is_connected: bool, streams: Streams) -> None:
    """Say where each guest runs, and only once what is the same for several."""
    alike: dict[str, list[str]] = {}
    for new, node, not_renewed in results:
        name = new.guest.name
        if node:
            streams.line(f"{name} runs on {node}.")
            alike.setdefault(not_renewed, []).append(name)
        else:
            streams.say(
                f"{name} is in the cluster, but does not run: vmha explain {name}"
            )
    guest = results[0].new.guest
    for reason, names in alike.items():
        if len(results) > 1:
            streams.line(f"For each of {', '.join(names)}:")
        if guest.folders:
            streams.line(SAME.format(reason) if reason else RENEWED_CONTAINER)
            streams.line(SAME_INSIDE if is_connected else NO_NETWORK)
            continue
        streams.line(SAME.format(reason) if reason else RENEWED)
        streams.line(SEEDED if any(f.texts for f in guest.files) else SAME_ADDRESS)
        if not is_connected:
            streams.line(UNPLUGGED.format(names[0] if len(names) == 1 else "GUEST"))
