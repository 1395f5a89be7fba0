"""``vmha add``: a guest into the cluster and its file, after every node was asked."""

from __future__ import annotations

import os
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document, identity, needs
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_name
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.apply import host_groups, register, single
from vmha.heartbeat.apply.change import ChangeOutcome, ChangePlan, Limits
from vmha.heartbeat.apply.cluster_file import editable
from vmha.heartbeat.cluster import disks
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.clusterfile.schema import refused_guest_name
from vmha.heartbeat.domain.prerequisites import (
    ask_nodes,
    storage,
)
from vmha.heartbeat.forecast import locks
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Outcome, Plan
from vmha.heartbeat.render.model import ClusterFile, GuestEntry
from vmha.heartbeat.setup.names import present_as, resource_name
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.storage.interface import Storage
from vmha.heartbeat.text.sizes import of_mib


class NewGuest(NamedTuple):
    """The path of a definition, and its name and class in the cluster."""

    config: str
    name: str | None = None
    guest_class: str | None = None
    host_group: str | None = None
    answers: str | None = None


def add(
    context: Context,
    limits: Limits,
    consent: Consent,
    path: str | None,
    wanted: NewGuest,
) -> ChangeOutcome:
    """Ask the nodes, then change the cluster and the cluster file at ``path``."""
    draft = editable(context, path)
    file = draft.file
    deadline = context.deadline(limits.timeout_s)
    guest, own_storage = _guest(wanted, file, context, deadline)
    change = register.of_existing(limits, draft, guest)
    nodes = file.hosts_of(guest)
    problems = [] if context.is_saved else ask_nodes(context, nodes, guest, deadline)
    refusals = [Refusal("cannot-run", problem, "--force") for problem in problems]
    refusals += own_storage.objections(guest, deadline)
    if standing := runner.standing(context, refusals, consent):
        facts = {"objections": [refusal.text for refusal in refusals]}
        plan: ChangePlan = Plan(None, "", None, standing, facts)
        return Outcome(runner.REFUSED, plan, standing)
    _report_locks(guest, context, deadline)
    size = f"processors: {guest.cpu}, memory: {of_mib(guest.memory_mib)}"
    more = "" if file.guests else ", and the agents that watch guests and nodes"
    context.stage(f"This adds {guest.name} ({size}){more}:")
    outcome = runner.run(change, context, consent)
    if outcome.state == runner.EXECUTED:
        context.conclude(f"{guest.name} is in the cluster now.")
    return outcome


def _report_locks(guest: GuestEntry, context: Context, deadline: Deadline) -> None:
    """Say how long a failover of the guest would wait for its storage."""
    xml = read_text(str(guest.config), deadline)
    for share in disks.of_definition(xml, SYSTEM, disks.mounts(), deadline):
        for line in locks.advice(share, guest.name):
            context.stage(line)


def _guest(
    wanted: NewGuest,
    file: ClusterFile,
    context: Context,
    deadline: Deadline,
) -> tuple[GuestEntry, Storage]:
    """Return a definition's guest for the cluster file, and its storage."""
    path = os.path.abspath(wanted.config)
    text = read_text(path, deadline)
    domain = document.parse(text, path)
    name = _name(wanted.name, domain, file, deadline)
    try:
        size = sizes.of_xml(text, path)
    except sizes.NoSize as error:
        raise CannotDo(str(error), "FILE.xml") from error
    cib = Configuration(context.cluster.read(deadline))
    guest = GuestEntry(
        name,
        size.cpu,
        size.memory_mib,
        config=path,
        hypervisor=identity.hypervisor(domain),
        guest_class=wanted.guest_class,
        after=storage(cib, [path, *needs.of(domain).paths]),
        host_group=host_groups.chosen(cib, wanted.host_group),
        answers=wanted.answers,
    )
    own_storage = kinds.of_definition(context, domain)
    return single.routed(cib, own_storage.entered(guest)), own_storage


def _name(
    wanted: str | None, domain: Document, file: ClusterFile, deadline: Deadline
) -> str:
    """Return the guest's name in the cluster; raises CannotDo if it cannot have it."""
    if present := present_as(domain, file.guests, deadline):
        raise CannotDo(f"{file.path} already has the guest {present}", "FILE.xml")
    name = resource_name(declared_name(domain)) if wanted is None else wanted
    if accepted := refused_guest_name(name):
        raise CannotDo(f"{name!r} is not accepted: give {accepted}", "--name")
    for kind, entries in (("guest", file.guests), ("node", file.nodes)):
        if any(entry.name == name for entry in entries):
            raise CannotDo(
                f"{file.path} already has the {kind} {name}: give a new guest another "
                "name with --name",
                "FILE.xml" if wanted is None else "--name",
            )
    return name
