"""Takes the model's steps with the product's code, on two sites in memory."""

from __future__ import annotations

from contextlib import suppress

from lxml import etree

from lab.operations import guests
from lab.operations.ownership import set_meta, two_sites
from lab.ownership.model import SITES, SiteState
from vmha.agents.cib import Configuration, tickets
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import fence_agent, ownership
from vmha.heartbeat.render import replica
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.site import booth, takeover

BOOTH = "".join(f"ticket = vmha-lease-{site}\nacquire-after = 900\n" for site in SITES)
IS_ON = 0


def replay(trace, has_booth, folder, monkeypatch):
    """Assert that the code is in the model's state after each step."""
    sites = Replay(folder, monkeypatch, has_booth)
    for at, (step, expected) in enumerate(trace.steps):
        sites.take(step)
        before = ", ".join(" ".join(step) for step, _ in trace.steps[: at + 1])
        assert sites.states() == expected, before


class Replay:
    """It has a method for each action of the model, and none for its conditions."""

    def __init__(self, folder, monkeypatch, has_booth):
        self._sites = dict(zip(SITES, two_sites(folder, monkeypatch)))
        self._folder, self._monkeypatch = folder, monkeypatch
        self._off, self._failovers, self._reading = set(), {}, IS_ON
        monkeypatch.setattr(booth, "call", lambda *_: None)
        monkeypatch.setattr(
            fence_agent,
            "call",
            lambda *_: fence_agent.FenceResult(self._reading, "", 0),
        )
        controllers = {node: {"agent": "a"} for node in guests.NODES}
        for name, site in self._sites.items():
            other = {site.paired.site: OtherSite(("n1",), controllers=controllers)}
            site.set_options(replica.properties(other))
            site.tick()
            if has_booth:
                (folder / f"{name}.conf").write_text(BOOTH)

    def states(self):
        return tuple(self._state(site) for site in self._sites.values())

    def _state(self, site):
        cib, peer = Configuration(site.cib), site.paired.site
        record = ownership.of(cib, "db1") or ownership.Ownership(peer, 0, peer)
        granted = tickets.granted(cib)
        is_on = site.paired.own not in self._off
        return SiteState(
            record.epoch,
            record.is_ours,
            record.is_unilateral,
            record.is_contested,
            record.is_claimed,
            record.lease == ownership.LEASE + site.paired.own,
            record.lease == ownership.LEASE + peer,
            record.stop_s > 0,
            tickets.TICKET + "db1" in granted,
            ownership.HEARD + peer in granted,
            is_on and "db1" in cib.primitives and site.may_start(),
        )

    def take(self, step):
        site = self._sites[step.site]
        peer = self._sites[site.paired.site]
        action = step.action.lower()
        verb, _, how = action.partition("_")
        site.is_silent = how in ("silent", "controllers", "confirmed")
        peer.is_silent = False
        self._reading = fence_agent.IS_OFF if how == "controllers" else IS_ON
        self._monkeypatch.setattr(booth, "CONFIG", f"{self._folder}/{step.site}.conf")
        site.enter()
        is_confirmed = how in ("confirmed", "forgotten")
        if verb == "tick":
            site.tick()
        elif verb == "resume":
            confirmation = [ownership.CONFIRM, peer.paired.own] if is_confirmed else []
            site.resume("db1", "--yes", *confirmation)
        elif verb == "failover":
            self._begin_failover(site, is_confirmed)
        else:
            getattr(self, f"_{action}")(site, peer)

    def _begin_failover(self, site, is_confirmed):
        taking = takeover.taking(site.context, site.paired, {"db1": 1}, is_confirmed)
        with suppress(Refused):
            taking.__enter__()
            self._failovers[site] = taking

    def _finish(self, site, _peer):
        if "db1" not in Configuration(site.cib).primitives:
            resource = etree.fromstring(guests.RESOURCE.format("db1"))
            site.cib.find("configuration/resources").append(resource)
        set_meta(site, "db1", replica.SITE, site.paired.site)
        with suppress(Refused):
            self._failovers.pop(site).__exit__(None, None, None)

    def _kill(self, site, _peer):
        del self._failovers[site]

    def _power(self, site, _peer):
        self._off ^= {site.paired.own}
        self._failovers.pop(site, None)
        site.cold_start()

    def _send(self, site, peer):
        with suppress(Refused):
            epoch = site.owners.sending("db1")
            if peer.paired.own not in self._off:
                peer.owners.kept("db1")
                peer.owners.admit("db1", epoch)

    def _give_up(self, site, _peer):
        site.resume("db1", "--give-up", "--yes")

    def _replicate(self, site, peer):
        is_replicated = "db1" in replica.replicated(Configuration(site.cib))
        set_meta(site, "db1", replica.SITE, "" if is_replicated else peer.paired.own)

    def _forget(self, site, _peer):
        if not site.owners.get("db1").is_ours:
            site.cib.find("configuration/resources").clear()
        site.owners.release("db1")

    def _lease_home(self, site, _peer):
        _toggle(site, ownership.LEASE + site.paired.own)

    def _lease_away(self, site, peer):
        _toggle(peer, ownership.LEASE + site.paired.own)

    def _end_booth(self, site, _peer):
        (self._folder / f"{site.paired.own}.conf").unlink()


def _toggle(site, ticket):
    if ticket in tickets.granted(Configuration(site.cib)):
        site.delete([f"{tickets.STATES}[@id='{ticket}']"], None)
    else:
        site.grant(ticket)
