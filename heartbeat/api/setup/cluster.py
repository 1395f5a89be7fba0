"""Makes bare servers a cluster, adds or replaces one, and proves their fencing."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from vmha.heartbeat.api.setup import checklist, private_copy, watchdog
from vmha.heartbeat.api.setup.checklist import Checklist, Person, ServerOperation
from vmha.heartbeat.api.setup.proving import Proving
from vmha.heartbeat.api.setup.replacing import Replacing
from vmha.heartbeat.api.setup.watchdog import Request
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.clusterfile import reading, writing
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Outcome, Plan
from vmha.heartbeat.render import connections
from vmha.heartbeat.setup import (
    accounts,
    bridge,
    controllers,
    detection,
    fencing,
    installers,
    lvm,
    mirror,
    notes,
    passwords,
    remote_hosts,
    storage,
    tiebreak,
)
from vmha.heartbeat.setup import plan as needs
from vmha.heartbeat.setup.plan import Site
from vmha.heartbeat.setup.steps import Steps, repository
from vmha.heartbeat.setup.watchdog import against_joining

__all__ = ["Checklist", "Options", "Request", "join", "set_up"]


class Options(NamedTuple):
    """The cluster's file and name, vmha's packages, and the file of accounts.

    ``bridge`` says whether to make one for guests; with None the person is asked.
    """

    path: str
    cluster: str
    packages: Path
    controllers: str | None = None
    bridge: bool | None = False
    mirroring: mirror.Mirroring | None = None
    watchdogs: Request | None = None
    is_remote: bool = False  # of the node that joins
    lun: lvm.Wanted | None = None


class Built(NamedTuple):
    """The cluster afterwards; ``tie_break_s`` is None unless this run has set it."""

    site: Site
    unproven: list[str]
    tie_break_s: int | None
    without_bridge: list[str]


def set_up(
    context: Context,
    names: Sequence[str],
    options: Options,
    person: Person,
    consent: Consent,
) -> Outcome[Checklist, Built]:
    """Do what the servers lack, and switch each off that never was."""

    def work(path: str) -> Outcome[Checklist, Built]:
        given = options._replace(path=path)
        return SetUp(names, "", given, person, consent).run(context)

    if not os.path.exists(options.path):  # this machine may be in another cluster
        return private_copy.handed_over(context, options.path, work(options.path))
    return private_copy.run_with(context, options.path, consent, work)


def join(
    context: Context, name: str, options: Options, person: Person, consent: Consent
) -> Outcome[Checklist, Built]:
    """Add a server to the nodes of the cluster file."""
    if name == checklist.own_name():
        text = f"run this on another machine: {name} is switched off once"
        raise BadUsage(text, "--join")

    def work(path: str) -> Outcome[Checklist, Built]:
        names = (*accounts.others(path, name), name)
        given = options._replace(path=path)
        return SetUp(names, name, given, person, consent).run(context)

    return private_copy.run_with(context, options.path, consent, work)


@dataclass
class SetUp(ServerOperation[Built]):
    """It keeps the consent, because it asks again before each node goes off."""

    names: Sequence[str]
    newcomer: str
    options: Options
    person: Person
    consent: Consent

    def run(self, context: Context) -> Outcome[Checklist, Built]:
        """Run it; the accounts are asked for between the plan and its question."""

        def agrees(question: str) -> bool:
            site, todo = self._checklist
            if any(step.kind == needs.FENCING for step in todo):
                self._accounts = self._find_accounts(context, site)
            accounts.check_current(self.options.path, site, self._nodes)
            return self.consent.agrees(question)

        checklist.check_names(self.names)
        self._find_roles()
        self._accounts = accounts.Accounts()
        return runner.run(self, context, self.consent._replace(agrees=agrees))

    def _find_roles(self) -> None:
        """Add the file's remote hosts to the names; raises BadUsage."""
        path = self.options.path
        newcomer = self.newcomer
        remote = accounts.remote_hosts(path)
        if self.options.is_remote:
            if newcomer in accounts.members(path):
                text = f"{newcomer} is a member in {path}: let it leave first"
                raise BadUsage(text, "--remote")
            remote += (newcomer,)
        self._remote = remote
        names = dict.fromkeys([*self.names, *remote])
        self.names = sorted(names, key=lambda name: (name == newcomer, name in remote))
        if self.names[0] in remote:
            raise BadUsage(f"name the members of {path}", "NODE")
        if remote and self.options.watchdogs:
            raise BadUsage(connections.NO_WATCHDOG, "--watchdog")
        if remote and self.options.mirroring:
            raise BadUsage(connections.NO_MIRROR, "--mirror")

    def plan(self, context: Context) -> Plan[Checklist]:
        """Find what the servers lack."""
        self._nodes: Nodes = checklist.shells(context, self.names)
        files = installers.package_files(self.options.packages)
        site = self._look(files)
        if refusals := self._examine_systems(context, site, files):
            return Checklist(site).planned(refusals)
        self._lvm = lvm.SharedLvm(
            self.options.lun, site, self._steps, self.options.path
        )
        self._first_steps, self._last_steps, refusals = self._lvm.planned()
        if refusals:
            return Checklist(site).planned(refusals)
        if site.replacements:
            return self._plan_replacement(context, site)
        disks, refusals = mirror.planned(self.options.mirroring, site, self._steps)
        self._disks: list[needs.Step] = [*disks]
        if refusals := refusals or self._plan_watchdogs(context, site):
            return Checklist(site).planned(refusals)
        self._wants_bridge = self.options.bridge
        if self._wants_bridge is None:
            self._wants_bridge = self._offer_bridge(context, site)
        if self._wants_bridge and (refusals := list(bridge.obstacles(site))):
            return Checklist(site).planned(refusals)
        self._checklist: Checklist = Checklist(site, self._missing(site) + disks)
        plan = self._with_lvm().planned()
        return replace(plan, facts={**plan.facts, "unproven": needs.unproven(site)})

    def _examine_systems(
        self, context: Context, site: Site, files: Sequence[Path]
    ) -> list[Refusal]:
        """Return why these servers cannot be nodes, or give the warnings about them."""
        installer = site.machines[0].os.installer
        has_files = any(file.match(installer.files) for file in files)
        refusals = needs.obstacles(site, has_files or bool(repository(site.machines)))
        if refusals := refusals or list(remote_hosts.obstacles(site)):
            return refusals
        for machine in site.machines:
            if names := self._steps.unavailable(machine):
                text = f"dnf on {machine.name} does not find {listed(names)}"
                refusals.append(Refusal("packages", f"{text}: {installers.ENABLE}"))
        if refusals:
            return refusals
        without = [machine.name for machine in site.machines if not machine.finds_vmha]
        if without and not has_files:
            text = f"{installer.repository} will be copied to {listed(without)}"
            context.notice(f"vmha comes from its repository: {text}.")
        for note in notes.of_systems(site.machines):
            context.notice(note)
        return []

    def _with_lvm(self) -> Checklist:
        site, todo = self._checklist
        return Checklist(site, [*self._first_steps, *todo, *self._last_steps])

    def _look(self, files: Sequence[Path]) -> Site:
        """Look at the servers; the first speaks for the cluster, so it must have it."""
        rest = (self.options.cluster, files, self.newcomer, self._remote)
        self._steps: Steps = Steps(self._nodes, self.names, *rest)
        site = self._steps.look()
        if self.newcomer or site.machines[0] not in site.replacements:
            return site
        first = site.survivors[0].name
        if self.options.lun:  # the device is that of the first node
            raise BadUsage("leave it out while a server is replaced", "--lvm")
        self.names = sorted(self.names, key=lambda name: name != first)
        if mirroring := self.options.mirroring:
            swapped = mirroring._replace(devices=mirroring.devices[::-1])
            self.options = self.options._replace(mirroring=swapped)
        self._steps = Steps(self._nodes, self.names, *rest)
        return self._steps.look()

    def _plan_replacement(self, context: Context, site: Site) -> Plan[Checklist]:
        options = self.options
        given = {}
        if options.controllers is not None:
            given = controllers.read(
                options.controllers, site.names, context.deadline()
            )
        accepts_softdog = bool(options.watchdogs and options.watchdogs.softdog)
        self._replacing = Replacing(
            self._nodes, self._steps, given, options.mirroring, accepts_softdog
        )
        todo, refusals = self._replacing.planned(context, site)
        self._checklist = Checklist(site, todo)
        return self._with_lvm().planned(refusals)

    def _plan_watchdogs(self, context: Context, site: Site) -> list[Refusal]:
        """Use them if a flag or the cluster file asks for it; return the refusals."""
        request, path = self.options.watchdogs, self.options.path
        self._watchdogs: watchdog.Watchdogs | None = None
        self._unreset: list[str] = []
        refusals = list(against_joining(site))
        if refusals or not (request or watchdog.timeout_in(path)):
            return refusals
        request = request or Request()
        self._watchdogs = watchdog.Watchdogs(request, path, self._nodes, self._steps)
        return list(self._watchdogs.obstacles(context, site))

    def _offer_bridge(self, context: Context, site: Site) -> bool:
        """Ask, if only servers that are in no cluster yet lack the bridge."""
        names = {machine.name for machine in bridge.lacking(site)}
        is_new = site.newcomer in self._remote and not site.machines[-1].is_controlled
        is_built = needs.is_whole(site.machines) and not is_new
        if is_built or not names or names - {*site.newcomers}:
            return False
        refusal = next(bridge.obstacles(site), None)
        if refusal is not None:
            context.notice(f"{refusal.text}.")
            return False
        context.notice(
            "Guests need a bridge to be reachable in your network. The nodes keep "
            "their addresses, and a node that stops answering removes it again."
        )
        return self.person.accepts_risk("Make the bridge?")

    def _missing(self, site: Site) -> list[needs.Step]:
        steps = remote_hosts.among(needs.steps(site), site) + passwords.missing(site)
        if self._watchdogs:
            steps = self._watchdogs.among(steps, site)
        return bridge.among(steps, site) if self._wants_bridge else steps

    def execute(self, context: Context, plan: Plan[Checklist]) -> Built:
        """Prepare for shared LVM, complete the cluster, then make a volume group."""
        self._take_lvm(context, self._first_steps)
        built = self._complete(context, self._checklist)
        if built.unproven and self._last_steps:
            context.notice("The volume group is made when all fencing is proven.")
        else:
            self._take_lvm(context, self._last_steps)
        return built

    def _take_lvm(self, context: Context, steps: Sequence[needs.Step]) -> None:
        for step in steps:
            with checklist.timed(context, step):
                self._lvm.take(step)

    def _complete(self, context: Context, details: Checklist) -> Built:
        """Do what is missing, then prove the fencing."""
        if details.site.replacements:
            return self._replace(context, details)
        site = self._build(context) if details.todo else details.site
        self._take_disks(context, site)
        if self._unreset:
            names = ", ".join(self._unreset)
            context.notice(f"The watchdog of {names} is not proven: run this again.")
            return Built(site, self._unreset, None, [])
        unproven = self._prove(context, site)
        for name in (machine.name for machine in site.machines if machine.is_held):
            if unproven:
                context.notice(f"{name} stays on standby until then.")
            else:
                self._steps.release(name, site)
        path = self.options.path
        wait_s = None if unproven else tiebreak.settle(self._nodes, self.names, path)
        waiting = bridge.lacking(site) if self._wants_bridge else []
        for machine in waiting:
            context.notice(f"{bridge.in_use(site, machine)}.")
        return Built(site, unproven, wait_s, [machine.name for machine in waiting])

    def _replace(self, context: Context, details: Checklist) -> Built:
        self._replacing.execute(context, details.site, details.todo)
        site = self._steps.look()
        if unproven := self._prove(context, site):
            context.notice(f"{', '.join(site.newcomers)} stays on standby until then.")
        else:
            self._replacing.release(context, site)
        return Built(site, unproven, None, [])

    def _prove(self, context: Context, site: Site) -> list[str]:
        proving = Proving(self._nodes, self._steps, self.person, self.consent)
        return proving.run(context, site)

    def _take_disks(self, context: Context, site: Site) -> None:
        """Prepare the mirror, before a reboot can rename its devices."""
        while self.options.mirroring and self._disks:
            step = self._disks.pop(0)
            with checklist.timed(context, step):
                self.options.mirroring.take(step, site, self._steps)

    def _find_accounts(self, context: Context, site: Site) -> accounts.Accounts:
        """Find out what fencing will need; raises CannotDo."""
        path = self.options.path
        listing = self.options.controllers
        given = {}
        if listing is not None:
            given = controllers.read(listing, site.names, context.deadline())
        file = accounts.existing(path, site) if os.path.exists(path) else None
        if file and site.newcomer:
            accounts.check_guests(file, site)
        in_file = [node.name for node in file.nodes] if file else []
        unknown = tuple(name for name in site.names if name not in in_file)
        rest = [m for m in site.machines if m.name in {*unknown} - {*given}]
        if self._watchdogs:
            rest = [machine for machine in rest if machine.has_controller]
        known = self.person.complete(accounts.Accounts(file, unknown, given), rest)
        rest = [machine for machine in rest if machine.name not in known.given]
        for machine in rest:
            if not machine.has_controller:
                raise CannotDo(controllers.NONE.format(machine.name), "--controllers")
        if rest and not known.username:
            self.person.announce_accounts([machine.name for machine in rest])
        return known._replace(has_watchdogs=bool(self._watchdogs))

    def _build(self, context: Context) -> Site:
        """Do what is missing, and look at the servers again before each step."""
        done: set[str] = set()
        while True:
            site = self._steps.look()
            missing = self._missing(site)
            if self._unreset or not missing:
                return site
            # Somebody else may have configured something meanwhile.
            if refusals := needs.obstacles(site, has_packages=True):
                raise CannotDo(refusals[0].text)
            if site.replacements:  # the steps for a new cluster would delete this one
                raise CannotDo("the nodes have changed meanwhile: run this again")
            step = missing[0]
            if step.kind in done:
                raise CannotDo(f"this was done, but is still missing: {step.text}")
            done.add(step.kind)
            if self._watchdogs and step.kind in watchdog.TEXTS:
                self._take_disks(context, site)
                self._unreset = self._watchdogs.take(context, step, site, self.consent)
                continue
            if step.kind == needs.FENCING:
                self._steps.warn(site, needs.unproven(site))
                if detection.is_open(site) and not self._watchdogs:
                    with checklist.timed(context, detection.STEP):
                        detection.fit(self._nodes, site)
                    site = self._steps.look()
            with checklist.timed(context, step):
                self._take(context, step, site)

    def _take(self, context: Context, step: needs.Step, site: Site) -> None:
        if step.kind == needs.FENCING:
            self._fence(context, site)
        elif step.kind == passwords.KIND:
            passwords.copy(site, self._nodes)
        elif step.kind == bridge.KIND:
            bridge.make(step, site, self._steps, self._nodes)
        elif step.kind in remote_hosts.TEXTS:
            remote_hosts.take(step, site, self._steps)
        else:
            if step.kind == needs.JOIN:
                remote_hosts.reach(site, self._steps)
            self._steps.take(step, site)

    def _fence(self, context: Context, site: Site) -> None:
        """Add the missing nodes to the cluster file, and configure fence devices."""
        ready = accounts.ready(site, self._nodes, self._accounts)
        for note in notes.of_controllers(
            site, {n: c.address for n, c in ready.items()}
        ):
            context.notice(note)
        file, text = accounts.file_of(site, self._accounts, ready, self.options.path)
        has_volumes = self.options.mirroring or self.options.lun
        if self._accounts.file is None and not has_volumes:
            file = replace(file, storage=storage.of_guests(site, self._steps))
            text = writing.text_of(file)
        if self._watchdogs:
            path = self.options.path
            text = self._watchdogs.completed(site, text or reading.read_text(path))
            file = reading.parse(text, path)
        fencing.check_addresses(file, site.machines)
        secrets = {name: controller.password for name, controller in ready.items()}
        devices = fencing.Fencing(self._nodes, site.member_names, file)
        devices.log_in(secrets)
        devices.give_passwords(secrets)
        devices.reach()
        servers = {node.name: (*node.addresses, node.name)[0] for node in file.nodes}
        remote_hosts.reach(site, self._steps, servers)
        if text:
            accounts.save(self.options.path, text)
        devices.apply(text or reading.read_text(self.options.path))
