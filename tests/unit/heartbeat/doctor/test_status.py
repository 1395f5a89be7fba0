"""``vmha status`` as a person sees it: what asks for somebody comes first."""

from __future__ import annotations

import argparse
import io
import json
import re
from functools import partial
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext

from vmha.heartbeat.api.overview import Status
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.cluster.observed import Fencing, Observed
from vmha.heartbeat.cluster.services import SILENT, Run, Service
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
    found: Overview, kind=io.StringIO, failover=None, **options
) -> tuple[str, int]:
    out = kind()
    streams = Streams(out, io.StringIO(), {})
    arguments = argparse.Namespace(**{"json": False, "all": False, **options})
    code = status.answer(Status(found, failover), arguments, streams)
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


def test_the_last_failover_is_shown_and_its_fencing_is_not_repeated() -> None:
    assert "Last fencing: n2" in shown(WELL)[0]
    lost = Incident(1.7e9, "failover", "n2", "n2 stopped answering")
    after = partial(shown, failover=lost)
    text, _ = after(WELL)
    assert "n2 stopped answering" in text
    assert "Last fencing" not in text
    assert json.loads(after(WELL, json=True)[0])["failover"]["at_s"] == 1.7e9
    failed = WELL.fencings[0]._replace(status="failed")
    assert "Last fencing" in after(WELL._replace(fencings=(failed,)))[0]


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
    found = [p.text for p in Status(WELL._replace(guests=tuple(lost))).problems]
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

    def read(_):
        name = f'<nvpair name="cluster-name" value="after{len(pauses)}"/>'
        options = f"<cluster_property_set>{name}</cluster_property_set>"
        options = f"<crm_config>{options}</crm_config>"
        return parsed(f"<cib><configuration>{options}</configuration></cib>")

    def pause(seconds: float) -> None:
        pauses.append(seconds)
        if len(pauses) == 3:
            raise KeyboardInterrupt

    monkeypatch.setattr("time.sleep", pause)
    state = Observed("n1", "", True, {}, {}, (), ())
    context = FakeContext(SimpleNamespace(read=read), state=state)
    context.is_saved = True
    code, text, _ = context.vmha("status", "--watch", "4")
    assert (pauses, code) == ([4.0] * 3, 0)
    assert re.findall(r"after(.): healthy", text) == ["0", "1", "2"]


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
    state: str, guests: int, is_offered: bool
) -> None:
    lost = Incident(1.7e9, "failover", "n2", "n2 stopped answering")
    after = partial(shown, failover=lost)
    nodes = (*WELL.nodes, NodeRow("n2", state, guests, 0, 16, 0, 65536))
    assert ("--spread" in after(WELL._replace(nodes=nodes))[0]) is is_offered


MANY = [f"g{number}" for number in range(40)]


@pytest.mark.parametrize(
    ("fault", "code", "subjects"),
    [
        ({"has_quorum": False}, "no-quorum", []),
        ({"unvoted": ("n1",)}, "vote-missing", ["n1"]),
        ({"nodes": [WELL.nodes[0]._replace(state="lost")]}, "node-not-online", ["n1"]),
        (
            {"guests": [GuestRow(g, "", 1, "down", None, "full") for g in MANY]},
            "guest-down",
            MANY,
        ),
        (
            {"guests": [WELL.guests[0]._replace(state="paused")]},
            "guest-paused",
            ["app"],
        ),
        ({"starting": WELL.guests[:1]}, "guest-starting", ["app"]),
        ({"banned": [("why", "app")]}, "guest-held", ["app"]),
        ({"restarted": [("why", "app")]}, "guest-restarted", ["app"]),
        ({"mounts": [("why", "nfs")]}, "mount-failed", ["nfs"]),
        ({"withheld": [("why", "app")]}, "retry-withheld", ["app"]),
        (
            {"services": [Service("app", "tcp/1", SILENT, run=Run("a", "1", 1, True))]},
            "service-silent",
            ["app"],
        ),
        ({"outgrown": [("why", "app")]}, "guest-outgrown", ["app"]),
        ({"devices": [DeviceRow("d", "", (), False, "")]}, "fence-device-fails", ["d"]),
        ({"unfenced": ("n1",)}, "no-fence-device", ["n1"]),
        ({"margin": Margin(0, 1, "no room")}, "margin-not-met", []),
        ({"margin": Margin(0, 1, "old", is_current=False)}, "forecast-outdated", []),
        ({"alerts": ("Nobody sends.",)}, "alerts-unsent", []),
    ],
)
def test_a_program_gets_each_problem_that_a_person_sees(fault, code, subjects):
    text, exit_code = shown(WELL._replace(**fault), json=True)
    (problem,) = json.loads(text)["problems"]
    assert (exit_code, problem["code"], problem["subjects"]) == (1, code, subjects)
    assert problem["text"] in " ".join(shown(WELL._replace(**fault))[0].split())


def test_a_healthy_cluster_has_an_empty_list_of_problems():
    assert json.loads(shown(WELL, json=True)[0])["problems"] == []
