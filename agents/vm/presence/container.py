"""Finds containers of libvirt's lxc driver in the process table.

Called by ``emulator`` only. A container is two processes: its controller, ``libvirt_lxc
--name NAME``, and its first process, which leads a PID namespace of its own; when that
one ends, the kernel ends everything in the container. The controller may die first: if
libvirt is down, the container then keeps running, and a restarted libvirt reports it
shut off and deletes its record. So both processes are checked. The guest of a container
is known from libvirt's record, if it names these very processes; else from the
environment that libvirt gave the first process; else it is unknown.
"""

from __future__ import annotations

import os

from vmha.agents.vm.presence.ownership import lines_of, trusted_parts

LIBVIRTS_RECORDS = "/run/libvirt/lxc"
CGROUPS = "/sys/fs/cgroup"
_MARKS = (".libvirt-lxc", "machine-lxc\\x2d")  # how libvirt names a container's cgroup
_DEAD = ("Z", "X")  # proc(5), State


class Container:
    """A living container.

    ``name`` and ``uuid`` are "" if they are unknown. ``controller`` or ``init`` is 0 if
    that process does not exist.
    """

    __slots__ = ("controller", "init", "name", "uuid")

    def __init__(self, name: str, uuid: str, controller: int, init: int) -> None:
        self.name = name
        self.uuid = uuid
        self.controller = controller
        self.init = init


class Containers:
    """The containers among the processes of ``folder``, a /proc."""

    __slots__ = ("_folder", "_own_space", "_records")

    def __init__(self, folder: str, records: str = LIBVIRTS_RECORDS) -> None:
        self._folder = folder
        self._records = records
        self._own_space = self._namespace("self")

    def is_inside(self, pid: int) -> bool:
        """Return whether a process is in another PID namespace than this one."""
        space = self._namespace(str(pid))
        return bool(space) and space != self._own_space

    def living(self, controllers: dict[int, str], inside: list[int]) -> list[Container]:
        """Return the containers of controllers (pid → name) and of inner processes.

        A first process is the child of its controller while that is alive.
        """
        inits = {pid: self._status(pid) for pid in inside}
        inits = {pid: seen for pid, seen in inits.items() if _leads_a_namespace(seen)}
        found = []
        for pid, name in controllers.items():
            own = [i for i, seen in inits.items() if seen.get("PPid") == str(pid)]
            init = own[0] if own else 0
            found.append(Container(name, self._uuid(name, pid, init), pid, init))
            for known in own:
                del inits[known]
        orphans = [self._orphan(pid) for pid in inits]
        return found + [orphan for orphan in orphans if orphan is not None]

    def is_recorded(self, name: str) -> bool:
        """Return whether libvirt has a record of this name; "" stands for any."""
        try:
            records = os.listdir(self._records)
        except OSError:
            return False
        return any(
            r == f"{name}.xml" or (not name and r.endswith(".xml")) for r in records
        )

    def thaw(self, pid: int) -> None:
        """Resume a container that libvirt has paused, so that it can be ended.

        A process in a frozen cgroup (version 1) does not even react to SIGKILL.
        """
        for line in self._lines(pid, "cgroup"):
            _, controllers, path = line.split(":", 2)
            if controllers == "freezer":
                _write(f"{CGROUPS}/freezer{path}/freezer.state", "THAWED")
            elif controllers == "":
                _write(f"{CGROUPS}{path}/cgroup.freeze", "0")

    def _orphan(self, init: int) -> Container | None:
        """Return the container of a first process without controller, None if foreign.

        Podman, systemd-nspawn and others use PID namespaces as well. If the owner is
        unknown, the process counts as an unknown guest of libvirt.
        """
        environment = self._environment(init)
        groups = [line.split(":", 2)[2] for line in self._lines(init, "cgroup")]
        # An ending process has no environment any more, and on version 1 no cgroup.
        tells = bool(environment) or any(path != "/" for path in groups)
        if tells and not any(map(_is_containers, groups)):
            return None
        name = environment.get("LIBVIRT_LXC_NAME", "")
        uuid = environment.get("LIBVIRT_LXC_UUID", "")
        return Container(name if uuid else "", uuid.lower() if name else "", 0, init)

    def _uuid(self, name: str, controller: int, init: int) -> str:
        """Return the UUID of a controller's container, "" if it is unknown."""
        from vmha.agents.domainxml import status

        try:
            with open(f"{self._records}/{name}.xml", "rb") as file:
                record = status.parse(file.read())
        except OSError:
            record = None
        if record is not None and (record.pid, record.name) == (controller, name):
            return record.uuid
        environment = self._environment(init) if init else {}
        same = environment.get("LIBVIRT_LXC_NAME") == name
        return environment.get("LIBVIRT_LXC_UUID", "").lower() if same else ""

    def _namespace(self, pid: str) -> str:
        try:
            return os.readlink(f"{self._folder}/{pid}/ns/pid")
        except OSError:
            return ""

    def _status(self, pid: int) -> dict[str, str]:
        pairs = (line.split(":", 1) for line in self._lines(pid, "status"))
        return {pair[0]: pair[1].strip() for pair in pairs if len(pair) == 2}

    def _environment(self, pid: int) -> dict[str, str]:
        try:
            with open(f"{self._folder}/{pid}/environ", "rb") as file:
                words = file.read().decode(errors="replace").split("\0")
        except OSError:
            return {}
        return dict(word.split("=", 1) for word in words if "=" in word)

    def _lines(self, pid: int, name: str) -> list[str]:
        return lines_of(f"{self._folder}/{pid}/{name}")


def _is_containers(path: str) -> bool:
    """Return whether a control group belongs to a container of libvirt."""
    return any(mark in part for part in trusted_parts(path) for mark in _MARKS)


def _leads_a_namespace(status: dict[str, str]) -> bool:
    """Return whether a process is the first one of a PID namespace, alive or ending.

    Only for namespaces directly below this node's: those inside a container end with
    it.
    """
    numbers = status.get("NSpid", "").split()
    is_dead = status.get("State", "")[:1] in _DEAD and status.get("Threads", "1") == "1"
    return len(numbers) == 2 and numbers[-1] == "1" and not is_dead


def _write(path: str, text: str) -> None:
    try:
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
    except OSError:
        return
