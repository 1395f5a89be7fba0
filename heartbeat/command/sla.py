"""``vmha sla``: how long each guest was down, and what the target has left."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from vmha.heartbeat.command import amounts, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import DAY, duration
from vmha.heartbeat.text.times import moment

if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.history.incident import Outage
    from vmha.heartbeat.history.sla import Account

DESCRIPTION = """\
Show how long each guest was down in the last 30 days, and how much of the allowed time
is left: 99.95 % allow 21.6 minutes. Planned outages (maintenance, drills, an
administrator's stop) are shown and not counted. Time in which no node watched is
unknown, and never counts as up. With GUEST, every outage is listed.

Exit codes: 0 every guest meets the target, 1 one does not or may not, 2 there is no
such guest or no ledger."""
EXAMPLES = """\
  vmha sla
  vmha sla db1
  vmha sla --days 90 --target 99.9 --json"""
MOST_DAYS = 3660.0


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "guest", metavar="GUEST", nargs="?", help="the guest's resource"
    )
    add_period(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def add_period(parser: argparse.ArgumentParser) -> None:
    """Declare --days and --target."""
    parser.add_argument(
        "--days", type=days, default=30.0, metavar="N", help="the period (default: 30)"
    )
    parser.add_argument(
        "--target",
        type=percent,
        default=99.95,
        metavar="PERCENT",
        help="how much of the time a guest has to be up (default: 99.95)",
    )


def days(text: str) -> float:
    """Read a number of days, or a duration as days."""
    return amounts.up_to(MOST_DAYS, DAY)(text)


def percent(text: str) -> float:
    """Read a percentage."""
    try:
        share = float(text)
    except ValueError:
        share = 0.0
    if 0 < share <= 100:  # not true of nan either
        return share
    raise argparse.ArgumentTypeError(
        f"{text!r} is not accepted: give percent, more than 0 and at most 100"
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the accounts of all guests, or the outages of one."""
    from vmha.heartbeat.api.sla import sla

    context = terminal.context(arguments, streams)
    result = sla(context, arguments.days, arguments.target, arguments.guest or "")
    if arguments.json:
        streams.json(result.as_json())
    else:
        _show(result.accounts, arguments, streams)
        if result.deletion:
            streams.line(f"{result.deletion}\n")
        _show_outages(result.outages, result.now_s, streams)
        if result.is_stale:
            streams.say(
                f"warning: this node last got the other nodes' lines "
                f"{duration(result.age_s)} ago; see journalctl -u vmha-ledger"
            )
    return 0 if result.is_met else terminal.NO


def _show(
    accounts: Sequence[Account], arguments: argparse.Namespace, streams: Streams
) -> None:
    from vmha.heartbeat.command.tables import Table, headline, show

    sentence, is_met = answer(accounts, arguments.target, arguments.days)
    headline(streams, sentence, "bold green" if is_met else "bold red")
    streams.line()
    columns = ("guest", "unplanned", "planned", "unknown", "left", "causes")
    rows = [
        (
            one.guest,
            duration(one.unplanned_s),
            duration(one.planned_s),
            duration(one.unknown_s),
            duration(one.left_s),
            one.causes,
        )
        for one in sorted(accounts, key=lambda one: (one.left_s, one.guest))
    ]
    show(streams, Table("", columns, rows, frozenset(columns[1:5])))
    shorter = [one for one in accounts if one.period_s < arguments.days * 86400 - 3600]
    if shorter:
        longest_s = max(one.period_s for one in shorter)
        few = f" for {len(shorter)} guests" if len(shorter) < len(accounts) else ""
        streams.line(f"The ledger goes back only {duration(longest_s)}{few}.")
        streams.line()


def answer(accounts: Sequence[Account], target: float, days: float) -> tuple[str, bool]:
    """Return the answer in one sentence, and whether all is well."""
    from vmha.heartbeat.forecast.notes import listed
    from vmha.heartbeat.history.sla import MISSED, UNPROVEN

    goal = f"{target:g} % in {days:g} days ({duration(accounts[0].allowed_s)} allowed)"
    for verdict, verb in ((MISSED, "missed"), (UNPROVEN, "may have missed")):
        names = [one.guest for one in accounts if one.verdict == verdict]
        if names:
            return f"{listed(names)} {verb} {goal}.", False
    few = {1: "The guest", 2: "Both guests"}
    who = few.get(len(accounts), f"All {len(accounts)} guests")
    return f"{who} met {goal}.", True


def _end(outage: Outage) -> str:
    from vmha.heartbeat.history.incident import SERVICE

    if outage.site:
        return f"site {outage.site} had it"
    if outage.answered:
        return "the guest answered"
    if outage.ended_s is None or outage.cause == SERVICE:
        return ""
    return "its emulator ran"


def _show_outages(outages: Sequence[Outage], now_s: float, streams: Streams) -> None:
    from vmha.heartbeat.command.tables import Table, show

    rows = [
        (
            moment(one.began_s),
            duration(one.lasted_s(now_s)) + (" so far" if one.ended_s is None else ""),
            one.cause,
            _end(one),
        )
        for one in reversed(outages)
    ]
    show(streams, Table("Outages", ("from", "for", "cause", "until"), rows))
