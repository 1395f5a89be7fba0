"""The ledger counts until a guest's service answers, and only what was observed."""

from __future__ import annotations

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster.services import ANSWERS, SILENT, UNKNOWN, Run, Service
from vmha.heartbeat.history import recorder, sla
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.history.incident import GUEST, Incident, Outage
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.recent import Recent

DC = recorder.Observation("n1", True, True, (), ("db1",), "a", "1", served=("db1",))


class Member:
    """A member whose two timers run every 30 s."""

    def __init__(self, folder):
        self.ledger = Ledger(str(folder))
        self.now_s = 10_000.0

    def sees(self, state, seconds):
        """Let a state begin 10 s after the last look; without one nothing probes."""
        since_s = None if state == UNKNOWN else self.now_s + 10
        service = Service("db1", "tcp/1", state, since_s, "x", Run("n2", "", 0, True))
        for _ in range(seconds // 30):
            self.now_s += 30
            recorder.keep(self.ledger, DC, {}, Deadline(5), self.now_s, self.ask)
            if state:
                recorder.note_services(self.ledger, {"db1": service}, "n1", self.now_s)

    def ask(self, *_):
        return Recent((), {})

    def restarts(self, cause):
        outage = Outage("db1", self.now_s + 1, self.now_s + 5, cause)
        incident = Incident(outage.began_s, GUEST, "db1", "down", outages=(outage,))
        self.ledger.write([LedgerLine(self.now_s, "n1", incident)])

    def account(self):
        (account,) = sla.accounts(self.ledger.read(self.now_s), self.now_s)
        return account


@pytest.fixture
def member(tmp_path):
    made = Member(tmp_path / "n1")
    made.sees(ANSWERS, 300)
    return made


def test_a_service_that_answers_meets_the_target_and_costs_no_lines(member):
    lines = list(member.ledger.texts())
    run = Run("n2", "", 0, True)
    observed = {"db1": Service("db1", "tcp/1", ANSWERS, 1.0, run=run)}
    recorder.note_services(member.ledger, observed, "n1", member.now_s + 10)
    assert list(member.ledger.texts()) == lines
    assert (member.account().verdict, member.account().unknown_s) == (sla.MET, 0)


@pytest.mark.parametrize(
    ("cause", "states", "down_s", "unknown_s"),
    [
        ("", [(SILENT, 90)], {"service": 100}, 0),
        ("", [(SILENT, 90), (UNKNOWN, 30), (SILENT, 30)], {"service": 160}, 0),
        ("", [(SILENT, 90), (UNKNOWN, 300)], {"service": 90}, 310),
        ("", [(SILENT, 90), ("", 300)], {"service": 90}, 330),
        ("", [(UNKNOWN, 30)], {}, 40),
        ("panic", [], {"panic": 9}, 1),
        ("host", [(UNKNOWN, 30), (SILENT, 600)], {"host": 639}, 1),
        ("host", [(UNKNOWN, 600)], {"host": 4}, 606),
        ("admin", [(UNKNOWN, 30), (SILENT, 60)], {"admin": 99}, 1),
        ("admin", [(UNKNOWN, 30), (SILENT, 600)], {"admin": 304, "service": 335}, 1),
    ],
)
def test_what_counts_until_it_answers(member, cause, states, down_s, unknown_s):
    if cause:
        member.restarts(cause)
    for state, seconds in [*states, (ANSWERS, 60)]:
        member.sees(state, seconds)
    account = member.account()
    assert (account.down_s, account.unknown_s) == (down_s, unknown_s)
    assert account.outages == dict.fromkeys(down_s, 1)


@pytest.mark.parametrize("cause", ["panic", "admin"])
def test_a_restart_between_two_looks_and_its_boot_are_one_outage(member, cause):
    member.restarts(cause)
    member.sees(SILENT, 60)
    member.sees(ANSWERS, 60)
    assert member.account().down_s == {cause: 69}


@pytest.mark.parametrize("state", [UNKNOWN, ""])
def test_unobserved_time_is_never_met(member, state):
    member.sees(state, 1500)
    assert member.account().verdict == sla.UNPROVEN


def test_a_silence_lasts_until_the_answer_and_reaches_other_nodes(member, tmp_path):
    member.sees(SILENT, 90)
    (incident,) = member.ledger.read(member.now_s).incidents
    assert (incident.is_over, incident.outages[0].ended_s) == (False, None)
    member.sees(ANSWERS, 30)
    other = Ledger(str(tmp_path / "n2"))
    other.take(member.ledger.texts())
    (incident,) = other.read(member.now_s).incidents
    assert incident.outages == (Outage("db1", 10_300, 10_400, "service", True),)
    assert other.as_written().incidents == ()


def test_a_guest_that_names_no_service_any_more_is_not_silent(member):
    member.sees(SILENT, 90)
    recorder.note_services(member.ledger, {}, "n1", member.now_s + 10)
    assert member.ledger.read(member.now_s + 20).incidents[0].is_over
