"""The way of a new guest into the cluster, for ``create``, ``clone`` and a restore.

The resource comes last, because Pacemaker starts the guest at once. If a step fails,
all steps before it are undone. They stay if the cluster may have the guest already:
then its disks are in use. Until the members have stored the resource, its files count
as unfinished, so that the command can be repeated if the cluster loses it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol.errors import AgentError, DeadlinePassed, Refused
from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.apply.change import ConfigurationChange
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.cluster import connections, definitions
from vmha.heartbeat.cluster.definitions import File, Persistent
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.live import Migrating, Moved
from vmha.heartbeat.cluster.transition import WAITS_S
from vmha.heartbeat.operation import runner, stored_cib
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.storage.allocation import Allocation
from vmha.heartbeat.text.durations import at_most, duration

ANSWERS_S = 60.0
SPREADS_S = 120.0
POLL_S = 1.0
TRIES = 10  # each change of the status outdates a forecast


class Registration:
    """One guest; ``place`` takes its definition, unless that is among its files."""

    def __init__(
        self,
        context: Context,
        consent: Consent,
        name: str,
        allocation: Allocation,
        place: File | Persistent | None = None,
    ) -> None:
        self._context = context
        self._consent = consent
        self._name = name
        self._allocation = allocation
        self._place = place
        self._hosts: Sequence[str] = ()
        self._definition = ""
        self._is_offered = False
        self._may_be_lost = False

    @contextmanager
    def attempt(self, paths: Sequence[str]) -> Iterator[None]:
        """Surround all work, up to the change of the CIB; ``paths`` are its files.

        The caller keeps out other commands that would write the same files.
        """
        with self._allocation.alone():
            cib = self._cib()
            self._require_unused_name(cib)  # or its files would be taken back
            volumes = self._allocation.storage.volumes
            self._hosts = volumes.hosts if volumes else connections.hosts(cib)
            self._allocation.take_back_earlier(paths, self._undefine)
            try:
                yield
            except BaseException:
                with uninterrupted():
                    self._give_up()
                raise
            self._allocation.close()

    def define(self, definition: str) -> None:
        """Give every host the definition at its ``place``."""
        if self._place is None:
            raise ValueError(f"the definition of {self._name} has no place")
        self._context.progress(f"{self._name}: writing its definition on every node")
        self._definition = definition
        deadline = self._context.deadline(SPREADS_S)
        nodes = self._context.nodes
        definitions.spread(nodes, self._hosts, self._place, definition, deadline)

    def register(
        self,
        change: Callable[[], ConfigurationChange],
        agreed: Proposal | None = None,
        further: Sequence[Registration] = (),
    ) -> None:
        """Add the resource, after a new plan: the copy may have taken hours.

        It must touch nothing that an ``agreed`` plan did not show. The same change adds
        the ``further`` guests. Raises Refused.
        """
        context = self._context
        for _ in range(TRIES):
            self.await_calm()
            problem = "the cluster changes all the time"
            try:
                cib = self._cib()
                for guest in (self, *further):
                    guest._require_unused_name(cib)
                    guest._allocation.keep()  # it takes time, in which a plan ages
                current = change()
                plan = current.plan(context)
            except AgentError as error:
                if isinstance(error, DeadlinePassed) or self._is_silent():
                    problem = str(error)
                    continue
                raise
            self.stop_for(plan.refusals)
            if agreed and (unseen := _subjects(plan.details) - _subjects(agreed)):
                raise Refused(f"{min(unseen)} has changed meanwhile: try again")
            current.look_again(context, plan)
            for guest in (self, *further):
                guest._is_offered = True
            with suppress(Moved, Migrating, cluster_file.Overtaken):
                current.execute(context, plan)
                self._await_stored(further)
                return
        raise Refused(f"{problem}: try again later")

    def stop_for(self, refusals: Iterable[Refusal]) -> None:
        """Raise Refused for the first one that the caller has not overridden."""
        if standing := runner.standing(self._context, list(refusals), self._consent):
            refusal = standing[0]
            way = f"; {refusal.override} accepts that" if refusal.override else ""
            raise Refused(f"{self._name} was not made: {refusal.text}{way}")

    def await_calm(self) -> None:
        """Wait as long as a migration may take: giving up would cost the whole copy."""
        context = self._context
        patience = context.deadline(WAITS_S)
        while unrest := self._unrest():
            if patience.expired():
                waited = duration(WAITS_S)
                raise Refused(f"{unrest}; waited {waited}: try again later")
            left_s = round(patience.remaining_s())
            text = f"{self._name}: waiting while {unrest}, at most {at_most(left_s)}"
            context.progress(text, limit_s=left_s)
            patience.sleep(POLL_S)

    def _await_stored(self, further: Sequence[Registration]) -> None:
        subject = f"the addition of {self._name}"
        try:
            stored_cib.await_attribute(self._context, "id", self._name, subject)
        except AgentError:
            for guest in (self, *further):
                guest._may_be_lost = True
            raise

    def _unrest(self) -> str:
        """Return what keeps a change of the CIB waiting, "" for nothing."""
        context = self._context
        try:
            state = context.state(context.deadline(ANSWERS_S))
        except AgentError as error:  # such as while Pacemaker restarts a daemon
            return f"the cluster's state is unknown ({error})"
        if not state.has_quorum:  # the other partition's CIB would replace this one
            return "the cluster has no quorum"
        if lost := [node.name for node in state.nodes.values() if node.is_unclean]:
            return f"{lost[0]} is lost and not yet fenced"
        # A change aborts Pacemaker's transition, which may be a migration.
        if not context.cluster.is_idle(context.deadline(ANSWERS_S)):
            return "Pacemaker has an operation under way"
        return ""

    def _is_silent(self) -> bool:
        try:
            self._context.state(self._context.deadline(ANSWERS_S))
        except AgentError:
            return True
        return False

    def _require_unused_name(self, cib: Configuration) -> None:
        name = self._name
        if name in cib.primitives:
            raise Refused(f"there is already a guest {name}")
        ids = (element.get("id") for element in cib.root.iterfind("configuration//*"))
        if name in cib.hosts or name in ids:
            raise Refused(f"the cluster already has something named {name}")

    def _give_up(self) -> None:
        """Take all back, unless the cluster has the guest or cannot be asked."""
        name = self._name
        notice = self._context.notice
        if self._may_be_lost:
            self._tell_what_stays(
                "only the whole cluster knows whether it has that guest"
            )
            return
        try:
            if self._is_offered and name in self._cib().primitives:
                self._allocation.close()
                notice(f"{name} is complete and in the cluster all the same")
                return
            if self._place and self._definition:
                definitions.withdraw(
                    self._context.nodes,
                    self._hosts,
                    self._place,
                    self._definition,
                    self._context.deadline(SPREADS_S),
                )
            self._allocation.take_back()
        except (AgentError, OSError) as error:
            self._tell_what_stays(str(error))

    def _tell_what_stays(self, why: str) -> None:
        name = self._name
        notice = self._context.notice
        if self._allocation.has_kept_volumes:
            notice(
                f"the disks of {name} stay ({why}): unless vmha list shows it, "
                f"delete them with vmha remove {name} --delete-disks"
            )
        else:
            notice(f"the files of {name} stay until you try again: {why}")

    def _undefine(self, definition: str) -> None:
        """Take the definition of a killed command away; every host must answer."""
        place = self._place
        if place is None:
            return
        if isinstance(place, Persistent):
            parsed = document.parse(definition, "the definition of a killed command")
            place = place._replace(uuid=declared_uuid(parsed))
        for host in self._hosts:
            deadline = self._context.deadline(ANSWERS_S)
            self._context.nodes.run(host, place.removed(), deadline, definition)

    def _cib(self) -> Configuration:
        deadline = self._context.deadline(ANSWERS_S)
        return Configuration(self._context.cluster.read(deadline))


def _subjects(proposal: Proposal | None) -> set[str]:
    return {change.subject for change in proposal.changes} if proposal else set()
