"""What is known before a change: a new card fits into the guest and the cluster."""

from __future__ import annotations

import os
from unittest.mock import Mock

import pytest
from lab.operations.resize import Hosts
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.guests.resize import calls, journal, node, plan, slots
from vmha.heartbeat.guests.resize.calls import Nodes, Request
from vmha.heartbeat.guests.resize.cards import Card, Networks, NewCard
from vmha.heartbeat.guests.resize.change import (
    DefinedHardware,
    HardwareRequest,
    Presence,
    Running,
    RunningDisk,
)
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.view import ClusterView

FILE = "/etc/guests/web1.xml"
MAC, USED = "52:54:00:00:00:01", "52:54:00:00:00:02"
HAS = Hardware(1, 1, 1024, 1024, cards=(Card(MAC, "<interface/>"),))
RUNNING = Running(HAS, 1, False, {}, 4096, slots=("0:5", "0:6"))
LINKS = ("bridge lan1",)


class Cluster(Hosts):
    """Three nodes; the guest runs on n2, and n3 does not have it."""

    def reply(self, node, request):
        if request.step == calls.NETWORKS:
            self.files = request.others
            return Networks(() if node == "n3" else LINKS, (MAC, USED))._asdict()
        named = ("0:5",) if node == "n1" else ()  # it was changed after the start
        definition = (
            DefinedHardware(HAS, slots=named)._asdict() if node != "n3" else None
        )
        running = RUNNING._asdict() if node == "n2" else None
        return {"definition": definition, "running": running}


@pytest.fixture
def cluster() -> Cluster:
    return Cluster(["web1"])


def test_a_new_card_has_an_address_and_a_slot_that_nobody_uses(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    drawn = iter([b"\0\0\x02", b"\0\0\x03"])
    monkeypatch.setattr(os, "urandom", lambda _: next(drawn))
    plugged = (NewCard("bridge", "lan1"),)
    known = plan.look(cluster.context, "web1", HardwareRequest(), 1, plugged)
    assert known.refusals == ()
    assert cluster.files == (FILE,)
    assert {*known.change.definitions} == {"n1", "n2"}
    assert journal.FORMAT.read(journal.FORMAT.text(known.change), "") == known.change
    for one in (known.change.running, *known.change.definitions.values()):
        assert (one.before.macs, one.after.macs) == ((), ("52:54:00:00:00:03",))
        xml = f"<domain><devices>{one.after.cards[0].xml}</devices></domain>"
        assert slots.taken(etree.fromstring(xml)) == ("0:6",)


def test_a_card_is_refused_without_its_network(cluster: Cluster) -> None:
    plugged = (NewCard("bridge", "lan2"),)
    known = plan.look(cluster.context, "web1", HardwareRequest(), 1, plugged)
    assert [one.code for one in known.refusals] == ["no-network"]


def test_what_a_node_has_arrives_as_it_was_sent(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    limited = HAS._replace(limits={"cpu": {"shares": 100}}, modules=(7,))
    disks = {"vda": RunningDisk(10, 5, is_fixed=True)}
    running = RUNNING._replace(hardware=limited, disks=disks)
    seen = Presence(DefinedHardware(limited, {"vda": 5}, ("0:5",)), running)
    monkeypatch.setattr(node, "look", lambda *_: seen)
    networks = Networks(LINKS, (MAC,))
    monkeypatch.setattr(node, "networks", lambda *_: networks)
    cluster.own = "n1"
    nodes = Nodes(cluster.context)
    request = Request(calls.LOOK, FILE, "qemu:///system")
    assert nodes.look("n1", request, Deadline(9)) == seen
    request = Request(calls.NETWORKS, FILE, "qemu:///system", others=(FILE,))
    assert nodes.networks("n1", request, Deadline(9)) == networks


def test_a_forced_size_is_counted_too(monkeypatch):
    hosts = Hosts("a")
    pair = "<utilization><nvpair id='a-cpu' name='cpu' value='1'/></utilization>"
    hosts.cib.find(".//primitive").append(etree.fromstring(pair))
    hosts.amend = lambda make, _: setattr(hosts, "cib", make(hosts.cib))
    short = Refusal("host-memory", "too little memory", "--force")
    monkeypatch.setattr(plan, "_reasons", lambda *_: [short])
    monkeypatch.setattr(ClusterView, "forecast", Mock())
    monkeypatch.setattr(plan.margin, "objections", lambda *_: [])
    for flags, code, counted in (((), 1, "1"), (("--force",), 0, "2")):
        assert hosts.context.vmha("resize", "a", "--cpu=2", "--yes", *flags)[0] == code
        assert hosts.cib.xpath("//utilization/*/@value") == [counted]


def test_a_guest_whose_disks_are_half_exchanged_gets_no_new_one():
    """With a disk that its snapshot lacks, the revert could not be finished."""
    hosts = Hosts("a")
    meta = etree.SubElement(hosts.cib.find(".//primitive"), "meta_attributes")
    etree.SubElement(meta, "nvpair", name="vmha-exchange", value="snapshot revert a s")
    resources = hosts.context.observed.resources
    resources["a"] = resources["a"]._replace(nodes=())
    code, _, err = hosts.context.vmha("resize", "a", "--new-disk=1G", "--yes")
    assert (code, hosts.context.effects) == (2, [])
    assert "run vmha snapshot revert a s" in err
