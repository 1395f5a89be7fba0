"""No change of the CIB while a guest migrates, with Pacemaker's own cibadmin."""

from contextlib import nullcontext
from functools import partial
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply.change import Limits
from vmha.heartbeat.apply.register import CopiedChange
from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.backup.clone import resource
from vmha.heartbeat.cluster import live, transition
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.setup import shells

RECORDED = Path(__file__).parents[2] / "data/doctor/recovered.xml"
HISTORY = "//node_state[@uname='node3']//lrm_resource[@id='web1']"
RUNS = {"op-status": "-1", "rc-code": "193", "call-id": "-1"}
DONE = {"op-status": "0", "rc-code": "0", "call-id": "900"}
WAITING = "waiting while web1 migrates from node3 to node1, at most 4 h"


def migrating(result=RUNS):
    """Return a recorded CIB in which the last migration of web1 has this result."""
    cib = live.parsed(RECORDED.read_text())
    cib.xpath(f"{HISTORY}/*[@operation='migrate_to']")[0].attrib.update(result)
    return cib


def marked(cib):
    made = live.parsed(etree.tostring(cib).decode())
    made.find("configuration//primitive").set("description", "changed")
    return made


class Busy(live.Cluster):
    """A file that counts as the running cluster; web1 arrives after ``takes_s``."""

    def __init__(self, path, takes_s):
        self.path, self.context = path, FakeContext(self)
        super().__init__({"CIB_file": str(path)}, self.context.progress)
        self._is_saved, self.rests = False, False
        self.ends_s = self.context.time_s + takes_s
        path.write_bytes(etree.tostring(migrating()))

    def read(self, deadline):
        if self.ends_s and self.context.time_s >= self.ends_s:
            self.ends_s = None
            self.path.write_text(RECORDED.read_text())  # an earlier change is lost
        return super().read(deadline)

    def is_idle(self, _deadline):
        return self.rests

    def shown(self):
        return [event.text for event in self.context.events]

    def is_changed(self):
        return 'description="changed"' in self.path.read_text()


@pytest.fixture
def busy(tmp_path, monkeypatch):
    monkeypatch.setattr(transition, "POLL_S", 100.0)
    return Busy(tmp_path / "cib.xml", takes_s=150)


@pytest.mark.parametrize(
    ("result", "count"),
    [(RUNS, 1), (DONE, 1), ({**DONE, "rc-code": "1"}, 0), ({}, 0)],
    ids=["runs", "before migrate_from", "has failed", "is over"],
)
def test_a_migration_lasts_until_its_source_does_something_else(result, count):
    found = transition.under_way(Configuration(migrating(result)))
    assert found == [("web1", "node3", "node1")] * count


@pytest.mark.parametrize("node", ["node1", "node3"])
def test_the_migration_of_a_lost_node_holds_nothing_up(node):
    cib = migrating()
    cib.find(f"status/node_state[@uname='{node}']").set("crmd", "offline")
    assert transition.under_way(Configuration(cib)) == []


def test_a_change_waits_longer_than_its_own_deadline_and_says_for_what(busy):
    deadline = busy.context.deadline(30)
    busy.amend(marked, deadline)
    assert (busy.ends_s, busy.is_changed(), busy.shown()) == (None, True, [WAITING])
    assert deadline.remaining_s() == 30


def test_a_change_that_was_planned_during_a_migration_is_refused(busy):
    before = busy.read(busy.context.deadline())
    with pytest.raises(live.Migrating):
        busy.change(before, live.raised(marked(before)), busy.context.deadline())
    assert not busy.is_changed()


def test_a_migration_that_begins_after_the_look_is_not_disturbed(busy):
    before = live.parsed(RECORDED.read_text())
    begun = migrating()
    begun.set("num_updates", str(int(before.get("num_updates")) + 1))
    busy.path.write_bytes(etree.tostring(begun))
    with pytest.raises(live.Moved):
        busy.change(before, live.raised(marked(before)), busy.context.deadline())
    assert not busy.is_changed()


def test_the_wait_ends_with_a_refusal(busy, monkeypatch):
    monkeypatch.setattr(transition, "WAITS_S", 600)
    busy.ends_s = None
    with pytest.raises(Refused, match="web1 migrates"):
        busy.amend(marked, busy.context.deadline())
    assert not busy.is_changed()


def test_nothing_waits_if_nothing_changes(busy):
    busy.amend(lambda cib: cib, busy.context.deadline())
    assert busy.shown() == []


def test_half_a_migration_that_pacemaker_has_left_holds_nothing_up(busy):
    busy.rests = True
    busy.amend(marked, busy.context.deadline())
    assert (busy.is_changed(), busy.shown()) == (True, [])


def test_an_urgent_change_does_not_wait_and_the_next_one_does(busy):
    with transition.at_once(transition.Urgent.OWNERSHIP):
        busy.amend(marked, busy.context.deadline())
    assert (busy.is_changed(), busy.shown()) == (True, [])
    busy.delete([HISTORY], busy.context.deadline())
    assert busy.shown() == [WAITING]
    assert not busy.read(busy.context.deadline()).xpath(HISTORY)


def test_a_new_guest_is_added_after_the_migration(busy, monkeypatch):
    monkeypatch.setattr("vmha.heartbeat.apply.registration.POLL_S", 100.0)
    context = busy.context
    context.observed = Observed("node1", "", True, {}, {}, (), ())
    busy.is_idle = lambda deadline: (
        not busy.read(deadline).xpath(f"{HISTORY}/*[@op-status='-1']")
    )
    wanted = resource.NewResource("web9", {"domain": "web9"}, 1, 64, True)
    added = partial(resource.added, original="web1", wanted=wanted)
    change = CopiedChange(Limits(60), "web9", added)
    registration = Registration(context, Consent(), "web9", SimpleNamespace(keep=bool))
    registration.register(lambda: change)
    assert busy.ends_s is None
    waiting = "web9: waiting while Pacemaker has an operation under way, at most 4 h"
    assert waiting in busy.shown()
    assert "web9" in Configuration(busy.read(context.deadline())).primitives


@pytest.mark.parametrize(("answered", "silent_s"), [(0, 250), (1, 250), (0, 1e9)])
def test_a_new_guest_waits_for_a_status_that_fails(
    busy, monkeypatch, answered, silent_s
):
    monkeypatch.setattr("vmha.heartbeat.apply.registration.POLL_S", 100.0)
    context = busy.context
    answers_s = context.time_s + silent_s
    asked = count()
    busy.ends_s = context.time_s

    def state(_deadline):
        if next(asked) >= answered and context.time_s < answers_s:
            raise Refused("crm_mon failed")
        return Observed("node1", "", True, {}, {}, (), ())

    context.state = state
    busy.is_idle = lambda _deadline: True
    wanted = resource.NewResource("web9", {"domain": "web9"}, 1, 64, True)
    added = partial(resource.added, original="web1", wanted=wanted)
    change = CopiedChange(Limits(60), "web9", added)
    registration = Registration(context, Consent(), "web9", SimpleNamespace(keep=bool))
    is_added = silent_s < transition.WAITS_S
    with nullcontext() if is_added else pytest.raises(Refused, match="is unknown"):
        registration.register(lambda: change)
    guests = Configuration(busy.read(context.deadline())).primitives
    assert ("web9" in guests) is is_added


def test_failures_are_refreshed_after_the_migration(busy, monkeypatch):
    ends = []
    monkeypatch.setattr(
        lifecycle.pacemaker, "answer", lambda *_: ends.append(busy.ends_s)
    )
    lifecycle.forget_failures(busy.context, "web2")
    assert ends == [None]


def test_a_script_of_setup_waits_only_if_it_changes_the_cib(busy, monkeypatch):
    ends = []

    def run(_nodes, _node, script, deadline, _stdin):
        if "cibadmin --query" in script:
            return etree.tostring(busy.read(deadline)).decode()
        if "crmadmin" not in script:
            ends.append(busy.ends_s)
        return ""

    monkeypatch.setattr(Nodes, "run", run)
    nodes = shells.Shells("node1", {}, busy.context.progress)
    nodes.run("node1", "hostname", busy.context.deadline())
    nodes.run("node1", "crm_attribute --name standby --delete", busy.context.deadline())
    assert [end is None for end in ends] == [False, True]
    assert busy.shown() == [WAITING]
