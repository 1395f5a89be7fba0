"""The resident process of one half: obeys the agent, and answers other relays.

Started by ``control``. One thread makes all changes of role, so a takeover, a drop and
a new attachment never overlap. Only the agent's ``promote`` makes a primary. The relay
may be killed at any point: that leaves a guest in lockstep mute until the next one.
"""

from __future__ import annotations

import json
import os
import queue
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from vmha.agents.domainxml import halves
from vmha.agents.hypervisor.half import Half
from vmha.agents.lockstep import control, copies, link, qmp
from vmha.agents.lockstep.primary import Primary
from vmha.agents.lockstep.receiver import Receiver
from vmha.agents.protocol import daemon, files
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.log import Log

PRIMARY_TURN_S = 0.05
TURN_S = 0.5
CLEAR_S = 40.0
MOST_CALLERS = 16
FOREIGN = "the guest runs here, but was not started for lockstep"


class Relay:
    """A primary, a secondary, or neither."""

    def __init__(self, folder: str, log: Log) -> None:
        settings = control.settings_in(folder)
        self._folder = folder
        self._log = log
        self._record = os.path.join(folder, control.PRIMARY)
        self._half = Half(settings.uri, settings.name, settings.uuid)
        self._jobs: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._primary: Primary | None = None
        self._receiver: Receiver | None = None
        self._failure = ""  # of a primary that this relay cannot reach
        self._is_clear = self._is_stopped = False

    def state(self) -> control.State:
        """Return the state; it never waits."""
        if role := self._primary or self._receiver:
            return role.state()
        phase = control.FAILED if self._failure else control.WAITING
        return control.State(phase, reason=self._failure)

    def adopt(self) -> None:
        """Continue with what an earlier relay has left."""
        if not os.path.exists(self._record):
            with suppress(AgentError, OSError):  # ``serve`` tries again
                self._clear(Deadline(link.ANSWERS_S))
            return
        try:
            with open(self._record, encoding="utf-8") as file:
                disk = copies.Disk(*json.load(file))
            qemu = qmp.Monitor(self._folder, Deadline(link.ANSWERS_S))
        except (AgentError, OSError) as error:
            self._failure = f"the primary's QEMU does not answer: {error}"
            return
        self._lead(qemu, disk, "the relay was restarted")

    def serve(self) -> None:
        """Do the jobs of the other threads, and what is due; it never returns."""
        complaint = ""
        while True:
            try:
                self._turn()
            except (AgentError, OSError) as error:
                if complaint != (complaint := str(error)):
                    self._log.warning(complaint)
            with suppress(queue.Empty):
                self._jobs.get(timeout=PRIMARY_TURN_S if self._primary else TURN_S)()
                while True:
                    self._jobs.get_nowait()()

    def _turn(self) -> None:
        if self._primary:
            self._primary.turn()
        elif self._receiver:
            if self._receiver.is_useless():
                self._clear(Deadline(CLEAR_S))
        elif not self._is_clear and not os.path.exists(self._record):
            self._clear(Deadline(CLEAR_S))

    def _clear(self, deadline: Deadline) -> None:
        """End a secondary and remove its copy; any other domain is left alone."""
        receiver, self._receiver, self._is_clear = self._receiver, None, False
        if receiver:
            receiver.fail("it was dropped")
            self._log.info(f"the secondary ends: {receiver.fault}")
            with suppress(AgentError):  # it may be starting its QEMU
                receiver.join(deadline.part(0 if receiver.has_qemu else CLEAR_S))
            copies.remove(receiver.copy)
        if xml := self._half.definition(deadline):
            copy = halves.copy_of(xml)
            if not copy or copies.has_taken_over(copy):
                self._failure = FOREIGN
                return
            copies.remove(copy)
            self._half.destroy(deadline)
        self._failure = ""
        self._is_clear = True

    def _lead(self, qemu: qmp.Monitor, disk: copies.Disk, reason: str) -> Primary:
        self._primary = Primary(self._folder, qemu, disk, reason, self._log)
        self._receiver = None
        self._failure = ""
        return self._primary

    def _promote(self, deadline: Deadline, xml: str) -> str:
        outcome = control.RUNNING
        if not self.state().is_promoted:
            heir = self._take_over(deadline.part(deadline.remaining_s() / 2))
            if not heir:
                self._clear(deadline)
                if not xml:
                    return ""
            outcome = control.TAKEOVER if heir else control.RESTART
            (heir or self._boot(xml, deadline)).settle(deadline)
        if (state := self.state()).phase == control.FAILED:
            raise Refused(state.reason)
        return outcome

    def _take_over(self, deadline: Deadline) -> Primary | None:
        receiver = self._receiver
        if not receiver or not receiver.is_whole:
            return None
        try:
            disk = copies.as_disk(receiver.copy)
            receiver.finish(deadline)
            files.write_atomically(self._record, json.dumps(disk))
            copies.take_over(disk)
        except (AgentError, OSError) as error:
            # No frame has left, and both files have all confirmed writes.
            self._log.warning(f"no takeover, so the guest is restarted: {error}")
            self._half.destroy(Deadline(CLEAR_S))
            self._forget()
            return None
        return self._lead(receiver.qemu, disk, f"it took over from {receiver.peer}")

    def _boot(self, xml: str, deadline: Deadline) -> Primary:
        if self._failure:
            raise Refused(self._failure)
        xml = halves.primary(xml, os.path.join(self._folder, qmp.SOCKET))
        disk = copies.claim(halves.disk(xml)[0])
        files.write_atomically(self._record, json.dumps(disk))
        try:
            self._half.create(xml, deadline, is_paused=False)
            qemu = qmp.Monitor(self._folder, deadline)
        except (AgentError, OSError) as error:
            self._failure = str(error)
            if isinstance(error, Refused):  # libvirt has answered: it can be repeated
                self._demote(deadline)
            raise
        primary = self._lead(qemu, disk, "the guest has just booted")
        primary.await_boot()
        return primary

    def _hand_over(self, deadline: Deadline) -> bool:
        if self._primary:
            self._primary.turn()  # a secondary that has just failed is dropped
        if not self._primary or not self._primary.has_secondary():
            return False
        self._demote(deadline)
        return True

    def _unprotect(self, deadline: Deadline) -> None:
        if self._primary:
            self._primary.detach("the guest is being stopped")
            self._primary.settle(deadline)

    def _demote(self, deadline: Deadline) -> None:
        if not self.state().is_promoted:
            return
        if primary := self._primary:
            primary.abandon()
        self._half.destroy(deadline)
        self._forget()
        self._primary = None
        self._failure = ""
        self._is_clear = True
        if primary and primary.disk.opened_as != primary.disk.path:
            with suppress(OSError):  # else the next primary removes it
                copies.remove(primary.disk.opened_as)

    def _stop(self, deadline: Deadline) -> None:
        self._is_stopped = True
        self._demote(deadline)
        self._clear(deadline)

    def _forget(self) -> None:
        with suppress(FileNotFoundError):
            os.unlink(self._record)

    def obey(self, agent: socket.socket) -> None:
        """Read a request of ``control``; all but ``state`` wait for their turn."""
        agent.settimeout(link.ANSWERS_S)
        with agent.makefile("rb") as lines:
            name, timeout_s, *arguments = json.loads(lines.readline())
        deadline = Deadline(0.9 * timeout_s)  # so the agent still hears the reason
        commands: dict[str, Callable[..., object]] = {
            "state": lambda _: self.state(),
            "promote": self._promote,
            "hand_over": self._hand_over,
            "unprotect": self._unprotect,
            "demote": self._demote,
            "stop": self._stop,
        }

        def job() -> None:
            try:
                if name not in commands or deadline.expired():
                    raise Refused(f"the relay cannot do {name} now")
                reply = {"result": commands[name](deadline, *arguments)}
            except (AgentError, OSError) as error:
                reply = {"error": str(error)}
            with suppress(OSError), agent:
                agent.sendall(json.dumps(reply).encode() + b"\n")

        if name == "state":
            job()
        else:
            self._jobs.put(job)

    def greet(self, caller: socket.socket) -> None:
        """Authenticate a primary's relay, and queue its request."""
        settings = control.settings_in(self._folder)
        far = link.Link(caller, settings, calls=False)
        request = far.hear(link.ANSWERS_S)
        self._jobs.put(lambda: self._receive(far, request, settings))

    def _receive(
        self, far: link.Link, request: Any, settings: control.Settings
    ) -> None:
        receiver = self._receiver
        node = request.get("node")
        is_free = self._is_clear and self.state().phase == control.WAITING
        if receiver and request.get("copy") == receiver.copy:
            receiver.spawn(receiver.serve_disk, far)
        elif node and node != settings.node and is_free and not self._is_stopped:
            self._receiver = Receiver(self._folder, settings, node)
            self._receiver.spawn(self._receiver.attach, far)
        else:
            with suppress(OSError), far.socket:
                if node == settings.node:
                    far.say(node=node)
                else:
                    far.say(error="it still has a half of this guest")


def main(folder: str) -> None:
    """Be the relay of a folder, until a signal ends the process."""
    daemon.detach()
    os.chdir("/")
    settings = control.settings_in(folder)
    log = Log(f"LockstepMachine({settings.name})", os.environ)
    daemon.log_errors(log)
    daemon.take_lock(folder)
    try:
        link.secret(settings.key_file)
        peers = _listen(settings.port)
    except AgentError as error:
        files.write_atomically(os.path.join(folder, control.REFUSAL), str(error))
        raise
    path = os.path.join(folder, control.SOCKET)
    with suppress(FileNotFoundError):
        os.unlink(path)
    agents = socket.create_server(path, family=socket.AF_UNIX)
    relay = Relay(folder, log)
    relay.adopt()
    for arguments in ((agents, relay.obey), (peers, relay.greet)):
        threading.Thread(target=_accept, args=arguments, daemon=True).start()
    relay.serve()


def _listen(port: int) -> socket.socket:
    has_both = socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if has_both else socket.AF_INET
    try:
        return socket.create_server(("", port), family=family, dualstack_ipv6=has_both)
    except OSError as error:
        reason = os.strerror(error.errno or 0)
        raise Refused(
            f"the relay cannot listen on port {port} ({reason}): "
            "give this guest a port of its own"
        ) from error


def _accept(listener: socket.socket, handle: Callable[[socket.socket], None]) -> None:
    places = threading.Semaphore(MOST_CALLERS)

    def attend(caller: socket.socket) -> None:
        try:
            handle(caller)
        except (AgentError, OSError, ValueError):
            caller.close()
        places.release()

    while True:
        with suppress(ConnectionError):
            caller = listener.accept()[0]
            places.acquire()
            threading.Thread(target=attend, args=(caller,), daemon=True).start()
