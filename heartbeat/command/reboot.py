"""``vmha reboot``: restarts a guest in place, and says how long it took."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operations.reboot import Restart

DESCRIPTION = """\
Restart the operating system of a guest. The guest stays on its node, Pacemaker does not
see a failure, and the outage counts as planned. A changed definition takes effect only
when the guest is stopped and started (crm_resource --restart --resource GUEST).

Exit codes: 0 restarted; 1 not restarted within the limit; 2 refused, or the cluster
does not answer."""
EXAMPLES = """\
  vmha reboot web1
  vmha reboot web1 --yes --force --wait 60   # reset it if it does not react"""
NO = 1
WAIT_S = 300


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="its resource")
    consent.add(parser)
    parser.add_argument(
        "--force",
        action="store_true",
        help="reset the guest if it has not restarted within the limit",
    )
    parser.add_argument(
        "--wait",
        type=amounts.wait,
        default=WAIT_S,
        metavar="S",
        help="the limit, in seconds or as 5m (default: %(default)s)",
    )
    parser.add_argument("--dry-run", action="store_true", help="check only")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Restart the guest."""
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operations import reboot

    own = pacemaker.Cluster({}).node_name(Deadline(reboot.ASKS_S))
    nodes = Nodes(own, streams.environ)
    guest = reboot.find(arguments.guest, nodes)
    reboot.check(guest)
    if not arguments.json:
        limit = f"vmha waits up to {duration(arguments.wait, exact=True)}"
        streams.say(f"It takes as long as the guest's shutdown and boot; {limit}.")
    if arguments.dry_run:
        answer = {"guest": guest.name, "node": guest.node, "done": False}
        text = f"{guest.name} can restart in place on {guest.node}."
        streams.json(answer) if arguments.json else streams.line(text)
        return 0
    question = f"Restart {guest.name} on {guest.node}?"
    if not consent.is_given(question, arguments, streams):
        streams.say("nothing was done")
        return NO
    streams.progress(f"waiting until {guest.name} has restarted")
    found = reboot.conduct(guest, nodes, arguments.wait, arguments.force)
    if arguments.json:
        streams.json({"guest": guest.name, "node": guest.node, **found._asdict()})
    else:
        streams.line(f"{guest.name} {said(found, arguments.wait, guest.answers)}")
    return NO if found.restarted_s is None else 0


def said(found: Restart, limit_s: int, has_agent: bool) -> str:
    """Return how a restart went, as the end of a sentence."""
    if found.restarted_s is None:
        return (
            f"has not restarted within {duration(limit_s, exact=True)}, and runs on. "
            "It may ignore the request: --force resets it."
        )
    if found.answered_s is not None:
        return f"restarted, and answers after {duration(round(found.answered_s))}."
    if has_agent:
        return (
            f"restarted after {duration(round(found.restarted_s))}, but its agent "
            "does not answer yet: look at its console."
        )
    return (
        f"restarted after {duration(round(found.restarted_s))}. It has no guest agent "
        "that could say when it has booted."
    )
