"""Keeps a guest stopped by Pacemaker while its disks are exchanged.

Called for a restore and a revert. The guest is stopped as ``pcs resource disable`` does
it, and started again if it was to run. Ctrl-C, SIGTERM and a closed terminal wait until
then. After a kill the guest stays stopped. One meta attribute keeps whether it was to
run, and another one makes the agent refuse every start (``render.marks``). They
change together with the role, so a held guest always names the command that frees it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Callable

from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.cib.stopped import GONE, REMEDY, unproven_hosts, why_unproven
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import observed, ownership
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.live import ENVIRONMENT
from vmha.heartbeat.domain.meta import ruled_sets, with_meta
from vmha.heartbeat.domain.stopped import require_at_rest
from vmha.heartbeat.domain.waiting import WaitProgress
from vmha.heartbeat.operation import stored_cib
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import claimed
from vmha.heartbeat.records import event, storage_moves
from vmha.heartbeat.render.marks import (
    BEFORE,
    EXCHANGE,
    is_held,
    why_renaming,
    why_restoring,
)
from vmha.heartbeat.text.durations import duration

POLL_S = 0.5
STOPS_S = 1200.0
STARTS_S = 600.0
CHANGES_S = 300.0  # each status update of a busy cluster makes a patch begin again
LONGEST_S = 24 * 3600.0  # a large block device is written meanwhile
IDLE_LOOKS = 20
STARTED, STOPPED = "Started", "Stopped"
TARGET_ROLE = "target-role"
NONE = "none"
RELEASE = "snapshot release"
"""Begins the mark while a stopped guest gets or loses a snapshot."""


class Downtime:
    """Stops a guest on all nodes and starts it again, by Pacemaker's own means."""

    def __init__(self, context: Context, guest: str) -> None:
        self._guest = guest
        self._context = context
        environ = context.environ
        self._environ = {n: environ[n] for n in ENVIRONMENT if n in environ}

    def ban(self) -> str:
        """Return the command that keeps the guest from starting, "" for none."""
        return self._meta().get(EXCHANGE, "")

    def is_held(self) -> bool:
        """Return whether a command has stopped the guest and not released it."""
        return is_held(self._meta())

    def may_have_started(self) -> bool:
        """Return whether the guest may have run since a killed command stopped it.

        It has not if it is still disabled, or if its start has failed. An older agent
        does not know the ban.
        """
        state = self._state()
        seen = self._look()
        failed = {(one.resource, one.operation) for one in seen.failures}
        is_down = _is_stopped(state.target_role) or (self._guest, "start") in failed
        return bool(state.nodes) or not (is_down and self.ban())

    def take_over(self, command: str) -> None:
        """Make an open exchange that of another command."""
        self._require_no_rename()
        if self.ban():
            self._set({EXCHANGE: command})

    def _require_no_rename(self) -> None:
        """No other command can finish that: the definition may have the old paths."""
        if why := why_renaming(self._meta()):
            raise Refused(f"{self._guest}: {why}")

    def check_free(self, subcommand: str) -> None:
        """Raise Refused for a replica, or if another subcommand's exchange is open."""
        cib = Configuration(self._context.cluster.read(self._context.deadline()))
        ownership.require_own_disks(cib, self._guest)
        if subcommand != "backup" and (why := why_restoring(cib.meta(self._guest))):
            raise Refused(f"{self._guest}: {why}")
        if why := storage_moves.why_copying(cib.meta(self._guest)):
            raise Refused(why)
        ban = self.ban()
        if ban and (ban.split()[0] != subcommand or ban.startswith(RELEASE)):
            self._require_no_rename()
            raise Refused(
                f"the disks of {self._guest} are being exchanged; if that command was "
                f"killed, finish it first: vmha {ban}; if that fails, use a backup: "
                f"vmha backup restore {self._guest} --force"
            )

    @contextmanager
    def stopped(self, is_whole: Callable[[], bool], command: str) -> Iterator[None]:
        """Keep the guest stopped, and start it afterwards if it was to run.

        ``command`` is what finishes the work after a kill, without "vmha". The guest is
        released only if ``is_whole`` returns True: its disks belong together. Raises
        Refused if Pacemaker does not stop it; it then runs on.

        The claim is held meanwhile. A node that writes the disks of a stopped guest
        looks empty, and maintenance could reboot it.
        """
        context = self._context
        with claimed(context, "restore", Terms(LONGEST_S)):
            if not context.is_saved:
                if self._guest in context.shutting_down():  # it would start afterwards
                    raise Refused(
                        f"{self._guest} is being stopped: try again after that"
                    )
                # No refusal: a guest with a damaged disk may keep Pacemaker busy.
                context.cluster.settle(context.deadline())
                name = " ".join(command.split()[:2])
                context.record(event.COMMAND, self._guest, result=event.STOP, text=name)
            yield from self._stopped(is_whole, command)

    def _stopped(self, is_whole: Callable[[], bool], command: str) -> Iterator[None]:
        self.check_free(command.split(maxsplit=1)[0])
        self._require_provable()
        before = self._role_before()
        with uninterrupted(with_children=True):
            try:
                self._stop(before, command)
                yield
            except BaseException:
                if is_whole():
                    self._return_to(before)
                raise
            if is_whole():
                self._return_to(before)
                self._await_start()

    def hold(self, command: str) -> None:
        """Stop the guest until ``lift``; the caller has the claim."""
        self.check_free(command.split(maxsplit=1)[0])
        self._require_provable()
        self._stop(self._role_before(), command)

    def forbid_start(self, command: str) -> None:
        """Mark a guest that is stopped already, and keep its role; raises Refused.

        Pacemaker takes the mark only for the very CIB that has proven the stop.
        """

        def marked(live: etree._Element) -> etree._Element:
            require_at_rest(Configuration(live), self._guest, command)
            return with_meta(live, self._guest, {EXCHANGE: command})

        self._context.cluster.amend(marked, self._context.deadline(CHANGES_S))
        self._await_stored(command)

    def _await_stored(self, command: str) -> None:
        """Without the mark, the other members would start it on half-written disks."""
        subject = f"the hold of {self._guest}"
        stored_cib.await_attribute(self._context, "value", command, subject)

    def allow_start(self) -> None:
        """Remove that mark; Pacemaker repeats a start that the agent has refused."""
        self._set({EXCHANGE: ""})
        self._forget_failures()

    def _require_provable(self) -> None:
        """Stop no guest in vain: a host that is gone would never confirm the stop."""
        cib = Configuration(self._context.cluster.read(self._context.deadline()))
        for host, reason in unproven_hosts(cib, self._guest).items():
            if reason in GONE:
                raise Refused(
                    f"{self._guest} may still run on {host}: {reason}; {REMEDY}"
                )
        primitive = cib.primitives.get(self._guest)
        if primitive is not None and (ruled := ruled_sets(primitive, TARGET_ROLE)):
            raise Refused(
                f"a rule sets the target-role of {self._guest}, and could keep it "
                f"running: remove target-role from the meta_attributes {ruled[0]} first"
            )

    def lift(self) -> None:
        """Give the guest its former role, and wait for no start."""
        self._return_to(self._role_before())

    def _stop(self, before: str, command: str) -> None:
        self._set({BEFORE: before or NONE, TARGET_ROLE: STOPPED, EXCHANGE: command})
        self._await_stored(command)
        self._await_stop()

    def release(self) -> None:
        """Start a guest that a killed command has left stopped, if it was to run."""
        if self.is_held():
            self._require_no_rename()
            with uninterrupted(with_children=True):
                self.lift()
            self._await_start()

    def _meta(self) -> dict[str, str]:
        """Return the guest's own meta attributes, without those of its group."""
        cib = Configuration(self._context.cluster.read(self._context.deadline()))
        return cib.pairs(cib.sources(self._guest), "meta_attributes")

    def _role_before(self) -> str:
        """Return its own target-role, "" for none; after a kill, the one from before.

        A role that somebody has set since counts more.
        """
        self._state()  # it raises if Pacemaker would not act
        meta = self._meta()
        role, kept = meta.get(TARGET_ROLE, ""), meta.get(BEFORE, "")
        return kept.replace(NONE, "") if kept and _is_stopped(role) else role

    def _return_to(self, role: str) -> None:
        """Let the guest start; failed starts with its previous disks do not count."""
        meta = self._context.insist(lambda _: self._meta())
        if not _is_stopped(meta.get(TARGET_ROLE, "")):
            self._set({EXCHANGE: ""})  # the start after the refresh would fail again
        self._forget_failures()
        self._set({BEFORE: "", TARGET_ROLE: role, EXCHANGE: ""})

    def _forget_failures(self) -> None:
        with suppress(AgentError):
            seen = self._look()
            if any(one.resource == self._guest for one in seen.failures):
                self._context.await_migrations()
                # Without --force, all resources of its group are refreshed.
                words = ["crm_resource", "--refresh", "--force", "-r", self._guest]
                pacemaker.answer(words, self._context.deadline(), self._environ)

    def _look(self) -> observed.Observed:
        return self._context.state(self._context.deadline())

    def _state(self) -> observed.ResourceState:
        return self._state_in(self._look())

    def _state_in(self, seen: observed.Observed) -> observed.ResourceState:
        state = seen.resources.get(self._guest)
        if state is None:
            raise Refused(f"the cluster has no resource {self._guest}")
        if not state.is_managed:
            raise Refused(
                f"Pacemaker does not manage {self._guest} now, so it cannot stop it: "
                f"pcs resource manage {self._guest}"
            )
        if not seen.has_quorum:
            raise Refused("the cluster has no quorum")
        return state

    def _set(self, values: Mapping[str, str]) -> None:
        """Change meta attributes of the guest in one step; "" deletes one."""
        self._context.cluster.amend(
            lambda cib: with_meta(cib, self._guest, values),
            self._context.deadline(CHANGES_S),
        )

    def _await_stop(self) -> None:
        deadline = self._context.deadline(STOPS_S)
        progress = WaitProgress(self._context, f"{self._guest} has stopped", deadline)
        if not deadline.until(lambda: self._is_proven_stopped(progress), POLL_S):
            text = f"{self._guest}: it has not stopped within {duration(STOPS_S)}"
            cib = Configuration(self._context.cluster.read(self._context.deadline()))
            why = why_unproven(cib, self._guest)
            raise Refused(f"{text}; {why}" if why else text)

    def _await_start(self) -> None:
        """Wait until the guest runs, or Pacemaker does not try any more."""
        deadline = self._context.deadline(STARTS_S)
        progress = WaitProgress(self._context, f"{self._guest} has started", deadline)
        idle = 0
        seen = self._context.insist(self._context.state)
        is_to_run = not _is_stopped(self._state_in(seen).target_role)
        while is_to_run and not self._is(STARTED, progress):
            is_idle = self._context.cluster.is_idle(self._context.deadline())
            idle = idle + 1 if is_idle else 0
            if deadline.expired() or idle > IDLE_LOOKS:
                raise Refused(
                    f"the disks of {self._guest} are in place, but it does not start: "
                    f"vmha explain {self._guest}"
                )
            deadline.sleep(POLL_S)

    def _is_proven_stopped(self, progress: WaitProgress) -> bool:
        """A lock on a shared block device does not show a guest on another host."""
        if not self._is(STOPPED, progress):
            return False
        cib = Configuration(self._context.insist(self._context.cluster.read))
        return not unproven_hosts(cib, self._guest)

    def _is(self, role: str, progress: WaitProgress) -> bool:
        seen = self._context.insist(self._context.state)
        progress.show(seen)
        state = self._state_in(seen)
        is_placed = bool(state.nodes) == (role == STARTED)
        return state.role == role and is_placed and not state.pending


def _is_stopped(role: str) -> bool:
    return role.lower() == STOPPED.lower()
