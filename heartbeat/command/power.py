"""``vmha power``: switches hosts off that are not needed, and on before they are."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operations.balance.proposal import Known as Seen
    from vmha.heartbeat.operations.maintenance.conduct import Stage
    from vmha.heartbeat.operations.power.decision import Answer, Known

DESCRIPTION = """\
Switch idle hosts off, and on again before they are needed. Without arguments:
show which hosts sleep, and which one could. A host sleeps only if the others carry all
guests also when one of them fails, and keep quorum. Its guests migrate away first.

Exit codes: 0 done, or nothing to do; 1 refused, or stopped at a problem; 2 bad input,
or the cluster does not answer."""
EXAMPLES = """\
  vmha power                     # what sleeps, and what could
  vmha power sleep node5
  vmha power wake node5          # it then stays awake for a day at least
  systemctl enable --now vmha-power.timer    # on every node: without being asked"""
SLEEP, WAKE = "sleep", "wake"
NO = 1
ASKS_S = 300.0
MEASURES_S = 10.0
EVERY_S = 290.0
"""How often the timer, which runs each minute, measures and asks for a forecast."""
PATH = "/var/lib/vmha/power.json"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    text = f"{SLEEP} or {WAKE}"
    parser.add_argument("what", metavar="ACTION", nargs="?", help=text)
    parser.add_argument("node", metavar="NODE", nargs="?", help="the host")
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
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import observed
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operations.balance import proposal

    if arguments.what not in (None, SLEEP, WAKE):
        text = f"the action is {SLEEP} or {WAKE}, not {arguments.what!r}"
        raise BadUsage(text, "ACTION")
    if arguments.what and not arguments.node:
        raise BadUsage(f"name the host: vmha power {arguments.what} NODE", "NODE")
    if arguments.what and arguments.timer:
        raise BadUsage("--timer decides itself: leave out the action")
    consent.require_root("vmha power")
    deadline = Deadline(ASKS_S)
    nodes = Nodes(pacemaker.Cluster({}).node_name(deadline), streams.environ)
    if arguments.timer and observed.look(deadline, {}).dc != nodes.own:
        return 0  # another node decides for Pacemaker, and switches hosts
    seen = proposal.look(deadline)
    if arguments.timer:
        return _step(seen, nodes, deadline, arguments, streams)
    if arguments.what == SLEEP:
        return _sleep(seen, nodes, deadline, arguments, streams)
    if arguments.what == WAKE:
        return _wake(seen, nodes, arguments, streams)
    return _show(seen, nodes, deadline, arguments, streams)


def _show(
    seen: Seen,
    nodes: Nodes,
    deadline: Deadline,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Show every host, and what the timer would do next."""
    from vmha.heartbeat.command import powered
    from vmha.heartbeat.operations.balance import rounds
    from vmha.heartbeat.operations.power import proposal

    names = _awake(seen)
    texts = rounds.measure(
        lambda: rounds.ask(nodes, names, deadline),
        MEASURES_S,
        deadline,
        lambda left_s: streams.progress(f"measuring: {duration(left_s)} left"),
    )
    known = proposal.known(seen, texts, deadline)
    answer, held = proposal.decide(known, seen, nodes, deadline, streams.progress)
    if arguments.json:
        streams.json(powered.as_json(known, answer, held))
    else:
        powered.show(known, answer, held, streams)
    return 0


def _awake(seen: Seen) -> list[str]:
    return sorted(name for name, one in seen.seen.nodes.items() if one.is_online)


def _sleep(
    seen: Seen,
    nodes: Nodes,
    deadline: Deadline,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Switch a host off, if nothing speaks against it."""
    from vmha.heartbeat.cluster.sleepers import check_awake
    from vmha.heartbeat.operations.maintenance import estimate, situation
    from vmha.heartbeat.operations.power import proposal, shutdown

    node = arguments.node
    situation.check_names([node], seen.seen)
    check_awake([node], seen.seen)
    streams.progress(f"asking the cluster, and {node} about its guests")
    against = list(proposal.objections(node, seen, nodes, deadline))
    if not (against or arguments.json):
        moving_s = estimate.moving_s(situation.look(node, nodes, deadline), False)
        streams.line(f"It takes about {duration(moving_s)}, and {node}'s shutdown.")
    if against or arguments.dry_run:
        return _refused(against, arguments, streams)
    if not consent.is_given(f"Switch {node} off?", arguments, streams):
        streams.say("nothing was done")
        return NO
    return _done(
        lambda: shutdown.put_to_sleep(node, nodes, _teller(streams)),
        f"{node} is asleep. To wake it: vmha power wake {node}",
        arguments,
        streams,
    )


def _wake(
    seen: Seen, nodes: Nodes, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Switch a host on, and wait until it can take guests."""
    import time

    from vmha.heartbeat.cluster.sleepers import BOOT_S
    from vmha.heartbeat.operations.maintenance.situation import check_names
    from vmha.heartbeat.operations.power import boot, decision, proposal, shutdown

    node = arguments.node
    check_names([node], seen.seen)
    host = proposal.hosts(seen)[node]
    if not host.is_emptied:
        return _refused([f"{node} is not asleep"], arguments, streams)
    if not arguments.json:
        limit = f"vmha waits up to {duration(BOOT_S)}"
        streams.line(f"It takes as long as {node}'s boot; {limit}.")
    if arguments.dry_run:
        return _refused([], arguments, streams)

    def wake() -> None:
        if not seen.seen.nodes[node].is_online:
            until_s = time.time() + decision.RESTLESS_S
            streams.progress(f"switching {node} on, and waiting until it has booted")
            boot.order({node: until_s}, seen.seen.has_quorum)
            boot.await_member(node, nodes)
        shutdown.in_turn(lambda: boot.admit(node, nodes, _teller(streams)))

    text = f"{node} is awake. To move guests there: vmha balance --spread"
    return _done(wake, text, arguments, streams)


def _step(
    seen: Seen,
    nodes: Nodes,
    deadline: Deadline,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Take the timer's next step, on the node that decides for Pacemaker."""
    from vmha.agents.protocol.errors import AgentError
    from vmha.heartbeat.cluster.sleepers import WAKING
    from vmha.heartbeat.operations.balance import rounds
    from vmha.heartbeat.operations.power import boot, decision, proposal

    for name, one in seen.seen.nodes.items():
        if one.word == WAKING and not arguments.dry_run:
            boot.urge(name, nodes)
    known = proposal.known(seen, (), deadline)
    answer = decision.decide(known)  # what is urgent needs no answer of any node
    if not answer.what and rounds.age_s(PATH) >= EVERY_S:
        try:
            texts = rounds.keep(rounds.ask(nodes, _awake(seen), deadline), PATH)
            known = proposal.known(seen, texts, deadline)
            answer, _ = proposal.decide(known, seen, nodes, deadline, streams.progress)
            if answer.reason == decision.REFUSED:
                rounds.forget(PATH)  # to ask again costs more than to measure again
        except AgentError as error:
            streams.say(f"no host goes to sleep: {error}")
            return 0
    if not answer.what or arguments.dry_run:
        return 0
    return _done(
        lambda: _do(answer, known, seen, nodes, streams), "", arguments, streams
    )


def _do(
    answer: Answer, known: Known, seen: Seen, nodes: Nodes, streams: Streams
) -> None:
    """Do what was decided."""
    from vmha.heartbeat.command.powered import sentence
    from vmha.heartbeat.operation import claim
    from vmha.heartbeat.operations.power import boot, decision, shutdown

    streams.line(sentence(answer))
    first, tell = answer.hosts[0], _teller(streams)
    if answer.what == decision.SLEEP:
        shutdown.put_to_sleep(first, nodes, tell)
    elif answer.what == decision.ADMIT:
        boot.admit(first, nodes, tell)
    elif answer.what == decision.GIVE_UP:
        boot.give_up(first, nodes, boot.LATE)
    else:
        rests = {name: known.hosts[name].rest for name in answer.hosts}
        now_s = known.now_s
        until_s = {n: now_s + decision.pause_s(r, now_s) for n, r in rests.items()}
        if answer.reason == decision.NODE_LOST:  # no operation may delay it
            boot.order(until_s, seen.seen.has_quorum)
            return
        with claim.held(shutdown.NAME, nodes, boot.ORDER_S):
            boot.order(until_s, seen.seen.has_quorum)


def _done(
    do: Callable[[], None], text: str, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Do something, and say how it ended; another operation only delays the timer."""
    from vmha.heartbeat.operation.claim import Claimed
    from vmha.heartbeat.operations.moves import Halted, Unfit

    problem = ""
    try:
        do()
    except Claimed as other:
        if not arguments.timer:
            raise
        streams.say(str(other))
        return 0
    except (Halted, Unfit) as error:
        problem = str(error)
    if arguments.json:
        streams.json({"done": not problem, "problem": problem})
    elif problem:
        streams.say(f"stopped: {problem}")
    elif text:
        streams.line(text)
    return NO if problem else 0


def _refused(
    against: Sequence[str], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Say why nothing is done; also the end of a dry run."""
    if arguments.json:
        streams.json({"done": False, "refused": list(against)})
    elif not against:
        streams.line("Nothing speaks against it.")
    for text in () if arguments.json else against:
        streams.say(f"refused: {text}")
    return NO if against else 0


def _teller(streams: Streams) -> Callable[[Stage], None]:
    def tell(stage: Stage) -> None:
        if stage.total:
            text = f"{stage.done} of {stage.total} guests moved"
            streams.progress(f"{stage.node}  {text}")

    return tell
