"""``vmha setup --undo`` removes what a set-up has made, and never a guest."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from unit.heartbeat.setup.test_command import FILE, Servers, said, servers
from unit.heartbeat.setup.test_plan import GUEST, bare, cib, conf, member, site

from vmha.heartbeat.command import terminal
from vmha.heartbeat.setup import plan, undoing

if TYPE_CHECKING:
    from pathlib import Path

    from vmha.heartbeat.setup.machine import Machine

__all__ = ["servers"]  # a fixture


@pytest.mark.parametrize(
    "second",
    [
        member(2, cib=cib(GUEST)),
        member(2, cib=cib(GUEST.replace("VirtualMachine", "Filesystem"))),
        member(2, corosync=conf("node1", "node2", "node3")),
        member(2, corosync="}"),
    ],
)
def test_a_cluster_in_use_or_of_other_nodes_stays(
    servers: Servers, second: Machine
) -> None:
    servers.now = [member(1), second]
    assert (said("--undo", "--yes")[0], servers.scripts) == (1, [])


def test_a_guest_that_is_added_during_the_question_keeps_its_cluster(
    servers: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    def agree(*_: object) -> bool:
        servers.now = [member(n, cib=cib(GUEST)) for n in (1, 2)]
        return True

    monkeypatch.setattr(terminal, "is_given", agree)
    assert (said("--undo")[0], servers.scripts) == (2, [])


def test_nothing_is_undone_without_consent(servers: Servers) -> None:
    assert said("--undo")[0] == 2
    assert said("--undo", "--yes", "--dry-run")[0] == 1
    assert servers.scripts == []


def test_only_what_is_left_is_removed_and_the_commands_own_key_stays() -> None:
    assert undoing.missing(site(bare(1), bare(2)), "") == []
    half = site(member(1, corosync="", secrets=("bmc-node2",)), member(2, units={}))
    assert [step[:2] for step in undoing.missing(half, "node1")] == [
        (plan.CLUSTER, ("node2",)),
        (plan.FENCING, ("node1",)),
        (plan.GUESTS, ("node1",)),
        (plan.TRUST, ("node1",)),
    ]


@pytest.mark.usefixtures("servers")
def test_the_cluster_file_is_kept_under_a_free_name(tmp_path: Path) -> None:
    (tmp_path / "vmha.yaml").write_text(FILE)
    (tmp_path / "vmha.yaml.undone").write_text("older")
    assert said("--undo", "--yes")[0] == 0
    found = {one.suffix: one.read_text() for one in tmp_path.glob("vmha.yaml*")}
    assert found == {".undone": "older", ".undone1": FILE}
