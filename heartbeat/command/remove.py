"""``vmha remove``: a guest out of the cluster and its file, which stops it."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import difference, terminal
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.remove import DeletionPlan
    from vmha.heartbeat.apply.proposal import Proposal
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.deletion import Deletion
    from vmha.heartbeat.guests.node_files import NodeFile

DESCRIPTION = """\
Remove a guest from the cluster, and from the cluster file. This shuts the guest down;
its definition and its disks stay. vmha first shows the change, as "vmha apply" does,
and asks for confirmation. "vmha undo" adds the guest to the cluster again.

--delete-disks also deletes the guest's own files, once it has stopped. The plan names
each, with its nodes. That cannot be undone. Backups, ISOs, devices and files of other
guests stay, and so does a disk that is not the same file on all nodes that have it.
Its mirror is deleted on both nodes, also if the guest was removed earlier.

Exit codes: 0 the guest is removed; 1 refused and nothing changed, or changed but
a start or the deletion has failed, or Pacemaker has not finished within --wait."""
EXAMPLES = """\
  vmha remove web
  vmha remove web --yes --wait 200
  vmha remove web --delete-disks"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="its name in the cluster")
    text = "also delete its disks, UEFI variables, TPM state and definition"
    parser.add_argument("--delete-disks", action="store_true", help=text)
    difference.add_edit(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Change cluster and file."""
    from vmha.heartbeat.api.remove import delete, remove

    _, limits, consent = difference.request(arguments, streams)
    request = (limits, consent, arguments.file, arguments.guest)
    if not arguments.delete_disks:
        context = terminal.context(
            arguments, streams, lambda plan: _plan_keeping(plan.details, streams)
        )
        sentence = f"{arguments.guest} is removed from the cluster. Its disks are kept."
        removed = remove(context, *request)
        return difference.ended(removed, "applied", arguments, streams, sentence)
    context = terminal.context(
        arguments, streams, lambda plan: _plan(plan.details, streams)
    )
    outcome = delete(context, *request)
    if arguments.json and not streams.has_events:
        terminal.refused(outcome.refusals, streams)
    return difference.ended(outcome, "applied", arguments, streams)


def _plan_keeping(proposal: Proposal | None, streams: Streams) -> None:
    if proposal:
        difference.show_plan(proposal, streams)
        streams.line("No disk is deleted.")


def _plan(plan: DeletionPlan, streams: Streams) -> None:
    if plan.change.details:
        difference.show_plan(plan.change.details, streams)
    kept = [f"{path}: {why}" for path, why in plan.files.kept.items()]
    deleted = [
        f"{path} ({_places(plan.files, path)})" for path in plan.files.everything
    ]
    for title, lines in (("Deleted for good", deleted), ("Not deleted", kept)):
        if lines:
            streams.line()
            streams.line(f"{title}:")
        for line in lines:
            streams.line(f"  {line}")


def _places(deletion: Deletion, path: str) -> str:
    """Return the size and the nodes of each file at a path, as a phrase."""
    by_inode: dict[int, list[NodeFile]] = {}
    for file in deletion.files:
        if file.path == path:
            by_inode.setdefault(file.inode, []).append(file)
    places = []
    for views in by_inode.values():
        what = size(views[0].size_bytes) if views[0].is_regular else "a folder"
        places.append(f"{what} on {', '.join(view.node for view in views)}")
    return "; ".join(places) or f"with {deletion.volumes}"
