"""``vmha backup``: copies of running guests, their verification, and restores."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import (
    amounts,
    backup_files,
    clone,
    consent,
    disks,
    terminal,
)
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.records.trials import FAILED
from vmha.heartbeat.text.durations import DAY, HOUR, duration
from vmha.heartbeat.text.sizes import MIB, size
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.backup.catalog import Catalog
    from vmha.heartbeat.api.backup.restore import RestoreResult
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.runner import Plan
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup

DESCRIPTION = """\
Back up guests, whether running or stopped, verify the backups, and restore them. Set
the folder and the schedule in the cluster file (backup:), or in the guests' meta
attributes vmha-backup-*.

A backup is made on the node where the guest runs. The cluster has precedence: if it
stops or moves the guest, the backup gives way and is tried again.

Exit codes: 0 success; 1 an action failed, or a backup is missing, damaged or too old;
2 bad input, or refused."""
EXAMPLES = """\
  vmha backup create db1
  vmha backup list db1
  vmha backup verify
  vmha backup restore db1 --at '2026-12-16 20:00+01:00'
  vmha backup restore db1 --live
  vmha backup restore db1 --as db1-check
  vmha backup files db1 /etc
  vmha backup extract db1 /etc/hosts --to /srv/rescued
  vmha backup send db1
  vmha backup drill db1"""
CREATE, LIST, VERIFY = "create", "list", "verify"
SEND, FETCH = "send", "fetch"
RESTORE, CONFIRM, REVERT = "restore", "confirm", "revert"
FILES, EXTRACT = "files", "extract"
DRILL = "drill"
ACTIONS = {
    CREATE: "back up guests now",
    LIST: "show the backups, the age of the newest verified one, and why each is kept",
    VERIFY: "read the backups again, and compare them with their checksums",
    SEND: "store the newest verified backups off site, with restic",
    FETCH: "download the newest off-site backups into the backup folder",
    RESTORE: "stop a guest, restore its disks, start it; its previous disks are kept",
    CONFIRM: "accept a restore: delete the guest's previous disks",
    REVERT: "undo a restore: the guest gets its previous disks back",
    FILES: "list a folder in a backup, or its file systems",
    EXTRACT: "copy files and folders from a backup into a new folder on this node",
    DRILL: "test the newest backups: boot them in an isolated network",
}
OF_ONE = (RESTORE, CONFIRM, REVERT)
OF_FILES = {FILES: backup_files.add_files, EXTRACT: backup_files.add_extract}
COLUMNS = ("time", "copy", "size", "file systems", "state", "kept")
FOREIGN = ("time", "cluster", "UUID", "size", "state")
RESULTS = {
    RESTORE: (
        "{0} is restored from {1}. Its previous disks are kept.\n"
        "To delete them: vmha backup confirm {0}\n"
        "To undo the restore: vmha backup revert {0}"
    ),
    CONFIRM: "The disks of {0} from before the restore are deleted.",
    REVERT: "{0} has its disks from before the restore again.",
}
ANEW = "{0} is restored from {1}.\nTo end the restore: vmha backup confirm {0}"
STOPPED = "{0} is stopped. It gets the data of {1} while it runs: vmha start {0}"
MOST_MIB_PER_S = 1024**2


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the actions and their arguments."""
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, summary in ACTIONS.items():
        action = actions.add_parser(name, help=summary, description=summary)
        if name in OF_FILES:
            OF_FILES[name](action)
            continue
        if name in OF_ONE:
            action.add_argument("guests", metavar="GUEST", nargs=1, help="the guest")
            consent.add(action)
            disks.add_dry_run(action)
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
            disks.add_dry_run(action)
            # Without its own entry, --dry-run would take this abbreviation away.
            hidden = argparse.SUPPRESS
            action.add_argument("--d", dest="due", action="store_true", help=hidden)
        if name == VERIFY:
            due = "only the backups that were not read for a week"
            action.add_argument("--due", action="store_true", help=due)
        if name in (RESTORE, FETCH):
            at = f"the newest backup up to {clone.AT}"
            action.add_argument("--at", metavar="TIME", help=at, default="")
        if name == RESTORE:
            _add_live(action)
            new = "leave the guest alone, and make a new guest with this name"
            action.add_argument("--as", dest="new", metavar="NAME", help=new)
            forces = (
                "; without --as: give up an interrupted restore and begin anew, or "
                "accept that the disks of another guest are unknown"
            )
            clone.add_common(action.add_argument_group("with --as"), forces)
        if name in (RESTORE, FETCH):
            foreign = "use a backup of another guest or cluster with this name"
            action.add_argument("--foreign", action="store_true", help=foreign)
        if name == FETCH:
            owner = (
                "with --foreign, if there are several: CLUSTER, UUID or CLUSTER/UUID"
            )
            action.add_argument("--owner", default="", help=owner)
        if name == DRILL:
            _add_drill(action)


def _add_live(parser: argparse.ArgumentParser) -> None:
    live = "start the guest from the backup at once, and copy the data while it runs"
    parser.add_argument("--live", action="store_true", help=live)
    limit = "with --live: copy at most so much per second, such as 100M"
    parser.add_argument("--bandwidth", metavar="SIZE", type=amounts.mib, help=limit)


def _add_drill(parser: argparse.ArgumentParser) -> None:
    due = "only the guests of this node without a successful drill for a month"
    ways = parser.add_mutually_exclusive_group()
    ways.add_argument("--due", action="store_true", help=due)
    ways.add_argument("--list", action="store_true", help="only show earlier drills")
    script = (
        "a program that returns 0 when the guest is well; it is repeated until then "
        "(default: the guest agent is asked)"
    )
    parser.add_argument("--script", metavar="PATH", default="", help=script)
    parser.add_argument(
        "--timeout",
        metavar="SECONDS",
        type=amounts.whole(1, DAY),
        default=600,
        help="how long to wait for the sign of life (default: %(default)s)",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry out one action; 1 if something failed or is too old."""
    actions = {CREATE: _create, LIST: _list, VERIFY: _verify, DRILL: _drill}
    actions |= {SEND: _transfer, FETCH: _transfer, **dict.fromkeys(OF_ONE, _restore)}
    actions |= {FILES: backup_files.run_files, EXTRACT: backup_files.run_extract}

    def show(plan: Plan[object]) -> None:
        if arguments.dry_run:
            disks.show_steps(plan, streams)
        disks.show_files(plan, streams)
        if not (arguments.dry_run or arguments.json):
            disks.show_snapshots(plan, streams)

    context = terminal.context(arguments, streams, show)
    return actions[arguments.action](context, arguments, streams)


def _create(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.backup.create import announce, create

    if arguments.dry_run:
        if arguments.due:
            raise BadUsage("--due has no dry run: leave out one of them", "--dry-run")
        nodes = announce(context, arguments.guests, arguments.full)
        if arguments.json:
            streams.json({"dry_run": True, "nodes": nodes})
        return int(not all(nodes.values()))
    attempts = []
    for attempt in create(context, arguments.guests, arguments.due, arguments.full):
        attempts.append(attempt)
        with streams.result():
            if attempt.copy:
                streams.line(f"{attempt.guest}: backup {_summary(attempt.copy)}")
            else:
                streams.say(f"{attempt.guest}: {attempt.reason}")
    if arguments.json:
        copies = [attempt.copy.as_json() for attempt in attempts if attempt.copy]
        failures = {a.guest: a.reason for a in attempts if not a.copy}
        streams.json({"copies": copies, "failures": failures})
    return int(any(attempt.is_failed for attempt in attempts))


def _verify(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.backup.catalog import verify

    read, is_failed = verify(context, arguments.guests, arguments.due)
    if arguments.json:
        streams.json({"copies": [{**c.as_json(), "flaw": flaw} for c, flaw in read]})
    with streams.result():
        if read:
            damaged = [(copy, flaw) for copy, flaw in read if flaw]
            for copy, flaw in damaged:
                streams.line(f"{copy.guest}: the backup {copy.name} is damaged: {flaw}")
            streams.line(
                f"{len(read) - len(damaged)} of {len(read)} backups are intact"
            )
    return int(is_failed)


def _transfer(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.backup.offsite import fetch, send

    if arguments.action == SEND:
        transfers = send(context, arguments.guests, arguments.due)
    else:
        wanted = (arguments.at, arguments.foreign, arguments.owner)
        transfers = fetch(context, arguments.guests, *wanted)
    if arguments.json:
        streams.json(transfers._asdict())
    return int(bool(transfers.failures))


def _drill(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.backup.drill import drill, earlier_drills

    if arguments.list:
        trials = earlier_drills(context, arguments.guests)
    else:
        sign = (arguments.script, arguments.timeout)
        trials = drill(context, arguments.guests, arguments.due, *sign)
    if arguments.json:
        streams.json({"trials": [trial._asdict() for trial in trials]})
    elif arguments.list and not trials:
        streams.line("There was no restore drill yet. To run one: vmha backup drill")
    elif arguments.list:
        for trial in trials:
            what = f"{moment(trial.at_s)}  {trial.guest} on {trial.node}"
            streams.line(f"{what}: {trial.outcome}: {trial.text}")
    elif not (trials or arguments.due):
        streams.say("no guest with backups runs on this node: name the guests to test")
    return int(not arguments.list and any(t.outcome == FAILED for t in trials))


def _restore(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.backup.restore import (
        Live,
        RestoreResult,
        confirm,
        restore,
        revert,
    )
    from vmha.heartbeat.backup.selection import BackupChoice

    (guest,) = arguments.guests
    allowed = terminal.consent(arguments, streams)
    if arguments.action != RESTORE:
        end = confirm if arguments.action == CONFIRM else revert
        outcome = end(context, guest, allowed, arguments.json)
    elif arguments.bandwidth is not None and not arguments.live:
        raise BadUsage("--bandwidth is for a live restore: add --live", "--bandwidth")
    elif (arguments.bandwidth or 0) > MOST_MIB_PER_S:
        raise BadUsage("--bandwidth is too large: leave it out", "--bandwidth")
    elif arguments.new is not None and arguments.live:
        raise BadUsage(
            "--live restores the guest itself: leave out one of --live and --as",
            "--live",
        )
    elif arguments.new is not None:
        return clone.restore_as(arguments, streams)
    elif arguments.disks or arguments.connected:
        text = "--disks and --connected are for a new guest: add --as NAME"
        raise BadUsage(text, "--as")
    else:
        wanted = BackupChoice(arguments.at, arguments.foreign)
        live = Live((arguments.bandwidth or 0) * MIB) if arguments.live else None
        outcome = restore(context, guest, wanted, allowed, arguments.json, live)
    exit_code = disks.ended(outcome, _restored, arguments, streams)
    result = outcome.result
    if isinstance(result, RestoreResult) and result.unfinished:
        return int(bool(result.unfinished.problem))
    return exit_code


def _restored(
    result: RestoreResult, arguments: argparse.Namespace, streams: Streams
) -> dict[str, object]:
    guest, copy, notes, took_s, is_anew, unfinished = result
    if unfinished and unfinished.problem:
        streams.line(unfinished.text(guest))
    elif unfinished:
        streams.line(STOPPED.format(guest, copy))
    else:
        streams.line(
            (ANEW if is_anew else RESULTS[arguments.action]).format(guest, copy)
        )
    for note in notes:
        streams.say(f"warning: {note}")
    answer: dict[str, object] = {
        "guest": guest,
        "copy": copy,
        "notes": notes,
        "took_s": took_s,
    }
    if unfinished:
        answer["live_restore"] = unfinished.as_json(guest)
    return answer


def _list(context: Context, arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.backup.catalog import catalogs

    is_wrong = False
    answer = {}
    for catalog in catalogs(context, arguments.guests):
        is_wrong |= catalog.is_late or catalog.is_damaged
        answer[catalog.store.guest] = {
            "age_s": catalog.age_s,
            "allowed_age_s": catalog.store.settings.allowed_age_s,
            "offsite_age_s": catalog.offsite_age_s,
            "restore": catalog.restore,
            "copies": [
                {**c.as_json(), "kept": catalog.kept.get(c.name, ""), "flaw": flaw}
                for c, flaw in catalog.own
            ],
            "foreign": [{**c.as_json(), "flaw": flaw} for c, flaw in catalog.foreign],
        }
        if not arguments.json:
            _show_catalog(catalog, streams)
    if arguments.json:
        streams.json({"guests": answer})
    return int(is_wrong)


def _show_catalog(catalog: Catalog, streams: Streams) -> None:
    from vmha.heartbeat.command.tables import Table, show

    store, offsite_s = catalog.store, catalog.offsite_age_s
    ages = "there is no verified backup"
    if catalog.age_s is not None:
        ages = f"the newest verified backup is {duration(catalog.age_s)} old"
        ages += " (too old)" if catalog.is_late else ""
    if store.settings.offsite_file:
        ages += f"; off site: {'none' if offsite_s is None else duration(offsite_s)}"
    streams.line(f"{store.guest}: {_settings(store.settings)}; {ages}")
    rows = [
        _row(copy, flaw, catalog.kept.get(copy.name, "is deleted next time"))
        for copy, flaw in catalog.own
    ]
    show(streams, Table("", COLUMNS, rows, frozenset({"size"})))
    if catalog.restore:
        streams.line(catalog.restore)
    if invalid := ", ".join(store.invalid):
        streams.line(f"No backup expires while this is invalid: {invalid}")
    if rows := [_foreign_row(*checked) for checked in catalog.foreign]:
        other = "of another guest or cluster; they neither count nor expire"
        streams.line(f"Foreign backups ({store.unknown or other}):")
        show(streams, Table("", FOREIGN, rows, frozenset({"size"})))


def _foreign_row(copy: Copy, flaw: str) -> tuple[str, ...]:
    owner = (copy.cluster or "unknown", copy.uuid or "none")
    return moment(copy.at_s), *owner, size(copy.size_bytes), flaw or "verified"


def _row(copy: Copy, flaw: str, why: str) -> tuple[str, ...]:
    state = flaw or "verified"
    state += ", off site" if copy.offsite_s else ""
    frozen = "not frozen"
    if copy.frozen_s is not None:
        frozen = f"frozen {duration(copy.frozen_s)}"
    return (
        moment(copy.at_s),
        _content(copy).replace(f" since {copy.parent}", ""),  # the name is too wide
        size(copy.size_bytes),
        "stopped" if copy.was_stopped else frozen,
        state,
        why,
    )


def _settings(backup: Backup) -> str:
    """Return how often a guest is copied, and what is kept, as a phrase."""
    counts = (
        (backup.keep_last if backup.keep_last > 1 else 0, "last"),
        (backup.keep_daily, "daily"),
        (backup.keep_weekly, "weekly"),
        (backup.keep_monthly, "monthly"),
    )
    keeps = " + ".join(f"{count} {name}" for count, name in counts if count)
    rpo = duration(backup.allowed_age_s, exact=True)
    when = f"every {duration(backup.interval_h * HOUR, exact=True)}"
    if backup.at:
        when += f" from {backup.at}"
    return f"{when}, keep {keeps or 'the last'}, RPO {rpo}"


def _content(copy: Copy) -> str:
    """Return what is in a copy, as a phrase."""
    what = f"changes since {copy.parent}" if copy.parent else f"full ({copy.reason})"
    return f"{what}, without {copy.left_out}" if copy.left_out else what


def _summary(copy: Copy) -> str:
    """Return what was copied, as a phrase."""
    frozen = "at rest" if copy.was_stopped else "crash-consistent (not frozen)"
    if copy.frozen_s is not None:
        frozen = f"frozen for {duration(copy.frozen_s)}"
    state = copy.damage or "verified"
    return f"{copy.name}, {_content(copy)}, {size(copy.size_bytes)}, {frozen}, {state}"
