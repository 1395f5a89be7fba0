"""``vmha status`` as a person sees it: what asks for somebody comes first."""

from __future__ import annotations

import argparse
import io
import json
import re

import pytest

from vmha.heartbeat.cluster.observed import Fencing
from vmha.heartbeat.command import status
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor.frozen import FrozenGuest
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.doctor.overview import DeviceRow, GuestRow, NodeRow, Overview
from vmha.heartbeat.history.incident import Incident

WELL = Overview(
    "n1",
    "2.1.5",
    True,
    (NodeRow("n1", "online", 2, 4, 16, 8192, 65536),),
    (
        GuestRow("app", "gold", 3, "running", "n1", "it prefers this node (score 9)"),
        GuestRow("web", "", 10, "running", "n1", "no other node could run it now"),
    ),
    (),
    (),
    Margin(1, 1, "any failure would be survived by all"),
    (Fencing("n2", "off", "success", "n1", "2026-01-01 10:00:00Z", ""),),
)


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def shown(
    found: Overview, kind: type[io.StringIO] = io.StringIO, **options: object
) -> tuple[str, int]:
    out = kind()
    streams = Streams(out, io.StringIO(), {})
    arguments = argparse.Namespace(file=None, watch=None, json=False, all=False)
    vars(arguments).update(options, forecast=False)
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(status, "look", lambda *_: found)
        code = status.run(arguments, streams)
    return out.getvalue(), code


def test_the_first_line_says_that_a_cluster_is_healthy_and_what_may_fail() -> None:
    text, code = shown(WELL._replace(cluster="web"))
    assert code == 0
    assert text.splitlines()[0] == (
        "Cluster web: healthy. Any one node may fail; both guests would run again."
    )
    assert "8/64 GiB" in text
    assert "gold" not in text, "guests that run well are shown with --all"


def test_all_shows_guests_devices_and_fencings() -> None:
    text, _ = shown(WELL, all=True)
    for part in ("gold", "it prefers this node", "2026-01-01", "Pacemaker 2.1.5"):
        assert part in text


def test_the_last_failover_is_shown_and_its_fencing_is_not_repeated(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert "Last fencing: n2" in shown(WELL)[0]
    lost = Incident(1.7e9, "failover", "n2", "n2 stopped answering")
    monkeypatch.setattr(status, "last_failover", lambda _: lost)
    text, _ = shown(WELL)
    assert "n2 stopped answering" in text
    assert "Last fencing" not in text
    assert json.loads(shown(WELL, json=True)[0])["failover"]["at_s"] == 1.7e9
    failed = WELL.fencings[0]._replace(status="failed")
    assert "Last fencing" in shown(WELL._replace(fencings=(failed,)))[0]


def test_a_node_whose_only_device_fails_is_not_called_reachable() -> None:
    ilo = DeviceRow("ilo", "fence_vmha_ipmi", ("n1",), True, "monitored by n2")
    assert "reachable" in shown(WELL._replace(devices=(ilo,)))[0]
    failing = ilo._replace(is_well=False, answer="no answer")
    text, code = shown(WELL._replace(devices=(failing,)))
    assert code == 1
    assert "reachable" not in text
    assert "no answer" in text


def test_guests_that_are_down_for_one_reason_share_a_line() -> None:
    lost = [GuestRow(f"g{i}", "", 1, "down", None, "no room") for i in range(9)]
    found = status.problems(WELL._replace(guests=tuple(lost)))
    assert len(found) == 1


def test_a_terminal_gets_no_line_that_it_has_to_break(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Streams, "width", 60)
    lost = GuestRow("zoo", "", 1, "down", None, "it finds no node " * 9)
    for found in (WELL, WELL._replace(guests=(lost,))):
        text = re.sub("\x1b[^m]*m", "", shown(found, Terminal)[0])
        assert max(map(len, text.splitlines())) <= 60


def test_a_guest_that_is_down_comes_first_and_makes_exit_code_1() -> None:
    lost = GuestRow("zoo", "", 1, "down", None, "no node can run it")
    text, code = shown(WELL._replace(guests=(*WELL.guests, lost)))
    assert code == 1
    assert "zoo" in text.splitlines()[1]
    assert "app" not in text


@pytest.mark.parametrize(
    "ill",
    [
        WELL._replace(has_quorum=False),
        WELL._replace(unfenced=("n1",)),
        WELL._replace(outgrown=(("its definition has more", "web"),)),
        WELL._replace(frozen=(FrozenGuest("web", "n1", "1234"),)),
        WELL._replace(margin=Margin(0, 1, "without n1 there is no place for web")),
        WELL._replace(nodes=(WELL.nodes[0]._replace(state="unclean"),)),
    ],
)
def test_whatever_asks_for_somebody_makes_exit_code_1(ill: Overview) -> None:
    assert shown(ill)[1] == 1


def test_a_node_that_sleeps_to_save_power_is_no_problem() -> None:
    sleeper = WELL.nodes[0]._replace(name="n2", state="asleep")
    text, code = shown(WELL._replace(nodes=(*WELL.nodes, sleeper)))
    assert code == 0
    assert "asleep" in text


def test_watching_shows_it_again_until_it_is_interrupted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    pauses: list[float] = []

    def pause(seconds: float) -> None:
        pauses.append(seconds)
        if len(pauses) == 3:
            raise KeyboardInterrupt

    monkeypatch.setattr("time.sleep", pause)
    text, code = shown(WELL, watch=4.0)
    assert (pauses, code) == ([4.0] * 3, 0)
    assert text.count("healthy") == 3


@pytest.mark.parametrize(
    ("state", "guests", "is_offered"),
    [
        ("online", 0, True),
        ("online", 1, False),
        ("offline", 0, False),
        ("asleep", 0, False),
    ],
)
def test_spreading_is_offered_when_a_failed_node_is_back_and_empty(
    monkeypatch: pytest.MonkeyPatch, state: str, guests: int, is_offered: bool
) -> None:
    lost = Incident(1.7e9, "failover", "n2", "n2 stopped answering")
    monkeypatch.setattr(status, "last_failover", lambda _: lost)
    nodes = (*WELL.nodes, NodeRow("n2", state, guests, 0, 16, 0, 65536))
    assert ("--spread" in shown(WELL._replace(nodes=nodes))[0]) is is_offered
