"""``vmha address``: another IP address for a running guest, which can be confirmed."""

from __future__ import annotations

import argparse
from functools import partial

from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.text.durations import MINUTE, duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.address import AddressPlan
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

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
WAIT_S = 120
REST_MIN = 60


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
    from vmha.heartbeat.api.address import AddressRequest, Trial, release, replace

    guest = arguments.guest
    old = arguments.old
    rest_s = arguments.keep * MINUTE
    request = AddressRequest(
        guest, old, arguments.new, arguments.wait, rest_s, not arguments.yes
    )
    context = terminal.context(arguments, streams, partial(_show, arguments, streams))
    action = release if arguments.release else replace
    outcome = action(context, request, terminal.consent(arguments, streams))
    refused = [refusal.as_json() for refusal in outcome.refusals]
    answer = {"guest": guest, "done": bool(outcome.result), "refused": refused}
    if not (arguments.release or refused):
        answer.update(outcome.plan.facts, answers=[])
    if isinstance(outcome.result, Trial):
        answer.update(done=outcome.result.is_kept, answers=outcome.result.reached)
    if arguments.json:
        streams.json(answer)
    elif refused:
        terminal.refused(outcome.refusals, streams)
    elif arguments.dry_run:
        streams.line("Nothing was changed (--dry-run).")
    if not (refused or arguments.dry_run):
        with streams.result():
            _show_result(bool(answer["done"]), arguments, streams)
    return 0 if answer["done"] or (arguments.dry_run and not refused) else terminal.NO


def _show_result(
    is_done: bool, arguments: argparse.Namespace, streams: Streams
) -> None:
    guest, old, new = arguments.guest, arguments.old, arguments.new
    if arguments.release:
        streams.line(f"{guest} no longer has {old}.")
    elif is_done:
        rest = duration(arguments.keep * MINUTE, exact=True)
        streams.line(
            f"{guest} has {new} now. {old} stays for {rest}. Update other references "
            "to it: in DNS, in /etc/hosts, in the settings of services."
        )
        streams.line(f"To remove it sooner: vmha address {guest} {old} {new} --release")
    else:
        streams.say(f"not confirmed: {guest} has {old} as before")


def _show(
    arguments: argparse.Namespace, streams: Streams, plan: Plan[AddressPlan]
) -> None:
    if plan.refusals or arguments.release:
        return
    state = plan.details.state
    old = arguments.old
    device = state.addresses[old].device
    streams.line(f"{arguments.guest}, {device}: {old} → {arguments.new}")
    streams.line(f"  also in {', '.join(state.files)}")
    streams.line("  takes a few seconds until you can confirm it")
    if state.ports:
        streams.line(f"  {old} is in use now (ports: {listed(map(str, state.ports))})")
