"""History and the ledger of one site, while a guest leaves it and comes back."""

from types import SimpleNamespace

import pytest
from lab.clusters.patient import RUNS_ON, Patient

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.history import recent, recorder, sla
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records import gathering, node
from vmha.heartbeat.records.clocks import Comparison
from vmha.heartbeat.records.event import Event

GUEST = min(RUNS_ON)
OWNED = Holding(Ownership("north", 1, "south"), True)
WAITING = Holding(Ownership("north", 1, "south"))
GIVEN_UP = Holding(Ownership("south", 2, "south", is_unilateral=True))
TAKEN = Holding(Ownership("south", 2, "south"))
CLAIMED = Holding(Ownership("south", 2, "south", is_claimed=True))


class North:
    """A site with a held clock; only the nodes' logs and its CIB are made up."""

    def __init__(self, monkeypatch):
        self.now_s = 1_000_000.0
        self.events = []
        self.has(OWNED)
        monkeypatch.setattr(gathering, "time", SimpleNamespace(time=lambda: self.now_s))
        monkeypatch.setattr(gathering, "_other", self._other)
        monkeypatch.setattr(node, "here", lambda _: node.Place("n1", {}, self.cib))
        monkeypatch.setattr(node, "tell", self._tell)

    def _tell(self, since_s, *_):
        return node.Written([e for e in self.events if e.at_s >= since_s], {}, {})

    def _other(self, *_):
        clock = Comparison(self.now_s, 0.0, 0.0)
        return gathering.NodeRecords(node.Written([], {}, {}), clock)

    def has(self, holding, role="Started"):
        cluster = Patient()
        cluster.meta(GUEST, "target-role", role)
        self.cib = ownership.changed(cluster.evidence().cib.root, {GUEST: holding})

    def logs(self, kind, subject=GUEST, on="n1", **facts):
        self.now_s += 1
        self.events.append(Event(self.now_s, kind, subject, on, "agent", **facts))

    def stops_for_a_move(self):
        self.logs(kinds.COMMAND, result=kinds.STOP, text="site move")
        self.logs(kinds.STOP)

    def waits(self, minutes):
        seen = recorder.see(Configuration(self.cib), "n1")
        digest = f"{seen.digest} {len(self.events)}"  # operations change the status
        seen = seen._replace(has_quorum=True, is_dc=True, others=(), digest=digest)
        for _ in range(minutes):
            self.now_s += 60
            recorder.keep(Ledger(), seen, {}, Deadline(60), self.now_s)

    def history(self):
        return recent.look(0.0, [GUEST], {}, Deadline(60), self.now_s).incidents

    def outages(self):
        return Ledger().read(self.now_s).outages.get(GUEST, [])

    def account(self):
        accounts = sla.accounts(Ledger().read(self.now_s), self.now_s)
        return next(account for account in accounts if account.guest == GUEST)

    def up_s(self):
        account = self.account()
        return account.period_s - sum(account.down_s.values()) - account.unknown_s


@pytest.fixture
def north(monkeypatch, tmp_path):
    init = Ledger.__init__
    monkeypatch.setattr(Ledger, "__init__", lambda new: init(new, str(tmp_path)))
    site = North(monkeypatch)
    site.logs(kinds.START)
    site.waits(5)
    return site


def test_a_guest_that_has_moved_is_not_still_down(north):
    north.stops_for_a_move()
    north.has(TAKEN)
    for minutes in (0, 90):  # before the ledger's next minute, and long after it
        north.waits(minutes)
        moved = north.history()[-1]
        assert moved.is_over
        assert moved.sentence.endswith("(vmha site move) and went to site south")
    (outage,) = north.outages()
    assert (outage.cause, outage.lasted_s(north.now_s)) == ("admin", 60)
    assert outage.site == "south"


def test_the_outage_of_a_lost_node_ends_when_the_other_site_has_the_guest(north):
    north.logs(kinds.LOST, "n1", on="n2")
    north.logs(kinds.FENCED, "n1", on="n2")
    north.waits(3)
    assert not north.history()[-1].is_over
    north.has(TAKEN)
    north.waits(10)
    lost = north.history()[-1]
    assert lost.is_over
    assert lost.sentence.endswith(f"its guest {GUEST} went to site south")
    assert north.account().unplanned_s == 241


def test_a_stop_that_ends_after_the_takeover_begins_no_endless_outage(north):
    north.has(TAKEN)
    north.waits(1)
    north.logs(kinds.STOP, took_s=50.0)
    stopped_s = north.now_s
    north.waits(2)
    assert [outage.ended_s for outage in north.outages()] == [stopped_s]


def test_a_guest_that_no_site_owns_stays_in_the_account_as_down(north):
    north.stops_for_a_move()
    north.has(GIVEN_UP)
    north.waits(30)
    assert not north.history()[-1].is_over
    assert north.account().down_s == {"admin": 1800}


@pytest.mark.parametrize(
    ("holding", "role"),
    [(CLAIMED, "Started"), (WAITING, "Started"), (OWNED, "Stopped")],
)
def test_a_guest_that_comes_back_is_not_up_before_it_can_run(north, holding, role):
    north.stops_for_a_move()
    north.has(TAKEN)
    north.waits(60)
    before_s = north.up_s()
    north.has(holding, role)
    north.waits(11)
    assert north.up_s() == before_s
    assert north.account().unknown_s == 600


def test_a_guest_that_waits_for_its_ticket_is_not_up_without_a_recorded_stop(north):
    north.has(WAITING)
    north.waits(11)
    assert north.account().unknown_s == 600


def test_a_guest_that_is_back_has_its_own_outages_again(north):
    north.stops_for_a_move()
    north.has(TAKEN)
    north.waits(60)
    north.logs(kinds.LOST, "n2")  # it did not run there
    north.logs(kinds.FENCED, "n2")
    north.has(OWNED)
    north.logs(kinds.START)
    north.waits(5)
    north.logs(kinds.ENDED, result="crashed")
    north.waits(2)
    for outages in (north.outages(), [o for i in north.history() for o in i.outages]):
        lasted = [(one.cause, one.lasted_s(north.now_s)) for one in outages]
        assert lasted == [("admin", 60), ("crash", 120)]


def test_a_guest_is_back_also_if_no_node_that_answers_has_its_start(north):
    north.stops_for_a_move()
    north.has(TAKEN)
    north.waits(5)
    north.has(OWNED)
    north.waits(5)
    north.logs(kinds.ENDED, result="crashed")
    north.waits(1)
    assert [one.ended_s is None for one in north.outages()] == [False, True]


def test_a_recorded_stop_and_start_leave_no_unknown_time(north):
    north.has(OWNED, "Stopped")
    north.logs(kinds.STOP)
    north.waits(2)
    north.has(OWNED)
    north.logs(kinds.START)
    north.waits(2)
    assert (north.account().planned_s, north.account().unknown_s) == (121, 0)
