"""Restores, snapshots and clones: the claim, other nodes, and foreign backups."""

import json
import os
import signal
import subprocess
from types import SimpleNamespace

import pytest
from lab.operations.backup import NAME, NOW, Protected

from vmha.agents.protocol.process import Result
from vmha.heartbeat.api import clone
from vmha.heartbeat.api.backup.restore import restore
from vmha.heartbeat.backup import drills
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.runner import UNATTENDED, Consent

NEWEST, DB2 = clone.BackupChoice(), clone.CloneOptions("db2")
RELAYED = {
    "backup restore db1 --yes": f"backup restore db1 --yes --at {NAME}",
    "snapshot revert db1 update --yes": "snapshot revert db1 update --yes",
    "snapshot delete db1 update": "snapshot delete db1 update",
    # 2b4736ed reads up to four digits with h, d or w.
    "snapshot create db1 a --for 1h30m": "snapshot create db1 a --for 2h",
    "snapshot create db1 a --for 31days": "snapshot create db1 a --for 744h",
}


@pytest.fixture
def context(tmp_path, monkeypatch):
    return Protected(tmp_path, monkeypatch)


def test_a_restore_holds_the_claim_only_while_the_guest_is_stopped(context):
    preparing, waiting, stopping = set(), set(), set()

    def report(event):
        phase = waiting if "limit_s" in event.facts else preparing
        phase.add(context.is_claimed)

    context.report = report
    context.effect = lambda _: stopping.add(context.is_claimed)
    restore(context, "db1", NEWEST, UNATTENDED)
    assert (preparing, waiting, stopping) == ({False}, {True}, {True})
    assert [name for name, _ in context.claims] == ["restore"]


def test_a_signal_waits_until_the_guest_runs_and_spares_its_programs(context):
    ended = []

    def exchange():
        with Downtime(context, "db1").stopped(lambda: True, "backup restore db1"):
            os.kill(os.getpid(), signal.SIGINT)
            child = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
            child.terminate()
            child.communicate()
            ended.append(child.returncode)

    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        exchange()
    signal.signal(signal.SIGINT, before)
    assert ended == [0]
    assert context.runs_with(NOW)


@pytest.mark.parametrize("line", RELAYED)
def test_the_result_has_the_answer_of_the_guests_node(line, context):
    context.home, context.answer = "n2", Result(2, '{"errors": []}', "")
    assert context.vmha(*line.split(), "--dry-run")[0] == 0
    code, out, _ = context.vmha(*line.split(), "--json-lines")
    assert context.calls == [("n2", f"{RELAYED[line]} --json")]
    answer = json.loads(out.splitlines()[-1])["facts"]["answer"]
    assert (code, answer) == (2, {"errors": []})
    assert (context.effects, context.claims) == ([], [])


def test_the_result_has_the_sentence_of_the_guests_node(context):
    words = ("backup", "restore", "db1", "--yes")
    answer = context.vmha(*words, "--json")[1]
    assert context.vmha("backup", "confirm", "db1", "--yes")[0] == 0
    context.home, context.answer = "n2", Result(0, answer, "")
    result = json.loads(context.vmha(*words, "--json-lines")[1].splitlines()[-1])
    assert context.calls
    assert result["text"].startswith(f"db1 is restored from {NAME}.")


def test_a_backup_on_another_node_is_a_success_also_beside_an_operation(context):
    answer = json.dumps({"copies": [context.copy.as_json()], "failures": {}})
    context.home, context.answer, context.rival = "n2", Result(0, answer, ""), "drill"
    code, out, _ = context.vmha("backup", "create", "db1", "--json")
    assert (code, json.loads(out)) == (0, json.loads(answer))
    assert context.calls == [("n2", "backup create --json db1")]


def test_a_clone_makes_a_fresh_backup_unless_it_is_a_dry_run(context):
    answer = json.dumps({"copies": [context.copy.as_json()]})
    context.home, context.answer = "n2", Result(0, answer, "")
    for flag, backups in (("--dry-run", 0), ("--yes", 1)):
        assert context.vmha("clone", "db1", "db2", "--force", flag)[0] == 0
        assert len(context.calls) == backups


@pytest.mark.parametrize("make", [clone.clone, clone.restore_as])
def test_a_new_guest_of_a_foreign_backup_needs_its_flag(make, tmp_path, monkeypatch):
    context = Protected(tmp_path, monkeypatch, "other")
    with pytest.raises(CannotDo, match="--foreign"):
        make(context, "db1", clone.BackupChoice(NAME), DB2, Consent())
    outcome = make(context, "db1", clone.BackupChoice(NAME, True), DB2, Consent())
    assert outcome.plan.details[0].copy.cluster == "other"


def test_a_fresh_backup_cannot_be_foreign(context):
    with pytest.raises(BadUsage, match="needs --at"):
        clone.clone(context, "db1", clone.BackupChoice("", True), DB2, UNATTENDED)


def test_a_drill_runs_alone_and_its_failure_is_recorded(context, monkeypatch):
    engine = SimpleNamespace(clear=list, run=lambda *_: (drills.FAILED, "no sign"))
    monkeypatch.setattr(drills, "LOCK", str(context.folder / "lock"))
    monkeypatch.setattr(drills, "connect", lambda *_: None)
    monkeypatch.setattr(drills, "Trials", lambda *_: engine)
    monkeypatch.setattr(drills, "available_mib", lambda: 65536)
    with locked(drills.LOCK, ""):
        assert context.vmha("backup", "drill", "db1")[0] == 2
    assert context.vmha("backup", "drill")[:2] == (0, ""), "it does not run here"
    assert context.vmha("backup", "drill", "db1")[:2] == (1, "db1: failed: no sign\n")
    code, out, _ = context.vmha("backup", "drill", "--list")
    assert (code, out.count("no sign")) == (0, 1)
