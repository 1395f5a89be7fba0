"""``vmha startup``: ends a shutdown of the cluster."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import shutdown, terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.shutdown import Schedule, Started
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Plan

DESCRIPTION = """\
Start the cluster after vmha shutdown. It switches the other nodes on and waits for
them. Then the guests start on their former nodes, the most important first.

Exit codes: 0 done; 1 refused, or a guest does not start; 2 not finished, or the cluster
does not answer."""
EXAMPLES = """\
  vmha startup
  vmha startup --force    # a node does not come back"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    shutdown.add_shared(parser, "do not wait for missing nodes; Pacemaker fences them")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Start the cluster."""
    from vmha.heartbeat.api.shutdown import Started, startup

    def show(plan: Plan[Schedule]) -> None:
        if plan.is_empty:
            streams.line("The cluster is not shut down.")
        if plan.details.nodes:
            streams.line(f"First bring back: {', '.join(plan.details.nodes)}")
        shutdown.show_steps("Start", plan.details, streams)

    context = terminal.context(arguments, streams, show)
    outcome = startup(context, arguments.wait, terminal.consent(arguments, streams))
    started = outcome.result or Started()
    if arguments.json:
        refusals = [refusal.as_json() for refusal in outcome.refusals]
        ending = {"done": outcome.result is not None, "refusals": refusals}
        streams.json({**outcome.plan.facts, **started._asdict(), **ending})
    with streams.result():
        if outcome.result:
            _show(started, outcome.plan.details, streams)
    return terminal.NO if started.down else terminal.refused(outcome.refusals, streams)


def _show(started: Started, schedule: Schedule, streams: Streams) -> None:
    text = "The shutdown has ended."
    if schedule.homes and not (started.down or started.elsewhere):
        text += " The guests run as before."
    streams.line(text)
    for guest, node in started.elsewhere.items():
        streams.line(f"{guest} runs on {node}, not on {schedule.homes[guest]}.")
    for guest in started.down:
        streams.line(f"{guest} does not run: vmha explain {guest} says why.")
