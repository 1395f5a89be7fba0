"""A node for the guard's parts: a cluster that answers, and guests on one storage."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from vmha.agents import cib
from vmha.agents.cib import Configuration
from vmha.agents.hypervisor.domains import Sight
from vmha.agents.hypervisor.state import State
from vmha.agents.hypervisor.uri import QEMU
from vmha.agents.pacemaker import Overview, ResourceStatus
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm import storage
from vmha.agents.vm.presence.emulator import Emulator
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observation
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.agents.vm.presence.states import Process
from vmha.agents.vm.storage import Condition, Guarded

HERE = "node1"


class Cluster:
    """What Pacemaker answers node1; ``attributes`` are by node."""

    def __init__(self) -> None:
        self.is_silent = False
        self.has_quorum = True
        self.resources: dict[str, ResourceStatus] = {}
        self.attributes: dict[str, str] = {}
        self.noise = 0  # messages of other programs
        self.reported: list[str] = []
        self.monitored: list[str] = []
        self.asked: list[str] = []
        self.on_fail = ""

    def _answer(self, what: str) -> None:
        self.asked.append(what)
        if self.is_silent:
            raise Unreachable("the cluster does not answer")

    def overview(self, _: Deadline) -> Overview:
        self._answer("overview")
        return Overview(self.has_quorum, dict(self.resources))

    def read(self, _: Deadline) -> Configuration:
        self._answer("configuration")
        operation = f"<op id='m' name='monitor' {self.on_fail}/>"
        made = "".join(
            f"<primitive id='{name}'><operations>{operation}</operations></primitive>"
            for name in self.resources
        )
        return cib.parse(
            f"<cib><configuration><resources>{made}</resources></configuration></cib>"
        )

    def report_failure(self, resource: str, node: str, _: Deadline) -> None:
        self._answer("report")
        assert node == HERE
        self.reported.append(resource)
        self.resources[resource].has_failed = True

    def repeat_monitor(self, resource: str, node: str, _: Deadline) -> None:
        self._answer("repeat")
        assert node == HERE
        self.monitored.append(resource)

    def set_private_attribute(self, _name: str, value: str, _: Deadline) -> None:
        self._answer("publish")
        self.attributes[HERE] = value

    def attribute_of_all(self, _name: str, _: Deadline) -> dict[str, str]:
        self._answer("listen")
        return dict(self.attributes)

    def messages(self, _: Deadline) -> str:
        """Return another text after each message, as Corosync's counts do."""
        self._answer("count")
        return f"{self.noise} {sorted(self.attributes.items())}"


class Domain:
    """A guest as libvirt has it; ``errors`` is how often a disk error comes back."""

    def __init__(self, state: State) -> None:
        self.state = state
        self.errors = 0
        self.resumed = 0

    def resume(self) -> None:
        self.resumed += 1
        self.errors -= 1
        self.state = State.IO_ERROR if self.errors >= 0 else State.RUNNING


class Connection:
    """Calls libvirt's methods."""

    def call(self, _what: str, _deadline: Deadline, method: Any, *args: Any) -> Any:
        return method(*args)


class Node:
    """node1 with guests, each with a resource of its name; also its process table.

    ``storages`` is what every guest uses.
    """

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.cluster: Any = Cluster()
        self.store = RecordStore(str(folder / "records"))
        self.guests: dict[str, Domain] = {}
        self.storages = [Guarded("one", "/srv/guests", Condition.WORKS)]
        self.now_s = 1000.0
        monkeypatch.setattr("time.monotonic", lambda: self.now_s)
        monkeypatch.setattr(storage, "of_process", lambda *_: self.storages)

    def add(self, name: str, state: State = State.RUNNING) -> Domain:
        """Start a guest, as Pacemaker and the agent see it."""
        self.guests[name] = Domain(state)
        record = Record(name, f"u-{name}", QEMU, "qemu:///system", "/srv/x.xml")
        self.store.write(name, record)
        status = ResourceStatus("Started", [HERE], is_managed=True)
        self.cluster.resources[name] = status
        return self.guests[name]

    def identified(self) -> list[Emulator]:
        names = enumerate(self.guests, 1)
        return [Emulator(pid, QEMU, name, f"u-{name}", True) for pid, name in names]

    def look(
        self, guest: Identity, _: Deadline, with_processes: bool = True
    ) -> Observation:
        domain: Any = self.guests[guest.name]
        connection: Any = Connection()
        sight = Sight(domain.state, "", domain, guest.name, guest.uuid)
        return Observation(guest, sight, Process.PRESENT, None, connection, "")
