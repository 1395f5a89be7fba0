"""A running container is added, backed up, cloned, reverted, restored and resized.

Each command is given on another node than the container's.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest
from cluster.apply.test_apply import applied, empty, lab, put, vmha, written
from cluster.containers.test_containers import COUNTS_S, HOME, NAME, PREPARE, Box
from cluster.doctor.test_doctor import connect
from lab import Lab
from lab.hosts import trees
from lab.waiting import until

__all__ = ["empty", "lab"]
CLONE = "box2"
COMMAND_S = 300.0
CONSOLE = f"(sleep 15; printf '\\035') | script -qec 'vmha console {NAME}' /dev/null"
CLASSES = """\
classes:
  small: {priority: 1, backup: {folder: /shared/copies}, limits: {cpu_percent: 40}}
"""


@pytest.fixture
def box(empty: Lab) -> Iterator[Box]:
    """A container on the shared storage of a cluster without guests."""
    connect(empty)
    for node in empty.nodes:
        node.run(["sh", "-c", PREPARE])
    container = Box(empty)
    container.install()
    init = container.home / "root/init"
    init.write_text(init.read_text().replace("sleep", "echo counting; sleep"))
    trees.fill(container.home / "root/data")
    (container.home.parent / "copies").mkdir()
    put(empty, written(empty).partition("guests:")[0] + CLASSES)
    applied(empty)
    yield container
    for name in (NAME, CLONE):
        vmha(empty, "stop", name, "--yes")


def ask(lab: Lab, *words: str) -> Any:
    node = next(n for n in lab.nodes if n.name not in lab.cluster.where(NAME))
    done = node.run(["vmha", *words, "--json"], COMMAND_S, check=False)
    assert done.code == 0, done.stdout + done.stderr
    lab.wait_idle()
    return json.loads(done.stdout)


def enforced(lab: Lab) -> tuple[int, int]:
    """Return the container's quota and memory, as libvirt reads them in the kernel."""
    node = lab.node(lab.cluster.wait_running(NAME))
    line = ["virsh", "-c", "lxc:///system", f"schedinfo {NAME}; memtune {NAME}"]
    words = node.run(line).stdout.split()
    quota, memory = (words[words.index(n) + 2] for n in ("vcpu_quota", "hard_limit"))
    return int(quota), int(memory) // 1024


@pytest.mark.long
def test_a_running_container_gets_the_same_care_as_a_machine(
    lab: Lab, box: Box
) -> None:
    data, clone = box.home / "root/data", box.home / f"{CLONE}-root"
    first = trees.described(data)
    ask(lab, "add", f"{HOME}/box.xml", "--class", "small", "--yes")
    box.await_start(1, COUNTS_S)
    (copy,) = ask(lab, "backup", "create", NAME)["copies"]
    assert copy["frozen_s"]
    (listed,) = ask(lab, "list")["guests"]
    assert listed["kind"] == "container"

    (data / "listed").write_text("after the backup")
    second = trees.described(data)
    made = ask(lab, "clone", NAME, CLONE, "--yes")
    assert trees.described(clone / "data") == second
    assert (clone / "etc/machine-id").read_text().strip() == made["uuid"].replace(
        "-", ""
    )
    count = clone / "count"
    until(COUNTS_S, lambda: len({*count.read_text().split()}) == 2, "no clone counts")

    ask(lab, "snapshot", "create", NAME, "update")
    assert len(box.starts()) == 1, "no copy has restarted it"
    (data / "ping").unlink()
    ask(lab, "snapshot", "revert", NAME, "update", "--yes")
    assert trees.described(data) == second
    box.await_start(2, COUNTS_S)

    ask(lab, "backup", "restore", NAME, "--at", copy["name"], "--yes")
    assert trees.described(data) == first
    box.await_start(2, COUNTS_S)
    ask(lab, "backup", "confirm", NAME, "--yes")
    assert not (box.home / "root.vmha-former").exists()

    ask(lab, "resize", NAME, "--cpu", "2", "--memory", "96", "--yes")
    assert enforced(lab) == (200_000, 96)
    ask(lab, "limit", "--yes")
    assert enforced(lab) == (80_000, 96)
    assert len(box.starts()) == 2, "neither has restarted it"
    lab.cluster.pcs("resource", "ban", NAME, "--wait=90", timeout_s=100)
    box.await_start(3, COUNTS_S)
    assert enforced(lab) == (80_000, 96)
    assert trees.described(clone / "data") == second
    assert "counting" in lab.nodes[0].run(["sh", "-c", CONSOLE], COMMAND_S).stdout
