"""Observation: two witnesses, their costs and their silences."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import libvirt
import pytest
from unit.agents import world

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.state import State
from vmha.agents.hypervisor.uri import LXC, QEMU
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm.presence import observation
from vmha.agents.vm.presence.claims import Claims
from vmha.agents.vm.presence.emulator import Emulator
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observer
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.agents.vm.presence.states import Presence, Process
from vmha.heartbeat.domain.sandbox import boot

UUID = "11111111-2222-3333-4444-555555555555"
OTHER = "99999999-2222-3333-4444-555555555555"
DOMAIN_0 = "00000000-0000-0000-0000-000000000000"  # Xen's, as libvirt lists it
URI = "qemu:///system"


class Domain:
    def __init__(self, name: str, uuid: str, state: int, reason: int = 0) -> None:
        self._name, self._uuid, self._state = name, uuid, (state, reason)

    def name(self) -> str:
        return self._name

    def UUIDString(self) -> str:  # noqa: N802 - libvirt's name
        return self._uuid

    def state(self) -> tuple[int, int]:
        return self._state


class Libvirt:
    """The parts of a libvirt connection that a look needs."""

    def __init__(self, *domains: Domain) -> None:
        self.domains = domains

    def _find(self, holds: Callable[[Domain], bool]) -> Domain:
        for domain in self.domains:
            if holds(domain):
                return domain
        error = libvirt.libvirtError("no domain")
        error.err = (libvirt.VIR_ERR_NO_DOMAIN, 0, "no domain", 0, "", "", "", 0, 0)
        raise error

    def lookupByName(self, name: str) -> Domain:  # noqa: N802 - libvirt's name
        return self._find(lambda domain: domain.name() == name)

    def lookupByUUIDString(self, uuid: str) -> Domain:  # noqa: N802 - libvirt's name
        return self._find(lambda domain: domain.UUIDString() == uuid)

    def listAllDomains(self, _flags: int) -> list[Domain]:  # noqa: N802 - libvirt's name
        return list(self.domains)


class Table:
    def __init__(self, *emulators: Emulator, readable: bool = True) -> None:
        self.found = list(emulators)
        self.readable = readable
        self.asked = 0
        self.of_anybody = False

    def emulators(self, of_anybody: bool = False) -> list[Emulator] | None:
        self.asked += 1
        self.of_anybody = of_anybody
        return self.found if self.readable else None

    def age_s(self, pid: int) -> float | None:
        return {1: 5.0, 2: 7200.0}.get(pid)


def claims(store: RecordStore, *others: str) -> Claims:
    """Return the claims as vm1 sees them; the cluster has these other resources."""
    resources = [(name, "VirtualMachine", "/etc/x.xml") for name in others]
    known = world.configuration(*resources)
    return Claims(store, "vm1", lambda _: known, Deadline(5))


class FakeObserver(Observer):
    """The real one with a connection of our making; None is a silent libvirt."""

    def __init__(self, handle: Libvirt | None, table: Table) -> None:
        given: Any = table
        super().__init__(given)
        self.handle = handle

    def connect(self, uri: str, deadline: Deadline) -> Connection:
        if self.handle is None or not uri:
            raise Unreachable("libvirt gave no answer")
        return Connection(self.handle, uri)


def qemu(uuid: str = UUID, name: str = "vm1") -> Emulator:
    return Emulator(1, QEMU, name, uuid, True)


def guest(
    name: str = "vm1", uuid: str = UUID, driver: str = QEMU, uri: str = URI
) -> Identity:
    return Identity(name, uuid, driver, uri, "/etc/vm1.xml")


RUNNING = Domain("vm1", UUID, libvirt.VIR_DOMAIN_RUNNING, 1)
NOBODY: tuple[Libvirt, Table] = (Libvirt(), Table())


def test_the_short_way_leaves_the_process_table_out() -> None:
    table = Table(qemu())
    seen = FakeObserver(Libvirt(RUNNING), table).look(
        guest(), Deadline(5), with_processes=False
    )
    assert (seen.state, seen.process, table.asked) == (
        State.RUNNING,
        Process.UNASKED,
        0,
    )


def test_the_short_way_asks_the_table_before_anybody_says_not_running() -> None:
    table = Table(qemu())
    seen = FakeObserver(Libvirt(), table).look(
        guest(), Deadline(5), with_processes=False
    )
    assert (seen.state, seen.process) == (State.ABSENT, Process.PRESENT)
    assert seen.presence is Presence.RUNNING


@pytest.mark.parametrize("with_processes", [False, True])
def test_a_container_that_libvirt_wrongly_shows_as_running_has_ended(
    with_processes: bool,
) -> None:
    """libvirt has lost its connection to the controller, so it heard of no end."""
    container = Emulator(1, LXC, "vm1", UUID, True, 2)
    for table, state in ((Table(), State.ENDED), (Table(container), State.RUNNING)):
        seen = FakeObserver(Libvirt(RUNNING), table).look(
            guest(driver=LXC, uri="lxc:///system"), Deadline(5), with_processes
        )
        assert seen.state is state
    seen = FakeObserver(Libvirt(RUNNING), Table()).look(guest(), Deadline(5))
    assert seen.state is State.RUNNING, "libvirt always hears of the end of a QEMU"


def test_a_silent_libvirt_is_told_with_its_reason() -> None:
    seen = FakeObserver(None, Table(qemu())).look(guest(), Deadline(5))
    assert (seen.state, seen.process) == (State.SILENT, Process.PRESENT)
    assert "no answer" in str(seen)


def test_a_stranger_is_seen_and_is_not_the_guest() -> None:
    stranger = Domain("vm1", OTHER, libvirt.VIR_DOMAIN_RUNNING, 1)
    seen = FakeObserver(Libvirt(stranger), Table(qemu(OTHER))).look(
        guest(), Deadline(5)
    )
    assert seen.state is State.ABSENT
    assert seen.process is Process.NONE
    assert seen.sight.stranger is not None
    assert seen.sight.stranger.uuid == OTHER


def test_a_guest_with_our_uuid_and_another_name_is_a_stranger() -> None:
    """A definition was copied and its UUID forgotten."""
    copied = Domain("web", UUID, libvirt.VIR_DOMAIN_RUNNING, 1)
    table = Table(qemu(UUID, "web"))
    seen = FakeObserver(Libvirt(copied), table).look(guest(), Deadline(5))
    assert seen.presence is Presence.NOT_RUNNING
    assert seen.emulator is None, "nothing of ours, so nothing to end"
    assert seen.sight.stranger is not None
    assert seen.sight.stranger.name == "web"


def test_a_stranger_that_is_shut_off_is_in_nobodys_way() -> None:
    stranger = Domain("vm1", OTHER, libvirt.VIR_DOMAIN_SHUTOFF, 1)
    seen = FakeObserver(Libvirt(stranger), Table()).look(guest(), Deadline(5))
    assert seen.sight.stranger is None


@pytest.mark.parametrize("emulator", [qemu(OTHER), qemu(name="another")])
def test_a_process_is_the_guests_by_its_name_and_its_uuid(emulator: Emulator) -> None:
    seen = FakeObserver(None, Table(emulator)).look(guest(), Deadline(5))
    assert seen.process is Process.NONE
    nameless = guest(name="", uuid=emulator.uuid)
    seen = FakeObserver(None, Table(emulator)).look(nameless, Deadline(5))
    assert seen.process is Process.PRESENT


def test_without_a_uuid_the_name_counts() -> None:
    seen = FakeObserver(None, Table(qemu())).look(guest(uuid=""), Deadline(5))
    assert seen.process is Process.PRESENT


@pytest.mark.parametrize(
    ("driver", "uri"),
    [
        ("esx", "esx://host/"),
        ("test", "test:///default"),
        (QEMU, "qemu+ssh://far/system"),
    ],
)
def test_the_table_says_nothing_of_a_guest_that_has_no_process_here(
    driver: str, uri: str
) -> None:
    seen = FakeObserver(None, Table()).look(guest(driver=driver, uri=uri), Deadline(5))
    assert seen.process is Process.INAPPLICABLE
    assert seen.presence is Presence.UNKNOWN


def test_a_state_that_is_new_to_us_is_unknown() -> None:
    odd = Domain("vm1", UUID, 99, 0)
    seen = FakeObserver(Libvirt(odd), Table()).look(guest(), Deadline(5))
    assert seen.state is State.SILENT


# What runs here that no other resource accounts for, when nobody knows the guest.
# (URI, libvirt: UUIDs or silent, process table: UUIDs or unreadable) → answer
NAMELESS = [
    (URI, [], [], []),
    (URI, [UUID], [UUID], [UUID]),
    (URI, [], [UUID], [UUID]),
    (URI, [UUID], [], [UUID]),
    (URI, None, [], []),
    (URI, None, [UUID], [UUID]),
    (URI, [], None, None),
    (URI, [UUID], None, None),
    (URI, None, None, None),
    ("", None, [], []),
    ("", None, None, None),
    ("lxc:///system", None, [], []),
    ("xen:///system", None, [], None),
    ("xen:///system", [], [], []),
    ("esx://host/", None, [], None),
    ("esx://host/", [], None, []),
    ("esx://host/", [UUID], [], [UUID]),
    ("xen:///system", [DOMAIN_0], [], []),
    ("xen:///system", [DOMAIN_0, UUID], [], [UUID]),
]


@pytest.mark.parametrize(("uri", "active", "processes", "expected"), NAMELESS)
def test_what_runs_without_a_record(
    tmp_path: Path,
    uri: str,
    active: list[str] | None,
    processes: list[str] | None,
    expected: list[str] | None,
) -> None:
    handle = None
    if active is not None:
        running = libvirt.VIR_DOMAIN_RUNNING
        handle = Libvirt(*(Domain("x", uuid, running) for uuid in active))
    emulators = [qemu(uuid) for uuid in processes or []]
    table = Table(*emulators, readable=processes is not None)
    store = RecordStore(str(tmp_path / "records"))
    observer = FakeObserver(handle, table)
    ours = claims(store, "vm2")
    assert observer.unclaimed(uri, ours, Deadline(5)) == expected

    for instance, uuid in (("vm2", UUID), ("vm1", OTHER)):
        store.write(instance, Record("x", uuid, QEMU, URI, "/etc/x.xml"))
    accounted: list[str] | None = None if expected is None else []
    assert observer.unclaimed(uri, ours, Deadline(5)) == accounted


def test_the_record_of_a_deleted_resource_accounts_for_nothing(tmp_path: Path) -> None:
    """Its guest may be the one that nobody can name: it is made anew under a name."""
    store = RecordStore(str(tmp_path / "records"))
    store.write("vm2", Record("x", UUID, QEMU, URI, "/etc/x.xml"))
    observer = FakeObserver(None, Table(qemu()))
    assert observer.unclaimed(URI, claims(store, "vm2"), Deadline(5)) == []
    assert observer.unclaimed(URI, claims(store), Deadline(5)) == [UUID]


def test_the_guest_of_a_drill_is_no_resources_guest(
    tmp_path: Path, monkeypatch
) -> None:
    assert Path(observation.TRIALS) == boot.FOLDER
    monkeypatch.setattr(observation, "TRIALS", str(tmp_path))
    ours = claims(RecordStore(str(tmp_path / "records")))
    observer = FakeObserver(None, Table(qemu()))
    (tmp_path / OTHER).mkdir()
    assert observer.unclaimed(URI, ours, Deadline(5)) == [UUID]
    (tmp_path / UUID).mkdir()
    assert observer.unclaimed(URI, ours, Deadline(5)) == []


def test_a_container_is_accounted_for_by_its_name(tmp_path: Path) -> None:
    store = RecordStore(str(tmp_path / "records"))
    table = Table(Emulator(1, LXC, "box", "", True))
    observer = FakeObserver(None, table)
    ours = claims(store, "vm2")
    assert observer.unclaimed("lxc:///", ours, Deadline(5)) == ["box"]
    store.write("vm2", Record("box", OTHER, LXC, "lxc:///", "/etc/x.xml"))
    assert observer.unclaimed("lxc:///", ours, Deadline(5)) == []


@pytest.mark.parametrize(
    ("uri", "of_anybody"),
    [
        (URI, False),
        ("qemu+unix:///session?socket=/run/user/1000/libvirt/virtqemud-sock", True),
        ("qemu:///session", True),
    ],
)
def test_only_a_session_may_have_guests_that_run_as_any_person(
    tmp_path: Path, uri: str, of_anybody: bool
) -> None:
    table = Table()
    FakeObserver(None, table).look(guest(uri=uri), Deadline(5))
    assert table.of_anybody is of_anybody
    table = Table()
    store = RecordStore(str(tmp_path))
    FakeObserver(None, table).unclaimed(uri, claims(store), Deadline(5))
    assert table.of_anybody is of_anybody


def test_without_a_usable_uri_a_session_guest_is_listed_and_not_touched(
    tmp_path: Path,
) -> None:
    table = Table()
    FakeObserver(None, table).look(guest(uri=""), Deadline(5))
    assert not table.of_anybody
    store = RecordStore(str(tmp_path))
    FakeObserver(None, table).unclaimed("", claims(store), Deadline(5))
    assert table.of_anybody


MIGRATED = (libvirt.VIR_DOMAIN_RUNNING, libvirt.VIR_DOMAIN_RUNNING_MIGRATED)


def recent_arrivals(handle: Libvirt, store: RecordStore, table: Table) -> list[str]:
    ours = claims(store, "a")
    found = FakeObserver(handle, table).recent_arrivals(URI, ours, Deadline(5))
    return [sight.name for sight in found]


def test_what_a_record_accounts_for_has_not_just_arrived(tmp_path: Path) -> None:
    store = RecordStore(str(tmp_path))
    handle = Libvirt(
        Domain("vm1", UUID, *MIGRATED),
        Domain("vm2", OTHER, *MIGRATED),
        Domain("booted", "b", libvirt.VIR_DOMAIN_RUNNING, 1),
    )
    assert recent_arrivals(handle, store, Table()) == ["vm1", "vm2"]
    store.write("a", Record("vm2", OTHER, QEMU, URI, "/etc/x.xml"))
    assert recent_arrivals(handle, store, Table()) == ["vm1"]
    store.write("a", Record("vm2", "", QEMU, URI, "/etc/x.xml", pending=True))
    assert recent_arrivals(handle, store, Table()) == ["vm1"]


def test_a_guest_that_has_run_for_longer_than_a_migration_is_no_newcomer(
    tmp_path: Path,
) -> None:
    """libvirt says of a guest for ever that it came by a migration."""
    store = RecordStore(str(tmp_path))
    handle = Libvirt(Domain("vm1", UUID, *MIGRATED), Domain("vm2", OTHER, *MIGRATED))

    def emulator(pid: int, uuid: str) -> Emulator:
        return Emulator(pid, QEMU, "vm", uuid, True)

    # The older process of a guest counts, and one of unknown age may be new.
    table = Table(emulator(1, UUID), emulator(1, OTHER), emulator(2, OTHER))
    assert recent_arrivals(handle, store, table) == ["vm1"]
    assert recent_arrivals(handle, store, Table(readable=False)) == ["vm1", "vm2"]
