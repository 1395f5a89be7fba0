"""``vmha reboot``: restarts a guest in place, and says how long it took."""

from __future__ import annotations

import argparse

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.reboot import Restart
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.domain.running import ActiveGuest
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Restart the operating system of a guest. The guest stays on its node, Pacemaker does not
see a failure, and the outage counts as planned. A changed definition takes effect only
when the guest is stopped and started (vmha restart GUEST).

Exit codes: 0 restarted; 1 not restarted within the limit; 2 refused, or the cluster
does not answer."""
EXAMPLES = """\
  vmha reboot web1
  vmha reboot web1 --yes --force --wait 60   # reset it if it does not react"""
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
    from vmha.heartbeat.api.reboot import reboot

    def show(plan: Plan[ActiveGuest]) -> None:
        if not plan.refusals:
            limit = f"vmha waits up to {duration(arguments.wait, exact=True)}"
            streams.say(f"It takes as long as the guest's shutdown and boot; {limit}.")
            if arguments.force:
                streams.say("If it has not rebooted by then, it is reset.")

    context = terminal.context(arguments, streams, show)
    allowed = terminal.consent(arguments, streams)
    outcome = reboot(context, arguments.guest, arguments.wait, arguments.force, allowed)
    plan = outcome.plan
    guest = outcome.plan.details
    restart = outcome.result
    if plan.refusals:  # scripts rely on exit code 2; a new subcommand leaves this out
        raise Refused(plan.refusals[0].text)
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if arguments.json:
        ending = restart._asdict() if restart else {"done": False}
        streams.json({**plan.facts, **ending})
    with streams.result():
        if restart:
            streams.line(
                f"{guest.name} {_result(restart, arguments.wait, guest.answers)}"
            )
    return terminal.NO if restart and restart.restarted_s is None else 0


def _result(restart: Restart, limit_s: int, has_agent: bool) -> str:
    """Return how a restart went, as the end of a sentence."""
    if restart.restarted_s is None:
        return (
            f"has not restarted within {duration(limit_s, exact=True)}, and runs on. "
            "It may ignore the request: --force resets it."
        )
    if restart.answered_s is not None:
        return f"restarted, and answers after {duration(round(restart.answered_s))}."
    if has_agent:
        return (
            f"restarted after {duration(round(restart.restarted_s))}, but its agent "
            "does not answer yet: look at it with vmha console."
        )
    return (
        f"restarted after {duration(round(restart.restarted_s))}. It has no guest "
        "agent that could say when it has booted."
    )
