"""One look of this member at the services of all guests: probe, publish, act.

Called every 10 s by ``vmha node-recover``. It waits for no migration: it writes only
while Pacemaker is idle, and a move runs as a task of its own.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.services import Observation, Service
from vmha.heartbeat.domain import guest_details, running
from vmha.heartbeat.operation import claim, tasks
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render import recovery
from vmha.heartbeat.service import network, notes, probe, remedy
from vmha.heartbeat.service.notes import Note
from vmha.heartbeat.service.probe import Reply
from vmha.heartbeat.text import answers

STEP_S = 3.0
PROBE_S = 3.0
IDLE_S = 1.0  # another member may just have published
POLL_S = 0.25
AT_ONCE = 200
RESTART_S = 60.0


def look(context: Context, cib: Configuration) -> None:
    """Probe each service once, and do what is due; raises AgentError, OSError."""
    Look(context, cib).carry_out()


def _storage_fails() -> bool:
    """Ask this node's StorageGuards, which know it before the CIB does."""
    try:
        from vmha.agents.vm import storage
    except ImportError:  # without vmha-agents there is none
        return False
    return bool(storage.failing(storage.guarded()))


class Look:
    """One look; ``runs`` has the guests that run and name a service."""

    def __init__(self, context: Context, cib: Configuration) -> None:
        self.context = context
        self.cib = cib
        self.own = context.nodes.own
        self.texts = services.declared(cib)
        self.observed = services.observations(cib)
        self.runs = {g: run for g, run in services.runs(cib).items() if g in self.texts}
        self.decides = [
            guest
            for guest, run in self.runs.items()
            if remedy.decider(cib, run) == self.own
        ]
        stored = notes.load()
        self.notes = {guest: self._note(guest, stored) for guest in self.texts}

    def carry_out(self) -> None:
        """Act only on what is published already, and for one guest at most."""
        try:
            self._probe_all()
            due = self._due()
            if changes := self._changes():
                self._publish(changes)
            for guest, action in due.items():
                if services.ATTRIBUTE + guest not in changes:
                    self._act(guest, action)
                    break
        finally:
            notes.save(self.notes)

    def _note(self, guest: str, stored: dict[str, Note]) -> Note:
        digest = services.digest(self.texts[guest])
        note = stored.get(guest)
        if note is None or note.observation.probe != digest:
            note = Note(self.observed[guest].get(self.own, Observation(digest)))
        if guest not in self.runs:
            return note._replace(looked_s=self.context.now_s())
        return notes.continued(note, self.runs[guest], self.context.now_s())

    def _service(self, guest: str) -> Service:
        service = Service(guest, self.texts[guest], run=self.runs[guest])
        return services.judged(service, self.observed[guest])

    def _addresses(self) -> dict[str, list[str]]:
        """Return the addresses of the guests whose probe names no host.

        libvirt is asked only while there is no answer. If it knows none, as from ARP
        on a new node, the last address counts.
        """
        known: dict[str, Sequence[str]] = {}
        queries: dict[str, dict[str, guest_details.GuestQuery]] = {}
        for guest, run in self.runs.items():
            with suppress(ValueError):
                if answers.parse(self.texts[guest]).host:
                    continue
            note = self.notes[guest]
            published = self.observed[guest]
            sources = [note.observation, *published.values()]
            if guest not in self.decides:
                decider = remedy.decider(self.cib, run)
                sources.insert(0, published.get(decider, Observation()))
            elif note.missed_s or note.observation.run != run.id:
                query = guest_details.query(self.cib, guest, True, with_addresses=True)
                queries.setdefault(run.node, {})[guest] = query
            known[guest] = [seen.address for seen in sources if seen.address][:1]
        for guest, details in guest_details.ask(self.context, queries, STEP_S).items():
            known[guest] = details.addresses or known[guest]
        own = network.own_addresses(self.context.deadline(STEP_S)) if known else ()
        return {guest: network.allowed(found, own) for guest, found in known.items()}

    def _probe_all(self) -> None:
        addresses = self._addresses()
        questions = {
            guest: partial(self._probe, guest, addresses.get(guest, []))
            for guest in self.runs
        }
        deadline = self.context.deadline(PROBE_S + STEP_S)
        for guest, answer in together(questions, deadline, AT_ONCE).items():
            note = self.notes[guest]
            is_host = self.runs[guest].node == self.own
            reply = Reply(services.NOT_PROBED, note.observation.address)
            gateway = ""
            if not isinstance(answer, AgentError):
                reply, gateway = answer
            address = reply.address if guest in addresses else ""
            note = notes.probed(note, reply.result, address, gateway, is_host)
            self.observed[guest][self.own] = note.observation
            kept = remedy.forgiven(
                note.observation, self._service(guest), note.looked_s
            )
            self.notes[guest] = note._replace(observation=kept)

    def _probe(self, guest: str, addresses: list[str]) -> tuple[Reply, str]:
        """Return the reply and, if the network is suspect, the state of the gateway."""
        try:
            wanted = answers.parse(self.texts[guest])
        except ValueError:
            return Reply(services.INVALID), ""
        deadline = self.context.deadline(PROBE_S)
        node = self.runs[guest].node
        if wanted.kind == answers.COMMAND:
            address = addresses[0] if addresses else ""
            environ = {"VMHA_GUEST": guest, "VMHA_NODE": node, "VMHA_ADDRESS": address}
            result = probe.execute(wanted, environ, node == self.own, deadline)
            reply = Reply(result, address)
        else:
            reply = probe.connect(wanted, addresses, deadline)
        results = [reply.result]
        if node == self.own and reply.result == services.ANSWERS:
            observed = self.observed[guest]
            peers = services.peers(self.runs[guest], observed)
            results = [observed[peer].result for peer in peers]
        if set(results) != {services.UNREACHABLE} or not reply.address:
            return reply, ""
        return reply, network.gateway_state(reply.address, deadline.another(STEP_S))

    def _due(self) -> dict[str, str]:
        """Keep the waits of silent services, and return the remedies that are due."""
        silent = [g for g in self.decides if self._service(g).state == services.SILENT]
        operations: set[str] = set()
        if silent:
            state = self.context.state(self.context.deadline(STEP_S))
            silent = [g for g in silent if not remedy.is_held(self.cib, state, g)]
            operations = self._operations()
            # Any other operation may reboot the guest.
            if operations - {"move"} or _storage_fails():
                silent = []
        for guest, note in self.notes.items():
            waiting_s = (note.waiting_s or note.looked_s) if guest in silent else 0.0
            self.notes[guest] = note._replace(waiting_s=waiting_s)
        due = {}
        for guest in silent:
            policy = recovery.policy(self.cib.meta(guest))
            service = self._service(guest)
            note = self.notes[guest]
            if action := remedy.decide(service, self.observed[guest], note, policy):
                due[guest] = action
        return {} if operations else due

    def _operations(self) -> set[str]:
        """Return what has the claim, and a move of this node that is about to."""
        claims = {}
        with suppress(Refused):  # no node has the attribute
            deadline = self.context.deadline(STEP_S)
            claims = self.context.tools.attribute_of_all(claim.ATTRIBUTE, deadline)
        names = set(claim.rivals(claims, "", self.context.now_s()).values())
        if any(t.is_active and t.command[:1] == ["move"] for t in tasks.listed().tasks):
            names.add("move")
        return names

    def _changes(self) -> dict[str, str]:
        """Return this node's outdated attributes with their new value, "" for none."""
        published = self.cib.attributes(self.own)
        wanted = {name: "" for name in published if name.startswith(services.ATTRIBUTE)}
        for guest, note in self.notes.items():
            if note.observation.result:
                wanted[services.ATTRIBUTE + guest] = note.observation.text()
        return {
            n: value for n, value in wanted.items() if value != published.get(n, "")
        }

    def _is_idle(self) -> bool:
        deadline = self.context.deadline(STEP_S)
        is_idle = partial(self.context.cluster.is_idle, deadline)
        return deadline.part(IDLE_S).until(is_idle, POLL_S)

    def _publish(self, changes: dict[str, str]) -> None:
        """Write only just after Pacemaker was idle; the next look writes the rest."""
        if not self._is_idle():
            return
        tools = self.context.tools
        moment = self.context.deadline(IDLE_S)
        for name, value in changes.items():
            if value:
                tools.set_attribute(name, value, self.context.deadline(STEP_S))
            else:
                tools.remove_attribute(name, self.context.deadline(STEP_S))
            if moment.expired():
                return

    def _is_unchanged(self, guest: str) -> bool:
        """Return whether Pacemaker is idle, and the decision has the same grounds."""
        cib = Configuration(self.context.cluster.read(self.context.deadline(STEP_S)))
        return (
            services.of(cib).get(guest) == self._service(guest)
            and cib.meta(guest) == self.cib.meta(guest)
            and self._is_idle()
        )

    def _act(self, guest: str, action: str) -> None:
        if not self._is_unchanged(guest):
            return
        if action == remedy.MOVE:
            self._move(guest)
        else:
            self._restart(guest)

    def _move(self, guest: str) -> None:
        """Start ``vmha move``, which refuses all that would restart a guest.

        The mark comes first: the next host must know that the guest has moved.
        """
        context = self.context
        note = self.notes[guest]
        run = self.runs[guest]
        marked = note.observation._replace(moved_run=run.id, moved_s=int(note.looked_s))
        self.notes[guest] = note._replace(observation=marked)
        name = services.ATTRIBUTE + guest
        context.tools.set_attribute(name, marked.text(), context.deadline(STEP_S))
        command = ["move", guest]
        if target := remedy.target(run, self.observed[guest], note.looked_s):
            command.append(target)
        why = self._service(guest).why
        context.record(remedy.MOVE, guest, text=why)
        program = [os.path.abspath(sys.argv[0]), "--task"]
        command += ["--uncovered", "--yes", "--no-queue"]
        task = tasks.start(context.nodes, program, command, user="vmha")
        context.notice(f"{guest}: {why}; the task {task.id} tries to move it")

    def _restart(self, guest: str) -> None:
        """Report a failure, so that the threshold and the slow-down apply."""
        context = self.context
        why = self._service(guest).why
        self.notes[guest] = self.notes[guest]._replace(waiting_s=0.0)
        with context.claim("restart", claim.Terms(RESTART_S)):
            domain = running.find(context, guest)
            if domain.is_busy or domain.frozen or not self._is_unchanged(guest):
                return
            context.record(remedy.RESTART, guest, text=why)
            context.tools.report_failure(guest, domain.node, context.deadline())
            self.notes[guest] = self.notes[guest]._replace(has_booted=False)
        context.notice(f"{guest} is reported as failed: its service is silent ({why})")
