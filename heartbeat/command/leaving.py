"""``vmha setup --leave NODE``: takes a node out of the cluster, whose guests run on."""

from __future__ import annotations

import os

from vmha.heartbeat.command import accounts, checklist, consent
from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    import argparse

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.setup.leaving import Leaving, Rest
    from vmha.heartbeat.setup.plan import Step
    from vmha.heartbeat.setup.steps import Steps

NO = 1


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Forecast, ask, and do what is missing."""
    from vmha.heartbeat.clusterfile.reading import read, read_text
    from vmha.heartbeat.setup import leaving, tiebreak
    from vmha.heartbeat.setup.steps import Steps

    name = arguments.leave
    others = accounts.others(arguments.file, name)
    own = os.uname().nodename.partition(".")[0]
    if arguments.node or own == name or not others:
        reason = (
            "the nodes are those of the cluster file"
            if arguments.node
            else f"run this on another machine: {name} is to leave"
            if own == name
            else f"{name} is the only node of {arguments.file}"
        )
        raise BadUsage(reason, "--leave")
    nodes = checklist.shells((*others, name), streams)
    steps = Steps(nodes, (*others, name), "", ())
    site = steps.look()
    accounts.check_guests(read(arguments.file), site)
    text = read_text(arguments.file)
    work = leaving.Leaving(nodes, steps, site)
    rest = work.rest(text, arguments.file)
    todo = leaving.missing(site, rest.text != text)
    is_member = any(step.kind == leaving.OUT for step in todo)
    against = work.obstacles(text, arguments.file) if is_member else []
    if against or arguments.dry_run or not todo:
        return _shown(todo, against, arguments, streams)
    if not _is_agreed(name, todo, rest, arguments, streams):
        streams.say("nothing was changed")
        return NO
    _do(work, steps, todo, rest, arguments, streams)
    tiebreak.settle(nodes, others, arguments.file)
    if arguments.json:
        streams.json({"done": [one._asdict() for one in todo]})
    else:
        streams.line(f"{name} has left the cluster.")
    return 0


def _shown(
    todo: list[Step],
    against: list[str],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Say what is missing, or why nothing is done."""
    if arguments.json:
        missing = [one._asdict() for one in todo]
        streams.json({"missing": missing, "refused": against})
        return NO if todo else 0
    for reason in against:
        streams.say(f"refused: {reason}")
    for step in todo:
        streams.line(step.text)
    if not todo:
        streams.line(f"{arguments.leave} is in no cluster with the others.")
    return NO if todo else 0


def _is_agreed(
    name: str,
    todo: list[Step],
    rest: Rest,
    arguments: argparse.Namespace,
    streams: Streams,
) -> bool:
    """Ask a person; --yes does not speak for a cluster that is no longer safe."""
    for step in todo if not arguments.json else ():
        streams.line(step.text)
    if not rest.is_safe:
        streams.say(
            f"Without {name} the cluster survives {rest.tolerates} failures, and "
            f"policy.tolerate demands {rest.file.policy.tolerate}."
        )
        return consent.is_agreed(f"Take {name} out all the same?", streams)
    return consent.is_given(f"Take {name} out of the cluster?", arguments, streams)


def _do(
    work: Leaving,
    steps: Steps,
    todo: list[Step],
    rest: Rest,
    arguments: argparse.Namespace,
    streams: Streams,
) -> None:
    from vmha.heartbeat.setup import leaving

    for step in todo:
        with checklist.timed(step, arguments, streams):
            if step.kind == leaving.OUT:
                work.leave()
            elif step.kind == leaving.FORGET:
                work.forget(rest)
                checklist.save(arguments.file, rest.text)
            else:
                work.clean(steps.look())
