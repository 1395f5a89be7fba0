"""A node is switched off only if the others can go on; only a record proves it."""

from __future__ import annotations

import json
import subprocess
from contextlib import nullcontext
from typing import TYPE_CHECKING

import pytest
from unit.heartbeat.setup.test_plan import FENCED, member, site

from vmha.agents.mirror.published import Condition, Report
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.records.unproven import FOLDER
from vmha.heartbeat.setup import plan, proof

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

ON = {"node1": True, "node2": True}
OFF = {"node1": True, "node2": False}
AT_S = 1000.0


def shown(online: dict[str, bool], has_quorum: bool = True) -> str:
    """Return crm_mon's XML of these nodes."""
    nodes = "".join(
        f'<node name="{name}" type="member" online="{str(is_on).lower()}"/>'
        for name, is_on in online.items()
    )
    dc = f'<current_dc name="node1" with_quorum="{str(has_quorum).lower()}"/>'
    parts = f"<summary>{dc}</summary><nodes>{nodes}</nodes>"
    return f"<pacemaker-result>{parts}</pacemaker-result>"


class Cluster:
    """Two nodes as crm_mon shows them, one look after the other."""

    def __init__(self, looks: Iterable[str], fenced: str = "node2") -> None:
        self.looks = iter(looks)
        self.fenced = fenced
        self.orders: list[str] = []
        self.votes = ""
        self.seen_s = AT_S + 2.1

    def run(self, node: str, script: str, _: object) -> str:
        """Answer a script of the proof, which none but the partner may run."""
        assert node == "node1"
        if script == proof.SEES:
            return next(self.looks)
        if script == proof.WITNESS:
            return self.votes
        if script == proof.RECORDS:
            event = {"kind": "fenced", "subject": self.fenced, "result": "ok"}
            return json.dumps({**event, "at_s": self.seen_s})
        self.orders.append(script)
        return f"{AT_S}\n"


@pytest.fixture(autouse=True)
def _quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proof, "PAUSE_S", 0.0)


def prove(cluster: Cluster) -> proof.Proven:
    found = proof.Proof(cluster, ["node1", "node2"], FENCED)  # type: ignore[arg-type]
    return found.of("node2", lambda _: None)


def test_a_node_is_proven_when_it_was_seen_off_and_is_back() -> None:
    looks = map(shown, (ON, ON, OFF, OFF, ON))
    cluster = Cluster(looks)
    assert prove(cluster).off_s == pytest.approx(2.1)
    assert len(cluster.orders) == 1
    assert next(looks, None) is None, "it waits until the node is back"


@pytest.mark.parametrize("look", [shown(OFF), shown(ON, False), shown({"node1": True})])
def test_nobody_is_switched_off_in_a_cluster_that_is_not_whole(look: str) -> None:
    cluster = Cluster([look])
    with pytest.raises(Refused, match="node2 is not switched off"):
        prove(cluster)
    assert cluster.orders == []


def test_nobody_is_switched_off_while_the_witness_does_not_vote() -> None:
    cluster = Cluster([shown(ON)])
    cluster.votes = "         1          1   A,NV,NMW node1 (local)\n"
    with pytest.raises(Refused, match="witness"):
        prove(cluster)
    assert cluster.orders == []


def test_a_fencing_that_no_agent_has_seen_proves_nothing() -> None:
    with pytest.raises(Refused, match="no fence agent of vmha"):
        prove(Cluster([shown(ON)], fenced="node9"))


@pytest.mark.parametrize(
    ("effect", "is_proven"),
    [("rm life", True), ("echo 2 >life", True), (":", False), ("exit 1", False)],
    ids=["silent", "booted again", "another server was off", "the partner was off"],
)
def test_the_node_itself_must_have_been_off(
    tmp_path: Path, effect: str, is_proven: bool
) -> None:
    cluster = Cluster(map(shown, (ON, OFF, ON)))
    prove(cluster)
    timeout = 'timeout() { [ "$2" = ssh ] || touch marked; cat life; }'
    tools = f"{timeout}; stonith_admin() {{ {effect}; }}\n"
    script = tools + cluster.orders[0].replace(FOLDER, str(tmp_path))
    (tmp_path / "life").write_text("1")
    done = subprocess.run(["/bin/sh", "-c", script], cwd=tmp_path, check=False)
    assert (done.returncode == 0) == is_proven
    assert bool((tmp_path / "node2").read_text()) != is_proven
    assert (tmp_path / "marked").exists() == is_proven


def on_node(tmp_path, fences, stops="true"):
    """Run the partner's script; return its exit code and what has happened to node2."""
    cluster = Cluster(map(shown, (ON, OFF, ON)))
    prove(cluster)
    tools = f"""
    timeout() {{
        case "$*" in
        *boot_id*) cat life ;;
        *"systemctl stop pacemaker"*) {stops} && echo leaves >>log ;;
        *"systemctl start"*) echo joins >>log ;;
        esac
    }}
    stonith_admin() {{ echo fencing >>log; {fences}; }}
    """
    (tmp_path / "life").write_text("1")
    script = tools + cluster.orders[0].replace(FOLDER, ".")
    done = subprocess.run(["/bin/sh", "-c", script], cwd=tmp_path, check=False)
    return done.returncode, (tmp_path / "log").read_text().split()


def test_the_node_leaves_first_so_that_pacemaker_does_not_fence_it_again(tmp_path):
    assert on_node(tmp_path, "echo 2 >life") == (0, ["leaves", "fencing"])


@pytest.mark.parametrize("fences", ["false", ":"], ids=["fails", "another server"])
def test_a_node_that_stays_on_joins_again(tmp_path, fences):
    assert on_node(tmp_path, fences) == (1, ["leaves", "fencing", "joins"])


def test_a_node_whose_pacemaker_does_not_stop_is_not_switched_off(tmp_path):
    assert on_node(tmp_path, "echo 2 >life", stops="false") == (1, ["joins"])


@pytest.mark.parametrize(("age_s", "is_proven"), [(0, True), (3600, False)])
def test_a_reset_by_the_watchdog_does_not_prove_the_controller(
    tmp_path, monkeypatch, age_s, is_proven
):
    monkeypatch.setattr(proof.fencing, "resets_itself", lambda *_: True)
    cluster = Cluster(map(shown, (ON, OFF, ON)))
    cluster.seen_s -= age_s
    with nullcontext() if is_proven else pytest.raises(Refused, match="controller"):
        prove(cluster)
    tools = 'timeout() { [ "$2" = ssh ] || touch marked; date +%N; }\n'
    for order in cluster.orders:
        script = f"{tools}stonith_admin() {{ :; }}\n{order.replace(FOLDER, '.')}"
        subprocess.run(["/bin/sh", "-c", script], cwd=tmp_path, check=True)
    assert (tmp_path / "marked").exists() == is_proven
    assert bool((tmp_path / "node2").read_text()) != is_proven


def test_the_node_with_the_only_good_copy_is_not_switched_off(monkeypatch):
    sides = {"node1": Condition.DISKLESS, "node2": Condition.PEER_DISKLESS}
    mirror = GuestMirror("db", "db", {n: Report(c) for n, c in sides.items()}, True)
    monkeypatch.setattr(proof.mirrors, "look", lambda *_: (mirror,))
    cluster = Cluster([shown(ON)])
    with pytest.raises(Refused, match="not protected"):
        prove(cluster)
    assert cluster.orders == []


def test_the_record_of_a_failed_proof_does_not_count_in_the_next_run() -> None:
    partner = member(1, failed_proofs=frozenset({"node2"}))
    assert plan.unproven(site(partner, member(2))) == ["node2"]
