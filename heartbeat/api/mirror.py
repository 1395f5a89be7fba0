"""``vmha mirror``: what each node has of a guest's mirror; repairs; verification.

No operation needs a journal: DRBD keeps the state, and each can be repeated.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from vmha.agents.cib import Configuration
from vmha.agents.mirror import handler, resource
from vmha.agents.mirror.state import NO_DISK, UP_TO_DATE
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import local_files, mirrors
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.mirror import adoption, repair, steps, verification
from vmha.heartbeat.mirror.repair import Copies, Repair
from vmha.heartbeat.mirror.steps import Request
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.storage.volumes import DATA

CLAIM = Terms(3600.0)
CONNECTS_S = 90.0
PAUSE_S = 1.0
Names = list[str]
Problems = dict[str, str]


def show(context: Context, guests: Sequence[str] = ()) -> list[Copies]:
    """Ask the nodes about the mirrors of these guests, or of all."""
    cib = Configuration(context.cluster.read(context.deadline()))
    names = mirrors.configured(cib)
    if unmirrored := sorted({*guests} - {*names}):
        raise unknown("mirrored guest", unmirrored[0], names)
    replies = steps.look(context, cib.members) if names else {}
    fences = mirrors.has_fencing(cib)
    return [
        Copies(
            guest,
            name,
            {node: reply.side(name) for node, reply in replies.items()},
            fences,
            mirrors.gap(cib, guest, name, is_live=not context.is_saved),
        )
        for guest, name in names.items()
        if guest in (guests or names)
    ]


def keep(
    context: Context, guest: str, node: str, consent: Consent
) -> Outcome[Repair, list[Copies]]:
    """Make one node's copy the valid one."""
    return runner.run(KeepCopy(guest, node), context, consent)


def rebuild(
    context: Context, node: str, consent: Consent
) -> Outcome[Names, list[Copies]]:
    """Copy all that a node has lost, with its disk or system, from the other node."""
    return runner.run(RebuildCopies(node), context, consent)


def verify(
    context: Context, guests: Sequence[str], is_timer: bool, consent: Consent
) -> Outcome[list[Copies], Problems]:
    """Compare the copies; the result has "" for each guest whose copies are equal."""
    return runner.run(VerifyMirrors(guests, is_timer), context, consent)


def node_mirror(context: Context, text: str) -> object:
    """Answer the other node's request; raises BadRecord if it cannot be read."""
    return steps.CALL.serve(context, text, context.deadline(steps.STEP_S))


def _peer(cib: Configuration, node: str) -> str:
    if node not in cib.members:
        raise unknown("node", node, cib.members)
    if len(cib.members) != 2:
        raise Refused("vmha repairs mirrors only in a cluster of two nodes")
    return next(name for name in cib.members if name != node)


def _confirm(context: Context, node: str, names: Names) -> None:
    """Raise Refused unless a node receives these mirrors, or has received them."""

    def is_receiving() -> bool:
        reply = steps.look(context, [node])[node]
        sides = [reply.side(name) for name in names]
        return all(s.state.is_connected and not repair.is_diskless(s) for s in sides)

    deadline = context.begin_wait(f"the resync to {node} begins", CONNECTS_S)
    if not deadline.until(is_receiving, PAUSE_S):
        raise Refused(f"the resync to {node} has not begun: dmesg there says why")


@dataclass
class KeepCopy(Operation[Repair, list[Copies]]):
    """Ends a split brain or a difference, or goes on with the only copy left."""

    name = "mirror keep"
    guest: str
    node: str

    def plan(self, context: Context) -> Plan[Repair]:
        """Ask both nodes what they have."""
        view = context.view()
        peer = _peer(view.cib, self.node)
        (copies,) = show(context, [self.guest])
        is_off = view.state.has_quorum and view.node_states[peer] == "offline"
        is_off = is_off and handler.absence(view.cib, peer) is not None
        way = repair.keeping(copies, self.node, is_off)
        question = f"Keep the copy of {self.guest} on {self.node}?"
        self._name = copies.name
        paths = self._volumes(context) if way.steps else []
        files = [{"path": path, "node": self.node, "action": "read"} for path in paths]
        files += [{"path": path, "node": peer, "action": "replaced"} for path in paths]
        facts = {
            "guest": self.guest,
            "node": self.node,
            "mirrors": [copies.as_json()],
            "files": files,
        }
        summary = f"The copy of {self.guest} on {self.node} will replace the other one."
        return Plan(
            way, question, CLAIM, way.refusals, facts, loses=way.loses, summary=summary
        )

    def _volumes(self, context: Context) -> list[str]:
        """Return the logical volumes with the data; both nodes have the same paths."""
        parts = steps.take(context, self.node, Request(steps.PARTS)).parts
        return sorted(p.path for p in parts if (p.mirror, p.kind) == (self._name, DATA))

    def look_again(self, context: Context, plan: Plan[Repair]) -> Sequence[Refusal]:
        """The consent holds only for the loss that was shown."""
        now = self.plan(context)
        if not now.refusals and now.details != plan.details:
            raise Refused(f"the mirror of {self.guest} has changed: try again")
        return now.refusals

    def execute(self, context: Context, plan: Plan[Repair]) -> list[Copies]:
        """Take the steps; the resync continues by itself."""
        for node, step in plan.details.steps:
            steps.take(context, node, Request(step, self._name))
        for node, step in plan.details.steps:
            if step == steps.INVALIDATE:
                context.notice(
                    f"{node} gets a full resync once the mirror's link works"
                )
            elif node != self.node:
                _confirm(context, node, [self._name])
        return show(context, [self.guest])


@dataclass
class RebuildCopies(Operation[Names, list[Copies]]):
    """It includes the mirrors that were kept when their guest was removed."""

    name = "mirror rebuild"
    node: str

    def plan(self, context: Context) -> Plan[Names]:
        """Find the mirrors or disks that it lacks, of which the peer has all data."""
        node = self.node
        peer = _peer(context.view().cib, self.node)
        names = []
        refusals = []
        own = steps.take(context, node, Request(steps.LOOK)).sides
        theirs = steps.look(context, [peer])[peer]
        known = {*theirs.sides, *mirrors.configured(context.view().cib).values()}
        self._unknown = sorted(known - own.keys())
        for name in self._unknown:
            if against := adoption.against_source(peer, name, theirs.side(name)):
                refusals.append(against)
            else:
                names.append(name)
        for name, side in own.items():
            sources = {v.peer_disk for v in side.state.volumes if v.disk in NO_DISK}
            if sources == {UP_TO_DATE}:
                names.append(name)
            elif sources:
                text = (
                    f"{node} does not reach an up-to-date copy of {name} "
                    f"({side.problem or side.state}): see vmha mirror"
                )
                refusals.append(Refusal("no-source", text))
        if names:  # one mirror without a source must not keep the others unprotected
            for refusal in refusals:
                context.notice(f"warning: {refusal.text}")
            refusals = list(self._without_group(context))
        question = f"Copy {listed(names)} from {peer} to {node}?"
        facts = {"node": node, "source": peer, "rebuilt": names}
        summary = f"The disks of {listed(names)} will be copied from {peer} to {node}."
        return Plan(names, question, CLAIM, refusals, facts, not names, summary=summary)

    def _without_group(self, context: Context) -> Sequence[Refusal]:
        try:
            steps.take(context, self.node, Request(steps.PARTS))
        except Refused as error:
            text = f"{error}; for a new disk, run vmha setup with --mirror again"
            return [Refusal("no-volume-group", text)]
        return []

    def look_again(self, context: Context, plan: Plan[Names]) -> Sequence[Refusal]:
        """Return nothing: the node checks each mirror just before it changes it."""
        return ()

    def execute(self, context: Context, plan: Plan[Names]) -> list[Copies]:
        """Make the volumes that the peer has; the resync continues by itself."""
        peer = str(plan.facts["source"])
        parts = steps.take(context, peer, Request(steps.PARTS)).parts
        if self._unknown:
            cib = context.view().cib
            local_files.copy_definitions(context.nodes, peer, self.node, cib)
        for name in plan.details:
            context.progress(f"making the volumes of {name} on {self.node}")
            if name in self._unknown:
                adoption.adopt(context.nodes, self.node, peer, name)
            else:
                steps.take(context, self.node, Request(steps.REBUILD, name, parts))
        _confirm(context, self.node, plan.details)
        return show(context)


@dataclass
class VerifyMirrors(Operation[list[Copies], Problems]):
    """It takes no claim: it only reads, and may take hours."""

    name = "mirror verify"
    guests: Sequence[str]
    is_timer: bool

    def plan(self, context: Context) -> Plan[list[Copies]]:
        """The timer runs on both nodes, and acts on the DC."""
        chosen = []
        if not self.is_timer:
            chosen = show(context, self.guests)
        elif resource.names() and context.view().state.dc == context.nodes.own:
            every = show(context, self.guests)
            chosen = [c for c in every if verification.is_due(c, context.now_s())]
        facts = {"guests": [copies.guest for copies in chosen]}
        summary = f"Both copies of {', '.join(facts['guests'])} will be compared."
        return Plan(chosen, "", None, (), facts, not chosen, summary=summary)

    def look_again(self, context: Context, plan: object) -> Sequence[Refusal]:
        """Return nothing: each mirror is checked when its turn has come."""
        return ()

    def execute(self, context: Context, plan: Plan[list[Copies]]) -> Problems:
        """Verify one after the other, since they share a disk."""
        problems = {}
        for copies in plan.details:
            try:
                verification.verify(context, copies)
                problems[copies.guest] = ""
            except Refused as error:
                problems[copies.guest] = str(error)
        return problems
