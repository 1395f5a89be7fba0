"""The half that runs the guest: attaches secondaries, and decides after a fault.

A fault leaves the guest mute and the secondary valid. The primary goes on in this
order: QEMU proves that it still works, the secondary loses its right to take over, the
frames leave. So a QEMU that dies or hangs never costs the good secondary. Each step
asks QEMU what is there, so a new relay can continue wherever the old one was killed.
"""

from __future__ import annotations

import time
from contextlib import suppress

from vmha.agents.lockstep import control, copies, frames
from vmha.agents.lockstep.qmp import GONE, GUEST_SHUTDOWN, POLL_S, Monitor
from vmha.agents.lockstep.sender import MIRROR, TARGET, Sender
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.log import Log

AGAIN_S = 1.0
LONGEST_PAUSE_S = 300.0
STEADY_CHECKPOINTS = 10  # an attachment with fewer has failed, and doubles the pause
LEAST_RECOVERY_S = 5.0
STUCK_S = 60.0
_SETTLED = (None, "none", "completed", "failed", "cancelled")


class Primary:
    """``turn`` is called all the time by one thread; any thread may ask ``state``."""

    def __init__(
        self, folder: str, qemu: Monitor, disk: copies.Disk, reason: str, log: Log
    ) -> None:
        self.disk = disk
        self._folder = folder
        self._qemu = qemu
        self._log = log
        self._sender: Sender | None = None
        self._reason = reason
        self._since = time.time()
        self._failure = self._last_address = ""
        self._is_protected = False
        self._may_attach = True
        self._recovery: Deadline | None = Deadline(STUCK_S)
        self._pause = Deadline(0)
        self._pause_s = AGAIN_S
        self._boot = Deadline(0)
        self._resets = qemu.events["RESET"]

    def state(self) -> control.State:
        """Return the state for the agent."""
        sender = self._sender
        recovery = self._recovery
        failure = self._failure or self._end()
        if not failure and recovery and recovery.expired():
            failure = f"the guest cannot go on alone: {self._reason}"
        if failure:
            return control.State(control.FAILED, "", self._since, failure)
        if not sender or sender.fault or not sender.peer:
            reason = sender.fault if sender and sender.peer else self._reason
            return control.State(control.ALONE, "", self._since, reason)
        if self._is_protected:
            count = sender.checkpoints
            return control.State(control.LOCKSTEP, sender.peer, self._since, "", count)
        return control.State(control.ATTACHING, sender.peer, self._since, self._reason)

    def has_secondary(self) -> bool:
        """Return whether a secondary can take over, as far as this node can know."""
        sender = self._sender
        return bool(sender and sender.checkpoints and copies.is_valid(sender.copy))

    def await_boot(self) -> None:
        """Attach nothing while the guest boots."""
        self._boot = Deadline(control.settings_in(self._folder).settle_s)

    def detach(self, reason: str) -> None:
        """End the attachment and begin no other; only ``turn`` drops the secondary."""
        self._may_attach = False
        if self._sender:
            self._sender.fail(reason)

    def abandon(self) -> None:
        """Leave the guest to the secondary for good."""
        self._failure = self._failure or "the primary is being destroyed"
        self.detach(self._failure)

    def settle(self, deadline: Deadline) -> None:
        """Return when the guest answers by itself or has failed; raises Unreachable."""
        while (self._recovery or self._sender) and not self._failure:
            if deadline.expired():
                raise Unreachable(f"the guest cannot go on alone: {self._reason}")
            self.turn()
            deadline.sleep(POLL_S)

    def turn(self) -> None:
        """Do what is due."""
        if self._failure:
            return
        if self._resets != self._qemu.events["RESET"]:
            self._resets = self._qemu.events["RESET"]
            self.await_boot()
        if self._sender and not self._recovery:
            self._follow(self._sender)
        if end := self._end():
            self._fail(end)
        elif self._recovery:
            self._recover()
        elif self._may_attach and not self._sender:
            self._attach()

    def _attach(self) -> None:
        if self._pause.expired() and self._boot.expired():
            settings = control.settings_in(self._folder)
            peers = sorted(settings.peers, key=lambda peer: peer == self._last_address)
            self._sender = Sender(self._qemu, self.disk, settings._replace(peers=peers))
            self._sender.spawn(self._sender.attach)

    def _follow(self, sender: Sender) -> None:
        if not sender.watch():
            if sender.checkpoints and not self._is_protected:
                self._since = time.time()
                self._is_protected = True
                self._log.info(f"in lockstep with {sender.peer}")
            return
        if self._is_protected:
            self._since = time.time()
            self._is_protected = False
            self._reason = ""
        self._report(sender.fault)
        if sender.checkpoints >= STEADY_CHECKPOINTS:
            self._pause_s = AGAIN_S
        self._pause = Deadline(self._pause_s if sender.peer else AGAIN_S)
        if sender.peer:
            self._pause_s = min(2 * self._pause_s, LONGEST_PAUSE_S)
            self._last_address, self._recovery = sender.address, Deadline(STUCK_S)
            return
        with suppress(Unreachable):
            sender.join(Deadline(POLL_S))
            self._sender = sender if sender.peer else None

    def _end(self) -> str:
        """Return why this QEMU will not run the guest again, or ""."""
        events = self._qemu.events
        sender = self._sender
        if events[GUEST_SHUTDOWN]:
            return "the guest has shut down"
        if events["GUEST_PANICKED"]:
            return "the guest has panicked"
        if events["SHUTDOWN"] or self._qemu.is_gone:
            return GONE
        if sender and sender.checkpoints and sender.saw("BLOCK_IO_ERROR"):
            return "the guest's disk has failed"
        return ""

    def _fail(self, reason: str) -> None:
        self._failure = reason
        self.detach(reason)
        self._log.warning(f"the primary has ended: {reason}")
        if self._qemu.events[GUEST_SHUTDOWN] or self._qemu.events["GUEST_PANICKED"]:
            with suppress(AgentError, OSError):  # the secondary would only repeat that
                copies.revoke(self.disk)

    def _report(self, reason: str) -> None:
        if reason != self._reason:
            self._reason = reason
            self._log.warning(f"unprotected: {reason}")

    def _recover(self) -> None:
        sender = self._sender
        detection_s = control.settings_in(self._folder).detection_s
        limit_s = max(LEAST_RECOVERY_S, detection_s)
        try:
            if sender:
                sender.join(Deadline(limit_s))
            self._leave_lockstep(Deadline(limit_s))
            if self._end():
                return
            copies.revoke(self.disk)
            queues = sender.queues if sender else []
            frames.let_pass(self._qemu, queues, Deadline(limit_s))
            self._remove_mirror(Deadline(limit_s))
        except (AgentError, OSError) as error:
            self._report(str(error))
            with suppress(OSError):
                if isinstance(error, copies.Displaced) or self.has_secondary():
                    self._fail(self._end() or str(error))
            return
        self._sender = self._recovery = None
        try:
            copies.sweep(self.disk)
        except OSError as error:
            self._log.warning(f"an old copy of the disk could not be removed: {error}")

    def _leave_lockstep(self, deadline: Deadline) -> None:
        """Have the guest run without checkpoints; its frames are still held."""
        qemu = self._qemu
        sender = self._sender
        is_asked = False
        with suppress(Refused):  # the job has usually failed by itself
            qemu.call("block-job-cancel", deadline, device=MIRROR, force=True)
        while True:
            migration = qemu.call("query-migrate", deadline).get("status")
            status = qemu.call("query-status", deadline)["status"]
            if migration in _SETTLED and status not in ("colo", "finish-migrate"):
                break
            if deadline.expired():
                raise Unreachable("QEMU does not leave lockstep")
            deadline.sleep(POLL_S)
            mode = qemu.call("query-colo-status", deadline)["mode"]
            if mode == "primary" and not is_asked:
                # QEMU notices the closed stream only when it tries a checkpoint.
                if not sender or sender.queues:
                    qemu.call("migrate-set-parameters", deadline, x_checkpoint_delay=99)
                deadline.part(2).until(
                    lambda: (sender.saw if sender else qemu.events.get)("COLO_EXIT"),
                    POLL_S,
                )
                qemu.call("x-colo-lost-heartbeat", deadline)
                is_asked = True
        if status == "postmigrate":
            qemu.call("cont", deadline)

    def _remove_mirror(self, deadline: Deadline) -> None:
        call = self._qemu.call
        deadline.until(
            lambda: all(job["id"] != MIRROR for job in call("query-jobs", deadline)),
            POLL_S,
        )
        nodes = call("query-named-block-nodes", deadline, flat=True)
        if any(node["node-name"] == TARGET for node in nodes):
            call("blockdev-del", deadline, node_name=TARGET)
