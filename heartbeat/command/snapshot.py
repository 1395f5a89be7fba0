"""``vmha snapshot``: the state of a guest's disks from before an update."""

from __future__ import annotations

import argparse
import math
import os
import shlex
import time
from functools import partial

from vmha.heartbeat.command import consent
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.text import durations
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment, stamp

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.snapshot.snapshot import Snapshot
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Keep the state of a guest's disks before an update, and revert to it if the update
fails. A snapshot takes a moment, and the guest goes on running. It does not hinder live
migration, and it is deleted automatically when it expires. It is on the same storage
as the disks: it does not replace a backup.

Exit codes: 0 success; 1 failed for some guests, or not confirmed; 2 refused, or bad
input."""
EXAMPLES = """\
  vmha snapshot create db1 before-update --for 3d
  vmha snapshot list
  vmha snapshot revert db1 before-update"""
ANSWERS_S = 60.0
CREATE, LIST, REVERT, DELETE = "create", "list", "revert", "delete"
EXPIRE = "expire"
ACTIONS = {
    CREATE: "make a snapshot of a running guest",
    LIST: "show the snapshots, and when they expire",
    REVERT: "stop a guest, give it the disks of a snapshot, and start it",
    DELETE: "delete a snapshot; the guest keeps its current data",
    EXPIRE: "delete the expired snapshots of the guests on this node",
}
LONGEST_S = 31 * 86400.0
COLUMNS = ("guest", "snapshot", "made", "expires", "disks")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the actions and their arguments."""
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, summary in ACTIONS.items():
        action = actions.add_parser(name, help=summary, description=summary)
        if name == LIST:
            absent = "default: all guests"
            action.add_argument("guests", metavar="GUEST", nargs="*", help=absent)
        elif name != EXPIRE:
            action.add_argument("guest", metavar="GUEST", help="the guest")
            words, count = "the snapshot", None
            if name == CREATE:
                words, count = "letters, digits and . _ - (default: the time)", "?"
            action.add_argument("name", metavar="NAME", nargs=count, help=words)
        if name in (CREATE, REVERT):
            consent.add(action)
        if name == CREATE:
            until = "how long it is kept: 12h, 3d, 2w (default: 7d, at most 31d)"
            action.add_argument("--for", metavar="TIME", dest="kept", help=until)
        action.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry out one action; 1 if something failed."""
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster

    if os.geteuid() != 0:
        raise CannotDo("snapshots need root: they are in the guests' disks")
    if arguments.action == EXPIRE:
        return _expire(arguments, streams)
    cib = Configuration(Cluster(streams.environ).read(Deadline(ANSWERS_S)))
    if arguments.action == LIST:
        return _list(_known(cib, arguments.guests), arguments, streams)
    ((guest, parameters),) = _known(cib, [arguments.guest]).items()
    _check_words(arguments)
    where = _elsewhere(guest, streams)
    if arguments.action == REVERT:
        return _revert(guest, parameters, where, arguments, streams)
    if where:
        return _relayed(where, arguments, streams)
    if arguments.action == CREATE:
        return _create(guest, parameters, arguments, streams)
    return _delete(guest, arguments, streams)


def _known(cib: Configuration, names: Sequence[str]) -> dict[str, Mapping[str, str]]:
    """Return the parameters of guests, of all if none is named; raises BadUsage."""
    from vmha.heartbeat.clusterfile.guesses import Guesser

    guests = sorted(cib.guests("vmha", "VirtualMachine"))
    for name in names:
        if name not in guests:
            guess = Guesser().meant(name, guests)
            raise BadUsage(f"the cluster has no guest {name}{guess}", "GUEST")
    return {name: cib.parameters(name) or {} for name in names or guests}


def _check_words(arguments: argparse.Namespace) -> None:
    from vmha.heartbeat.backup.snapshot.snapshot import NAME

    if arguments.name is None:
        arguments.name = stamp(time.time())
    _kept_h(getattr(arguments, "kept", None))
    if not NAME.fullmatch(arguments.name):
        raise BadUsage(
            f"{arguments.name!r} is not a valid name: use up to 64 letters, "
            "digits and . _ -, with a letter or digit first",
            "NAME",
        )


def _kept_h(text: str | None) -> int:
    """Return for how long a snapshot is kept; raises BadUsage.

    It is rounded up to hours, since an older vmha on the guest's node reads no less.
    """
    try:
        kept_s = durations.read(text or "7d")
    except ValueError:
        kept_s = 0.0
    if not 0 < kept_s <= LONGEST_S:
        raise BadUsage(
            f"{text!r} is not a valid duration: give 12h, 3d or 2w, at most 31d",
            "--for",
        )
    return math.ceil(kept_s / durations.HOUR)


def _elsewhere(guest: str, streams: Streams) -> str:
    """Return the other node on which the guest runs, "" if it runs here or nowhere."""
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.backup.create.node import runs_here
    from vmha.heartbeat.cluster import observed

    if runs_here(guest):
        return ""
    deadline = Deadline(ANSWERS_S)
    where = observed.look(deadline, streams.environ).where(guest)
    own = pacemaker.Cluster(streams.environ).node_name(deadline) if where else ""
    return where if where and where != own else ""


def _relayed(where: str, arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry out the same on the node where the guest runs."""
    from vmha.heartbeat.cluster import remote

    words = ["snapshot", arguments.action, arguments.guest, arguments.name]
    words += ["--yes"] if getattr(arguments, "yes", False) else []
    words += ["--json"] if arguments.json else []
    if getattr(arguments, "kept", None):
        words += ["--for", f"{_kept_h(arguments.kept)}h"]
    code, answer = remote.relayed(where, shlex.join(words), streams.environ)
    if answer:
        streams.line(answer.rstrip("\n"))
    return code


def _create(
    guest: str,
    parameters: Mapping[str, str],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    from vmha.heartbeat.backup.snapshot import running

    kept_s = _kept_h(arguments.kept) * durations.HOUR
    ends_s = float(int(time.time()) + kept_s)  # stored in whole seconds
    with running.opened(guest) as one:
        made = one.create(
            arguments.name, ends_s, parameters, arguments.yes, streams.say
        )
    if arguments.json:
        state = {"stood_s": round(made.stood_s, 2), "is_frozen": made.is_frozen}
        streams.json({"guest": guest, **made.snapshot._asdict(), **state})
        return 0
    streams.line(
        f"{guest}: snapshot {made.snapshot.name}, until {moment(ends_s)}; the guest "
        f"stood still for {duration(made.stood_s)}"
    )
    return 0


def _list(
    guests: Mapping[str, Mapping[str, str]],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Show the snapshots of guests; 1 if some disks cannot be read."""
    from vmha.agents.protocol.errors import AgentError
    from vmha.heartbeat.backup.definition import disks_of
    from vmha.heartbeat.backup.snapshot.snapshot import problems
    from vmha.heartbeat.backup.snapshot.stored import snapshots
    from vmha.heartbeat.command.tables import Table, show

    found, failures = {}, {}
    for guest, parameters in guests.items():
        try:
            known = snapshots(disks_of(guest, parameters))
            found[guest] = [snapshot for snapshot in known if not snapshot.problem]
            if reason := problems(known):
                raise AgentError(reason)
        except AgentError as error:
            failures[guest] = str(error)
            streams.say(f"{guest}: {error}")
    if arguments.json:
        listed = {
            guest: [one._asdict() for one in all_] for guest, all_ in found.items()
        }
        streams.json({"guests": listed, "failures": failures})
        return int(bool(failures))
    rows = [_row(guest, one) for guest, all_ in found.items() for one in all_]
    show(streams, Table("", COLUMNS, rows))
    if not rows and not failures:
        streams.line("there are no snapshots")
    return int(bool(failures))


def _row(guest: str, one: Snapshot) -> tuple[str, ...]:
    state = f"not {', '.join(one.missing)}" if one.missing else "all"
    return guest, one.name, moment(one.made_s), moment(one.ends_s), state


def _delete(guest: str, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.backup.snapshot import running

    with running.opened(guest) as one:
        wanted = _named(guest, arguments.name, one.snapshots())
        one.delete(wanted)
    if arguments.json:
        streams.json({"guest": guest, "deleted": wanted.name})
    else:
        streams.line(f"{guest}: snapshot {wanted.name} is deleted")
    return 0


def _expire(arguments: argparse.Namespace, streams: Streams) -> int:
    """Delete the snapshots whose end has come; 1 if one could not be."""
    from vmha.heartbeat.backup.snapshot import running

    deleted, failures = running.expire(time.time())
    for guest, reason in failures.items():
        streams.say(f"{guest}: {reason}")
    if arguments.json:
        streams.json({"deleted": deleted, "failures": failures})
    else:
        for guest, names in deleted.items():
            streams.line(f"{guest}: deleted {', '.join(names)}")
    return int(bool(failures))


def _named(guest: str, name: str, known: Sequence[Snapshot]) -> Snapshot:
    for one in known:
        if one.name == name:
            if one.problem:
                raise CannotDo(one.problem)
            return one
    names = ", ".join(one.name for one in known) or "none"
    raise BadUsage(f"guest {guest} has no snapshot {name} (it has: {names})", "NAME")


def _revert(
    guest: str,
    parameters: Mapping[str, str],
    where: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Give the guest the disks of a snapshot; 1 if nobody consents."""
    from vmha.heartbeat.backup.definition import disks_of
    from vmha.heartbeat.backup.snapshot import stored
    from vmha.heartbeat.backup.snapshot.reverting import Reverting
    from vmha.heartbeat.command import downtime

    disks = disks_of(guest, parameters)
    wanted = _named(guest, arguments.name, stored.snapshots(disks))
    age = duration(time.time() - wanted.made_s)
    question = f"Stop {guest} and revert its disks to {wanted.name} ({age} old)?"
    if not (where and arguments.yes):  # else the other node does
        downtime.warn(guest, streams)
    if not consent.is_given(question, arguments, streams):
        streams.say("nothing was changed")
        return 1
    if where:
        arguments.yes = True
        return _relayed(where, arguments, streams)
    command = f"snapshot revert {guest} {wanted.name}"
    held = downtime.ClaimedDowntime(guest, streams.environ)
    stopped = partial(held.stopped, command=command)
    paths = [disk.source for disk in disks]
    began_s = time.monotonic()
    before = Reverting(paths, stopped, streams.progress).revert(wanted)
    took_s = time.monotonic() - began_s
    if arguments.json:
        streams.json(
            {"guest": guest, "before": before.name, "took_s": round(took_s, 1)}
        )
        return 0
    streams.line(f"{guest} is reverted to {wanted.name}, after {duration(took_s)}")
    streams.line(f"To undo that: vmha snapshot revert {guest} {before.name}")
    return 0
