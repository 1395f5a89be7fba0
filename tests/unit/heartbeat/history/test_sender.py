"""One message for an incident, from one node, whatever fails meanwhile.

Three senders exchange their news in virtual time, with real records of alerts.
"""

from __future__ import annotations

import base64
import json
import zlib
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from vmha.agents.protocol.errors import Unreachable
from vmha.agents.protocol.log import Log
from vmha.heartbeat.history.alerts import delivery, news, sender
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.history.alerts.message import Message
from vmha.heartbeat.history.alerts.news import News
from vmha.heartbeat.history.alerts.sender import Sender
from vmha.heartbeat.render.model import Alerts

NODES = ("node1", "node2", "node3")
GUESTS = frozenset(f"web{number}" for number in range(40))
MAIL = Alerts(("admin@example.org",))
BOTH = Alerts(("admin@example.org",), webhook_file="/etc/vmha/webhook")
CALM = State(MAIL, "shop", "node1", has_quorum=True, guests=GUESTS)
RECORD = "\n{}\t0\t{}\t{}\t{}\t{}\t0\t{}\t0\t{}\t900\t{}\t.\n"


@dataclass
class World:
    """The nodes, what they publish, and who got which message."""

    folder: Path
    now_s: float = 1000.0
    state: State = CALM
    alive: set[str] = field(default_factory=lambda: set(NODES))
    attributes: dict[str, str] = field(default_factory=dict)
    down: set[str] = field(default_factory=set)
    sent: list[tuple[str, str, Message]] = field(default_factory=list)
    senders: dict[str, Sender] = field(default_factory=dict)

    def start(self, node: str) -> None:
        place = self.folder / node
        place.mkdir(exist_ok=True)
        self.record(node, "node", node, "", "", "", "", "member")
        self.senders[node] = Sender(
            node,
            Link(self, node),  # type: ignore[arg-type]
            Log("test", {"HA_LOGFACILITY": "none"}),
            str(self.folder / f"{node}.json"),
            [str(place)],
            self.send,
            lambda: self.now_s,
        )

    def send(self, target: str, alerts: Alerts, message: Message, node: str) -> str:
        assert alerts == self.state.alerts
        if target in self.down:
            raise Unreachable("connection refused")
        self.sent.append((node, target, message))
        return "accepted"

    def kill(self, node: str) -> None:
        self.alive.discard(node)
        self.attributes.pop(node, None)

    def record(self, node: str, *fields: object) -> None:
        with (self.folder / node / "17664").open("a", encoding="utf-8") as file:
            file.write(RECORD.format(1766437964, *fields))

    def fail(self, node: str) -> None:
        """A node fails; the others fence it and start its guests."""
        self.kill(node)
        for other in sorted(self.alive):
            self.record(other, "node", node, "", "", "", "", "lost")
            self.record(other, "fencing", node, "", "reboot", 0, "", f"{node} (ref=1)")
        for number, guest in enumerate(sorted(GUESTS)):
            target = sorted(self.alive)[number % len(self.alive)]
            self.record(target, "resource", target, guest, "start", 0, 0, "ok")

    def run(self, seconds: float) -> None:
        for _ in range(int(seconds / sender.TICK_S)):
            self.now_s += sender.TICK_S
            for node in sorted(self.alive):
                self.senders[node].step()


class Link:
    """One node's Pacemaker."""

    def __init__(self, world: World, node: str) -> None:
        self._world = world
        self._node = node

    def publish(self, own: News) -> None:
        self._world.attributes[self._node] = news.text(own)

    def published(self) -> dict[str, News]:
        return {n: news.parsed(text) for n, text in self._world.attributes.items()}

    def state(self) -> State:
        return self._world.state


@pytest.fixture
def world(tmp_path: Path) -> World:
    made = World(tmp_path)
    for node in NODES:
        made.start(node)
    return made


def test_a_failover_of_many_guests_is_one_message(world: World) -> None:
    world.run(60)
    world.fail("node3")
    world.run(600)
    ((node, target, message),) = world.sent
    assert (node, target) == ("node1", "mail")
    assert not message.is_urgent
    assert "20 on node1, 20 on node2" in message.text


def test_if_the_dc_fails_the_next_one_sends(world: World) -> None:
    world.run(20)
    world.fail("node1")
    world.state = CALM._replace(dc="node3")
    world.run(600)
    assert [(node, target) for node, target, _ in world.sent] == [("node3", "mail")]


def test_a_new_dc_repeats_nothing(world: World) -> None:
    world.run(20)
    world.fail("node3")
    world.run(60)
    world.state = CALM._replace(dc="node2")
    world.run(600)
    assert len(world.sent) == 1


def test_a_dc_without_the_service_is_replaced(world: World) -> None:
    world.alive.discard("node1")  # its service is not running; the node is fine
    world.run(20)
    world.record("node3", "resource", "node3", "web1", "monitor", 7, 0, "not running")
    world.run(600)
    assert [node for node, _, _ in world.sent] == ["node2"]


def test_while_the_mail_server_is_down_nothing_is_lost(world: World) -> None:
    world.down.add("mail")
    world.run(20)
    world.fail("node3")
    world.run(1800)
    world.record("node2", "resource", "node2", "web1", "monitor", 7, 0, "not running")
    world.run(900)
    world.kill("node1")
    world.state = CALM._replace(dc="node2")
    world.run(900)
    assert world.sent == []
    world.down.clear()
    world.run(sender.LONGEST_PAUSE_S + 60)
    ((node, _, message),) = world.sent
    assert node == "node2"
    assert "node3" in message.text
    assert "not running" in message.text


def test_a_moment_without_a_dc_is_no_failure(world: World) -> None:
    world.down.add("mail")
    world.run(20)
    world.fail("node3")
    world.run(1200)
    world.down.clear()
    world.state = State(MAIL)
    world.run(60)
    assert world.sent == []
    world.state = CALM
    world.run(sender.LONGEST_PAUSE_S + 60)
    ((_, _, message),) = world.sent
    assert not message.is_urgent


def test_a_target_that_is_down_does_not_delay_the_others(world: World) -> None:
    world.state = CALM._replace(alerts=BOTH)
    world.down.add("webhook")
    world.run(20)
    world.fail("node3")
    world.run(60)
    assert [target for _, target, _ in world.sent] == ["mail"]
    world.down.clear()
    world.run(600)
    assert [target for _, target, _ in world.sent] == ["mail", "webhook"]


def test_a_restart_of_the_service_neither_loses_nor_repeats(world: World) -> None:
    world.run(20)
    world.fail("node3")
    world.run(6)
    for node in ("node1", "node2"):
        world.start(node)
    world.run(60)
    assert len(world.sent) == 1
    for node in ("node1", "node2"):
        world.start(node)
    world.run(600)
    assert len(world.sent) == 1


def test_routine_is_not_reported(world: World) -> None:
    world.run(20)
    for guest in sorted(GUESTS):
        world.record("node2", "resource", "node2", guest, "stop", 0, 0, "ok")
        world.record("node3", "resource", "node3", guest, "start", 0, 0, "ok")
    world.run(600)
    assert world.sent == []


def test_a_guest_that_fails_again_and_again_is_reported_rarely(world: World) -> None:
    world.run(20)
    for _ in range(30):
        world.record("node2", "resource", "node2", "web1", "monitor", 7, 0, "dead")
        world.record("node2", "resource", "node2", "web1", "start", 0, 0, "ok")
        world.run(120)
    assert len(world.sent) == 2
    world.fail("node3")  # which is something else
    world.run(90)
    assert len(world.sent) == 3


def test_a_long_recovery_is_reported_early_and_at_its_end(world: World) -> None:
    world.run(20)
    world.fail("node3")
    world.state = CALM._replace(is_busy=True, down=("web1",))
    began_s = world.now_s
    while not world.sent:
        world.run(2)
    assert world.now_s - began_s <= sender.LONGEST_S + sender.TICK_S
    world.run(300)
    world.state = CALM
    world.run(300)
    first, last = (message for _, _, message in world.sent)
    assert (first.is_open, last.is_open) == (True, False)


def test_without_quorum_the_others_may_report_first(world: World) -> None:
    world.run(20)
    world.state = CALM._replace(has_quorum=False, down=("web1",))
    world.kill("node2")
    world.kill("node3")
    for node in ("node2", "node3"):
        world.record("node1", "node", node, "", "", "", "", "lost")
    world.run(sender.ALONE_S - 10)
    assert world.sent == []
    world.run(60)
    ((_, _, message),) = world.sent
    assert message.is_urgent


def test_what_was_before_the_first_start_is_no_news(tmp_path: Path) -> None:
    world = World(tmp_path)
    for node in NODES:
        (tmp_path / node).mkdir()
        world.record(node, "node", "node9", "", "", "", "", "lost")
        world.start(node)
    world.run(600)
    assert world.sent == []


def test_nobody_wants_messages(world: World) -> None:
    world.state = CALM._replace(alerts=Alerts())
    world.run(20)
    world.fail("node3")
    world.run(600)
    assert world.sent == []
    world.state = CALM
    world.run(600)
    assert world.sent == []


@pytest.fixture
def problems(world, monkeypatch):
    """Give what status says of the senders; their wall clock is the virtual one."""
    monkeypatch.setattr("time.time", lambda: world.now_s)
    published = Link(world, "").published
    return lambda: delivery.problems(published(), list(NODES), ["mail"], world.now_s)


def test_a_target_that_fails_is_a_problem_until_it_gets_the_message(world, problems):
    world.run(1000)
    assert problems() == ()
    world.down.add("mail")
    world.record("node3", "resource", "node3", "web1", "monitor", 7, 0, "not running")
    world.run(120)
    (problem,) = problems()
    assert "connection refused" in problem
    world.down.clear()
    world.run(1000)
    assert (problems(), len(world.sent)) == ((), 1)


@pytest.mark.parametrize("is_killed", [True, False])
def test_a_sender_that_has_ended_is_a_problem_and_is_replaced(
    world, problems, is_killed
):
    world.run(60)
    world.alive.discard("node1")  # Pacemaker keeps its attribute
    if not is_killed:
        world.senders["node1"].end()
    world.record("node3", "resource", "node3", "web1", "monitor", 7, 0, "not running")
    world.run(600 if is_killed else 60)
    assert [node for node, _, _ in world.sent] == ["node2"]
    (problem,) = problems()
    assert "node1" in problem


def test_senders_of_the_first_version_and_of_this_one_read_each_other():
    first = base64.urlsafe_b64encode(zlib.compress(b'[7,[],{"mail":{"n":7}}]')).decode()
    assert news.parsed(first) == News(7, (), {"mail": {"n": 7}})
    assert news.parsed(first).is_alive(1e9)
    now = base64.urlsafe_b64decode(news.text(News(7, (), {}, 1.0, {"mail": "no"})))
    assert json.loads(zlib.decompressobj().decompress(now)) == [7, [], {}]
