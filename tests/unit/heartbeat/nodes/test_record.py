"""The CIB says how far maintenance is, and every node can read it."""

from __future__ import annotations

import pytest
from lab.clusters.examples import live
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.maintenance import record
from vmha.heartbeat.nodes.maintenance.record import (
    EMPTYING,
    RETURNING,
    WAITING,
    WORKING,
    Record,
)
from vmha.heartbeat.nodes.moves import Halted
from vmha.heartbeat.render.marks import MAINTENANCE

QUOTED = """apt-get -y upgrade && echo "it's <done>" """


def planned(*names: str) -> list[Record]:
    return record.planned(names, "n1", QUOTED, True, False, True)


def begun(*names: str) -> etree._Element:
    return record.begun(live(), planned(*names))


def test_the_node_of_the_command_comes_last_and_each_once() -> None:
    assert [one.node for one in planned("n1", "n3", "n2", "n3")] == ["n3", "n2", "n1"]


def test_records_are_read_as_they_were_written() -> None:
    assert record.records(begun("n3", "n2")) == planned("n3", "n2")
    assert record.records(live()) == []


def test_what_has_begun_comes_before_what_waits() -> None:
    cib = record.kept(begun("n3", "n2"), Record("n2", 2, phase=WORKING))
    assert [one.node for one in record.records(cib)] == ["n2", "n3"]


def test_new_maintenance_is_refused_until_the_old_one_has_ended() -> None:
    with pytest.raises(Refused, match="--resume"):
        record.begun(begun("n2"), planned("n3"))


def test_a_record_that_somebody_has_deleted_is_not_written_again() -> None:
    with pytest.raises(Halted):
        record.known(live(), Record("n2", 1, phase=EMPTYING))


def test_standby_has_the_place_where_pcs_and_crm_expect_it() -> None:
    cib = record.on_standby(begun("n2"), "n2", is_on=True)
    pair = cib.find(".//node[@uname='n2']//nvpair[@name='standby']")
    assert pair is not None
    assert (pair.get("id"), pair.get("value")) == ("nodes-2-standby", "on")
    assert record.is_on_standby(cib, "n2")
    assert not record.is_on_standby(cib, "n3")
    assert not record.is_on_standby(record.on_standby(cib, "n2", is_on=False), "n2")


@pytest.mark.parametrize("text", ["{", "[]", '{"turn": 1, "phase": "x"}', '{"a": 1}'])
def test_an_unreadable_record_is_an_error_and_not_ignored(text: str) -> None:
    cib = record.kept(live(), Record("n2", 1))
    for pair in cib.iterfind(f".//nvpair[@name='{MAINTENANCE}']"):
        pair.set("value", text)
    with pytest.raises(Refused):
        record.records(cib)


@pytest.mark.parametrize(
    ("phase", "is_away", "left"),
    [
        (WAITING, False, []),
        (EMPTYING, False, [WORKING]),
        (WORKING, False, [WORKING]),
        (RETURNING, False, [RETURNING]),
        (WORKING, True, []),
    ],
)
def test_taking_back_leaves_the_way_home_only(
    phase: str, is_away: bool, left: list[str]
) -> None:
    cib = record.kept(begun("n2", "n3"), Record("n2", 1, phase, ident="1-1"))
    cib = record.on_standby(moves.placed(cib, {"web1": "n3"}, 0.0), "n2", is_on=True)
    then = record.taken_back(cib, is_away)
    found = record.records(then)
    assert [one.phase for one in found] == left
    assert record.is_on_standby(then, "n2")
    assert bool(moves.kept(then)) is not is_away


def test_there_must_be_something_to_take_back() -> None:
    with pytest.raises(Refused):
        record.taken_back(live(), is_away=False)
