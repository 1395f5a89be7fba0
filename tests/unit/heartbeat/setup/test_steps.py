"""What each step hands to which machine, and what none of them may show."""

from __future__ import annotations

import base64
import io
import subprocess
import tarfile
from collections import defaultdict
from typing import TYPE_CHECKING

import pytest
from unit.heartbeat.setup.test_plan import bare, member, site

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.machine import PACKAGES
from vmha.heartbeat.setup.plan import Step
from vmha.heartbeat.setup.steps import LEAVE_GUESTS, Steps

if TYPE_CHECKING:
    from pathlib import Path

    from vmha.agents.protocol.deadline import Deadline

NAMES = ("node1", "node2")


class Shells:
    """The machines' shells; ``refused`` has what one of them answers to a word."""

    def __init__(self) -> None:
        self.scripts: defaultdict[str, list[str]] = defaultdict(list)
        self.given: defaultdict[str, list[str]] = defaultdict(list)
        self.refused = ""

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        assert not deadline.expired()
        self.scripts[node].append(script)
        self.given[node].append(stdin)
        if self.refused and self.refused in script:
            raise Refused("permission denied")
        return ""


@pytest.fixture
def shells() -> Shells:
    return Shells()


def steps(shells: Shells, *debs: Path) -> Steps:
    return Steps(shells, NAMES, "vms", debs)  # type: ignore[arg-type]


def test_only_a_machine_without_vmha_gets_its_files(
    shells: Shells, tmp_path: Path
) -> None:
    deb = tmp_path / "vmha_1_all.deb"
    deb.write_text("a package")
    machines = site(bare(1), member(2, packages=frozenset({*PACKAGES})))
    todo = plan.steps(machines)[0]
    steps(shells, deb).take(todo, machines)
    sent = {}
    for name in NAMES:
        archive = io.BytesIO(base64.b64decode(shells.given[name][0]))
        with tarfile.open(fileobj=archive) as files:
            sent[name] = files.getnames()
    assert sent == {"node1": [deb.name], "node2": []}
    assert "set -- chrony\n" in shells.scripts["node2"][0]
    assert "corosync" in shells.scripts["node1"][0]


def test_keys_are_exchanged_and_then_tried(shells: Shells) -> None:
    machines = site(member(1), member(2))
    todo = Step(plan.TRUST, ("node2",), "")
    steps(shells).take(todo, machines)
    users, known = shells.given["node2"][0].split("\n\n")
    assert users == "ssh-ed25519 AAAAu1 root@node1"
    assert known == "node1 ssh-ed25519 AAAAh1\n"
    assert shells.scripts["node1"] == [
        "ssh -n -o BatchMode=yes -o StrictHostKeyChecking=yes -l root node2 true"
    ]


def test_the_token_of_pcs_is_in_no_script(shells: Shells) -> None:
    """Whoever has it may configure the cluster."""
    machines = site(bare(1), bare(2))
    steps(shells).take(Step(plan.CLUSTER, NAMES, ""), machines)
    (token,) = {text for given in shells.given.values() for text in given if text}
    every = [script for scripts in shells.scripts.values() for script in scripts]
    assert not any(token in script for script in every)
    made = [script for script in every if "pcs cluster setup" in script]
    assert len(made) == 1, "one node makes it for all"


def test_a_failure_names_its_machine(shells: Shells) -> None:
    shells.refused = "mask libvirt-guests"
    todo = Step(plan.GUESTS, ("node2",), "")
    with pytest.raises(Refused, match=r"^node2: permission denied$"):
        steps(shells).take(todo, site(bare(1), bare(2)))


def test_a_stopped_member_is_started_without_pcsd(shells: Shells) -> None:
    shells.refused = "pcs "
    steps(shells).take(Step(plan.START, ("node2",), ""), site(member(1), member(2)))
    started = [n for n in NAMES if "start pacemaker" in "".join(shells.scripts[n])]
    assert started == ["node2"]


@pytest.mark.parametrize("has_dnsmasq", [True, False])
def test_libvirts_own_network_is_started_only_where_it_can_run(tmp_path, has_dnsmasq):
    programs = (
        ["virsh", "systemctl", "dnsmasq"] if has_dnsmasq else ["virsh", "systemctl"]
    )
    for name in programs:
        (tmp_path / name).write_text(f'#!/bin/sh\necho "$*" >>{tmp_path}/calls\n')
        (tmp_path / name).chmod(0o755)
    (tmp_path / "grep").symlink_to("/bin/grep")
    subprocess.run(["/bin/sh", "-c", LEAVE_GUESTS], env={"PATH": tmp_path}, check=True)
    calls = (tmp_path / "calls").read_text()
    assert ("net-start default" in calls) == has_dnsmasq
    assert calls.endswith("mask libvirt-guests\n")
