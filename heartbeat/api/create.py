"""``vmha create``: a new guest, from its source to its first answer.

``apply.registration`` takes its disks and files back after a failure.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.network import vlan
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.apply import host_groups, register, single
from vmha.heartbeat.apply.change import ConfigurationChange, Limits
from vmha.heartbeat.apply.outside_group import before_definition
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.apply.unstarted import unstarted
from vmha.heartbeat.cluster import disks
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.doctor.assessment import assess, read_source
from vmha.heartbeat.domain import inventory, prerequisites, vlans
from vmha.heartbeat.domain.prerequisites import storage
from vmha.heartbeat.forecast import locks
from vmha.heartbeat.guests.create import arrival, choices, hosts, staging
from vmha.heartbeat.guests.create.arrival import Arrival
from vmha.heartbeat.guests.create.choices import Options
from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import Files, Machine
from vmha.heartbeat.guests.create.place import Place
from vmha.heartbeat.guests.create.source import Offer, Source
from vmha.heartbeat.guests.foreign import owners
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import unproven
from vmha.heartbeat.render.model import GuestEntry
from vmha.heartbeat.storage import images, kinds

__all__ = ["Limits", "Options", "create"]
FORCE = "--force"


class Design(NamedTuple):
    """A machine that fits the cluster: ``nodes`` were asked, ``absent`` ones not."""

    machine: Machine
    platform: Platform
    place: Place
    guest: GuestEntry
    nodes: list[str]
    absent: list[str]
    group: list[str] | None = None  # those of the nodes that may run it
    storage_name: str = ""

    @property
    def files(self) -> Files:
        """Return its paths."""
        return self.place.files

    @property
    def xml(self) -> str:
        """Return its definition."""
        return definition(self.machine, self.platform, self.files)


class CreatePlan(NamedTuple):
    """The guest, where it comes from, and the change of the configuration.

    The source is read on ``node``.
    """

    design: Design
    offer: Offer
    remarks: tuple[str, ...]
    proposal: Proposal | None
    node: str


class Created(NamedTuple):
    """``risk`` says why it may not survive the loss of a node, "" if it would.

    ``copies`` has the condition of each other node's copy of its disks.
    """

    design: Design
    arrival: Arrival
    risk: str
    copies: Mapping[str, str] = {}


def create(
    context: Context, limits: Limits, consent: Consent, source: Source, options: Options
) -> Outcome[CreatePlan, Created]:
    """Make a guest and start it; ``limits.wait_s`` is for its first answer."""
    try:
        return runner.run(Create(limits, source, options, consent), context, consent)
    except BrokenPipeError:
        raise
    except OSError as error:
        where = error.filename or f"the files of {options.name}"
        raise CannotDo(f"{where}: {error.strerror or error}") from error


@dataclass
class Create(Operation[CreatePlan, Created]):
    """Takes no claim: it may copy for hours, and then changes the CIB in one step."""

    name = "create"
    limits: Limits
    source: Source
    options: Options
    consent: Consent

    def plan(self, context: Context) -> Plan[CreatePlan]:
        """Ask the source, the nodes and the scheduler."""
        name = self.options.name
        view = context.view()
        register.require_free_name(view, name)
        group = host_groups.chosen(view.cib, self.options.host_group)
        self.options = self.options._replace(host_group=group)
        _require_host(view, self.options)
        offer = self.source.offer(name, context.progress)
        machine = choices.adjusted(offer, self.options)
        design = self._designed(context, view, machine, offer, None)
        of_place = design.place.plan(machine, design.platform, offer.needed_bytes)
        remarks = (*offer.remarks, *_remarks(context, design, of_place))
        remarks += tuple(self._card_remarks(machine, design))
        change = before_definition(self._change(context, design).plan(context), name)
        refusals = [*_refusals(view, name), *change.refusals]
        refusals += _elsewhere(change.details, self.options)
        facts = {**change.facts, **described(design), "origin": offer.origin}
        facts.update(remarks=list(remarks), definition=design.xml)
        node = context.nodes.own
        facts["reads"] = [{"node": node, "path": path} for path in offer.reads]
        details = CreatePlan(design, offer, remarks, change.details, node)
        return Plan(details, f"Make {name}?", None, refusals, facts)

    def look_again(self, context: Context, plan: Plan[CreatePlan]) -> Sequence[Refusal]:
        """Check the cluster; all else is checked again after the copy."""
        return list(_refusals(context.view(), self.options.name))

    def execute(self, context: Context, plan: Plan[CreatePlan]) -> Created:
        """Write the files, add the guest, and wait for it."""
        design = plan.details.design
        place = design.place
        name = self.options.name
        with staging.alone(context, design.nodes, design.machine):
            register.require_free_name(context.view(), name)
            registration = Registration(context, self.consent, name, place.allocation)
            with registration.attempt(place.paths(design.machine)):
                staged = place.prepare(design.nodes)
                design = self._write(context, registration, plan.details, staged)
                risk = self._ask_nodes(context, registration, design)
                change = partial(self._change, context, design)
                registration.register(change, plan.details.proposal)
        context.stage(f"{name} is in the cluster.")
        if not self.options.starts:
            return Created(design, Arrival(), risk or "it has not been started")
        seen = arrival.started(context, name)
        if seen.node and self.options.node not in ("", seen.node):
            move = f"vmha move {name} {self.options.node}"
            context.notice(f"warning: Pacemaker has chosen {seen.node}; see {move}")
        if seen.node and self.limits.wait_s and design.machine.cards:
            expected = self.options.address
            limit_s = self.limits.wait_s
            seen = arrival.answered(context, name, seen.node, expected, limit_s)
        risk = seen.problem or risk or _risk(context, design)
        try:
            return Created(design, seen, risk, place.storage.copies(seen.node))
        except AgentError as error:
            unknown = f"its {place.storage.noun} is unknown: {error}"
            return Created(design, seen, risk or unknown)

    def _card_remarks(self, wanted: Machine, design: Design) -> Iterator[str]:
        if self.options.address and not wanted.cards:
            yield "--address has no effect: the guest has no network card"
        for before, card in zip(wanted.cards, design.machine.cards):
            if card.mac != before.mac:
                yield f"another guest has {before.mac}, so that card gets {card.mac}"
            if card.former_vlan and not card.vlan:
                yield (
                    f"vmha adds no tag for {card.mac}: it stays in VLAN "
                    f"{card.former_vlan} only if {card.network} adds that tag"
                )
        for tagged in vlan.among(card.source for card in design.machine.cards):
            yield f"{tagged}: the switch must carry it to every node, tagged"
            yield (
                f"a guest on {tagged.parent} that tags its own frames, such as a "
                f"router, loses VLAN {tagged.tag} on each node where this one has run"
            )

    def _place(
        self,
        context: Context,
        view: ClusterView,
        known: Sequence[inventory.KnownDefinition],
    ) -> Place:
        name = self.options.name
        if wanted := self.options.storage:
            return Place(context, kinds.named(context, view.cib, wanted, name), name)
        if usual := kinds.default(context, view.cib, name):
            return Place(context, usual, name)
        if names := kinds.names(view.cib):
            raise CannotDo(
                f"no storage is the default: give --storage, one of {listed(names)}",
                "--storage",
            )
        folder = os.path.abspath(choices.storage(view.cib, known))
        return Place(context, kinds.in_folder(folder), name)

    def _designed(
        self,
        context: Context,
        view: ClusterView,
        machine: Machine,
        offer: Offer,
        place: Place | None,
    ) -> Design:
        context.progress("asking every node what it can give the guest")
        nodes = [name for name, node in view.state.nodes.items() if node.is_online]
        if context.nodes.own not in nodes:
            raise Refused("this node has not joined the cluster: try again later")
        known = inventory.take(context, view.cib, nodes)
        machine = choices.with_free_macs(machine, known)
        choices.require_new(machine, known)
        owners.require_none(offer.unconfirmed, view.cib, known)
        place = place or self._place(context, view, known)
        group = host_groups.within(view.cib, self.options.host_group, nodes)
        volumes = place.storage.volumes
        with_files = set(nodes).intersection(volumes.hosts if volumes else ())
        asked = hosts.ask(
            context,
            sorted({*group, *with_files, context.nodes.own}),
            place.files.folder,
            machine.iso,
        )
        place.require(asked, machine)
        asked = {node: asked[node] for node in group}  # the others only get the files
        networks = {node: host.networks for node, host in asked.items()}
        named = len(self.options.networks)
        cards = choices.connected(machine.cards, named, networks, known)
        tagged = vlan.among(card.source for card in cards)
        if obstacles := vlans.obstacles(context, group, tagged):
            raise CannotDo("; ".join(obstacles), "--network")
        return Design(
            machine._replace(cards=cards),
            hosts.platform(context, asked, machine),
            place,
            self._guest(view, machine, place),
            nodes,
            [name for name in view.state.nodes if name not in nodes],
            group,
            kinds.name_of(view.cib, place.storage.parameters, [place.files.folder]),
        )

    def _guest(self, view: ClusterView, machine: Machine, place: Place) -> GuestEntry:
        paths = [place.files.definition]
        if place.needs_tpm_folder(machine):
            paths.append(f"{TPM_FOLDER}/")
        guest = GuestEntry(
            machine.name,
            machine.cpu,
            machine.memory_mib,
            prefer=(self.options.node,) if self.options.node else (),
            config=place.files.definition,
            guest_class=self.options.guest_class,
            after=storage(view.cib, [*paths, *map(os.path.realpath, paths)]),
            host_group=self.options.host_group,
            answers=self.options.answers,
        )
        return single.routed(view.cib, place.storage.entered(guest))

    def _write(
        self,
        context: Context,
        registration: Registration,
        plan: CreatePlan,
        staged: Files,
    ) -> Design:
        """Make all files. Hours may pass, and the source may change the machine."""
        machine = self.source.fill(plan.design.machine, staged, context.progress)
        filled = 0 if plan.offer.is_blank else len(plan.offer.machine.disks)
        for number, disk in enumerate(machine.disks):
            make = images.grow if number < filled else images.create
            make(staged.disk(number), disk.size_bytes)
        registration.await_calm()
        view = context.view()
        registration.stop_for(_refusals(view, machine.name))
        design = self._designed(context, view, machine, plan.offer, plan.design.place)
        design.place.publish(staged, design.machine, design.platform)
        return design

    def _ask_nodes(
        self, context: Context, registration: Registration, design: Design
    ) -> str:
        """Make the check of ``vmha add``; return an objection that was overridden."""
        deadline = context.deadline(self.limits.timeout_s)
        problems = prerequisites.ask_nodes(
            context, design.group or design.nodes, design.guest, deadline
        )
        registration.stop_for(Refusal("cannot-run", p, FORCE) for p in problems)
        return next(iter(problems), "")

    def _change(self, context: Context, design: Design) -> ConfigurationChange:
        limits = self.limits._replace(wait_s=None)
        storage = design.place.storage
        change = register.of_new(
            context, limits, self.options.file, design.guest, storage
        )
        return change if self.options.starts else unstarted(change, design.guest.name)


def described(design: Design) -> dict[str, object]:
    """Return the guest for JSON."""
    machine = design.machine
    return {
        "guest": machine.name,
        "uuid": machine.uuid,
        "cpu": machine.cpu,
        "memory_mib": machine.memory_mib,
        "firmware": machine.firmware,
        "tpm": machine.has_tpm,
        "disks": [{"size_bytes": d.size_bytes, "bus": d.bus} for d in machine.disks],
        "cards": [
            {"mac": c.mac, "network": c.network, "vlan": c.vlan or None}
            for c in machine.cards
        ],
        "files": design.files.of(machine),
        "mirror": design.guest.mirror,
        "storage": design.storage_name or None,
        "host_group": design.guest.host_group,
    }


def _require_host(view: ClusterView, options: Options) -> None:
    if not options.node:
        return
    allowed = host_groups.within(view.cib, options.host_group, list(view.state.nodes))
    if options.node not in allowed:
        text = f"{options.name} cannot run on {options.node}, only on {listed(allowed)}"
        raise CannotDo(text, "--node")


def _elsewhere(proposal: Proposal | None, options: Options) -> Iterator[Refusal]:
    """Object if Pacemaker would start the guest on another node than the named one."""
    if not (proposal and options.node):
        return
    for action in proposal.actions:
        if action.resource == options.name and action.target not in ("", options.node):
            text = (
                f"Pacemaker would start {options.name} on {action.target}, not on "
                f"{options.node}: see vmha status for that node's state and room"
            )
            yield Refusal("other-node", text, FORCE)


def _refusals(view: ClusterView, name: str) -> Iterator[Refusal]:
    yield from register.refusals(view, name)
    for node in view.state.nodes.values():
        if not (node.is_online or node.is_unclean):
            text = (
                f"{node.name} is {node.word}, so it is unknown if {name} can run there"
            )
            yield Refusal("not-whole", text, FORCE)


def _remarks(context: Context, design: Design, of_place: list[str]) -> Iterator[str]:
    machine = design.machine
    if design.platform.virtualization != "kvm":
        yield "no node has KVM: the guest is emulated, which is very slow"
    if any(card.network == choices.LIBVIRT_DEFAULT for card in machine.cards):
        yield "on libvirt's network default only its own node can reach the guest"
    yield from of_place
    for share in disks.of_definition(
        design.xml, SYSTEM, disks.mounts(), context.deadline()
    ):
        yield "\n".join(locks.advice(share, machine.name))


def _risk(context: Context, design: Design) -> str:
    """Ask ``vmha plan`` about the cluster with the running guest."""
    if design.absent:
        return f"{listed(design.absent)} could not be asked"
    if nodes := unproven.nodes():
        return f"the fencing of {listed(nodes)} is not proven"
    try:
        assessment = assess(context, read_source(context, "", tolerate=1))
    except AgentError as error:
        return f"there is no forecast: {error}"
    if not assessment.holds:
        return (
            assessment.plan.unknown or "not all guests would run again: see vmha plan"
        )
    if not assessment.forecast.cib.utilization_counts:
        return (
            "Pacemaker does not count the sizes of guests here "
            "(docs/how-to/capacity.md)"
        )
    return ""
