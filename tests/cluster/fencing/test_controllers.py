"""Controllers on a real cluster: whose they are, and what is told when one refuses."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUEST = "web1"
FAILED_S = 90.0
ANSWER_S = 60.0
FAILOVER_S = 120.0


def give(lab: Lab, node: Node, *parameters: str) -> None:
    """Set parameters of a node's fence device."""
    lab.cluster.pcs("stonith", "update", f"fence-{node.name}", *parameters)


@pytest.fixture
def unlisted(lab: Lab) -> Iterator[Lab]:
    """Give the lab with devices that name no node; they name theirs again later."""
    for node in lab.nodes:
        give(lab, node, "pcmk_host_list=")
    lab.wait_idle()
    yield lab
    for node in lab.nodes:
        give(lab, node, f"pcmk_host_list={node.name}")
    lab.wait_idle()


def test_a_device_without_a_host_list_powers_nobody_off_for_another(
    unlisted: Lab, watch: Watch
) -> None:
    first, second, *_ = unlisted.nodes
    asked = ["stonith_admin", "--fence", second.name, "--timeout", "40"]
    assert first.run(asked, ANSWER_S, check=False).code != 0
    assert [node.power() for node in unlisted.nodes] == ["on"] * len(unlisted.nodes)
    checked = first.run(["vmha", "check", "--no-ask"], ANSWER_S, check=False).stdout
    assert "fence-device-owner" in checked


@pytest.fixture
def refusing(lab: Lab) -> Iterator[Node]:
    """Give the guest's node, with a controller that refuses the cluster's password."""
    node = lab.node(lab.cluster.wait_running(GUEST))
    give(lab, node, "password=not-this-one")
    yield node
    give(lab, node, f"password={node.bmc.password}")
    lab.recover()
    lab.cluster.pcs("resource", "cleanup")


@pytest.mark.long
def test_a_node_that_cannot_be_fenced_is_explained_and_can_be_confirmed(
    lab: Lab, watch: Watch, refusing: Node
) -> None:
    refusing.power_off()
    speaker = lab.cluster.speaker()
    end = time.monotonic() + FAILED_S
    told = ""
    while "has failed" not in told:
        assert time.monotonic() < end, told
        time.sleep(1)
        told = speaker.run(["vmha", "explain", GUEST], ANSWER_S, check=False).stdout
    shown = speaker.run(["vmha", "status"], ANSWER_S, check=False).stdout
    for text in (told, shown):
        assert f"fence-{refusing.name}: " in text
        assert "password_file" in text
        assert f"pcs stonith confirm {refusing.name}" in text
    assert lab.cluster.where(GUEST) in ([], [refusing.name])
    speaker.run(["stonith_admin", "--confirm", refusing.name], ANSWER_S)
    others = [node.name for node in lab.nodes if node is not refusing]
    end = time.monotonic() + FAILOVER_S
    while not set(lab.cluster.where(GUEST)) & set(others):
        assert time.monotonic() < end
        time.sleep(0.5)
