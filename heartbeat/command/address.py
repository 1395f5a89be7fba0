"""``vmha address``: another IP address for a running guest, which can be confirmed."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import MINUTE, duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.address import Exchange, Seen
    from vmha.heartbeat.guests.guest_agent import Inside
    from vmha.heartbeat.operation.refusal import Refusal

DESCRIPTION = """\
Replace an IPv4 address of a running Linux guest by another one of the same network. The
guest first gets the new address beside the old one, for two minutes, and the nodes of
the cluster try to reach it. Then you are asked to confirm it. If you don't, or this
command or its node dies, the guest removes the new address by itself.

With the confirmation the new address is written to the guest's network configuration,
so the guest has it after a restart and after a failover. The old one stays for an hour,
for clients that still know it; --release removes it sooner if it is unused. To undo the
change, exchange the two addresses.

The guest needs qemu-guest-agent, which must be allowed to run programs (guest-exec).
In a guest with enforcing SELinux the agent cannot change addresses.

Exit codes: 0 the guest has the new address; 1 refused, or not confirmed; 2 bad input,
or the cluster does not answer."""
EXAMPLES = """\
  vmha address web1 10.0.0.5 10.0.0.9
  vmha address web1 10.0.0.5 10.0.0.9 --dry-run
  vmha address web1 10.0.0.5 10.0.0.9 --release    # later: remove the old one
  vmha address web1 10.0.0.9 10.0.0.5    # undo"""
NO = 1
ASKS_S = 60.0
WAIT_S = 120
REST_MIN = 60
MARGIN_S = 120.0


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="its resource")
    parser.add_argument("old", metavar="OLD", type=_address, help="its address now")
    parser.add_argument("new", metavar="NEW", type=_address, help="its new address")
    parser.add_argument(
        "--wait",
        type=amounts.whole(1, 100_000),
        default=WAIT_S,
        metavar="S",
        help="how long you can confirm, in seconds or as 5m (default: %(default)s)",
    )
    parser.add_argument(
        "--keep",
        type=amounts.whole(1, 100_000, MINUTE),
        default=REST_MIN,
        metavar="MIN",
        help="how long the old address stays afterwards, in minutes or as 2h (default: "
        "%(default)s)",
    )
    text = "after the change: remove the old address now, if it is unused"
    parser.add_argument("--release", action="store_true", help=text)
    parser.add_argument("--dry-run", action="store_true", help="check only")
    consent.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def _address(text: str) -> str:
    import ipaddress

    try:
        return str(ipaddress.IPv4Address(text))
    except ValueError:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not an IPv4 address, such as 10.0.0.9"
        ) from None


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Check, try the new address, and keep it if that is confirmed."""
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.errors import Refused
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.guests import address
    from vmha.heartbeat.guests import running as reboot
    from vmha.heartbeat.guests.guest_agent import Inside
    from vmha.heartbeat.operation import claim

    if arguments.old == arguments.new:
        raise BadUsage("OLD and NEW are the same address", "NEW")
    consent.require_root("another address")
    deadline = Deadline(ASKS_S)
    nodes = Nodes(pacemaker.Cluster({}).node_name(deadline), streams.environ)
    context = terminal.context(arguments, streams)
    guest = reboot.find(context, arguments.guest)
    if guest.is_busy or not guest.answers:
        why = "is being migrated or backed up" if guest.is_busy else "has no agent"
        raise Refused(f"{guest.name} {why}: qemu-guest-agent does not answer there")
    inside = Inside(guest, nodes)
    streams.progress(f"asking {guest.name}")
    seen = address.look(arguments.old, arguments.new, inside)
    if arguments.release:
        return _release(seen, inside, nodes, arguments, streams)
    against = list(address.obstacles(guest.name, arguments.old, arguments.new, seen))
    if against:
        return _refused(against, arguments, streams)
    wanted = address.exchange(
        arguments.old, arguments.new, seen, arguments.wait, 60 * arguments.keep
    )
    if not arguments.json:
        _describe(wanted, seen, arguments.guest, streams)
    if arguments.dry_run:
        return _ended(wanted, [], arguments, streams, is_done=False)
    if not consent.is_given("Try the new address?", arguments, streams):
        streams.say("nothing was changed")
        return NO
    with claim.held("address", nodes, arguments.wait + MARGIN_S):
        reboot.require_unchanged(context, guest)
        seen = address.look(arguments.old, arguments.new, inside)
        against = list(address.obstacles(guest.name, wanted.old, wanted.new, seen))
        if against:  # somebody else has been faster than the answer
            return _refused(against, arguments, streams)
        return _conduct(wanted, inside, nodes, arguments, streams)


def _release(
    seen: Seen,
    inside: Inside,
    nodes: Nodes,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Remove the old address before its time is over."""
    from vmha.heartbeat.guests import address
    from vmha.heartbeat.operation import claim

    guest, old, new = arguments.guest, arguments.old, arguments.new
    against = list(address.needed(guest, old, new, seen))
    if not (against or arguments.dry_run):
        if not consent.is_given(f"{old} is unused now. Remove it?", arguments, streams):
            streams.say("nothing was changed")
            return NO
        with claim.held("address", nodes, MARGIN_S):
            against = address.release(guest, old, new, inside)
    if against:
        return _refused(against, arguments, streams)
    if arguments.json:
        streams.json({"guest": guest, "done": not arguments.dry_run, "refused": []})
    elif arguments.dry_run:
        streams.line(f"{old} is unused now. Nothing was changed (--dry-run).")
    else:
        streams.line(f"Done. {guest} no longer has {old}.")
    return 0


def _conduct(
    wanted: Exchange,
    inside: Inside,
    nodes: Nodes,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    from vmha.heartbeat.guests import address

    names = _members()

    def reach(one: str) -> list[str]:
        streams.progress(f"asking who reaches {one}")
        return address.answering(one, nodes, names)

    def is_confirmed(before: list[str], reached: list[str]) -> bool:
        return _is_confirmed(wanted, before, reached, arguments, streams)

    reached, is_kept = address.conduct(wanted, inside, reach, is_confirmed)
    return _ended(wanted, reached, arguments, streams, is_kept)


def _members() -> list[str]:
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster

    return sorted(Configuration(Cluster({}).read(Deadline(ASKS_S))).members)


def _is_confirmed(
    wanted: Exchange,
    before: list[str],
    reached: list[str],
    arguments: argparse.Namespace,
    streams: Streams,
) -> bool:
    """Return whether the new address works, and an administrator says so."""
    if reached:
        streams.say(f"{wanted.new} answers {', '.join(reached)}")
    elif before:
        names = ", ".join(before)
        streams.say(f"no node reaches {wanted.new}, but {names} can reach {wanted.old}")
        return False
    else:
        streams.say(f"no node can reach {wanted.old} or {wanted.new}: try it yourself")
        if arguments.yes:
            streams.say("without --yes you can confirm it")
            return False
    question = (
        f"Keep {wanted.new}? Otherwise it goes within "
        f"{duration(wanted.wait_s, exact=True)}."
    )
    return consent.is_given(question, arguments, streams)


def _describe(wanted: Exchange, seen: Seen, guest: str, streams: Streams) -> None:
    from vmha.heartbeat.clusterfile.guesses import listed

    device = wanted.place.device
    streams.line(f"{guest}, {device}: {wanted.old} → {wanted.new}")
    streams.line(f"  also in {', '.join(wanted.files)}")
    streams.line("  takes a few seconds until you can confirm it")
    if seen.ports:
        ports = listed(map(str, seen.ports))
        streams.line(f"  {wanted.old} is in use now (ports: {ports})")


def _refused(
    against: list[Refusal], arguments: argparse.Namespace, streams: Streams
) -> int:
    if arguments.json:
        reasons = [one.as_json() for one in against]
        streams.json({"guest": arguments.guest, "done": False, "refused": reasons})
        return NO
    for one in against:
        streams.say(f"refused: {one.text}")
    streams.say("nothing was changed")
    return NO


def _ended(
    wanted: Exchange,
    reached: list[str],
    arguments: argparse.Namespace,
    streams: Streams,
    is_done: bool,
) -> int:
    if arguments.json:
        found = {**wanted._asdict(), "place": wanted.place._asdict()}
        answer = {"guest": arguments.guest, "done": is_done, "refused": []}
        streams.json({**answer, **found, "answers": reached})
    elif arguments.dry_run:
        streams.line("Nothing was changed (--dry-run).")
    elif is_done:
        streams.line(
            f"Done. {wanted.old} stays for "
            f"{duration(arguments.keep * MINUTE, exact=True)}. Change it where else "
            "it is used: in DNS, in /etc/hosts, in the settings of services."
        )
    else:
        streams.say(f"not confirmed: {arguments.guest} has {wanted.old} as before")
    return 0 if is_done or arguments.dry_run else NO
