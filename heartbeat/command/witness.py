"""``vmha setup --witness HOST`` and ``--no-witness``, while the guests run."""

from __future__ import annotations

from vmha.heartbeat.command import accounts, checklist
from vmha.heartbeat.operation.errors import BadUsage, CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    import argparse

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.setup.plan import Step

ADDED = (
    "{} votes. If the nodes lose each other, it decides which half goes on, whatever "
    "guests run there. Replace the nodes' copies of the cluster file."
)
REMOVED = "The cluster has no witness. Replace the nodes' copies of the cluster file."


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Check, ask, and do what is missing."""
    from vmha.heartbeat.clusterfile.reading import parse, read
    from vmha.heartbeat.setup import tiebreak, witness
    from vmha.heartbeat.setup.fencing import Fencing
    from vmha.heartbeat.setup.steps import Steps

    if arguments.node:
        raise BadUsage("the nodes are those of the cluster file", "NODE")
    name, path = arguments.witness, arguments.file
    names = accounts.others(path, "")
    nodes = checklist.shells([*names, name] if name else names, streams)
    steps = Steps(nodes, names, "", ())
    site = steps.look()
    work = witness.Witness(steps, site)
    host = None if arguments.no_witness else work.look(name)
    votes, device = work.votes(), read(path).qdevice
    against = list(witness.obstacles(site, votes, host))
    if against:
        return checklist.refuse(against, arguments, streams)
    todo = witness.missing(site, votes, host, device.host if device else None)

    def take(step: Step) -> None:
        if step.kind != witness.FILE:  # a node may have failed meanwhile
            for one in witness.obstacles(site, work.votes(), host):
                raise CannotDo(one.text)
        if host is None:
            text = witness.without_witness(_current(path, nodes, names[0]))
            Fencing(nodes, names, parse(text, path)).apply()
            work.remove()
            checklist.save(path, text)
            tiebreak.settle(nodes, names, path)
        elif step.kind == witness.INSTALL:
            work.install(host.machine)
        elif step.kind == witness.VOTE:
            work.add(host.machine)
        else:
            text = witness.with_witness(_current(path, nodes, names[0]), work.address)
            Fencing(nodes, names, parse(text, path)).apply()
            checklist.save(path, text)

    if todo:
        _current(path, nodes, names[0])
    outcome = REMOVED if host is None else ADDED.format(name)
    return checklist.work(todo, take, outcome, arguments, streams)


def _current(path: str, nodes: Nodes, node: str) -> str:
    """Return the cluster file; raises CannotDo if it would change more than the votes.

    A run that was killed may have applied it with the witness, or without.
    """
    from vmha.heartbeat.clusterfile.editing import Unfit
    from vmha.heartbeat.clusterfile.reading import read_text
    from vmha.heartbeat.setup import fencing, witness

    text = read_text(path)
    try:
        forms = (text, witness.with_witness(text, "any"), witness.without_witness(text))
    except Unfit as error:
        raise CannotDo(str(error), "--file") from error
    if not any(fencing.is_applied(nodes, node, form) for form in forms):
        raise CannotDo(fencing.DIFFERS.format(path), "--file")
    return text
