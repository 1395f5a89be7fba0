"""What is known before a change: a new card fits into the guest and the cluster."""

from __future__ import annotations

import os

import pytest
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.guests.resize import (
    asking,
    journal,
    node,
    situation,
    slots,
)
from vmha.heartbeat.guests.resize.asking import Nodes, Request
from vmha.heartbeat.guests.resize.cards import Card, Networks, Wanted
from vmha.heartbeat.guests.resize.change import Asked, Definition, Disk, Running
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.node import Seen

NAMES = ("n1", "n2", "n3")
FILE = "/etc/guests/web1.xml"
CIB = etree.fromstring(f"""\
<cib><configuration><crm_config/><nodes>
{"".join(f"<node id='{n[1]}' uname='{n}'/>" for n in NAMES)}
</nodes><resources>
<primitive id="web1" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="i"><nvpair id="c" name="config" value="{FILE}"/>
</instance_attributes></primitive></resources><constraints/></configuration>
<status/></cib>""")
MAC, USED = "52:54:00:00:00:01", "52:54:00:00:00:02"
HAS = Hardware(1, 1, 1024, 1024, cards=(Card(MAC, "<interface/>"),))
RUNNING = Running(HAS, 1, False, {}, 4096, slots=("0:5", "0:6"))
LINKS = ("bridge lan1",)


class Cluster(Nodes):
    """Three nodes; the guest runs on n2, and n3 does not have it."""

    def __init__(self) -> None:
        self.own = "n1"
        self.files: tuple[str, ...] = ()

    def look(self, node: str, request: Request, deadline: Deadline) -> Seen:
        named = ("0:5",) if node == "n1" else ()  # it was changed after the start
        definition = Definition(HAS, slots=named) if node != "n3" else None
        return Seen(definition, RUNNING if node == "n2" else None)

    def networks(self, node: str, request: Request, deadline: Deadline) -> Networks:
        self.files = request.others
        return Networks(() if node == "n3" else LINKS, (MAC, USED))

    def read(self, deadline: Deadline) -> object:
        return CIB

    def is_idle(self, deadline: Deadline) -> bool:
        return True


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    one = Cluster()
    nodes = {name: NodeState(name, True) for name in NAMES}
    resources = {"web1": ResourceState("web1", "Started", ("n2",))}
    seen = Observed("n1", "", True, nodes, resources, (), ())
    monkeypatch.setattr(situation, "Cluster", lambda _: one)
    monkeypatch.setattr(observed, "look", lambda *_: seen)
    return one


def test_a_new_card_has_an_address_and_a_slot_that_nobody_uses(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    drawn = iter([b"\0\0\x02", b"\0\0\x03"])
    monkeypatch.setattr(os, "urandom", lambda _: next(drawn))
    plugged = (Wanted("bridge", "lan1"),)
    known = situation.look("web1", Asked(), cluster, 1, Deadline(9), None, plugged)
    assert known.refusals == ()
    assert cluster.files == (FILE,)
    assert {*known.change.definitions} == {"n1", "n2"}
    assert journal.FORMAT.read(journal.FORMAT.text(known.change), "") == known.change
    for one in (known.change.running, *known.change.definitions.values()):
        assert (one.before.macs, one.after.macs) == ((), ("52:54:00:00:00:03",))
        xml = f"<domain><devices>{one.after.cards[0].xml}</devices></domain>"
        assert slots.taken(etree.fromstring(xml)) == ("0:6",)


def test_a_card_is_refused_without_its_network(cluster: Cluster) -> None:
    plugged = (Wanted("bridge", "lan2"),)
    known = situation.look("web1", Asked(), cluster, 1, Deadline(9), None, plugged)
    assert [one.code for one in known.refusals] == ["no-network"]


def test_what_a_node_has_arrives_as_it_was_sent(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    limited = HAS._replace(limits={"cpu": {"shares": 100}}, modules=(7,))
    disks = {"vda": Disk(10, 5, is_fixed=True)}
    running = RUNNING._replace(hardware=limited, disks=disks)
    seen = Seen(Definition(limited, {"vda": 5}, ("0:5",)), running)
    monkeypatch.setattr(node, "look", lambda *_: seen)
    networks = Networks(LINKS, (MAC,))
    monkeypatch.setattr(node, "networks", lambda *_: networks)
    nodes = Nodes("n1", {})
    request = Request(asking.LOOK, FILE, "qemu:///system")
    assert nodes.look("n1", request, Deadline(9)) == seen
    request = Request(asking.NETWORKS, FILE, "qemu:///system", others=(FILE,))
    assert nodes.networks("n1", request, Deadline(9)) == networks
