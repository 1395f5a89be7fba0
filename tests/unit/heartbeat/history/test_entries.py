"""The ledger's lines read together: whatever was learnt last counts, nothing twice."""

from __future__ import annotations

import math
from itertools import permutations
from pathlib import Path

import pytest
from unit.heartbeat.history.examples import MONTH, failover

from vmha.agents.protocol.formats import Damaged
from vmha.heartbeat.history import entries
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.history.incident import (
    CRASH,
    FAILOVER,
    GUEST,
    HOST,
    Incident,
    Outage,
)
from vmha.heartbeat.history.ledger import MOST_BYTES, Ledger
from vmha.heartbeat.history.proofs import proven


def line(written_s: float, incident: Incident, by: str = "n1") -> LedgerLine:
    return LedgerLine(written_s, by, incident)


def down(began_s: float, ended_s: float | None, kind: str = GUEST) -> Incident:
    cause = CRASH if kind == GUEST else HOST
    subject = "db1" if kind == GUEST else "n2"
    outage = Outage("db1", began_s, ended_s, cause)
    is_over = ended_s is not None
    return Incident(began_s, kind, subject, "down", (), (outage,), is_over=is_over)


def test_a_line_is_read_as_it_was_written() -> None:
    lines = [
        *(line(1.5, incident) for incident in MONTH.incidents),
        LedgerLine(2.0, "n1", guests=("a", "<b>")),
        LedgerLine(2.0, "n1", guests=()),
        LedgerLine(3.0, "n2", watched=(1.0, 2.0)),
    ]
    assert [entries.FORMAT.read(entries.written(one), "") for one in lines] == lines


def test_what_is_no_line_is_left_out() -> None:
    for text in ("", "{", "[]", "7", '{"written_s":1}', '{"written_s":1,"by":"n",'):
        with pytest.raises(Damaged):
            entries.FORMAT.read(text, "")
    newer = entries.written(line(1, failover(5))).replace('"kind"', '"new":1,"kind"')
    assert entries.FORMAT.read(newer, "") == line(1, failover(5))


def test_an_outage_that_has_ended_is_not_going_on() -> None:
    lines = [line(110, down(100, None)), line(200, down(100, 130))]
    for order in permutations(lines):
        assert entries.read(order).incidents == (down(100, 130),)


def test_two_nodes_that_write_the_same_outage_write_one() -> None:
    one, other = down(100, 130), down(100.4, 130)
    other = other._replace(outages=(other.outages[0]._replace(error_s=1.0),))
    found = entries.read([line(140, one, "n1"), line(141, other, "n2")])
    assert found.incidents == (other,)


def test_a_guest_that_crashes_again_at_once_has_two_outages() -> None:
    found = entries.read([line(140, down(100, 102)), line(140, down(104, 106))])
    assert found.incidents == (down(100, 102), down(104, 106))


def test_a_crash_that_was_the_end_of_its_node_is_shown_as_that() -> None:
    lines = [line(110, down(100, None)), line(160, down(99, 130, FAILOVER))]
    found = entries.read(lines)
    assert [one.kind for one in found.incidents] == [FAILOVER]


def test_a_mistake_is_taken_back() -> None:
    wrong = down(100, None)
    (back,) = entries.news([wrong], [], is_complete=True)
    assert entries.read([line(110, wrong), line(120, back)]).incidents == ()
    assert entries.news([wrong], [], is_complete=False) == []


def test_less_is_not_written_over_more() -> None:
    """A node that is lost takes its records with it."""
    known, poorer = down(100, 130), down(100, 130)._replace(sentence="?")
    assert entries.news([known], [known], is_complete=True) == []
    assert entries.news([known], [poorer], is_complete=False) == []
    assert entries.news([known], [poorer], is_complete=True) == [poorer]
    assert entries.news([down(100, None)], [known], is_complete=False) == [known]


def test_what_only_the_clocks_have_changed_is_not_written_again() -> None:
    """A guest that crashes all day would otherwise fill the disk."""
    known = failover(1000.0)
    assert entries.news([known], [failover(1000.3)], is_complete=True) == []
    assert entries.news([known], [failover(1002.0)], is_complete=True) != []
    assert entries.news([down(100, None)], [down(100, 130.0)], is_complete=True) != []


def test_guests_exist_until_a_line_no_longer_has_them() -> None:
    lines = [
        LedgerLine(10, "n1", guests=("a", "b")),
        LedgerLine(20, "n2", guests=("b",)),
    ]
    found = entries.read(lines).guests
    assert found == {"a": ((10, 20),), "b": ((10, math.inf),)}


def test_every_node_ends_with_all_lines_whoever_begins(tmp_path: Path) -> None:
    first, second = Ledger(str(tmp_path / "1")), Ledger(str(tmp_path / "2"))
    first.write([line(1, down(100, 130))])
    second.write([line(2, down(500, 530), "n2")])
    second.take(first.texts())
    first.take(second.texts())
    first.take(second.texts())
    assert sorted(first.texts()) == sorted(second.texts())
    assert len(first.read().incidents) == 2
    assert {path.name for path in (tmp_path / "1").iterdir()} == {
        "n1.lines",
        "n2.lines",
    }


def test_a_torn_line_takes_no_other_with_it(tmp_path: Path) -> None:
    ledger = Ledger(str(tmp_path))
    ledger.write([line(1, down(100, 130))])
    path = tmp_path / "n1.lines"
    path.write_text(path.read_text() + '{"written_s":2,"by"')
    ledger.write([line(3, down(500, 530))])
    assert len(ledger.read().incidents) == 2


def filled(folder: Path, size_bytes: int, *first: LedgerLine) -> Ledger:
    """Return a ledger with these lines, and then lists of guests from second 10000."""
    guests = ("db1", "x" * 100_000)
    lists = (
        LedgerLine(10_000 + n, "n1", guests=guests)
        for n in range(size_bytes // 100_100)
    )
    folder.mkdir(exist_ok=True)
    texts = map(entries.written, (*first, *lists))
    (folder / "n1.lines").write_text("".join(f"{text}\n" for text in texts))
    return Ledger(str(folder))


def overflow(ledger: Ledger) -> None:
    ledger.write([LedgerLine(20_000, "n1", guests=("db1", "y" * 200_000))])


def test_a_long_ledger_is_read_and_passed_on_whole(tmp_path: Path) -> None:
    ledger = filled(tmp_path / "old", 2 * MOST_BYTES, line(140, down(100, 130)))
    joined = Ledger(str(tmp_path / "new"))
    joined.take(ledger.texts())
    for book in (ledger.read(), joined.read()):
        assert (book.incidents, book.missing_s) == ((down(100, 130),), -math.inf)


def test_a_full_ledger_deletes_its_older_half_and_says_so(tmp_path: Path) -> None:
    late = line(15_000, down(500, 530))  # its place in the file does not count
    ledger = filled(tmp_path, 2 * MOST_BYTES, late, line(140, down(100, 130)))
    overflow(ledger)
    book = ledger.read()
    assert (tmp_path / "n1.lines").stat().st_size < MOST_BYTES + 101_000
    assert book.incidents == (down(500, 530),)
    assert 10_040 < book.missing_s < 10_050
    assert book.guests["db1"] == ((book.missing_s, math.inf),)


def test_a_full_ledger_keeps_what_still_describes_the_present(tmp_path: Path) -> None:
    first, last = failover(1000), failover(2000)
    of_other_node = failover(500)._replace(subject="n9")
    incidents = (of_other_node, first, last, down(5000, None))
    lines = [line(one.at_s + 99, one) for one in incidents]
    ledger = filled(tmp_path, 2 * MOST_BYTES, *lines)
    before = ledger.read()
    overflow(ledger)
    assert [one.at_s for one in ledger.read().incidents] == [500, 2000, 5000]
    assert proven(ledger.read().incidents) == proven(before.incidents) != {}


def test_deleted_lines_do_not_come_back_and_new_nodes_learn_of_them(
    tmp_path: Path,
) -> None:
    cut, other = (filled(tmp_path / name, 2 * MOST_BYTES) for name in "12")
    overflow(cut)
    kept = list(cut.texts())
    cut.take(other.texts())
    assert list(cut.texts()) == kept
    joined = Ledger(str(tmp_path / "3"))
    joined.take(kept)
    assert joined.read() == cut.read()


def test_a_node_name_is_no_path(tmp_path: Path) -> None:
    ledger = Ledger(str(tmp_path / "own"))
    ledger.take([entries.written(line(1, down(100, 130), "../../out"))])
    assert [path.name for path in tmp_path.iterdir()] == ["own"]
    assert len(ledger.read().incidents) == 1
