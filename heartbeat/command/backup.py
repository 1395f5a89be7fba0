"""``vmha backup``: copies of running guests, their verification, and restores."""

from __future__ import annotations

import argparse
import os
import shlex

from vmha.heartbeat.command import clone, consent, trial
from vmha.heartbeat.operation.errors import BadUsage, CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy

DESCRIPTION = """\
Copy running guests without stopping them, verify the copies, and restore them. Set the
folder and the schedule in the cluster file (backup:), or in the guests' meta attributes
vmha-backup-*.

A copy is made on the node where the guest runs. The cluster has precedence: if it stops
or moves the guest, the backup gives way and is tried again.

Exit codes: 0 success; 1 an action failed, or a copy is missing, damaged or too old;
2 bad input, or refused."""
EXAMPLES = """\
  vmha backup create db1
  vmha backup list db1
  vmha backup verify
  vmha backup restore db1 --at '2026-12-16 20:00+01:00'
  vmha backup restore db1 --as db1-check
  vmha backup send db1
  vmha backup drill db1"""
ANSWERS_S = 60.0
CREATE, LIST, VERIFY = "create", "list", "verify"
SEND, FETCH = "send", "fetch"
RESTORE, CONFIRM, REVERT = "restore", "confirm", "revert"
DRILL = "drill"
ACTIONS = {
    CREATE: "copy guests now",
    LIST: "show the copies, the age of the newest verified one, and why each is kept",
    VERIFY: "read the copies back, and compare them with their checksums",
    SEND: "store the newest verified copies off site, with restic",
    FETCH: "get the newest off-site copies back into the folder of copies",
    RESTORE: "stop a guest, restore its disks, start it; its previous disks are kept",
    CONFIRM: "accept a restore: delete the guest's previous disks",
    REVERT: "undo a restore: the guest gets its previous disks back",
    DRILL: "test the newest copies: boot them in an isolated network",
}
OF_ONE = (RESTORE, CONFIRM, REVERT)
SET_UP = (
    "set backup.folder in the cluster file, or run: pcs resource meta {} "
    "vmha-backup-folder=/srv/backup"
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the actions and their arguments."""
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, summary in ACTIONS.items():
        action = actions.add_parser(name, help=summary, description=summary)
        if name in OF_ONE:
            action.add_argument("guests", metavar="GUEST", nargs=1, help="the guest")
            consent.add(action)
        else:
            names = "default: all guests that are backed up"
            names += " and run on this node" if name == DRILL else ""
            action.add_argument("guests", metavar="GUEST", nargs="*", help=names)
        action.add_argument("--json", action="store_true", help="print JSON")
        if name in (CREATE, SEND):
            due = "only the guests of this node that are due"
            action.add_argument("--due", action="store_true", help=due)
        if name == CREATE:
            full = "copy everything, not only the changes"
            action.add_argument("--full", action="store_true", help=full)
        if name == VERIFY:
            due = "only the copies that were not read for a week"
            action.add_argument("--due", action="store_true", help=due)
        if name in (RESTORE, FETCH):
            at = f"the newest copy up to {clone.AT}"
            action.add_argument("--at", metavar="TIME", help=at, default="")
        if name == RESTORE:
            new = "leave the guest alone, and make a new guest with this name"
            action.add_argument("--as", dest="new", metavar="NAME", help=new)
            forces = "; without --as: give up an interrupted restore, and begin anew"
            clone.add_common(action.add_argument_group("with --as"), forces)
        if name in (RESTORE, FETCH):
            foreign = "use a copy of another guest or cluster with this name"
            action.add_argument("--foreign", action="store_true", help=foreign)
        if name == FETCH:
            owner = (
                "with --foreign, if there are several: CLUSTER, UUID or CLUSTER/UUID"
            )
            action.add_argument("--owner", default="", help=owner)
        if name == DRILL:
            trial.add(action)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry out one action; 1 if something failed or is too old."""
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.render.backup import backed_up

    if arguments.action == CREATE and arguments.due:
        from vmha.heartbeat.backup.safeguard import thaw_marked

        thaw_marked(streams.say)
    cib = Configuration(Cluster(streams.environ).read(Deadline(ANSWERS_S)))
    if getattr(arguments, "due", False) and not backed_up(cib):
        return 0  # the timers run on every cluster
    chosen = chosen_guests(cib, arguments.guests)
    if arguments.action == CREATE:
        return _create(chosen, arguments, streams)
    if arguments.action in (SEND, FETCH):
        from vmha.heartbeat.command import offsite

        do = offsite.send if arguments.action == SEND else offsite.fetch
        return do(chosen, arguments, streams)
    if arguments.action in OF_ONE:
        from vmha.heartbeat.command import restoring

        (store,) = chosen.values()
        if arguments.action == RESTORE and arguments.new is not None:
            return clone.restore_beside(store, arguments, streams)
        there = other_node(store.guest, streams)
        return restoring.run(store, there, arguments, streams)
    if arguments.action == DRILL:
        do = trial.history if arguments.list else trial.run
        return do(chosen, arguments, streams)
    from vmha.heartbeat.command import copies

    do = copies.verify if arguments.action == VERIFY else copies.listed
    return do(chosen, arguments, streams)


def chosen_guests(cib: Configuration, names: Sequence[str]) -> dict[str, Store]:
    """Return the stores of the named guests, or of all; raises for one without."""
    from vmha.heartbeat.backup.store import stores
    from vmha.heartbeat.clusterfile.guesses import Guesser

    guests, found = sorted(cib.guests("vmha", "VirtualMachine")), stores(cib)
    for name in names:
        if name not in guests:
            guess = Guesser().meant(name, guests)
            raise BadUsage(f"the cluster has no guest {name}{guess}", "GUEST")
        if name not in found:
            raise CannotDo(f"backups of {name} are not set up: {SET_UP.format(name)}")
    if not found:
        raise CannotDo(f"no backups are set up: {SET_UP.format('GUEST')}")
    return {name: found[name] for name in names or found}


def _create(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Copy guests one after the other; those of other nodes there."""
    from vmha.agents.protocol.errors import AgentError
    from vmha.heartbeat.backup.create import node
    from vmha.heartbeat.backup.safeguard import GaveWay
    from vmha.heartbeat.command.copies import summary

    if os.geteuid() != 0:
        raise CannotDo("a backup needs root: it reads the guests' disks")
    made, failed, given_up = [], {}, set()
    due = node.due_here(chosen, streams.say) if arguments.due else chosen
    for guest in due:
        try:
            made.append(copied(chosen[guest], arguments, streams))
        except AgentError as error:
            failed[guest] = str(error)
            if isinstance(error, (GaveWay, node.NotHere)):
                given_up.add(guest)
            if not arguments.json:  # the node that has asked would say it again
                streams.say(f"{guest}: {error}")
        else:
            if not arguments.json:
                streams.line(f"{guest}: {summary(made[-1])}")
    if arguments.json:
        copies = [one.as_json() for one in made]
        streams.json({"copies": copies, "failures": failed})
    # The timer tries again what gave way: its service has not failed.
    is_failed = bool(failed.keys() - (given_up if arguments.due else set()))
    return int(is_failed or any(copy.damage for copy in made))


def copied(store: Store, arguments: argparse.Namespace, streams: Streams) -> Copy:
    """Copy a guest on the node where it runs."""
    from vmha.heartbeat.backup.create import node

    if node.runs_here(store.guest):
        reason = "it was asked for" if arguments.full else ""
        with node.alone(streams.progress):
            return node.back_up(store, streams.progress, reason)
    return _copied_there(store.guest, arguments, streams)


def _copied_there(guest: str, arguments: argparse.Namespace, streams: Streams) -> Copy:

    from vmha.agents.protocol.errors import Refused
    from vmha.heartbeat.cluster import remote
    from vmha.heartbeat.records.copies import CREATED

    where = other_node(guest, streams)
    if not where:
        raise Refused("it does not run, so there is nothing new to copy")
    streams.progress(f"{guest}: copying on {where}")
    words = shlex.join(
        ["backup", "create", "--json", *["--full"] * arguments.full, guest]
    )
    _, answer = remote.relayed(where, words, streams.environ)
    if not answer.strip():
        raise Refused(f"the backup on {where} gave no answer")
    created = CREATED.read(answer, f"the answer of the backup on {where}")
    if not created.copies:
        raise Refused(created.failures.get(guest, f"the backup on {where} failed"))
    return created.copies[0]


def other_node(guest: str, streams: Streams) -> str:
    """Return the other node on which the guest runs, "" if it runs here or nowhere."""
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import observed

    deadline = Deadline(ANSWERS_S)
    where = observed.look(deadline, streams.environ).where(guest)
    own = pacemaker.Cluster(streams.environ).node_name(deadline)
    return where if where and where != own else ""
