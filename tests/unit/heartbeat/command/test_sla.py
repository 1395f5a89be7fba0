"""``vmha sla``: the answer first, and an exit code for it."""

from __future__ import annotations

import io
import json
from pathlib import Path

import pytest
from unit.heartbeat.history.examples import MONTH, NOW_S

from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.history import ledger
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.history.ledger import Ledger


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(Ledger.__init__, "__defaults__", (str(tmp_path),))
    monkeypatch.setattr("time.time", lambda: NOW_S)
    assert ledger.FOLDER.startswith("/var/lib")
    return tmp_path


def fill() -> None:
    lines = [LedgerLine(NOW_S, "n1", incident=one) for one in MONTH.incidents]
    lines.append(LedgerLine(MONTH.watched[0][0], "n1", guests=tuple(MONTH.guests)))
    Ledger().write([*lines, LedgerLine(NOW_S, "n1", watched=MONTH.watched[0])])
    Ledger().copied(NOW_S)


def answered(line: str) -> tuple[int, str, str]:
    out, err = io.StringIO(), io.StringIO()
    return run(line.split(), Streams(out, err, {})), out.getvalue(), err.getvalue()


def test_the_first_line_names_who_missed_the_target() -> None:
    fill()
    code, text, beside = answered("sla")
    assert code == 1
    assert text.startswith("mail missed 99.95 % in 30 days (21.6 min allowed).")
    assert beside == ""


def test_a_lower_target_is_met() -> None:
    fill()
    code, text, _ = answered("sla --target 99.9")
    assert code == 0
    assert text.startswith("All 6 guests met 99.9 %")


def test_a_guest_has_its_outages_listed() -> None:
    fill()
    code, text, _ = answered("sla db1")
    assert code == 0
    assert "drill" in text
    assert "the guest answered" in text


def test_programs_get_the_seconds() -> None:
    fill()
    found = json.loads(answered("sla mail --json")[1])
    (mail,) = found["guests"]
    assert (mail["unplanned_s"], mail["verdict"]) == (1450, "missed")
    assert len(found["outages"]) == 2


@pytest.mark.parametrize("line", ["sla nobody", "sla --days 0", "sla --target nan"])
def test_bad_input_is_refused(line: str) -> None:
    fill()
    assert answered(line)[0] == 2


def test_without_a_ledger_the_way_to_one_is_named() -> None:
    code, _, beside = answered("sla")
    assert code == 2
    assert "vmha-ledger.timer" in beside


def test_an_old_copy_is_called_old(folder: Path) -> None:
    fill()
    Ledger().copied(NOW_S - 86400)
    assert "24 h ago" in answered("sla")[2]


def test_time_whose_lines_were_deleted_is_unknown() -> None:
    fill()
    deleted_s = NOW_S - 20 * 86400
    Ledger().write([LedgerLine(deleted_s, "n2", deleted_s=deleted_s)])
    code, text, _ = answered("sla db1")
    assert (code, "may have missed" in text, "deleted" in text) == (1, True, True)
    assert "goes back only" not in text
    found = json.loads(answered("sla db1 --days 365 --json")[1])
    assert found["is_cut"]
    assert found["guests"][0]["unknown_s"] == pytest.approx(345 * 86400, abs=3600)
    code, text, _ = answered("sla db1 --days 19")
    assert (code, "deleted" in text) == (0, False)


def test_no_target_is_met_while_a_file_cannot_be_read(folder: Path) -> None:
    fill()
    (folder / "n2.lines").mkdir()
    code, text, beside = answered("sla db1 --json")
    assert (code, json.loads(text)["guests"][0]["verdict"]) == (1, "unproven")
    assert "n2.lines" in beside
