"""One change from its first step to its last, stopped at every point in between."""

from __future__ import annotations

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.guests.resize import calls, execute, journal
from vmha.heartbeat.guests.resize.calls import Declined, Nodes, Request
from vmha.heartbeat.guests.resize.change import Presence, Running, RunningDisk
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.execute import Pacemaker, Transaction, undo
from vmha.heartbeat.guests.resize.journal import Change, Resized
from vmha.heartbeat.guests.resize.utilization import Value

SMALL = Hardware(2, 4, 2048, 2048)
LARGE = SMALL._replace(cpu=4)
OTHER = SMALL._replace(cpu=3)
NAMES = ("n1", "n2", "n3")
BYTES = (10, 20)
CHANGE = Change(
    "web1",
    "1-1",
    1.0,
    "/etc/guests/web1.xml",
    "qemu:///system",
    "n2",
    Resized(SMALL, LARGE),
    dict.fromkeys(NAMES, Resized(SMALL, LARGE)),
    {"web1-cpu": Value("2", "4")},
    {"vda": BYTES},
)
STEPS = 6


class World(Nodes, Pacemaker):
    """Three nodes and their cluster; ``stops`` numbers the step that fails."""

    def __init__(self, stops: int = 0, failure: type[Exception] = Refused) -> None:
        self.deadline = Deadline
        self.sizes = {"guest": SMALL, **dict.fromkeys(NAMES, SMALL)}
        self.values = {"web1-cpu": "2"}
        self.bytes = BYTES[0]
        self.silent = ""
        self.kept_text = ""
        self._stops = stops
        self._failure = failure

    def _step(self) -> None:
        self._stops -= 1
        if self._stops == 0:
            raise self._failure("it does not work")

    def do(self, node: str, request: Request, deadline: Deadline) -> None:
        assert not deadline.expired()
        assert (request.source, request.operation) == (CHANGE.source, CHANGE.operation)
        if not request.undoes:
            self._step()
        if node == self.silent:
            raise Unreachable(f"{node} is silent")
        if request.step == calls.GROW:
            assert (request.before, request.disk) == (self.bytes, "vda")
            self.bytes = int(str(request.after))
            return
        key = "guest" if request.step == calls.RUN else node
        assert isinstance(request.before, Hardware)
        assert isinstance(request.after, Hardware)
        if not self.sizes[key].is_between(request.before, request.after):
            raise Declined(f"{node}: somebody else was here")
        self.sizes[key] = request.after

    def look(self, node: str, request: Request, deadline: Deadline) -> Presence:
        disks = {"vda": RunningDisk(self.bytes)}
        return Presence(None, Running(SMALL, 2, True, disks, 0))

    def kept(self) -> Change | None:
        return (
            journal.FORMAT.read(self.kept_text, "vmha-resize")
            if self.kept_text
            else None
        )

    def keep(self, change: Change) -> None:
        self.kept_text = journal.FORMAT.text(change)

    def drop(self, change: Change) -> None:
        assert change == CHANGE
        self.kept_text = ""

    def where(self, guest: str) -> str | None:
        assert guest == CHANGE.guest
        return CHANGE.node

    def count(self, values: dict[str, Value]) -> None:  # type: ignore[override]
        if all(value.after == "4" for value in values.values()):
            self._step()
        for name, value in values.items():
            assert self.values[name] in value
            self.values[name] = value.after

    @property
    def state(self) -> tuple[object, ...]:
        return self.sizes, self.values, self.bytes


def resize(world: World) -> Transaction:
    return Transaction(CHANGE, world, world, lambda _: None)


def test_the_guest_its_definitions_the_cluster_and_the_disk_get_the_size() -> None:
    world = World()
    resize(world).run()
    assert [*world.sizes.values()] == [LARGE] * len(world.sizes)
    assert (world.values, world.bytes) == ({"web1-cpu": "4"}, 20)
    assert world.kept() is None


@pytest.mark.parametrize("stops", range(1, STEPS + 1))
@pytest.mark.parametrize(
    "failure", [Refused, Unreachable, KeyboardInterrupt, ValueError]
)
def test_whatever_fails_all_is_as_before(stops: int, failure: type[Exception]) -> None:
    world = World(stops, failure)
    one = resize(world)
    with pytest.raises(failure):
        one.run()
    assert world.state == World().state
    assert one.left == []
    assert world.kept() is None


@pytest.mark.parametrize("stops", range(1, STEPS + 2))
def test_what_a_killed_command_leaves_is_undone_from_the_cluster(
    stops: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = World(stops)
    with monkeypatch.context() as killed:
        killed.setattr(execute, "undo", lambda *_: ["it was killed"])
        killed.setattr(world, "drop", lambda _: None)
        one = resize(world)
        if stops <= STEPS:
            with pytest.raises(Refused):
                one.run()
        else:
            one.run()
    kept = world.kept()
    assert kept == CHANGE
    left = undo(kept, world, world)
    assert (world.sizes, world.values) == (World().sizes, World().values)
    assert len(left) == (stops > STEPS)  # the disk stays as it is
    assert world.kept() is None


def test_a_node_that_does_not_answer_is_undone_later() -> None:
    world = World(stops=4)
    world.silent = "n1"
    one = resize(world)
    with pytest.raises(Unreachable):
        one.run()
    assert len(one.left) == 1
    assert world.kept() == CHANGE
    world.silent = ""
    assert undo(CHANGE, world, world) == []
    assert world.state == World().state
    assert world.kept() is None


def test_what_somebody_else_has_changed_meanwhile_is_left_as_it_is() -> None:
    world = World(stops=5)
    one = resize(world)
    world.sizes["n3"] = OTHER
    with pytest.raises(Declined):
        one.run()
    assert len(one.left) == 1
    assert world.sizes == {**World().sizes, "n3": OTHER}
    assert world.kept() is None


def test_a_guest_that_keeps_a_processor_is_counted_with_it() -> None:
    world = World(stops=6)
    one = resize(world)
    ordinary = world.do

    def do(node: str, request: Request, deadline: Deadline) -> None:
        if request.undoes and request.step == calls.RUN:
            raise Declined("the guest keeps it")
        ordinary(node, request, deadline)

    world.do = do  # type: ignore[method-assign]
    with pytest.raises(Refused):
        one.run()
    assert world.sizes == {**dict.fromkeys(NAMES, SMALL), "guest": LARGE}
    assert world.values == {"web1-cpu": "4"}
    assert one.left == ["the guest keeps it"]


@pytest.mark.parametrize("text", ["{", "[]", '{"guest": "web1"}'])
def test_a_change_of_another_version_is_not_undone(text: str) -> None:
    with pytest.raises(Refused):
        journal.FORMAT.read(text, "vmha-resize")


def test_a_guest_that_fails_over_meanwhile_is_not_called_resized(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = World()
    monkeypatch.setattr(world, "where", lambda _: "n3")
    with pytest.raises(Declined):
        resize(world).run()
    assert world.state == World().state
