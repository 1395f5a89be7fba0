"""Watches over a backup from outside: thaws the guest and ends the job if it dies.

A program of its own, started by ``freeze``. It reads what the backup does from
standard input: "freezing", "frozen", "thawed", "done"; until the first word nothing has
begun. If the input ends before "done", or the guest stays frozen for too long, it asks
libvirt itself, until that has worked or its time is over. A frozen guest looks alive
and serves nobody. "late" in the place of "thawed" asks for the thaw alone, and the
backup goes on. "unfrozen" in the place of "freezing" says that no thaw is needed.

A migration that waits too long fails, and the guest is restarted. So the backup gives
way: migrations wait only for the first seconds of a slow freeze. The answer to "frozen"
is "held" if they wait again, and "lost" if one has begun.
"""

import fcntl
import os
import select
import signal
import subprocess
import syslog
import threading
import time
from contextlib import suppress

FREEZES_S = 80.0  # longer than the backup waits for the guest's agent
FROZEN_S = 20.0
FREEZING_LOCKED_S = 5.0
FROZEN_LOCKED_S = 25.0
LOCK_TRIES, POLL_S = 5, 0.1  # a monitor has the lock for a moment
THAWS_S = 90.0  # the agent answers no thaw while it freezes
ENDS_S = 30.0
SUSPENDED_S = 240.0  # after 300 s of silence a service's probe may restart the guest
RESUMES_S = 600.0  # libvirt refuses until the storage has flushed an aborted save
ANSWERS_S = 15
AGENT_ANSWERS_S = 8
LIBVIRTS_DEFAULT = -2
OWN_PAUSES = ("paused (user)", "paused (unknown)")  # the second after libvirt's restart
VIRSH, ATTRIBUTES = "/usr/bin/virsh", "/usr/sbin/attrd_updater"
SETTER = "/usr/sbin/crm_attribute"  # for remote hosts: see Cluster.set_attribute


class _Lock:
    """The lock for which a migration waits; it ends by itself."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._timer = self._ending(FREEZING_LOCKED_S)

    def renew(self) -> bool:
        """Hold it for the time frozen; return False if a migration has taken it."""
        self._timer.cancel()
        self._timer.join()
        for _ in range(LOCK_TRIES):
            with suppress(BlockingIOError):
                fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self._timer = self._ending(FROZEN_LOCKED_S)
                return True
            time.sleep(POLL_S)
        return False

    def release(self) -> None:
        fcntl.flock(self._descriptor, fcntl.LOCK_UN)

    def _ending(self, after_s: float) -> threading.Timer:
        timer = threading.Timer(after_s, self.release)
        timer.daemon = True
        timer.start()
        return timer


class _Guest:
    """The guest, and what says that it may be frozen (``agents.vm.frozen``)."""

    def __init__(self, uri: str, uuid: str, file: str, attribute: str) -> None:
        self._uri = uri
        self._uuid = uuid
        self._file = file
        self._attribute = ("--name", attribute)

    def thaw(self) -> None:
        """Thaw it, or tell the cluster that it may be frozen."""
        self.virsh("guest-agent-timeout", f"--timeout={AGENT_ANSWERS_S}")
        is_thawed = self.insist("domfsthaw", THAWS_S)
        self.virsh("guest-agent-timeout", f"--timeout={LIBVIRTS_DEFAULT}")
        if is_thawed:
            with suppress(OSError):
                os.unlink(self._file)
        else:
            _run(SETTER, *self._attribute, "--lifetime=reboot", "--update", self._uuid)
        if not os.path.exists(self._file):  # also if it has left this node meanwhile
            _run(ATTRIBUTES, *self._attribute, "--delete")

    def insist(self, command: str, within_s: float) -> bool:
        """Repeat a command of virsh; return whether it has worked."""
        until = time.monotonic() + within_s
        while True:
            code, text = self.virsh(command)
            if code == 0:
                return True
            if time.monotonic() > until:
                syslog.syslog(syslog.LOG_ERR, f"{command} {self._uuid} fails: {text}")
                return False
            time.sleep(1)

    def virsh(self, command: str, *more: str) -> "tuple[int, str]":
        return _run(VIRSH, "-q", "-c", self._uri, command, self._uuid, *more)


def main(
    uri: str, uuid: str, mark: str, file: str, attribute: str, *locks: str
) -> None:
    """Follow one backup of a guest; its job is the one with this mark in its XML.

    ``file`` and ``attribute`` say that the guest may be frozen. ``locks`` are the
    descriptors of those for which a migration and another freeze wait.
    """
    _stay()
    syslog.openlog("vmha-backup", 0, syslog.LOG_DAEMON)
    guest = _Guest(uri, uuid, file, attribute)
    moves = _Lock(int(locks[0]))

    def release() -> None:
        moves.release()
        fcntl.flock(int(locks[1]), fcntl.LOCK_UN)

    os.write(1, b"ready\n")
    said: list[str] = []
    while words := _next(said):
        said += words
        if "frozen" in words:
            with suppress(BrokenPipeError):
                os.write(1, b"held\n" if moves.renew() else b"lost\n")
        if "late" in words:
            guest.thaw()
            said.append("thawed")
        if "thawed" in said:
            release()
    if not said or {"thawed", "done"} <= {*said}:
        return  # it had not begun, or has ended
    syslog.syslog(syslog.LOG_WARNING, f"the backup of {uuid} has died or hangs")
    if not {"thawed", "unfrozen"} & {*said}:
        guest.thaw()
    release()
    if mark in guest.virsh("backup-dumpxml")[1]:
        guest.insist("domjobabort", ENDS_S)


def container(freezer: str, thawed: str, file: str) -> None:
    """Thaw a container when the input ends, or is silent for too long.

    ``thawed`` is the word for the control file ``freezer``; ``file`` is the mark.
    """
    _stay()
    os.write(1, b"ready\n")
    while _next(["frozen"]):
        pass
    with suppress(FileNotFoundError), open(freezer, "w", encoding="ascii") as control:
        control.write(thawed)
    with suppress(OSError):
        os.unlink(file)


def suspension(uri: str, uuid: str, file: str, left: str, *locks: str) -> None:
    """Resume a guest that still has the mark ``file`` when the input ends or is late.

    With the mark ``left`` it may run on another node, and must stay paused here.
    """
    _stay()
    os.environ["LC_ALL"] = "C"
    guest = _Guest(uri, uuid, file, "")
    os.write(1, b"ready\n")
    select.select([0], [], [], SUSPENDED_S + ANSWERS_S)
    until = time.monotonic() + RESUMES_S
    while os.path.exists(file) and time.monotonic() < until:
        if "Operation: Snapshot" in guest.virsh("domjobinfo")[1]:
            guest.virsh("domjobabort")
        code, state = guest.virsh("domstate", "--reason")
        if code and "failed to get domain" not in state:
            time.sleep(1)
        elif state not in OWN_PAUSES or os.path.exists(left):
            with suppress(FileNotFoundError):
                os.unlink(file)
        elif guest.virsh("resume")[0]:
            time.sleep(1)
    for lock in locks:  # a command that hangs has them too
        fcntl.flock(int(lock), fcntl.LOCK_UN)


def _stay() -> None:
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, signal.SIG_IGN)  # systemd ends a service's processes


def _next(said: "list[str]") -> "list[str]":
    """Return the backup's next words; none if it is over, or silent for too long."""
    wait_s = None
    if said and "thawed" not in said:
        wait_s = FROZEN_S if "frozen" in said else FREEZES_S
    is_there = select.select([0], [], [], wait_s)[0]
    return os.read(0, 100).decode().split() if is_there else []


def _run(*words: str) -> "tuple[int, str]":
    """The program must ignore SIGTERM too, which timeout(1) would undo.

    systemd sends it to all processes just when the main one has ended (service.c).
    """
    try:
        done = subprocess.run(
            words, capture_output=True, text=True, check=False, timeout=ANSWERS_S
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return 1, str(error)
    return done.returncode, " ".join((done.stdout or done.stderr).split())
