"""``vmha power``: switches hosts off that are not needed, and on before they are."""

from __future__ import annotations

import argparse

from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.command.tables import Table, headline, paragraph, show
from vmha.heartbeat.nodes.power import decision
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.nodes.power.decision import PowerDecision
    from vmha.heartbeat.nodes.power.proposal import PowerProposal
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Switch idle nodes off, and on again before they are needed. Without arguments:
show which nodes sleep, and which one could. A node sleeps only if the others carry all
guests also when one of them fails, and keep quorum. Its guests migrate away first.

Exit codes: 0 done, or nothing to do; 1 refused, or stopped at a problem; 2 bad input,
or the cluster does not answer."""
EXAMPLES = """\
  vmha power                     # what sleeps, and what could
  vmha power sleep node5
  vmha power wake node5          # it then stays awake for a day at least
  systemctl enable --now vmha-power.timer    # on every node: automatic mode"""
SLEEP, WAKE = "sleep", "wake"
DONE = {
    decision.SLEEP: "{} can sleep",
    decision.WAKE: "{} must wake",
    decision.ADMIT: "{} can take guests again",
    decision.GIVE_UP: "{} does not wake",
}
WHY = {
    decision.NODE_LOST: "a node is lost",
    decision.UNCOVERED: "the others could hardly carry all guests after a failure",
    decision.BUSY: "the nodes are too busy to spare one",
    decision.PROOF: "it has slept for a week, and proves that it can be woken",
    decision.BACK: "it has booted, or has never gone to sleep",
    decision.LATE: "it was switched on, and is not in the cluster",
    decision.SPARE: "the others carry everything, also after a failure",
    decision.UNREST: "a node is not online",
    decision.QUORUM: "with one node less, a failure could cost the quorum",
    decision.PAUSED: "each node was awake for too short a time, or is excluded",
    decision.MEASURES: "the load was not measured for long enough",
    decision.REFUSED: "no node can be spared",
}


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    text = f"{SLEEP} or {WAKE}"
    parser.add_argument("what", metavar="ACTION", nargs="?", help=text)
    parser.add_argument("node", metavar="NODE", nargs="?", help="the node")
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="only check")
    parser.add_argument(
        "--timer",
        action="store_true",
        help="as vmha-power.timer does: take the next step, without asking",
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the hosts, switch one, or take the timer's next step."""
    from vmha.heartbeat.api import power

    if arguments.what not in (None, SLEEP, WAKE):
        text = f"the action is {SLEEP} or {WAKE}, not {arguments.what!r}"
        raise BadUsage(text, "ACTION")
    if arguments.what and not arguments.node:
        raise BadUsage(f"name the node: vmha power {arguments.what} NODE", "NODE")
    if arguments.what and arguments.timer:
        raise BadUsage("--timer decides itself: leave out the action")
    context = terminal.context(
        arguments, streams, lambda plan: _announce(plan, arguments, streams)
    )
    allowed = terminal.consent(arguments, streams)
    if arguments.timer:
        problem = power.step(context, allowed)
        return 0 if problem is None else _ended(problem, arguments, streams)
    if not arguments.what:
        _show(power.propose(context), arguments.json, streams)
        return 0
    switch = power.sleep if arguments.what == SLEEP else power.wake
    outcome = switch(context, arguments.node, allowed)
    if outcome.result is not None:
        return _ended(outcome.result, arguments, streams)
    if arguments.json:
        streams.json({"done": False, "refused": [r.text for r in outcome.refusals]})
    elif not terminal.refused(outcome.refusals, streams):
        streams.line("No objections.")
    return terminal.NO if outcome.refusals else 0


def _announce(plan: Plan[Any], arguments: argparse.Namespace, streams: Streams) -> None:
    node = arguments.node
    if plan.refusals or plan.is_empty:
        return
    if arguments.what == SLEEP:
        streams.line(f"It takes about {duration(plan.details)}, and {node}'s shutdown.")
    elif arguments.what == WAKE:
        limit = f"vmha waits up to {duration(BOOT_S)}"
        streams.line(f"{node} will be switched on.")
        streams.line(f"It takes as long as {node}'s boot; {limit}.")
    elif arguments.json or not arguments.dry_run:
        streams.line(_sentence(plan.details.answer))


def _ended(problem: str, arguments: argparse.Namespace, streams: Streams) -> int:
    node = arguments.node
    if arguments.json:
        streams.json({"done": not problem, "problem": problem})
    with streams.result():
        if problem:
            streams.say(f"stopped: {problem}")
        elif arguments.what == SLEEP:
            streams.line(f"{node} is asleep. To wake it: vmha power wake {node}")
        elif arguments.what == WAKE:
            streams.line(
                f"{node} is awake. To move guests there: vmha balance --spread"
            )
        else:  # the timer's log has the plan
            streams.transcribe("The step is done: vmha power shows the nodes.")
    return terminal.NO if problem else 0


def _sentence(answer: PowerDecision) -> str:
    what = DONE.get(answer.what, "Nothing to do").format(" and ".join(answer.hosts))
    return f"{what}: {WHY[answer.reason]}."


def _show(proposal: PowerProposal, is_json: bool, streams: Streams) -> None:
    """Show the next step, why some hosts cannot sleep, and every host."""
    _, facts, answer, held = proposal
    hosts = sorted(facts.hosts.items())
    if is_json:
        rests = {n: {"state": host.word, **host.rest._asdict()} for n, host in hosts}
        streams.json({"proposal": answer._asdict(), "objections": held, "hosts": rests})
        return
    headline(streams, _sentence(answer), "yellow" if answer.what else "green")
    for name, reasons in held.items():
        paragraph(streams, f"{name} cannot sleep: {'; '.join(reasons)}.", "  ")
    if answer.what:
        what = SLEEP if answer.what == decision.SLEEP else WAKE
        paragraph(streams, f"To do it: vmha power {what} {answer.hosts[0]}")
    streams.line()
    rows = []
    for name, host in hosts:
        since = moment(host.rest.since_s) if host.rest.since_s else "-"
        load = facts.loads[-1].hosts.get(name) if facts.loads else None
        shares = [f"{100 * part:.0f} %" for part in load.shares] if load else ["-"] * 2
        rows.append((name, host.word, since, *shares))
    show(streams, Table("", ("node", "state", "since", "processors", "memory"), rows))
