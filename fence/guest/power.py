"""The host cluster as a power device. Made by ``main``, used by the power sequence.

Each request is one ssh session, whose forced command is ``vmha guest-fence``. It has
the words ACTION GUEST CALLER VERSION; the answer is one JSON object. An order names
the version of the hosts' configuration at the last reading, and is void once that has
changed. So an order that arrives late does nothing.
"""

from __future__ import annotations

import json
import os
import queue
import shutil
import tempfile
import threading
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused, Unreachable
from vmha.fence.protocol.sequence import OFF, ON, UNKNOWN, Reading, Receipt

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.parameters import Values

SSH = "/usr/bin/ssh"
OPTIONS = (
    *("BatchMode=yes", "StrictHostKeyChecking=yes", "UpdateHostKeys=no"),
    *("IdentitiesOnly=yes", "PreferredAuthentications=publickey", "LogLevel=ERROR"),
    *("ServerAliveInterval=2", "ServerAliveCountMax=3"),
    *("ControlMaster=auto", "ControlPersist=3"),  # one login for the whole action
    # The default, sntrup761, takes seconds on a starved guest. Nothing here is secret.
    "KexAlgorithms=^ecdh-sha2-nistp256",
)
UUID = "/sys/class/dmi/id/product_uuid"
NEXT_HOST_S = 3.0
REBOOT, NONE = "reboot", "-"
DONE, REFUSED, UNABLE = "done", "refused", "unable"


class HostAnswer(NamedTuple):
    """See ``heartbeat.guests.fencing.decision.FenceAnswer``."""

    result: str
    text: str
    hold: str = ""
    version: str = ""


class HostCluster:
    """One guest, through the host that has answered last."""

    def __init__(self, hosts: Sequence[str], values: Values) -> None:
        for name in ("identity_file", "known_hosts_file"):
            if not os.access(values.text(name), os.R_OK):
                raise NotInstalled(f"{name} {values.text(name)} cannot be read")
        self._hosts = list(hosts)
        self._values = values
        self._action = values.text("action").lower()
        self._caller = "" if values.flag("anonymous") else _own_uuid()
        self._last = HostAnswer(UNABLE, "")
        self._sockets = ""
        with suppress(OSError):  # without it, each request logs in
            self._sockets = tempfile.mkdtemp(prefix="vmha-fence-", dir="/run")

    def power(self, deadline: Deadline) -> Reading:
        """Read the guest's state; a monitor asks whether this key could fence."""
        is_monitor = self._action == "monitor"
        answer = self._of_any("monitor" if is_monitor else "status", deadline)
        self._last = answer
        if answer.result == REFUSED:
            raise Refused(answer.text)
        if answer.result == UNABLE:
            return Reading(UNKNOWN, failure=Unreachable(answer.text))
        if is_monitor and answer.result == DONE:
            return Reading(ON)
        state = state_for(self._action, answer)
        failure = Refused(answer.text) if state == UNKNOWN else None
        return Reading(state, f"({answer.text})", failure, answered=True)

    def order(self, goal: str, deadline: Deadline) -> Receipt:
        """Send off, the off of a reboot, or on."""
        action = self._action if goal == OFF else goal
        answer = self._ask(self._hosts[0], action, deadline)
        if answer.result == REFUSED:
            raise Refused(answer.text)
        if answer.result == DONE:
            return Receipt(True)
        if answer.result == UNABLE and deadline.expired():
            answer = self._last  # the reason why the time has run out
        elif answer.result == UNABLE:
            self._hosts.append(self._hosts.pop(0))
        return Receipt(True, Refused(answer.text))

    def renew(self, _deadline: Deadline) -> bool:
        """Return True: the hosts refuse a late order by its version."""
        return True

    def prove(self, _deadline: Deadline) -> str:
        """Return the warning in the answer to the monitor."""
        return self._last.text

    def close(self, _deadline: Deadline) -> None:
        """Remove ssh's sockets; its idle connections end by themselves."""
        shutil.rmtree(self._sockets, ignore_errors=True)

    def _of_any(self, action: str, deadline: Deadline) -> HostAnswer:
        """Return the first answer; a dead host delays the next one only briefly."""
        answers: queue.SimpleQueue[tuple[str, HostAnswer]] = queue.SimpleQueue()

        def ask(host: str) -> None:
            answers.put((host, self._ask(host, action, deadline)))

        unasked = list(self._hosts)
        reasons = {}
        is_first = self._last.result == UNABLE
        while not deadline.expired():
            if unasked:
                threading.Thread(target=ask, args=[unasked.pop(0)], daemon=True).start()
            wait = deadline.part(NEXT_HOST_S) if is_first and unasked else deadline
            with suppress(queue.Empty):
                host, answer = answers.get(timeout=wait.remaining_s())
                if answer.result != UNABLE:
                    self._hosts.sort(key=host.__ne__)
                    return answer
                reasons[host] = answer.text
            if len(reasons) == len(self._hosts):
                break
        each = [reasons.get(host, f"{host}: no answer in time") for host in self._hosts]
        return HostAnswer(UNABLE, f"no host can be asked: {'; '.join(each)}")

    def _ask(self, host: str, action: str, deadline: Deadline) -> HostAnswer:
        values = self._values
        options = (
            *OPTIONS,
            f"ControlPath={self._sockets}/%C" if self._sockets else "ControlPath=none",
            f"ConnectTimeout={values.number('login_timeout')}",
            f"UserKnownHostsFile={values.text('known_hosts_file')}",
            f"IdentityFile={values.text('identity_file')}",
            f"Port={values.number('ipport')}",
        )
        # A key without its forced command would give a shell "reboot".
        request = [f"fence-{action}", values.text("plug"), self._caller]
        words = [SSH, "-T", "-F", "/dev/null", *(f"-o{option}" for option in options)]
        words += ["-l", "root", "--", host]
        words += [word or NONE for word in (*request, self._last.version)]
        try:
            result = process.run(words, deadline.part(values.number("shell_timeout")))
        except AgentError as error:
            return HostAnswer(UNABLE, f"{host}: {error}")
        answer = _parsed(result)
        return answer._replace(text=answer.text and f"{host}: {answer.text}")


def state_for(action: str, answer: HostAnswer) -> str:
    """Return the state as it counts for an action.

    A guest that is merely down may be about to start: it is fenced only once the hosts
    hold it off. And a guest that still runs under a hold will not stay on.
    """
    needed = {OFF: (OFF,), REBOOT: (OFF, REBOOT)}.get(action)
    if answer.result == OFF:
        return OFF if needed is None or answer.hold in needed else UNKNOWN
    is_ending = action == ON and answer.hold
    return ON if answer.result == ON and not is_ending else UNKNOWN


def _parsed(result: process.Result) -> HostAnswer:
    with suppress(ValueError, LookupError, TypeError):
        # root's login scripts may print something first.
        fields = json.loads(result.stdout.splitlines()[-1])
        return HostAnswer(*(str(fields[name]) for name in HostAnswer._fields))
    said = " ".join(result.stderr.split()[-40:])
    return HostAnswer(UNABLE, said or "its answer is not one of vmha guest-fence")


def _own_uuid() -> str:
    """Return the UUID that libvirt has given this guest, "" without SMBIOS."""
    try:
        with open(UUID, encoding="ascii", errors="ignore") as file:
            return file.read().strip().lower()
    except OSError:
        return ""
