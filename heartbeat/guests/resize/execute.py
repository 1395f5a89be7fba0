"""One change of a guest's hardware, from its first step to its last, or back.

Called by ``api.resize`` after consent. The guest comes first, since it may refuse;
then its definitions and what Pacemaker counts; then the disks, which can never be taken
back. Whatever stops it, also Ctrl-C: all that was done is undone. If the command is
killed, its guard does that.
"""

from __future__ import annotations

import shlex
from functools import partial

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.guests.resize import calls, journal, utilization, volumes
from vmha.heartbeat.guests.resize.calls import Declined, Nodes, Request
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Edit, EditRequest
from vmha.heartbeat.guests.resize.journal import Change, Resized
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render.marks import RESIZE
from vmha.heartbeat.text.durations import at_most

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from lxml import etree

    from vmha.heartbeat.guests.resize.utilization import Value

    Tell = Callable[[str], None]

LONGEST_S = 1800.0
GUEST_S = 600.0  # a large balloon takes minutes; a guest that does nothing ends earlier
STEP_S = 30.0
EDIT_S = 2 * STEP_S
CLAIM_S = 600.0
POLL_S = 5.0


class Pacemaker:
    """Where a guest runs, what is counted for it, and the change that is under way."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def kept(self) -> Change | None:
        """Return the change that has not ended."""
        return journal.kept(self._context.cluster.read(self._context.deadline()))

    def unfinished(self) -> str:
        """Say how to undo the change that has not ended, "" if there is none."""
        if (change := self.kept()) is None:
            return ""
        remedy = f"vmha resize {change.guest} --undo"
        return f"a change of {change.guest} has not ended: {remedy}"

    def edits(self) -> tuple[Edit, ...]:
        """Return the edits of the change that has not ended."""
        kept = journal.read(self._context.cluster.read(self._context.deadline()))
        return kept.edits if kept else ()

    def keep(self, change: Change, *edits: Edit) -> None:
        """Keep a change that begins."""
        self._write(change.node, journal.text_of(change, edits))

    def drop(self, change: Change) -> None:
        """Forget a change that has ended."""
        self._write(change.node, None)

    def _write(self, node: str, text: str | None) -> None:
        self._context.await_migrations()
        deadline = self._context.deadline()
        self._context.tools.set_permanent_attribute(node, RESIZE, text, deadline)

    def where(self, guest: str) -> str | None:
        """Return the node on which a guest runs now."""
        return self._context.state(self._context.deadline()).where(guest)

    def count(self, values: Mapping[str, Value]) -> None:
        """Change what is counted; raises Declined if somebody else has changed it."""

        def make(cib: etree._Element) -> etree._Element:
            after, others = utilization.changed(cib, values)
            if others:
                raise Declined(
                    "somebody else has changed what Pacemaker counts for the guest: "
                    f"{', '.join(others)}"
                )
            return after

        if values:
            self._context.cluster.amend(make, self._context.deadline())


class Transaction:
    """One change; ``left`` is what could not be undone after it has failed."""

    def __init__(
        self,
        change: Change,
        nodes: Nodes,
        cluster: Pacemaker,
        tell: Tell,
        edits: Sequence[Edit] = (),
    ) -> None:
        self._edits = edits
        self._change = change
        self._nodes = nodes
        self._cluster = cluster
        self._tell = tell
        self.left: list[str] = []

    def run(self) -> None:
        """Do it; raises AgentError if a step failed, and then all are undone."""
        self._cluster.keep(self._change, *self._edits)
        is_done = False
        try:
            self._carry_out()
            self._cluster.drop(self._change)
            is_done = True
        finally:
            if not is_done:
                with uninterrupted():
                    self._tell("undoing the change")
                    self.left = undo(
                        self._change, self._nodes, self._cluster, self._edits
                    )

    def _carry_out(self) -> None:
        change = self._change
        was_on = self._cluster.where(change.guest) if self._edits else None
        if change.running.differs:
            limit = at_most(GUEST_S)
            self._tell(f"changing {change.guest} on {change.node}, at most {limit}")
            request = _request(change, calls.RUN, change.running)
            self._nodes.do(change.node, request, self._nodes.deadline(GUEST_S))
        for node, resized in change.definitions.items():
            if resized.differs:
                self._tell(f"changing its definition on {node}")
                request = _request(change, calls.DEFINE, resized)
                self._nodes.do(node, request, self._nodes.deadline(STEP_S))
        for edit in self._edits:
            self._tell(
                f"changing {edit.part} on {edit.node}, at most {at_most(EDIT_S)}"
            )
            _edit(change, self._nodes, kinds.DO, edit)
        if self._edits and self._cluster.where(change.guest) != was_on:
            text = f"{change.guest} has started, stopped or moved meanwhile: try again"
            raise Declined(text)
        # After a failover it has started from a definition that may have been old.
        if change.running.differs and self._cluster.where(change.guest) != change.node:
            raise Declined(
                f"{change.guest} has left {change.node} meanwhile: try again"
            )
        self._cluster.count(change.values)
        for disk, (before_bytes, after_bytes) in change.disks.items():
            self._tell(f"growing {disk}")
            request = _request(change, calls.GROW, change.running)._replace(
                disk=disk, before=before_bytes, after=after_bytes
            )
            self._nodes.do(change.node, request, self._nodes.deadline(STEP_S))


def terms(guest: str, environ: Mapping[str, str], edits: Sequence[Edit] = ()) -> Terms:
    """Return the claim; if this process is killed, its guard undoes the change."""
    known = [f"{n}={shlex.quote(v)}" for n, v in remote.passed(environ).items()]
    ending = " ".join([*known, "vmha", "resize", "--undo", "--", shlex.quote(guest)])
    zeroes_s = volumes.zeroed_bytes(edits) / volumes.SLOWEST_BYTES_S
    return Terms(LONGEST_S + zeroes_s, ending=ending)


def undo(
    change: Change, nodes: Nodes, cluster: Pacemaker, edits: Sequence[Edit] = ()
) -> list[str]:
    """Take back what was done of a change; return what stays, one sentence each.

    The definitions come first: from then on the guest starts as it was before. If a
    node does not answer, the change is kept, so that undo can be repeated.
    """
    back = _Back(change, nodes)
    for part in dict.fromkeys(edit.part for edit in reversed(edits)):
        own = [edit for edit in edits if edit.part == part]
        if own[0].kind in kinds.OF_VOLUMES:
            back.attempt(partial(_undo_volume, change, own, nodes))
        elif own[0].kind in kinds.OF_DEVICES:
            back.attempt(partial(_undo_device, change, own, back, cluster))
        else:
            back.attempt(partial(_undo_part, change, own, back, cluster))
    if any(
        edit.kind == kinds.SIZE for edit in edits
    ):  # that part has done the counting
        change = change._replace(values={})
    for node, resized in change.definitions.items():
        if resized.differs:
            back.step(calls.DEFINE, node, resized, STEP_S)
    back.attempt(lambda: _undo_guest(change, back, cluster))
    if not back.silent:
        back.attempt(lambda: cluster.drop(change))
    return [*back.declined, *back.silent]


class _Back:
    """The way back: what was ``declined`` stays, who was ``silent`` is asked again."""

    def __init__(self, change: Change, nodes: Nodes) -> None:
        self.declined: list[str] = []
        self.silent: list[str] = []
        self.nodes = nodes
        self._change = change

    def attempt(self, work: Callable[[], object]) -> bool:
        """Do something, and note why it has failed; return whether it has not."""
        try:
            work()
        except Declined as refusal:
            self.declined.append(str(refusal))
        except AgentError as silence:
            again = f"vmha resize {self._change.guest} --undo"
            self.silent.append(f"{silence}; when it answers again, run {again}")
        else:
            return True
        return False

    def step(self, step: str, node: str, resized: Resized, timeout_s: float) -> bool:
        """Have a node take a step back; return whether it has."""
        request = _request(self._change, step, resized.back())._replace(undoes=True)
        deadline = self.nodes.deadline(timeout_s)
        return self.attempt(lambda: self.nodes.do(node, request, deadline))


_TAKEN = {
    kinds.IMAGE: "{guest} has written to its new disk {part}, and keeps it",
    kinds.SIZE: "{guest} has started with its new size, and keeps it",
    kinds.GROW: "{part} keeps its new size: a disk cannot become smaller",
}


def _undo_part(
    change: Change, edits: Sequence[Edit], back: _Back, cluster: Pacemaker
) -> None:
    """Undo one disk, medium or size; complete it instead if the guest uses it."""

    def send(edit: Edit) -> bool:
        return back.attempt(partial(_edit, change, back.nodes, kinds.UNDO, edit))

    first = edits[0]
    where = cluster.where(change.guest)
    values = change.values if first.kind == kinds.SIZE else {}
    in_xml = (kinds.DISK, kinds.MEDIUM, kinds.SIZE)
    defined = [edit for edit in edits if edit.kind in in_xml and not edit.is_live]
    there = first._replace(node=where or first.node)
    may_be_taken = first.kind in _TAKEN and (where or first.kind != kinds.SIZE)
    if may_be_taken and _edit(change, back.nodes, kinds.IS_TAKEN, there):
        for edit in defined:
            send(edit)
        cluster.count(values)
        raise Declined(_TAKEN[first.kind].format(guest=change.guest, part=first.part))
    # It may also have started with the disk. If it keeps that, so do the definitions.
    last = edits[-1]
    if where and (last.is_live or last.kind == kinds.DISK):
        live = last.back()._replace(node=where, is_live=True)
        _edit(change, back.nodes, kinds.UNDO, live)
    results = [send(edit.back()) for edit in defined]
    if all(results):  # else a node would start it without its image, or uncounted
        cluster.count(utilization.back(values))
        if first.kind == kinds.IMAGE:
            send(first.back())


def _undo_device(
    change: Change, edits: Sequence[Edit], back: _Back, cluster: Pacemaker
) -> None:
    """Undo the edits of one device. That never takes a disk from a running guest."""

    def send(edit: Edit) -> bool:
        return back.attempt(partial(_edit, change, back.nodes, kinds.UNDO, edit))

    first = edits[0]
    where = cluster.where(change.guest)
    defined = [edit for edit in edits if not edit.is_live]
    live = [edit._replace(node=where) for edit in edits if edit.is_live and where]
    is_disk = first.kind == kinds.ATTACHMENT
    if is_disk and first.after and where:
        if _edit(change, back.nodes, kinds.IS_TAKEN, first._replace(node=where)):
            for edit in defined:
                send(edit)
            raise Declined(f"{change.guest} has got {first.name} back, and keeps it")
        live = []
    results = [send(edit.back()) for edit in defined]
    if all(results) or not is_disk:  # else a failover could lose a disk that is in use
        for edit in live:
            send(edit.back())


def _undo_volume(change: Change, edits: Sequence[Edit], nodes: Nodes) -> None:
    """A volume does not show if it was written: it stays once a definition has it."""
    volume, *defined = (edit for edit in edits if not edit.is_live)
    if any(_edit(change, nodes, kinds.IS_TAKEN, edit) for edit in defined):
        for edit in defined:
            _edit(change, nodes, kinds.UNDO, edit)
        text = f"{change.guest} keeps its new disk {volume.part}"
        raise Declined(f"{text}, and has it at its next start at the latest")
    if _edit(change, nodes, kinds.UNDO, volume) and volume.kind == kinds.EXTEND:
        raise Declined(_TAKEN[kinds.GROW].format(part=volume.part))


def _edit(change: Change, nodes: Nodes, step: str, edit: Edit) -> bool:
    """Send an edit to its node; return the answer to IS_TAKEN."""
    request = EditRequest(step, change.source, change.uri, change.operation, edit)
    return nodes.edit(edit.node, request, nodes.deadline(EDIT_S)).is_taken


def _undo_guest(change: Change, back: _Back, cluster: Pacemaker) -> None:
    """Undo it where the guest runs now, and what Pacemaker counts.

    A guest that keeps a processor or memory is still counted with it.
    """
    where = cluster.where(change.guest)
    running = change.running
    is_larger = where is not None and running.differs
    if not is_larger or back.step(calls.RUN, str(where), running, GUEST_S):
        cluster.count(utilization.back(change.values))
    if where is not None and change.disks:
        back.declined += _grown(change, back.nodes, where)


def _grown(change: Change, nodes: Nodes, where: str) -> Iterator[str]:
    """Yield the disks that are already larger."""
    request = _request(change, calls.LOOK, change.running)
    running = nodes.look(where, request, nodes.deadline(STEP_S)).running
    for name, (_, after_bytes) in change.disks.items():
        if running is not None and running.disks[name].size_bytes == after_bytes:
            yield f"{name} keeps its new size: a disk cannot become smaller"


def _request(change: Change, step: str, resized: Resized) -> Request:
    return Request(
        step,
        change.source,
        change.uri,
        change.operation,
        before=resized.before,
        after=resized.after,
    )


def undo_last(context: Context, guest: str) -> list[str] | None:
    """Undo the change of a guest that was interrupted; None if there is none.

    Waits for the end of another operation, because a guard calls this as well.
    """
    deadline = context.deadline(CLAIM_S)
    cluster = Pacemaker(context)
    while _of(guest, cluster) is not None:
        try:
            with context.claim("resize", terms(guest, context.environ)):
                change = _of(guest, cluster)
                return change and undo(change, Nodes(context), cluster, cluster.edits())
        except claim.Claimed:
            if deadline.expired():
                raise
            context.show_wait("another operation has ended", deadline)
            deadline.sleep(POLL_S)
    return None


def _of(guest: str, cluster: Pacemaker) -> Change | None:
    change = cluster.kept()
    return change if change is not None and change.guest == guest else None
