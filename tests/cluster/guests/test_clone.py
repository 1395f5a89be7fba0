"""A new guest from a copy joins the cluster beside its original, or leaves no trace."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest
from cluster.backup.test_backup import STORE, protected
from cluster.counting import GUEST, counting, home
from cluster.doctor.test_doctor import connect

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.watch import Watch

__all__ = ["counting", "protected"]
NEW, CHECK = "data2", "data1-check"
MAKES_S = 400.0


@pytest.fixture
def connected(protected: Lab) -> Iterator[Lab]:
    """The lab with the guest that is backed up; its nodes reach each other by ssh."""
    connect(protected)
    yield protected
    known = protected.cluster.run(["crm_resource", "--list-raw"]).stdout.split()
    for name in (NEW, CHECK):
        if name in known:
            protected.cluster.pcs("resource", "delete", name, timeout_s=120)
        protected.cluster.speaker().run(["sh", "-c", f"rm -f /shared/{name}*"])


def ask(lab: Lab, *words: str) -> dict[str, Any]:
    """Run ``vmha`` where the guest runs, and return its answer."""
    said = home(lab).run(["vmha", *words, "--yes", "--json"], MAKES_S, check=False)
    answer: dict[str, Any] = json.loads(said.stdout)
    return answer


@pytest.mark.long
def test_a_new_guest_joins_the_cluster_beside_its_original(
    connected: Lab, watch: Watch
) -> None:
    lab = connected
    files = [node.path(lab.guest_file(NEW)) for node in lab.nodes]
    refused = ask(lab, "clone", GUEST, NEW)
    assert "does not count" in refused["refused"][0], "the lab has no capacities"
    assert not any(file.exists() for file in files)

    made = ask(lab, "clone", GUEST, NEW, "--memory", "96", "--force")
    assert made["done"], made
    assert len({file.read_text() for file in files}) == 1
    node = lab.node(lab.cluster.wait_running(NEW))
    uuid = node.run(["virsh", "domuuid", NEW]).stdout.strip()
    assert uuid == made["uuid"]
    assert uuid != home(lab).run(["virsh", "domuuid", GUEST]).stdout.strip()

    beside = ask(lab, "backup", "restore", GUEST, "--as", CHECK, "--force")
    assert beside["done"], beside
    assert lab.cluster.wait_running(CHECK)
    meta = lab.cluster.run(["crm_resource", "-r", CHECK, "--query-xml"]).stdout
    assert STORE not in meta, "a guest for a check needs no backup"
    assert watch.breaks(GUEST) == []
