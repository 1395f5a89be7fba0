"""``vmha snapshot``: the state of a guest's disks from before an update."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, disks, terminal
from vmha.heartbeat.text.durations import HOUR, duration
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.api.snapshot import Reverted
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.domain.snapshot import Snapshot
    from vmha.heartbeat.operation.runner import Plan
    from vmha.heartbeat.snapshot.running import NewSnapshot

DESCRIPTION = """\
Keep the state of a guest's disks before an update, and revert to it if the update
fails. The guest may run or be stopped. In qcow2 files and on Ceph a snapshot takes a
moment, and can include the memory. On a mirror, on LVM and for raw files it is a full
copy in the folder for backups. It allows live migration, and it is deleted
automatically when it expires: it does not replace a backup.

Exit codes: 0 success; 1 failed for some guests, or not confirmed; 2 refused, or bad
input."""
EXAMPLES = """\
  vmha snapshot create db1 before-update --for 3d
  vmha snapshot create web1 running --memory
  vmha snapshot list
  vmha snapshot revert db1 before-update"""
CREATE, LIST, REVERT, DELETE = "create", "list", "revert", "delete"
EXPIRE, RELEASE = "expire", "release"
ACTIONS = {
    CREATE: "make a snapshot of a guest",
    LIST: "show the snapshots, and when they expire",
    REVERT: "stop a guest, give it the disks of a snapshot, and start it",
    DELETE: "delete a snapshot; the guest keeps its current data",
    EXPIRE: "delete the expired snapshots of the guests on this node",
    RELEASE: "let a stopped guest start again after a killed create or delete",
}
COLUMNS = ("guest", "snapshot", "made", "expires", "disks", "kind")
MEMORY_RESULTS = {
    "resumed": "It has resumed with the snapshot's memory.",
    "pending": "Its next start resumes the snapshot's memory.",
}


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the actions and their arguments."""
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, summary in ACTIONS.items():
        action = actions.add_parser(name, help=summary, description=summary)
        if name == LIST:
            absent = "default: all guests"
            action.add_argument("guests", metavar="GUEST", nargs="*", help=absent)
        elif name == RELEASE:
            action.add_argument("guest", metavar="GUEST", help="the guest")
            only = "only if that command ran on this node"
            action.add_argument(
                "--from", metavar="NODE", dest="node", default="", help=only
            )
        elif name != EXPIRE:
            action.add_argument("guest", metavar="GUEST", help="the guest")
            words = "the snapshot"
            count = None
            if name == CREATE:
                words = "letters, digits and . _ - (default: the time)"
                count = "?"
            kind = "NAME" if name == CREATE else "SNAPSHOT"
            action.add_argument("name", metavar=kind, nargs=count, help=words)
            disks.add_dry_run(action)
        if name in (CREATE, REVERT):
            consent.add(action)
        if name == CREATE:
            until = "how long it is kept: 12h, 3d, 2w (default: 7d, at most 31d)"
            action.add_argument("--for", metavar="TIME", dest="kept", help=until)
            action.set_defaults(asks=False)  # --yes only accepts a longer standstill
            saves = "also save the memory, so that a revert resumes the running system"
            action.add_argument("--memory", action="store_true", help=saves)
        if name == REVERT:
            _add_revert(action)
        action.add_argument("--json", action="store_true", help="print JSON")


def _add_revert(action: argparse.ArgumentParser) -> None:
    memory = action.add_mutually_exclusive_group()
    resumes = "resume the snapshot's memory (default, if it has one)"
    memory.add_argument("--memory", action="store_true", default=None, help=resumes)
    boots = "boot the guest from the snapshot's disks"
    memory.add_argument(
        "--no-memory", dest="memory", action="store_false", default=None, help=boots
    )
    finishes = "only finish a revert that was killed"
    action.add_argument("--finish", action="store_true", help=finishes)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry out one action; 1 if something failed."""
    from vmha.heartbeat.api import snapshot as api

    def show(plan: Plan[object]) -> None:
        if arguments.action == CREATE:
            kept = duration(int(str(plan.facts["kept_h"])) * HOUR, exact=True)
            write = streams.line if arguments.dry_run else streams.transcribe
            write(f"{_effect(plan.facts)}. The snapshot is kept for {kept}.")
        if arguments.action == REVERT and plan.facts["is_copy"] and plan.facts["files"]:
            streams.line(
                f"The snapshot is a copy: {arguments.guest} is stopped while its "
                "present disks are copied, and the snapshot's are written."
            )
        disks.show_files(plan, streams)

    context = terminal.context(arguments, streams, show)
    if arguments.action == EXPIRE:
        return _expired(*api.expire(context), arguments.json, streams)
    if arguments.action == RELEASE:
        _released(
            api.release(context, arguments.guest, arguments.node), arguments, streams
        )
        return 0
    if arguments.action == LIST:
        return _list(*api.snapshots(context, arguments.guests), arguments.json, streams)
    kept = getattr(arguments, "kept", None)
    request = api.SnapshotRequest(
        arguments.guest,
        arguments.name,
        kept,
        arguments.json,
        getattr(arguments, "memory", None),
        getattr(arguments, "finish", False),
    )
    asked = (context, request, terminal.consent(arguments, streams))
    if arguments.action == CREATE:
        return disks.ended(api.create(*asked), _created, arguments, streams)
    if arguments.action == DELETE:
        return disks.ended(api.delete(*asked), _deleted, arguments, streams)
    return disks.ended(api.revert(*asked), _reverted, arguments, streams)


def _effect(facts: Mapping[str, object]) -> str:
    """Return what a new snapshot means for its guest."""
    guest = facts["guest"]
    if facts["is_copy"]:
        folder = facts["copied_to"] or "a folder for backups, which is not set up"
        state = "must stay stopped" if facts["is_stopped"] else "keeps running"
        return (
            f"The disks of {guest} have no snapshots of their own, so this is a full "
            f"copy to {folder}. {guest} {state}"
        )
    if facts["is_stopped"]:
        return f"{guest} cannot start while its snapshot is made"
    if facts["has_memory"]:
        return f"{guest} pauses while its snapshot is made and its memory is saved"
    return f"{guest} pauses while its snapshot is made"


def _created(
    made: NewSnapshot, arguments: argparse.Namespace, streams: Streams
) -> dict[str, object]:
    guest = arguments.guest
    snapshot = made.snapshot
    memory = " with its memory" if snapshot.has_memory else ""
    text = f"{guest} has the snapshot {snapshot.name}{memory}"
    text += f", until {moment(snapshot.ends_s)}"
    if snapshot.is_copy:
        text += "; it is a verified copy in the folder for backups"
    elif not made.was_stopped:
        text += f"; the guest was paused for {duration(made.stood_s)}"
    streams.line(f"{text}.")
    state = {"stood_s": round(made.stood_s, 2), "is_frozen": made.is_frozen}
    state["was_stopped"] = made.was_stopped
    return {"guest": guest, **snapshot._asdict(), **state}


def _deleted(
    snapshot: Snapshot, arguments: argparse.Namespace, streams: Streams
) -> dict[str, object]:
    streams.line(f"The snapshot {snapshot.name} of {arguments.guest} is deleted.")
    return {"guest": arguments.guest, "deleted": snapshot.name}


def _released(was_held: bool, arguments: argparse.Namespace, streams: Streams) -> None:
    guest = arguments.guest
    if arguments.json:
        streams.json({"guest": guest, "released": was_held})
    with streams.result():
        if was_held:
            streams.line(f"{guest} can start again")
        else:
            of_node = f" of {arguments.node}" if arguments.node else ""
            streams.line(f"no snapshot create or delete{of_node} holds {guest}")


def _reverted(
    result: Reverted, arguments: argparse.Namespace, streams: Streams
) -> dict[str, object]:
    guest = arguments.guest
    before = result.before.name
    took_s = result.took_s
    streams.line(f"{guest} is reverted to {arguments.name}, after {duration(took_s)}.")
    if result.memory in MEMORY_RESULTS:
        streams.line(MEMORY_RESULTS[result.memory])
    streams.line(f"To undo that: vmha snapshot revert {guest} {before}")
    answer = {"guest": guest, "before": before, "took_s": round(took_s, 1)}
    return {**answer, "memory": result.memory or None}


def _list(
    guests: Mapping[str, Sequence[Snapshot]],
    failures: Mapping[str, str],
    is_json: bool,
    streams: Streams,
) -> int:
    from vmha.heartbeat.command.tables import Table, show

    if is_json:
        listed = {guest: [s._asdict() for s in own] for guest, own in guests.items()}
        streams.json({"guests": listed, "failures": failures})
    elif rows := [_row(guest, s) for guest, own in guests.items() for s in own]:
        show(streams, Table("", COLUMNS, rows))
    elif not failures:
        streams.line("there are no snapshots")
    return _failed(failures, streams)


def _row(guest: str, snapshot: Snapshot) -> tuple[str, ...]:
    state = f"not {', '.join(snapshot.missing)}" if snapshot.missing else "all"
    kind = "with memory" if snapshot.has_memory else "in place"
    times = (moment(snapshot.made_s), moment(snapshot.ends_s))
    return guest, snapshot.name, *times, state, "copy" if snapshot.is_copy else kind


def _expired(
    deleted: Mapping[str, Sequence[str]],
    failures: Mapping[str, str],
    is_json: bool,
    streams: Streams,
) -> int:
    if is_json:
        streams.json({"deleted": deleted, "failures": failures})
    else:
        for guest, names in deleted.items():
            streams.line(f"{guest}: deleted {', '.join(names)}")
    return _failed(failures, streams)


def _failed(failures: Mapping[str, str], streams: Streams) -> int:
    for guest, reason in failures.items():
        streams.say(f"{guest}: {reason}")
    return int(bool(failures))
