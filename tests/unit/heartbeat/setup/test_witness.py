"""Which machine may be a witness; two nodes are never without a rule for a tie."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from unit.heartbeat.setup.test_command import FILE, Servers, ran, servers
from unit.heartbeat.setup.test_joining import ALL, codes
from unit.heartbeat.setup.test_plan import NAMES, bare, conf, member, site

from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.render.model import QDevice
from vmha.heartbeat.setup import witness
from vmha.heartbeat.setup.witness import Host, Votes, Witness

if TYPE_CHECKING:
    from pathlib import Path

    from vmha.heartbeat.setup.machine import Machine

__all__ = ["servers"]  # a fixture

DEVICE = "\nquorum {\n device {\n net {\n host: 192.0.2.9\n }\n }\n}"
PAIR = [member(1), member(2)]
WITNESSED = [member(n, corosync=conf(*NAMES) + DEVICE) for n in (1, 2)]
HOST = Host(bare(9))


@pytest.mark.parametrize(
    ("nodes", "online", "host", "expected"),
    [
        (PAIR, 2, HOST, []),
        (PAIR, 1, HOST, ["offline"]),
        (PAIR, 2, Host(member(2)), ["inside"]),
        (PAIR, 2, Host(bare(9), is_guest=True), ["inside"]),
        (PAIR, 2, Host(bare(9, system="alpine 3")), ["system"]),
        (PAIR, 2, Host(bare(9), clusters=("vms",)), ["same-name"]),
        (WITNESSED, 2, Host(bare(9), clusters=("vms",)), []),
        (WITNESSED, 2, Host(bare(8)), ["other-witness"]),
        (WITNESSED, 1, None, ["offline"]),
        ([member(1), bare(2)], 2, HOST, ["other-cluster"]),
        ([member(n, corosync=conf(*ALL)) for n in (1, 2, 3)], 3, HOST, ["odd"]),
    ],
)
def test_a_change_of_the_votes_that_would_harm_is_refused(
    nodes: list[Machine], online: int, host: Host | None, expected: list[str]
) -> None:
    found = witness.obstacles(site(*nodes), {"node1": Votes(online)}, host)
    assert [one.code for one in found] == expected


def test_no_third_node_joins_two_with_a_witness() -> None:
    assert codes(*WITNESSED, bare(3)) == ["witness"]


@pytest.mark.parametrize("address", ["192.0.2.9", "2001:db8::9"])
def test_the_file_gets_the_witness_in_place_of_the_tie_break(address: str) -> None:
    before = f"{FILE}quorum:  # ours\n  two_node: true\n  tie_break_s: 5\n"
    text = witness.with_witness(before, address)
    file = parse(text, "f")
    assert (file.qdevice, file.tie_break_s) == (QDevice(address), None)
    assert "# ours" in text
    assert parse(witness.without_witness(text), "f").two_node


@pytest.fixture
def silent(
    servers: Servers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Servers:
    """Return servers that count no vote but their own."""
    (tmp_path / "vmha.yaml").write_text(FILE)
    monkeypatch.setattr(witness, "VOTES_S", 0.0)
    monkeypatch.setattr(Witness, "look", lambda *_: HOST)
    monkeypatch.setattr("vmha.heartbeat.setup.fencing.is_applied", lambda *_: True)
    monkeypatch.setattr(Witness, "votes", lambda _: {"node1": Votes(2, 2)})
    return servers


def test_a_witness_that_is_not_reached_is_not_added(silent: Servers) -> None:
    code, shown = ran("--witness", "node9", "--yes")
    assert (code, str(witness.PORT) in shown) == (2, True)
    assert "pcs quorum" not in "".join(silent.scripts)


def test_the_tie_break_stays_until_the_witness_votes(silent: Servers) -> None:
    silent.now = WITNESSED
    code, shown = ran("--witness", "node9", "--yes")
    assert (code, "--no-witness" in shown) == (2, True)
    assert "vmha apply" not in "".join(silent.scripts)


def test_the_tie_break_is_back_before_the_witness_goes(silent: Servers) -> None:
    silent.now = WITNESSED
    assert ran("--no-witness", "--yes")[0] == 0
    every = "".join(silent.scripts)
    assert every.index("vmha apply") < every.index(witness.REMOVE)
