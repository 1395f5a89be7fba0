"""Two sites whose CIBs are in memory, and whose line is a function call."""

from __future__ import annotations

import uuid

from lxml import etree

from lab.operations import Case, guests
from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.vm import ownership as agent
from vmha.heartbeat.cluster.ownership import with_ticket
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import booth, takeover
from vmha.heartbeat.site.owners import Owners


class Site(guests.Cluster):
    """Its guest db1 runs whenever the agent would start it.

    ``unclean`` are the nodes that have not answered since the others restarted.
    """

    def __init__(self, own, peer, folder, monkeypatch, resources):
        super().__init__(resources)
        self.paired = replicas.Pairing(peer, own, str(folder))
        self.owners, self.is_silent = Owners(self.context, self.paired), False
        self.context.state, self.unclean = self._state, set()
        self.enter = lambda: monkeypatch.setenv("VMHA_SITES", str(folder / own))
        self.enter()
        self.paired.keys.mkdir(parents=True)
        replicas.PAIRING.save(self.paired.keys / replicas.SITE, self.paired)

    def _state(self, _deadline):
        state = self.context.observed
        is_up = self.may_start() and self.cib.get("have-quorum") != "0"
        return state if is_up else state._replace(resources={})

    def read(self, deadline):
        resources = self.context.state(deadline).resources
        running = {name: r.nodes[0] for name, r in resources.items() if r.nodes}
        status = self.cib.find("status")
        status[:] = status.findall("tickets")
        for state in with_state(self.cib, running).findall("status/node_state"):
            if state.get("uname") not in self.unclean:
                status.append(state)
        return self.cib

    def amend(self, make, deadline):
        self.context.effect("amend")
        self.cib = make(self.cib)
        return self.cib

    def delete(self, paths, deadline):
        for element in self.cib.xpath("|".join(paths)):
            element.getparent().remove(element)

    def set_options(self, values):
        pairs = self.cib.find(".//cluster_property_set")
        for name, value in values.items():
            etree.SubElement(pairs, "nvpair", id=name, name=name, value=value)

    def grant(self, ticket, expires="2000000000"):
        self.cib = with_ticket(self.cib, ticket)
        self.cib.find(f".//ticket_state[@id='{ticket}']").set("expires", expires)

    def cold_start(self):
        self.cib.find("status").clear()

    def may_start(self):
        try:
            agent.require(Configuration(self.cib), "db1")
        except Refused:
            return False
        return True

    def resume(self, *words):
        self.enter()
        return self.context.vmha("site", "resume", *words)

    def tick(self):
        return self.resume("--automatic")[0]

    def fail_over(self, is_confirmed=True):
        with takeover.taking(self.context, self.paired, {"db1": 1}, is_confirmed):
            pass

    def proof(self):
        return takeover.proofs(self.context, self.paired, ["db1"])["db1"]


def set_meta(site, guest, name, value):
    primitive = Configuration(site.cib).primitives[guest]
    for pair in primitive.findall(f"meta_attributes/nvpair[@name='{name}']"):
        pair.getparent().remove(pair)
    if value:
        pairs = etree.SubElement(primitive, "meta_attributes", id=f"s{uuid.uuid4()}")
        etree.SubElement(pairs, "nvpair", id=f"{guest}-{name}", name=name, value=value)


def two_sites(folder, monkeypatch):
    """Return north, which has sent db1, and south."""
    south = Site("south", "north", folder, monkeypatch, ())
    north = Site("north", "south", folder, monkeypatch, ("db1",))

    def ask(paired, _cib):
        if north.is_silent or south.is_silent:
            raise Unreachable(f"site {paired.site} does not answer")
        return {"north": north, "south": south}[paired.site].owners.peer_status()

    monkeypatch.setattr(takeover, "ask", ask)
    monkeypatch.setattr(booth, "CONFIG", str(folder / "booth.conf"))
    set_meta(north, "db1", "vmha-replica-site", "south")
    south.owners.admit("db1", north.owners.sending("db1"))
    return north, south


def _resume(folder, monkeypatch):
    north, south = two_sites(folder, monkeypatch)
    north.cold_start()
    north.context.effects.clear()
    south.is_silent = True
    words = ["site", "resume", "--confirm-off", "south", "--yes"]
    return Case(north.context, words, north.may_start, beside="startup waits for it")


CASES = {"ResumeSite": _resume}
