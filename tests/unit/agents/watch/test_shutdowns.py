"""A guest that has ended under a command is a problem only if no stop will come."""

import os
import time

import pytest

from vmha.agents import cib
from vmha.agents.hypervisor.events import GuestEvent
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm.presence.record import GUEST, SHUTS_DOWN, Record, RecordStore
from vmha.agents.watch import shutdowns
from vmha.agents.watch.queue import EventQueue

UUID = "6f1dbd4b-3f0a-4a53-9a0e-766d68610000"
CIB = """<cib><configuration>
<resources><primitive id="db">
  <meta_attributes><nvpair name="target-role" value="{}"/></meta_attributes>
</primitive></resources>
<constraints><rsc_location id="{}"/></constraints>
</configuration></cib>"""


class Node:
    """Its guest db has ended, and no stop is ordered."""

    def __init__(self, folder):
        self.store, self.queue = RecordStore(str(folder)), EventQueue()
        self.store.write("db", Record("db", UUID, "qemu", "qemu:///system", "/db.xml"))
        self.has_ended = True
        self.cib = cib.parse(CIB.format("Started", "restarted-by-vmha-db2"))
        self.shutdowns = shutdowns.Shutdowns(
            self.store, self.queue, lambda _: answer(self.has_ended)
        )

    def marked(self, ago_s):
        self.store.mark("db", SHUTS_DOWN)
        os.utime(self.store.beside("db", SHUTS_DOWN), (time.time() - ago_s,) * 2)

    def follow(self):
        """Return whether an ordinary event gets a problem, and whether it recurs."""
        event = GuestEvent(UUID, "db")
        self.shutdowns.follow(event)
        return bool(event.problem), bool(self.queue.take(0))


def answer(given):
    if given is None:
        raise Unreachable("no answer")
    return given


@pytest.fixture
def node(tmp_path, monkeypatch):
    made = Node(tmp_path)
    monkeypatch.setattr(Cluster, "read", lambda *_: answer(made.cib))
    monkeypatch.setattr(shutdowns, "AGAIN_S", 0.0)
    return made


def test_it_is_a_problem_once_when_its_own_mark_has_expired(node):
    node.store.mark("db2", SHUTS_DOWN)
    assert node.follow() == (False, False)
    node.marked(10)
    assert node.follow() == (False, True)
    node.marked(91)
    assert node.follow() == (True, False)
    assert node.follow() == (False, False)


def test_a_report_ends_only_the_following_of_that_guests_marked_run(node):
    node.store.mark("db2", SHUTS_DOWN)
    node.shutdowns.note_report(UUID)
    node.marked(10)
    node.shutdowns.note_report("another")
    assert node.follow() == (False, True)
    node.shutdowns.note_report(UUID)
    node.marked(91)
    assert node.follow() == (False, False)
    os.utime(node.store.beside("db", GUEST), (1, 1))  # the record of another run
    assert node.follow() == (True, False)


@pytest.mark.parametrize(
    ("has_ended", "is_reported_later"), [(False, True), (True, False), (None, False)]
)
def test_a_report_of_a_living_guest_does_not_hide_its_end(
    node, has_ended, is_reported_later
):
    node.marked(91)
    node.has_ended = has_ended
    node.shutdowns.note_report(UUID)
    node.has_ended = True
    assert node.follow() == (is_reported_later, False)


def test_a_guest_that_runs_on_is_no_problem_until_it_ends(node):
    node.marked(3600)
    node.has_ended = False
    assert node.follow() == (False, False)
    node.has_ended = True
    assert node.follow() == (True, False)


@pytest.mark.parametrize(
    "order", [("Stopped", "other"), ("Started", "restarted-by-vmha-db")]
)
def test_a_stop_that_a_busy_pacemaker_has_not_begun_is_no_problem(node, order):
    node.marked(91)
    node.cib = cib.parse(CIB.format(*order))
    assert node.follow() == (False, False)


@pytest.mark.parametrize("silent", ["has_ended", "cib"])
def test_an_unanswered_question_is_repeated_until_a_monitor_has_run(node, silent):
    setattr(node, silent, None)
    node.marked(91)
    assert node.follow() == (False, True)
    node.marked(151)
    assert node.follow() == (False, False)


def test_a_repeated_event_does_not_make_a_problem_younger(node):
    node.marked(10)
    event = GuestEvent(UUID, "db", "its emulator died")
    event.at_s = 1.0
    node.shutdowns.follow(event)
    node.queue.add(event)
    assert [(e.problem, e.at_s) for e in node.queue.take(0)] == [(event.problem, 1.0)]
