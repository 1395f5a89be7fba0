"""Everything that a request may touch: the cluster, its nodes, the clock, the caller.

The command makes one for each run. A test gives a subclass whose cluster is a fake.
Timers and node-* calls make one too, so what they do not need is imported late.
"""

from __future__ import annotations

import os
import time
from functools import cached_property

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.protocol import events as history
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import caller, transition
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.operation.events import NOTICE, PROGRESS, STAGE, WORKING, Event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from contextlib import AbstractContextManager
    from typing import Any, NamedTuple, TypeVar

    from vmha.heartbeat.cluster.mirrors import GuestMirror
    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.operation.claim import Holder, Terms
    from vmha.heartbeat.operation.tasks import ForegroundTask
    from vmha.heartbeat.operation.view import ClusterView
    from vmha.heartbeat.records.revisions import Revisions

    Answer = TypeVar("Answer")

ANSWERS_S = 30.0
SILENT_S = 90.0
AGAIN_S = 0.5
IDLE = "Pacemaker is idle"
PER_LOSS_HOST_AND_RESOURCE_S = 0.0003  # ten times a forecast on one processor


class Context:
    """The running cluster, or the saved one that CIB_file names in ``environ``.

    ``report`` gets each event. Whatever asks the cluster raises AgentError.

    For a person, the command also sets ``queue_s``, how long an operation waits for its
    turn; ``names``, what their command line names; and ``begin``, which is called
    before a change. ``end_claim`` lets other operations begin before this one ends.
    """

    def __init__(
        self,
        environ: Mapping[str, str],
        report: Callable[[Event], None] = lambda _: None,
    ) -> None:
        self.environ = environ
        self.report = report
        self.is_saved = "CIB_file" in environ
        self.is_root = os.geteuid() == 0
        self.cluster = Cluster(environ, self.progress)
        self.tools = pacemaker.Cluster(environ)
        self.queue_s = 0.0
        self.names: Sequence[str] = ()
        self.begin: Callable[[], None] = lambda: None
        self.end_claim: Callable[[], None] = lambda: None
        self._patience: Deadline | None = None

    @property
    def user(self) -> str:
        """Return who has made the request."""
        return caller.user(self.environ)

    @property
    def host_name(self) -> str:
        """Return this node's name, also if Pacemaker is stopped or not installed."""
        try:
            return self.nodes.own
        except AgentError:
            return os.uname().nodename

    @cached_property
    def nodes(self) -> Nodes:
        """Return the way to work on nodes; ``nodes.own`` is the name of this one."""
        return Nodes(self.tools.node_name(self.deadline()), self.environ)

    @cached_property
    def revisions(self) -> Revisions | None:
        """Return the copies of the cluster's file: only for root, in a real cluster."""
        from vmha.heartbeat.records.revisions import Revisions

        is_kept = self.is_root and not self.is_saved
        return Revisions(lambda: self.nodes) if is_kept else None

    def deadline(self, limit_s: float = ANSWERS_S) -> Deadline:
        """Return a deadline that begins now."""
        return Deadline(limit_s)

    def now_s(self) -> float:
        """Return the time of day, in seconds since 1970."""
        return time.time()

    def state(self, deadline: Deadline) -> Observed:
        """Return Pacemaker's state alone, for a caller that waits for a change."""
        from vmha.heartbeat.cluster import observed

        return observed.look(deadline, self.environ)

    def insist(
        self, ask: Callable[[Deadline], Answer], limit_s: float = ANSWERS_S
    ) -> Answer:
        """Repeat a question to Pacemaker until it answers; the limit is for each try.

        For a caller whose change is made: the guests that it starts or stops may keep
        this node busy, and giving up would leave its work half done. Raises once no
        call has had an answer for ``SILENT_S``, so many guests share one wait.
        """
        patience = self._patience = self._patience or self.deadline(SILENT_S)
        while True:
            try:
                answer = ask(self.deadline(limit_s))
            except AgentError:
                if patience.expired():
                    raise
                patience.sleep(AGAIN_S)
            else:
                self._patience = None
                return answer

    def votes(self, cib: Configuration, deadline: Deadline) -> Quorum:
        """Return Corosync's votes for this cluster."""
        from vmha.heartbeat.cluster import connections
        from vmha.heartbeat.corosync import qdevice

        if self.is_on_remote_host(cib):
            online = [name for name in connections.online(cib) if name in cib.members]
            return qdevice.of_member(online, self.nodes.run, deadline)
        return qdevice.own_quorum(deadline, {*cib.members} if self.is_saved else None)

    def corosync_settings(self, deadline: Deadline) -> Mapping[str, str]:
        """Return the keys in force in this node's Corosync; a remote host has none."""
        from vmha.heartbeat.corosync import running

        return running.settings(deadline)

    def is_on_remote_host(self, cib: Configuration) -> bool:
        """Return whether this command runs on a host without Corosync."""
        remote = [] if self.is_saved else cib.remote_hosts
        return bool(remote) and self.nodes.own in remote

    def require_member(self, command: str, cib: Configuration | None = None) -> None:
        """Raise Refused on a remote host; without Pacemaker it counts as a member."""
        if cib is None and not pacemaker.is_remote_host():
            return
        try:
            cib = cib or Configuration(self.cluster.read(self.deadline()))
        except AgentError:
            return
        if self.is_on_remote_host(cib):
            raise Refused(
                f"{self.nodes.own} is a remote host, and vmha {command} needs "
                f"Corosync: run it on a member ({', '.join(cib.members)})"
            )

    def mirrors(self, cib: Configuration) -> tuple[GuestMirror, ...]:
        """Return the present state of each guest's mirror."""
        from vmha.heartbeat.cluster import mirrors

        return mirrors.look(cib, None if self.is_saved else self.tools)

    def view(self, limit_s: float = ANSWERS_S) -> ClusterView:
        """Read the cluster anew; the limit includes the view's forecasts."""
        from vmha.heartbeat.cluster import sleepers
        from vmha.heartbeat.operation.view import ClusterView

        deadline = self.deadline(limit_s)
        document = self.cluster.read(deadline)
        cib = Configuration(document)
        state = sleepers.marked(self.state(deadline), cib, self.now_s())
        if (
            cib.remote_hosts
        ):  # the callers' limits are for as many hosts as Corosync has
            work = len(cib.hosts) ** 2 * len(cib.primitives)
            deadline = self.deadline(limit_s + work * PER_LOSS_HOST_AND_RESOURCE_S)
        return ClusterView(
            document, cib, state, deadline, lambda: self.votes(cib, deadline)
        )

    def require_unchanged(self, view: ClusterView, limit_s: float = ANSWERS_S) -> None:
        """Raise Refused if a forecast from this view is outdated."""
        if self.view(limit_s).basis != view.basis:
            raise Refused("the cluster has changed since the forecast: try again")
        if not self.cluster.is_idle(self.deadline(limit_s)):
            raise Refused("Pacemaker has an operation under way: try again later")

    def await_migrations(self) -> None:
        """Wait until a tool may change the CIB; raises Refused if that takes long."""

        def look() -> list[transition.Migration]:
            limit = self.deadline()
            cib = Configuration(self.cluster.read(limit))
            return transition.in_the_way(cib, lambda: self.cluster.is_idle(limit))

        if not self.is_saved:
            transition.wait(look, self.progress, self.deadline(transition.WAITS_S))

    def claim(self, name: str, terms: Terms) -> AbstractContextManager[None]:
        """Keep all other operations out of the cluster; raises Claimed."""
        from vmha.heartbeat.operation import claim

        note = claim.note_of(self.user, self.names)
        return claim.held(name, self.nodes, *terms, note=note)

    def holder(self) -> Holder | None:
        """Return the operation that is seen to have the claim."""
        from vmha.heartbeat.operation import claim

        return claim.holder(self.tools, self.nodes.own, self.deadline())

    def shutting_down(self) -> list[str]:
        """Return the guests that a command is stopping, unknown to Pacemaker."""
        resources = self.state(self.deadline()).resources
        return sorted(name for name, state in resources.items() if state.shuts_down)

    def foreground_task(self, command: Sequence[str]) -> ForegroundTask | None:
        """List this process as a task, if vmha is installed here; raises OSError."""
        from vmha.heartbeat.operation.tasks import ForegroundTask

        if not os.path.isdir(os.path.dirname(history.PATH)):
            return None
        return ForegroundTask(self.host_name, command, self.user)

    def record(self, kind: str, subject: str, **facts: Any) -> bool:
        """Write an event for ``vmha history``; return whether it is written."""
        return history.add(kind, subject, **facts)

    def progress(self, text: str, **facts: object) -> None:
        """Report what is being done now."""
        self.report(Event(PROGRESS, WORKING, text, facts))

    def show_wait(self, goal: str, deadline: Deadline) -> None:
        """Report a wait and the time that is left; ``goal`` is "n1 is back"."""
        from vmha.heartbeat.text.durations import at_most

        left_s = round(deadline.remaining_s())
        text = f"waiting until {goal}, at most {at_most(left_s)}"
        self.progress(text, limit_s=left_s)

    def begin_wait(self, goal: str, limit_s: float = ANSWERS_S) -> Deadline:
        """Report a wait that begins now, and return its deadline."""
        deadline = self.deadline(limit_s)
        self.show_wait(goal, deadline)
        return deadline

    def settle(self, limit_s: float = ANSWERS_S, goal: str = IDLE) -> bool:
        """Wait until Pacemaker is idle, and report the wait; False at the limit."""
        return self.cluster.settle(self.begin_wait(goal, limit_s))

    def forecast_progress(self, done: int, count: int) -> None:
        """Report how many failures a forecast has decided."""
        text = f"asking Pacemaker's scheduler: {done} of {count} failures"
        self.progress(text, done=done, count=count)

    def stage(self, text: str, stage: NamedTuple | None = None) -> None:
        """Report a step that has ended; the fields of ``stage`` are its facts."""
        facts = {} if stage is None else stage._asdict()
        self.report(Event(PROGRESS, STAGE, text, facts, stage))

    def conclude(self, text: str, stage: NamedTuple | None = None) -> None:
        """Report a stage that says what is now so; it is also part of the result."""
        facts = {} if stage is None else stage._asdict()
        self.report(Event(PROGRESS, STAGE, text, {**facts, "is_result": True}, stage))

    def notice(self, text: str) -> None:
        """Report something that the caller should know beside the answer."""
        self.report(Event(PROGRESS, NOTICE, text))
