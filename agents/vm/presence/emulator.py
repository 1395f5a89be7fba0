"""Finds and ends a guest's emulator in the process table: the proof without libvirt.

Called if libvirt does not answer, and before any answer of "not running". It identifies
QEMU by the UUID that libvirt puts on its command line, and containers through
``container``. A process is held by a pidfd while it is checked and ended, so that a
reused process id is never signalled.
"""

from __future__ import annotations

import os
import select
import signal
import time

from vmha.agents.hypervisor.uri import LXC, QEMU
from vmha.agents.protocol import linux
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.presence import ownership
from vmha.agents.vm.presence.container import Container, Containers

PROC = "/proc"
_KTHREADD = "2"  # the parent of kernel threads, such as kvm-pit
_QEMU_NAMES = ("qemu-system", "qemu-kvm", "kvm")  # not qemu-img, qemu-nbd
_LIBVIRTS = ("libvirtd", "virtlxcd")  # the daemons that start containers
_DEAD = ("Z", "X")  # proc(5), State


class Emulator:
    """The living process of a guest; for a container its two processes.

    ``uuid`` and ``name`` of a container are "" if they are unknown. ``init`` is a
    container's first process, 0 if there is none; ``pid`` is its controller, or the
    first process if the controller has died. ``is_libvirts``: its command line is that
    of libvirt, so a stop may end it.
    """

    __slots__ = ("driver", "init", "is_libvirts", "name", "pid", "uuid")

    def __init__(
        self,
        pid: int,
        driver: str,
        name: str,
        uuid: str,
        is_libvirts: bool,
        init: int = 0,
    ) -> None:
        self.pid = pid
        self.driver = driver
        self.name = name
        self.uuid = uuid
        self.is_libvirts = is_libvirts
        self.init = init

    @property
    def label(self) -> str:
        """Return a name for messages about unidentified guests."""
        return self.uuid or self.name or f"a container (process {self.pid})"

    def is_same(self, other: Emulator | None) -> bool:
        """Return whether another observation of the process shows the same guest."""
        if other is None:
            return False
        ours = (self.init or self.pid, self.driver, self.uuid)
        return ours == (other.init or other.pid, other.driver, other.uuid)


class ProcessTable:
    """The process table of this node; ``configuration`` is libvirt's qemu.conf."""

    __slots__ = ("_configuration", "_depth", "_folder", "_users")

    def __init__(self, folder: str = PROC, configuration: str = "") -> None:
        self._folder = folder
        self._configuration = configuration
        self._users: dict[int, bool] = {}
        self._depth = 0

    def emulators(self, of_anybody: bool = False) -> list[Emulator] | None:
        """Return every living emulator, None if the table is not reliable.

        It is not if /proc is unreadable, or if a QEMU is half dead: its first thread
        has ended while others hang in the kernel, and its arguments are gone.
        ``of_anybody`` includes guests of users' session libvirts.
        """
        found, is_reliable = self._listed(of_anybody)
        return found if is_reliable else None

    def identified(self) -> list[Emulator]:
        """Return the emulators that can be identified, even if there are others."""
        return self._listed(of_anybody=False)[0]

    def _listed(self, of_anybody: bool) -> tuple[list[Emulator], bool]:
        """Return the identified emulators, and whether the table is reliable."""
        try:
            pids = [int(name) for name in os.listdir(self._folder) if name.isdigit()]
        except OSError:
            return [], False
        containers = Containers(self._folder)
        is_reliable = True
        found = []
        controllers = {}
        inside = []
        for pid in pids:
            if containers.is_inside(pid):
                inside.append(pid)
            argv = self._argv(pid)
            if not argv:
                is_reliable = is_reliable and not self._is_half_dead(pid, of_anybody)
                continue
            emulator = _emulator(pid, argv)
            if emulator is None or (not of_anybody and self._is_foreign(pid, argv)):
                continue
            if emulator.driver == LXC:
                controllers[pid] = emulator.name
            else:
                found.append(emulator)
        lxc = containers.living(controllers, inside) if controllers or inside else []
        return found + [_of_container(container) for container in lxc], is_reliable

    def is_emulator(self, pid: int, uuid: str) -> bool:
        """Return whether a process is the emulator of this QEMU guest."""
        argv = self._argv(pid)
        found = _emulator(pid, argv) if argv else None
        return found is not None and found.uuid == uuid

    def name_of(self, pid: int) -> str:
        """Return the name of a process's QEMU guest, "" for any other process."""
        argv = self._argv(pid)
        emulator = _emulator(pid, argv) if argv else None
        return emulator.name if emulator and emulator.driver == QEMU else ""

    def files(self, pid: int) -> list[str]:
        """Return what a process has open, as paths of proc(5): PROC/PID/fd/NUMBER."""
        folder = f"{self._folder}/{pid}/fd"
        try:
            return [f"{folder}/{number}" for number in os.listdir(folder)]
        except OSError:
            return []

    def may_begin_again(self, container: str) -> bool:
        """Return whether a hung libvirt may still start a missing container.

        When a container reboots it ends, and libvirt starts it again. A hung daemon
        still has its record, and starts it when it continues; a dead daemon never does.
        ``container`` is its name, "" if it is unknown. Not covered: a daemon that hangs
        in between, after it has removed the record.
        """
        if not Containers(self._folder).is_recorded(container):
            return False
        own_depth = ownership.depth(self._status("self"))
        for pid in filter(str.isdigit, os.listdir(self._folder)):
            status = self._status(pid)
            is_daemon = status.get("Name", "").strip() in _LIBVIRTS
            lives = status.get("State", "").strip()[:1] not in _DEAD
            # A user's session has a libvirtd as well.
            is_roots = int((status.get("Uid") or "0").split()[0]) == ownership.ROOT
            is_near = ownership.depth(status) == own_depth
            if is_daemon and lives and is_roots and is_near:
                return True
        return False

    def age_s(self, pid: int) -> float | None:
        """Return how long a process has run, None if that is unknown.

        Source: proc(5), /proc/PID/stat, field 22, in clock ticks since the boot.
        """
        stat = "".join(ownership.lines_of(f"{self._folder}/{pid}/stat"))
        try:
            born_s = int(stat.rpartition(")")[2].split()[19]) / os.sysconf("SC_CLK_TCK")
        except (ValueError, IndexError):
            return None
        age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - born_s
        return max(0.0, age_s) if age_s > -1 else None

    def end(self, emulator: Emulator, deadline: Deadline, signal_number: int) -> bool:
        """Send a signal to an emulator and wait; return whether it has ended.

        False if it still exists at the deadline (a process that hangs in the kernel
        survives SIGKILL until its disk answers).
        """
        if emulator.driver == LXC:
            return self._end_container(emulator, deadline, signal_number)
        try:
            pidfd = linux.pidfd_open(emulator.pid)
        except ProcessLookupError:
            return True
        try:
            argv = self._argv(emulator.pid)
            now = _emulator(emulator.pid, argv) if argv else None
            if now is None or now.uuid != emulator.uuid:
                return not self._is_half_dead(emulator.pid, of_anybody=True)
            if not now.is_libvirts:
                return False
            linux.pidfd_send_signal(pidfd, signal_number)
            return _wait([pidfd], deadline)
        except ProcessLookupError:
            return True
        finally:
            os.close(pidfd)

    def terminate(self, emulator: Emulator) -> bool:
        """Send SIGTERM to a container's first process, and to nothing else.

        libvirt's shutdown method ``signal`` does the same. Returns whether it was sent.
        """
        pidfd = _opened(emulator.init) if emulator.init else None
        if pidfd is None:
            return False
        try:
            now = self.emulators()
            is_known = now is not None and any(map(emulator.is_same, now))
            return is_known and _send(pidfd, signal.SIGTERM)
        finally:
            os.close(pidfd)

    def _end_container(
        self, emulator: Emulator, deadline: Deadline, signal_number: int
    ) -> bool:
        """End a container's controller and its first process; all others end with it.

        The controller is killed first. The first process may reboot after SIGTERM
        (busybox init does), and if the controller reports that, libvirt starts the
        container again. libvirt cleans up after a killed controller.
        """
        controller = 0 if emulator.pid == emulator.init else emulator.pid
        pids = [pid for pid in (controller, emulator.init) if pid]
        pidfds = {pid: fd for pid in pids if (fd := _opened(pid)) is not None}
        if not pidfds:
            return True
        try:
            now = self.emulators()
            if now is None or not any(map(emulator.is_same, now)):
                return _wait(list(pidfds.values()), deadline.part(0))
            if controller in pidfds:
                _send(pidfds[controller], signal.SIGKILL)
            if signal_number == signal.SIGKILL:
                Containers(self._folder).thaw(pids[-1])
            if emulator.init in pidfds:
                _send(pidfds[emulator.init], signal_number)
            return _wait(list(pidfds.values()), deadline)
        finally:
            for pidfd in pidfds.values():
                os.close(pidfd)

    def _argv(self, pid: int) -> list[str]:
        try:
            with open(f"{self._folder}/{pid}/cmdline", "rb") as file:
                raw = file.read()
        except OSError:
            return []
        return [part.decode(errors="replace") for part in raw.split(b"\0")[:-1]]

    def _is_half_dead(self, pid: int, of_anybody: bool) -> bool:
        """Return whether a dead QEMU still has threads in the kernel.

        Its memory and its arguments are gone, but its last writes to a disk may still
        be pending.
        """
        lines = self._status(pid)
        if lines.get("PPid", "").strip() == _KTHREADD:
            return False
        name = lines.get("Name", "").strip()
        threads = lines.get("Threads", "1").strip()
        is_dead = lines.get("State", "").strip()[:1] in _DEAD and threads == "1"
        if is_dead or not name.startswith(_QEMU_NAMES):
            return False
        return of_anybody or not self._is_foreign(pid, [])

    def _is_foreign(self, pid: int, argv: list[str]) -> bool:
        """Return whether a process is proven not to be a guest of libvirt."""
        if not self._depth:
            self._depth = ownership.depth(self._status("self"))
        origin = ownership.Origin(pid, self._status(pid), self._groups(pid), argv)
        return ownership.is_foreign(origin, self._depth, self._may_run_as)

    def _may_run_as(self, uid: int) -> bool:
        """Return whether libvirt is configured to run QEMU as this user."""
        from vmha.agents.vm.presence import qemu_user

        if uid not in self._users:
            path = self._configuration or qemu_user.CONFIGURATION
            self._users[uid] = qemu_user.may_be(uid, path)
        return self._users[uid]

    def _groups(self, pid: int) -> list[str]:
        """Return the paths of a process's control groups.

        On version 1 an ended process has none any more, but its last threads do.
        """
        try:
            tasks = os.listdir(f"{self._folder}/{pid}/task")
        except OSError:
            tasks = []
        found: set[str] = set()
        for place in (f"{pid}", *(f"{pid}/task/{task}" for task in tasks[:2])):
            lines = ownership.lines_of(f"{self._folder}/{place}/cgroup")
            found |= {line.split(":", 2)[-1] for line in lines}
        return sorted(found - {"/"})

    def _status(self, pid: int | str) -> dict[str, str]:
        """Return the fields of /proc/PID/status, none if the process has ended."""
        lines = ownership.lines_of(f"{self._folder}/{pid}/status")
        return dict(line.split(":", 1) for line in lines if ":" in line)


def _of_container(container: Container) -> Emulator:
    pid = container.controller or container.init
    name, uuid = container.name, container.uuid
    return Emulator(pid, LXC, name, uuid, True, container.init)


def _opened(pid: int) -> int | None:
    try:
        return linux.pidfd_open(pid)
    except ProcessLookupError:
        return None


def _send(pidfd: int, signal_number: int) -> bool:
    """Send a signal; return False if the process has ended."""
    try:
        linux.pidfd_send_signal(pidfd, signal_number)
    except ProcessLookupError:
        return False
    return True


def _wait(pidfds: list[int], deadline: Deadline) -> bool:
    """Wait until all processes have ended; return whether they have."""
    for pidfd in pidfds:
        waiting = select.poll()
        waiting.register(pidfd, select.POLLIN)
        if not waiting.poll(deadline.remaining_s() * 1000):
            return False
    return True


def _emulator(pid: int, argv: list[str]) -> Emulator | None:
    """Return the emulator with this command line, None if it is another program.

    libvirt starts QEMU with ``-no-user-config -name guest=NAME,… -uuid UUID`` (a comma
    in the name is doubled) and containers with ``libvirt_lxc --name NAME``. The name of
    the QEMU program does not matter, because the definition sets it.
    """
    # Only libvirt's arguments at the beginning count; later ones may be the user's.
    options: dict[str, str] = {}
    for option, value in zip(argv[1:], argv[2:]):
        options.setdefault(option, value)
    if argv[0].rpartition("/")[2] == "libvirt_lxc":
        return Emulator(pid, LXC, options.get("--name", ""), "", True)
    uuid = options.get("-uuid", "").lower()
    if not uuid or "-name" not in options:
        return None
    name = options["-name"].replace(",,", "\0").split(",")[0].replace("\0", ",")
    name = name[6:] if name.startswith("guest=") else name
    return Emulator(pid, QEMU, name, uuid, "-no-user-config" in argv)
