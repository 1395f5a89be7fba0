"""The subcommands on the CIB of a real pair: primary on node1, secondary on node2."""

import json
from pathlib import Path

import pytest
from lab.clusters.commanded import Vmha

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.metrics import metrics
from vmha.heartbeat.backup.selection import named_guests
from vmha.heartbeat.cluster.lockstep import GuestPair, how_to_vacate
from vmha.heartbeat.cluster.shutdown import STOPPING, Shutdown
from vmha.heartbeat.domain import running
from vmha.heartbeat.drill import takeover
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.resize.plan import place
from vmha.heartbeat.history.alerts import lockstep as watching
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import Report
from vmha.heartbeat.nodes.shutdown.guests import written
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records import event
from vmha.heartbeat.records.gathering import is_of_instance

CIB = Path(__file__).parents[2] / "data/doctor/lockstep.xml"
PUBLISHED = "lockstep 1798412337 takeover node2"
ALONE = PUBLISHED, "unprotected 1798412337 start no space"
PAIR = GuestPair("ledger", "node1", "node2", 1.0, "start")
SINGLE = PAIR._replace(secondary=None, why="no space")


def cluster(folder, old="", new=""):
    vmha, text = Vmha(folder), CIB.read_text()
    assert old in text
    vmha.cib.write_text(text.replace(old, new))
    return vmha


def context(*given):
    return Context({"CIB_file": str(cluster(*given).cib)})


def test_a_pair_is_healthy(tmp_path):
    vmha = cluster(tmp_path)
    assert vmha("status") == 0
    assert "in lockstep: primary on node1, secondary on node2" in vmha.said
    assert vmha("list") == 0
    assert "in lockstep" in vmha.said
    vmha("check")
    assert "0 errors" in vmha.said


@pytest.mark.parametrize(
    ("old", "new", "text"),
    [
        (*ALONE, "unprotected since 2026"),
        (PUBLISHED, "garbage", "has not reported"),
        ('value="300000"', 'value="1"', "node2 is not ready"),
        ('"node2" in_ccm="true"', '"node2" in_ccm="false"', "node2 is not ready"),
        ('name="interleave"', 'name="maintenance"', "nothing would take over"),
        ('"interleave" value="true"', '"requires" value="quorum"', "requires=quorum"),
    ],
)
def test_without_a_sure_secondary_it_is_a_problem(tmp_path, old, new, text):
    vmha = cluster(tmp_path, old, new)
    assert vmha("status", "--json") == 1
    problems = {p["code"]: p["text"] for p in json.loads(vmha.said)["problems"]}
    assert text in problems["lockstep-unprotected"]


def ban(score):
    words = f'rsc="ledger-clone" role="Promoted" node="node2" score="{score}"'
    constraint = f'<rsc_location id="no" {words}/>'
    return "<constraints/>", f"<constraints>{constraint}</constraints>"


@pytest.mark.parametrize(
    ("change", "takes_over"),
    [
        (ban("-100"), True),
        (ban("-INFINITY"), False),
        (ALONE, False),
        (('"vmha-rack" value="node2"', '"maintenance" value="true"'), False),
        (('"interleave" value="true"', '"is-managed" value="false"'), False),
    ],
)
def test_all_agree_on_a_takeover(tmp_path, monkeypatch, change, takes_over):
    own, vmha = context(tmp_path, *change), cluster(tmp_path, *change)
    monkeypatch.setattr(type(own.tools), "node_name", lambda *_: "node1")
    assert f'vmha_guest_in_lockstep{{guest="ledger"}} {takes_over:d}' in metrics(own)
    for command in ("status", "check"):
        vmha(command)
        assert ("is unprotected" not in vmha.said) == takes_over, vmha.said
    vmha("plan")
    assert ("Taken over" in vmha.said) == takes_over
    assert ("last restarted guest" in vmha.said) == (change == ALONE)


def test_a_paused_primary_does_not_count_as_running(tmp_path):
    pause = f'{ALONE[1]}"/><nvpair id="p" name="vmha-paused-ledger" value="io_error'
    vmha = cluster(tmp_path, PUBLISHED, pause)
    for command, code in (("status", 1), ("check", 2)):
        assert vmha(command) == code
        assert "a disk error has paused it" in vmha.said


def test_a_backup_of_all_guests_names_what_it_omits(tmp_path):
    vmha = cluster(tmp_path)
    for options in ((), ("--dry-run",)):
        vmha("backup", "create", *options)
        assert "ledger is not backed up" in vmha.said


def test_with_only_an_unpromoted_instance_it_is_down(tmp_path):
    vmha = cluster(tmp_path)
    cib = vmha.configured()
    del cib.find("status/node_state[@uname='node1']")[:]
    cib.getroottree().write(str(vmha.cib))
    assert vmha("status") == 1
    assert "Guest ledger is down: none of its lockstep instances" in vmha.said


def test_what_would_touch_only_one_half_is_refused(tmp_path):
    own = context(tmp_path)
    with pytest.raises(CannotDo, match="rules out backups"):
        named_guests(own.view().cib, ["ledger"])
    with pytest.raises(Refused, match="rules out changes"):
        place("ledger", own.view())
    with pytest.raises(Refused, match="from inside"):
        running.find(own, "ledger")


def test_no_ban_is_advised_that_would_restart_the_guest(tmp_path):
    for change, step in (((), "ban ledger-clone node1"), (ALONE, "wait until")):
        view = context(tmp_path, *change).view()
        assert step in how_to_vacate(view.cib, view.state, "ledger", "node1")


def test_stop_restart_and_shutdown_end_both_halves(tmp_path):
    view = context(tmp_path).view()
    for cib in (
        lifecycle.with_role(view.document, "ledger", lifecycle.STOPPED),
        lifecycle.restart_steps("ledger", "node1", 4e9)[0](view.document),
        written(view.document, Shutdown(STOPPING, held=("ledger",))),
    ):
        assert view.forecast.of(cib).now.where("ledger") is None


def test_the_forecast_follows_the_primary(tmp_path):
    forecast = context(tmp_path).view().forecast
    assert forecast.now.after["ledger"] == ("node1",)
    assert forecast.without(("node1",))[1].placed == {"ledger": "node2"}
    assert not forecast.without(("node2",))[1].placed


def test_the_start_of_an_instance_ends_no_outage(tmp_path):
    cib = context(tmp_path).view().cib
    start = event.Event(1.0, event.START, "ledger", "node2", event.ALERT)
    assert is_of_instance(start, cib)
    assert not is_of_instance(start._replace(source=event.AGENT), cib)
    assert not is_of_instance(start._replace(subject="web1"), cib)


@pytest.mark.parametrize(
    ("after", "texts"),
    [
        (GuestPair("ledger", "node2", "node1", 9.0, "takeover"), []),
        (GuestPair("ledger", "node2", "node1", 9.0, "start"), ["was restarted"]),
        (GuestPair("ledger", "node2", None, 9.0, "takeover"), ["is unprotected"]),
        (PAIR, ["was not"]),
        (None, ["was not"]),
    ],
)
def test_a_drill_tells_a_takeover_from_a_restart(after, texts):
    differences = takeover.differences(PAIR, after, was_hit=True)
    assert [" ".join(d.text.split()[:2]) for d in differences] == texts


def test_a_drill_refuses_to_hit_an_unprotected_guest():
    assert list(takeover.refusals([SINGLE], ["ledger"]))
    assert not list(takeover.refusals([PAIR], ["ledger"]))


def test_lasting_changes_are_sent(monkeypatch):
    monkeypatch.setattr(watching, "AGENT", __file__)
    base = State(dc="node1", has_quorum=True, lockstep_guests=frozenset(["ledger"]))
    good, alone = (base._replace(lockstep=(pair,)) for pair in (PAIR, SINGLE))
    down = base._replace(down=("ledger",))
    states = [good, alone, good, alone, alone, alone, good, good, down, down]
    watch = watching.LockstepWatch("node1", iter(states).__next__)
    assert [
        compose([Report("node1", 1, news)], state).subject
        for turn, state in enumerate(states)
        for news in watch.new(turn * watching.LOOKS_S)
    ] == [
        "ledger is not protected",
        "ledger is protected again",
        "ACT NOW: ledger is down",
    ]
