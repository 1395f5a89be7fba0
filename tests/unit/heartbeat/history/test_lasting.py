"""Retries, crash loops, silent services and warnings alert once, and hide nothing."""

from __future__ import annotations

import pytest
from unit.heartbeat.history.test_sender import BOTH, CALM, NODES, RECORD, World

from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.observed import Failure
from vmha.heartbeat.cluster.services import Run, Service
from vmha.heartbeat.history import recorder
from vmha.heartbeat.history.alerts import news, sender
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.records import warnings

RETRYING = CALM._replace(
    retried=frozenset({"web1", "web2", "mount", "fence"}),
    clones=frozenset({"mount"}),
    with_threshold=frozenset({"web1"}),
)


class Recovering(World):
    """A world whose records carry its time."""

    def record(self, node, *fields):
        with (self.folder / node / "17664").open("a", encoding="utf-8") as file:
            file.write(RECORD.format(int(self.now_s), *fields))

    def change(self, **state):
        self.state = self.state._replace(**state)

    def fail_start(self, name, node="node2", reason="no disk"):
        self.change(failures=(Failure(name, "start", node, reason, ""),))
        self.record(node, "resource", node, name, "start", 1, 0, "error")
        self.record(node, "resource", node, name, "stop", 0, 0, "ok")

    def crash(self, name="web1", node="node2"):
        self.record(node, "resource", node, name, "asyncmon", 1, 0, "error")
        self.record(node, "resource", node, name, "start", 0, 0, "ok")

    def heard(self, seconds=90):
        """Return the subjects of the messages in the next seconds."""
        before = len(self.sent)
        self.run(seconds)
        return [m.subject.removeprefix("[shop] ") for _, _, m in self.sent[before:]]


@pytest.fixture
def world(tmp_path, monkeypatch):
    made = Recovering(tmp_path, state=RETRYING)
    monkeypatch.setattr("time.time", lambda: made.now_s)
    monkeypatch.setattr(warnings, "FOLDER", str(tmp_path / "warnings"))
    monkeypatch.setattr(sender, "Ledger", lambda: Ledger(str(tmp_path / "ledger")))
    for node in NODES:
        made.start(node)
    made.run(20)
    return made


@pytest.mark.parametrize("name", ["web1", "mount", "fence"])
def test_retries_alert_once_and_at_their_end_whoever_sends(world, name):
    world.change(down=("web1",) if name == "web1" else ())
    for number in range(9):
        world.fail_start(name, reason=f"no answer after {number} s")
        world.run(300)
        world.change(dc=NODES[number % 3])
        world.start(NODES[number % 2])
    ((_, _, message),) = world.sent
    assert f"vmha tries to start {name} again" in message.text
    world.change(down=(), running=frozenset({(name, "node2")}))
    (subject,) = world.heard(400)
    assert subject.startswith(f"{name} runs again")
    world.change(running=frozenset())
    world.fail_start(name)
    assert world.heard() == [f"{name} failed"]


@pytest.mark.parametrize(
    "other",
    [
        lambda w: w.fail("node3"),
        lambda w: w.fail_start("fence"),
        lambda w: w.fail_start("mount", "node3"),
        lambda w: w.fail_start("mount", reason="bad superblock"),
        lambda w: w.record("node2", "resource", "node2", "mount", "stop", 1, 0, "e"),
        lambda w: w.record("node2", "resource", "node2", "web1", "monitor", 1, 2, "t"),
        lambda w: w.fail_start("web1"),
        lambda w: w.crash("web2"),
    ],
)
def test_other_news_arrive_during_retries_and_crash_loops(world, other, monkeypatch):
    monkeypatch.setattr(sender, "REPEATS_S", 60)
    for _ in range(3):
        world.fail_start("mount")
        world.crash()
        last = world.heard()
    assert last == []
    world.fail_start("mount")
    other(world)
    assert len(world.heard()) == 1


def test_no_retry_is_promised_for_manual_recovery(world):
    world.change(down=("web9",))
    world.fail_start("web9")
    assert world.heard() == ["ACT NOW: web9 failed"]
    assert "tries" not in world.sent[0][2].text


def test_a_start_that_succeeds_on_the_next_node_is_one_message(world):
    world.fail_start("web1")
    world.change(running=frozenset({("web1", "node3")}))
    assert world.heard(300) == ["web1 failed"]


@pytest.mark.parametrize(("guest", "moves"), [("web1", True), ("web2", False)])
def test_a_crash_loop_alerts_once_until_an_hour_is_calm(world, guest, moves):
    heard = []
    for number in range(9):
        world.crash(guest, NODES[number // 3])
        heard += world.heard(300)
    assert heard == [f"{guest} failed", f"{guest} crashes repeatedly"]
    assert ("vmha moves it" in world.sent[-1][2].text) == moves
    assert world.heard(3600) == []
    world.crash(guest)
    assert world.heard() == [f"{guest} failed"]


def test_one_crash_that_is_seen_twice_is_no_loop(world):
    world.record("node2", "resource", "node2", "web1", "monitor", 7, 0, "not running")
    world.crash()
    assert world.heard() == ["web1 failed"]


def test_a_guest_that_stays_down_after_a_crash_loop_is_news(world):
    for _ in range(3):
        world.crash()
        world.run(60)
    world.change(down=("web1",))
    assert world.heard(300) == []
    assert world.heard(600) == ["ACT NOW: web1 stays down after its last crash"]


def test_a_silent_service_alerts_once_and_when_it_answers(world):
    def observe(state):
        run = Run("node2", "a", int(world.now_s), is_boot=True)
        service = Service("web1", "tcp/80", state, world.now_s, "it fails", run)
        world.change(services=(service,))
        recorder.note_services(sender.Ledger(), {"web1": service}, "n", world.now_s)

    observe(services.SILENT)
    assert world.heard(280) == []
    assert world.heard() == ["ACT NOW: the service of web1 is silent"]
    for state in (services.UNKNOWN, services.SILENT):
        observe(state)
        assert world.heard(400) == []
    observe(services.ANSWERS)
    assert world.heard(300) == ["the service of web1 answers again"]


def test_a_warning_of_all_nodes_is_sent_once_until_it_has_cleared(world):
    warnings.warn("storage", {"/srv": "/srv is 85 % full. Delete something."})
    assert world.heard() == ["/srv is 85 % full"]
    warnings.warn("storage", {"/srv": "/srv is 86 % full"})
    world.kill("node1")
    world.change(dc="node2")
    assert world.heard() == []
    warnings.warn("storage", {})
    assert world.heard() == []
    warnings.warn("storage", {"/srv": "/srv is 90 % full"})
    assert world.heard() == ["/srv is 90 % full"]


def test_a_target_that_was_down_gets_all_warnings_later(world):
    world.change(alerts=BOTH)
    world.down.add("mail")
    warnings.warn("storage", {f"{n}": f"disk {n} fills" for n in range(30)})
    world.run(90)
    world.down.clear()
    world.run(300)
    assert [target for _, target, _ in world.sent] == ["webhook", "mail"]
    assert world.sent[1][2].text.count("fills") == 30


def test_the_retries_of_3000_guests_fit_into_one_argument():
    told = tuple(news.Told("start", f"web{n}", marks=("1", "ab")) for n in range(3000))
    own = news.News(told={"mail": told, "webhook": told}, told_number=3)
    assert news.parsed(news.text(own)) == own
    assert len(news.text(own)) < 128 * 1024


def test_a_guest_whose_starts_fail_slowly_is_urgent_once(world):
    for _ in range(3):
        world.change(is_busy=True, down=())
        for node in NODES:
            world.fail_start("web1", node)
            world.run(80)
        world.change(is_busy=False, down=("web1",))
        world.run(300)
    assert [m.subject for _, _, m in world.sent if m.is_urgent] == [
        "[shop] ACT NOW: web1 is down"
    ]


def test_a_guest_that_a_known_crash_loop_displaces_is_announced(world):
    for _ in range(2):
        world.crash()
        world.run(300)
    world.crash()
    world.change(down=("web2",))
    assert world.heard(600) == ["ACT NOW: web2 is down"]


def test_a_guest_that_is_down_again_does_not_wait_behind_its_all_clear(world):
    world.change(down=("web1", "web2"))
    world.fail_start("web1")
    world.run(90)
    world.change(down=("web2",), running=frozenset({("web1", "node2")}))
    assert "web1 runs again" in world.heard()[0]
    world.change(down=("web1", "web2"), running=frozenset())
    world.fail_start("web1")
    assert world.heard() == ["ACT NOW: web1 failed"]


def test_a_moment_between_two_steps_of_a_restart_pages_nobody(world):
    world.crash()
    world.run(300)
    world.change(down=("web2",))
    assert world.heard(40) == []
    world.change(down=())
    assert world.heard(300) == []
