"""Takes a node out, adds or removes the witness, or deletes an empty cluster."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import count

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.setup import checklist, private_copy
from vmha.heartbeat.api.setup.checklist import Checklist, Person, ServerOperation
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Outcome, Plan
from vmha.heartbeat.setup import (
    accounts,
    bridge,
    fencing,
    leaving,
    mirror,
    notes,
    tiebreak,
    undoing,
    watchdog,
    witness,
)
from vmha.heartbeat.setup.plan import FIREWALL, Site, Step, cluster_of
from vmha.heartbeat.setup.steps import Steps

RENAME = "file"
Changed = Outcome[Checklist, None]


def leave(
    context: Context, name: str, path: str, person: Person, consent: Consent
) -> Changed:
    """Take a node out; --yes does not speak for a cluster that is no longer safe."""
    operation = Leave(name, path)

    def agrees(question: str) -> bool:
        rest = operation.rest
        if rest.is_safe:
            return consent.agrees(question)
        context.notice(
            f"Without {name} the cluster survives {rest.tolerates} failures, and "
            f"policy.tolerate demands {rest.file.policy.tolerate}."
        )
        return person.accepts_risk(f"Take {name} out all the same?")

    def work(current: str) -> Changed:
        operation.path = current
        return runner.run(operation, context, consent._replace(agrees=agrees))

    return private_copy.run_with(context, path, consent, work)


def set_witness(
    context: Context, host: str | None, path: str, consent: Consent
) -> Changed:
    """Let a machine outside vote; None removes the witness."""

    def work(current: str) -> Changed:
        return runner.run(SetWitness(host, current), context, consent)

    return private_copy.run_with(context, path, consent, work)


def undo(
    context: Context, names: Sequence[str], path: str, consent: Consent
) -> Changed:
    """Make a cluster without guests single servers again."""
    checklist.check_names(names)
    return runner.run(UndoSetUp(names, path), context, consent)


@dataclass
class Leave(ServerOperation[None]):
    """The maintenance that empties the node takes the claim."""

    node: str
    path: str

    def plan(self, context: Context) -> Plan[Checklist]:
        """Forecast the cluster without the node."""
        name = self.node
        path = self.path
        self._others = accounts.others(path, name)
        if name == checklist.own_name():
            text = f"run this on another machine: {name} is to leave"
            raise BadUsage(text, "--leave")
        if not self._others:
            raise BadUsage(f"{name} is the only node of {path}", "--leave")
        remote = accounts.remote_hosts(path)
        if self._others[0] in remote:
            raise BadUsage(f"{name} is the only member of {path}", "--leave")
        self._nodes = checklist.shells(context, (*self._others, name))
        self._steps = Steps(self._nodes, (*self._others, name), "", (), "", remote)
        site = self._steps.look()
        refusals = list(mirror.against_new_members(site))
        if name in (cluster_of(site.machines[0]) or ()):
            refusals += watchdog.against_leaving(site)
        if refusals:
            return Checklist(site).planned(refusals)
        accounts.check_guests(reading.read(path), site)
        text = reading.read_text(path)
        self._leaving = leaving.Leaving(self._nodes, self._steps, site)
        self.rest: leaving.Rest = self._leaving.rest(text, path)
        todo = leaving.missing(site, self.rest.text != text)
        is_member = any(step.kind == leaving.OUT for step in todo)
        reasons = self._leaving.obstacles(text, path) if is_member else []
        refusals = [Refusal("cannot-leave", reason) for reason in reasons]
        question = f"Take {name} out of the cluster?"
        plan = Checklist(site, todo).planned(refusals, question)
        return replace(plan, is_empty=not todo)

    def execute(self, context: Context, plan: Plan[Checklist]) -> None:
        """Empty and remove the node, then delete its keys and passwords."""
        for step in plan.details.todo:
            with checklist.timed(context, step):
                if step.kind == leaving.OUT:
                    self._leaving.leave()
                elif step.kind == leaving.FORGET:
                    self._leaving.forget(self.rest)
                    accounts.save(self.path, self.rest.text)
                else:
                    self._leaving.clean(self._steps.look())
        tiebreak.settle(self._nodes, self._others, self.path)


@dataclass
class SetWitness(ServerOperation[None]):
    """The guests run on meanwhile."""

    host: str | None
    path: str

    def plan(self, context: Context) -> Plan[Checklist]:
        """Compare the votes and the cluster file with what is wanted."""
        name = self.host
        names = self._names = accounts.members(self.path)
        self._nodes = checklist.shells(context, [*names, name] if name else names)
        steps = Steps(self._nodes, names, "", ())
        site = steps.look()
        self._witness = witness.Witness(steps, site)
        host = self._host = None if name is None else self._witness.look(name)
        votes = self._witness.votes()
        device = reading.read(self.path).qdevice
        if refusals := list(witness.obstacles(site, votes, host)):
            return Checklist(site).planned(refusals)
        if host:
            for note in notes.of_systems([host.machine]):
                context.notice(note)
        todo = witness.missing(site, votes, host, device.host if device else None)
        if todo:
            _current(self.path, self._nodes, names[0])
        return Checklist(site, todo).planned()

    def execute(self, context: Context, plan: Plan[Checklist]) -> None:
        """Take each step."""
        for step in plan.details.todo:
            with checklist.timed(context, step):
                self._take(step, plan.details.site)

    def _take(self, step: Step, site: Site) -> None:
        path = self.path
        nodes = self._nodes
        names = self._names
        work = self._witness
        host = self._host
        if step.kind != witness.FILE:  # a node may have failed meanwhile
            refusal = next(witness.obstacles(site, work.votes(), host), None)
            if refusal is not None:
                raise CannotDo(refusal.text)
        if host is None:
            text = witness.without_witness(_current(path, nodes, names[0]))
            fencing.Fencing(nodes, names, reading.parse(text, path)).apply(text)
            work.remove()
            accounts.save(path, text)
            tiebreak.settle(nodes, names, path)
        elif step.kind == witness.INSTALL:
            work.install(host.machine)
        elif step.kind == FIREWALL:
            work.open_ports(host.machine)
        elif step.kind == witness.VOTE:
            work.add(host.machine)
        else:
            text = witness.with_witness(_current(path, nodes, names[0]), work.address)
            fencing.Fencing(nodes, names, reading.parse(text, path)).apply(text)
            accounts.save(path, text)


def _current(path: str, nodes: Nodes, node: str) -> str:
    """Return the cluster file; raises CannotDo if it would change more than the votes.

    A run that was killed may have applied it with the witness, or without.
    """
    text = reading.read_text(path)
    try:
        forms = (text, witness.with_witness(text, "any"), witness.without_witness(text))
    except editing.Unfit as error:
        raise CannotDo(str(error), "--file") from error
    if not any(fencing.is_applied(nodes, node, form) for form in forms):
        raise CannotDo(fencing.DIFFERS.format(path), "--file")
    return text


@dataclass
class UndoSetUp(ServerOperation[None]):
    """It also removes a cluster that is half made."""

    names: Sequence[str]
    path: str

    def plan(self, context: Context) -> Plan[Checklist]:
        """Find what is left of a set-up."""
        self._nodes = checklist.shells(context, self.names)
        self._steps = Steps(self._nodes, self.names, "", ())
        site = self._steps.look()
        if refusals := list(undoing.obstacles(site)):
            return Checklist(site).planned(refusals)
        todo = undoing.missing(site, self._nodes.own)
        for machine in filter(bridge.is_ours, site.machines):
            if not bridge.reversal(site, machine):
                why = "it is in use, or its configuration was edited"
                context.notice(f"The bridge of {machine.name} stays: {why}.")
        paths = (f"{self.path}.undone{number or ''}" for number in count())
        self._aside = next(path for path in paths if not os.path.lexists(path))
        if os.path.exists(self.path):  # a new set-up would look for its accounts
            accounts.existing(self.path, site)
            todo.append(Step(RENAME, (), f"rename {self.path} to {self._aside}"))
        return Checklist(site, todo).planned()

    def look_again(self, context: Context, plan: Plan[Checklist]) -> tuple[()]:
        """Raise Refused if somebody has added a guest during the question."""
        if any(step.kind != RENAME for step in plan.details.todo):
            refusal = next(undoing.obstacles(self._steps.look()), None)
            if refusal is not None:
                raise Refused(refusal.text)
        return ()

    def execute(self, context: Context, plan: Plan[Checklist]) -> None:
        """Take each step."""
        for step in plan.details.todo:
            with checklist.timed(context, step):
                if step.kind == RENAME:
                    os.rename(self.path, self._aside)
                elif step.kind == bridge.KIND:
                    bridge.remove(self._steps.look(), self._nodes)
                else:
                    undoing.take(step, plan.details.site, self._steps, self._nodes.own)
