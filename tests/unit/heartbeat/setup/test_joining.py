"""A machine joins a cluster whose guests run on; a node leaves when nothing is left."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest
from unit.heartbeat.setup.test_plan import GUEST, NAMES, bare, cib, conf, member

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.render.model import Device, Node
from vmha.heartbeat.setup import accounts, controllers, fencing, leaving, links, plan
from vmha.heartbeat.setup.controllers import Controller
from vmha.heartbeat.setup.leaving import Leaving
from vmha.heartbeat.setup.plan import Site

if TYPE_CHECKING:
    from pathlib import Path

    from vmha.heartbeat.setup.machine import Machine

ALL = (*NAMES, "node3")
FILE = """\
cluster: {name: vms}
nodes:
    node1: {capacity: {cpu: 8, memory_mib: 32768}}  # bought in May
    node2: {capacity: {cpu: 8, memory_mib: 32768}}
guests:
    web: {cpu: 1, memory_mib: 512}
"""


def joining(*machines: Machine) -> Site:
    """Return a site whose last machine is to join the others."""
    return Site(machines, links.common(machines), machines[-1].name)


def codes(*machines: Machine) -> list[str]:
    return [one.code for one in plan.obstacles(joining(*machines), has_packages=True)]


def test_only_the_newcomer_is_added_and_the_cluster_is_not_made_anew() -> None:
    site = joining(member(1), member(2), bare(3))
    found = {step.kind: step.nodes for step in plan.steps(site)}
    assert codes(*site.machines) == []
    assert plan.CLUSTER not in found
    assert {found[k] for k in (plan.JOIN, plan.START, plan.FENCING)} == {("node3",)}
    assert site.addresses["node3"] == ("192.0.2.3",)
    assert plan.unproven(site) == ["node3"], "the others are not switched off for it"


def test_a_machine_with_the_name_of_a_former_node_is_not_proven() -> None:
    """Another one has seen that name off, and it was another server."""
    back = member(2, is_held=True)
    assert plan.unproven(joining(member(1), back)) == ["node2"]
    assert plan.unproven(joining(member(1), member(2))) == []


def test_a_cluster_that_a_killed_run_has_half_enlarged_is_completed() -> None:
    site = joining(member(1, corosync=conf(*ALL)), member(2), bare(3))
    assert codes(*site.machines) == []
    assert plan.JOIN in {step.kind for step in plan.steps(site)}


@pytest.mark.parametrize(
    ("second", "third", "code"),
    [
        (bare(2), bare(3), "other-cluster"),
        (member(2, units={}), bare(3), "offline"),
        (member(2), bare(3, corosync=conf("node3", "node9")), "other-cluster"),
        (member(2), bare(3, cib=cib(GUEST)), "other-cluster"),
        (member(2), bare(3, addresses=("198.51.100.3/24",)), "network"),
    ],
)
def test_a_machine_with_another_cluster_or_network_does_not_join(
    second: Machine, third: Machine, code: str
) -> None:
    assert codes(member(1), second, third) == [code]


def test_the_cluster_file_gets_the_newcomer_and_keeps_its_lines() -> None:
    site = joining(member(1), member(2), bare(3, cpus=8, memory_mib=16384))
    account = Controller("192.0.2.13", "vmha", "secret")
    text = controllers.with_newcomer(FILE, site, account)
    assert set(FILE.splitlines()) < set(text.splitlines())
    assert "secret" not in text
    (node,) = [one for one in parse(text, "f").nodes if one.name == "node3"]
    options = {"ip": "192.0.2.13", "username": "vmha"}
    options["password_file"] = "/etc/pacemaker/bmc-node3"
    device = Device("fence_vmha_ipmi", options)
    expected = Node("node3", ("192.0.2.3",), 8, 16384, 1, 2048, 4.0)
    assert node == Node(**{**vars(expected), "fencing": ((device,),)})


def left(*machines: Machine, is_in_file: bool = False) -> list[str]:
    site = Site(machines, links.common(machines))
    return [step.kind for step in leaving.missing(site, is_in_file)]


def test_what_is_left_of_a_node_that_leaves_is_found_after_each_kill() -> None:
    gone, alone = bare(2, keys=member(2).keys), member(1, corosync=conf("node1"))
    order = [leaving.OUT, leaving.FORGET, leaving.CLEAN]
    assert left(member(1), member(2), is_in_file=True) == order
    assert left(member(1), gone, is_in_file=True) == order
    assert left(alone, gone, is_in_file=True) == order[1:]
    assert left(alone, gone) == order[2:]
    stranger = alone._replace(keys=member(2).keys)
    assert left(stranger, gone) == []


class Servers:
    """Two nodes; what maintenance answers, and what pcs is asked for."""

    own = ""

    def __init__(self, *answers: object) -> None:
        self.answers = list(answers)
        self.asked: list[str] = []
        self.removed: list[str] = []
        self.guests: tuple[str, ...] = ()

    def run(self, node: str, script: str, _: object, __: str = "") -> str:
        assert node == "node1", "the node that leaves is not asked"
        self.asked.append(script)
        return json.dumps(self.answers.pop(0))

    def look(self) -> Site:
        machines = (member(1), member(2, guests=self.guests))
        return Site(machines, links.common(machines))

    def remove(self, name: str, _: Site) -> None:
        self.removed.append(name)

    def leaving(self) -> Leaving:
        anything: Any = self
        return Leaving(anything, anything, self.look())


EMPTY = {"done": False, "kind": "by-hand", "node": "node2"}
BEGUN = {"node": "node2", "phase": "emptying", "command": ""}


@pytest.mark.parametrize(
    ("answers", "words"),
    [
        ([[], EMPTY], "node2 --yes"),
        ([[BEGUN], EMPTY], "--resume"),
        ([[{**BEGUN, "phase": "working"}]], "vmha maintain  --json"),
    ],
    ids=["new", "begun by a run that was killed", "empty already"],
)
def test_a_node_is_removed_once_maintenance_has_emptied_it(
    answers: list[object], words: str
) -> None:
    servers = Servers(*answers)
    servers.leaving().leave()
    assert words in servers.asked[-1]
    assert servers.removed == ["node2"]


def test_maintenance_that_a_killed_run_has_left_at_work_is_waited_for(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(leaving, "PAUSE_S", 0.0)
    at_work = {"errors": [{"message": "vmha maintain runs on node1"}]}
    servers = Servers([BEGUN], at_work, [{**BEGUN, "phase": "working"}])
    servers.leaving().leave()
    assert servers.removed == ["node2"]


@pytest.mark.parametrize(
    ("answers", "guests", "why"),
    [
        ([[], {"done": False, "problem": "web hangs"}], (), "web hangs"),
        ([[], {"done": False, "refused": [{"text": "busy"}]}], (), "busy"),
        ([[{**BEGUN, "node": "node1"}]], (), "node1 is being maintained"),
        ([[{**BEGUN, "command": "reboot"}]], (), "node2 is being maintained"),
        ([[], EMPTY], ("web",), "still runs web"),
        ([{"errors": [{"message": "no cluster"}]}], (), "no cluster"),
    ],
)
def test_a_node_that_is_not_proven_empty_stays(
    answers: list[object], guests: tuple[str, ...], why: str
) -> None:
    servers = Servers(*answers)
    servers.guests = guests
    with pytest.raises(Refused, match=why):
        servers.leaving().leave()
    assert servers.removed == []


def test_a_node_of_another_cluster_keeps_its_accounts_for_fencing() -> None:
    servers = Servers()
    site = joining(member(1), member(2, corosync=conf("node2", "node9")))
    with pytest.raises(Refused, match="node2 is in a cluster"):
        servers.leaving().clean(site)
    assert servers.asked == []


def test_an_old_cluster_file_lets_no_node_leave_or_join(tmp_path: Path) -> None:
    """It would be applied at the end, and take back what others have changed."""
    differs = {"changes": [{"subject": "resource web"}], "conflicts": []}
    (refusal,) = Servers(differs).leaving().obstacles(FILE, "f")
    assert refusal == fencing.DIFFERS.format("f")
    file = tmp_path / "f"
    file.write_text(FILE)
    servers: Any = Servers(differs)
    begun = joining(member(1, corosync=conf(*ALL)), member(2), bare(3))
    accounts.check_current(str(file), begun, servers)
    with pytest.raises(CannotDo, match="differs"):
        accounts.check_current(
            str(file), joining(member(1), member(2), bare(3)), servers
        )


OLD, NEW = {"system": "debian 12"}, {"system": "debian 13"}


@pytest.mark.parametrize(
    ("first", "second", "newcomer", "is_refused"),
    [
        (NEW, NEW, OLD, True),
        (OLD, NEW, OLD, False),  # the older member is the DC
        (OLD, OLD, NEW, False),
        (NEW, NEW, {**OLD, "is_remote": True}, False),
        ({"features": "3.19.0"}, {"features": "3.19.0"}, OLD, True),
        ({"features": "3.19.5"}, {"features": "3.19.5"}, {"features": "3.19.0"}, False),
    ],
)
def test_a_member_that_the_dc_would_reject_does_not_join(
    first: dict, second: dict, newcomer: dict, is_refused: bool
) -> None:
    found = codes(member(1, **first), member(2, **second), bare(3, **newcomer))
    assert ("older-pacemaker" in found) == is_refused
