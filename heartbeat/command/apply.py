"""``vmha apply``: makes the cluster what the file says, in one step, or not at all."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, difference
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.apply.proposal import Proposal
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.render.model import ClusterFile

DESCRIPTION = """\
Configure the cluster as the file says. vmha first shows the change and its effect on
the guests, and asks for confirmation. It refuses if a guest would stay down, a node
could not be fenced, or the cluster would survive fewer failures than policy.tolerate
requires; --force overrides that. It changes only what vmha wrote, in one step.
"vmha undo" reverts the change.

Exit codes: 0 the cluster is configured as the file says; 1 refused and nothing changed,
or changed and, with --wait, a start has failed or Pacemaker has not finished."""

EXAMPLES = """\
  vmha apply vmha.yaml                    # shows the change and asks
  vmha apply vmha.yaml --yes --wait 120   # asks nothing, waits until guests run
  vmha apply vmha.yaml --against 0.31.7   # only if unchanged since that diff"""

NO = 1


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    difference.add_file(parser)
    parser.add_argument(
        "--force",
        action="store_true",
        help="apply it despite the objections that are listed",
    )
    consent.add(parser)
    parser.add_argument(
        "--against",
        metavar="VERSION",
        help="apply only if the configuration still has this version (see vmha diff "
        "--json)",
    )
    add_wait(parser)
    difference.add_output(parser)


def add_wait(parser: argparse.ArgumentParser) -> None:
    """Declare how long is waited for Pacemaker."""
    parser.add_argument(
        "--wait",
        type=amounts.wait,
        metavar="S",
        help="wait up to S (seconds, or as 5m) until Pacemaker has finished",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Apply the file."""
    from vmha.heartbeat.clusterfile.reading import read

    return configure(read(arguments.file), arguments, streams)


def configure(
    file: ClusterFile,
    arguments: argparse.Namespace,
    streams: Streams,
    then: Callable[[], None] | None = None,
) -> int:
    """Make the cluster what a file says; call ``then`` when the change was made.

    Returns the exit code. Also called by add and remove, for a file that they changed.
    """
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster, Moved, version

    deadline = Deadline(arguments.timeout)
    cluster = Cluster(streams.environ)
    live = cluster.read(deadline)
    if arguments.against not in (None, version(live)):
        raise Moved(arguments.against, version(live))
    proposal = difference.of(live, file, deadline, arguments, streams)
    answer = decide(proposal, arguments, streams)
    made, problem = answer is None, ""
    if answer is None:
        words = {"file": file.path, "cluster": file.name}
        kept = keep(proposal, streams, words)
        make(proposal, cluster, kept, deadline)
        if then is not None:
            then()
        if not arguments.json:
            streams.line()
            streams.line(f"Applied {file.path}.")
            streams.line(
                "To check the cluster: vmha status. To revert the change: vmha undo"
            )
        problem = wait(cluster, proposal, arguments, streams)
        answer = NO if problem else 0
    if arguments.json:
        is_true = made or not (proposal.changes or proposal.conflicts)
        result = {"applied": is_true, "done": answer == 0, "problem": problem}
        streams.json({**result, **difference.as_json(proposal)})
    return answer


def decide(
    proposal: Proposal, arguments: argparse.Namespace, streams: Streams
) -> int | None:
    """Show the change; return the exit code, or None to make it."""
    if not arguments.json:
        difference.show(proposal, streams, arguments.verbose)
    if proposal.conflicts:
        streams.say("refused because of the conflicts above; nothing was changed")
        return NO
    if not proposal.changes:
        return 0
    if proposal.reasons and not arguments.force:
        for reason in proposal.reasons:
            streams.say(f"refused: {reason}")
        streams.say("nothing was changed; --force applies it despite the objections")
        return NO
    if consent.is_given("Make this change?", arguments, streams):
        return None
    streams.say("nothing was changed")
    return NO


def keep(proposal: Proposal, streams: Streams, words: dict[str, str]) -> str:
    """Keep what is needed to take the change back; return where."""
    import time

    from vmha.heartbeat.apply.undo import steps
    from vmha.heartbeat.command.undo import journal
    from vmha.heartbeat.text.times import moment

    made = steps(proposal.before, proposal.after)
    try:
        return journal(streams).write(made, {**words, "time": moment(time.time())})
    except OSError as error:
        raise CannotDo(
            f"nothing was changed, because the data for undo cannot be saved: {error}"
        ) from error


def make(proposal: Proposal, cluster: Cluster, kept: str, deadline: Deadline) -> None:
    """Make the change; forget what was kept where it did not come about."""
    import os

    from vmha.agents.protocol.errors import AgentError

    try:
        cluster.change(proposal.before, proposal.after, deadline)
    except AgentError:
        os.unlink(kept)
        raise


def wait(
    cluster: Cluster,
    proposal: Proposal,
    arguments: argparse.Namespace,
    streams: Streams,
) -> str:
    """Wait until Pacemaker has nothing left to do, if that was asked for.

    Says and returns what went wrong, "" if nothing; a change that was made stays made.
    """
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.errors import AgentError
    from vmha.heartbeat.apply import starts

    if arguments.wait is None:
        return ""
    streams.progress("waiting until Pacemaker has finished ...")
    found = []
    if not cluster.settle(Deadline(arguments.wait)):
        found.append(
            f"Pacemaker has not finished within {duration(arguments.wait, exact=True)}"
        )
    try:
        found += starts.failed(
            proposal.before, cluster.read(Deadline(arguments.timeout))
        )
    except AgentError as error:
        found.append(f"its result is unknown: {error}")
    problem = "; ".join(found)
    if problem:
        streams.say(f"the change was made, but {problem}: see vmha status and crm_mon")
    return problem
