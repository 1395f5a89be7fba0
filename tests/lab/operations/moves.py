"""Moves between the sites of ``ownership``, with real records, locks and images.

A cycle is a file copy, and the scheduler has no objections. At each effect, at most one
site may be able to start the guest.
"""

from __future__ import annotations

import hashlib
import json
import shutil
import subprocess
import uuid
from functools import partial
from pathlib import Path
from types import SimpleNamespace

from lxml import etree

from lab.clusters.stored import on_disk
from lab.operations import Case, guests, ownership
from lab.operations.ownership import set_meta
from vmha.agents.cib import Configuration, tickets
from vmha.heartbeat.api.site import admission, move
from vmha.heartbeat.cluster.observed import ResourceState
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.guests.lifecycle import is_disabled
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Image, Replica
from vmha.heartbeat.site import assignment, departure, sender, store
from vmha.heartbeat.site.cycle import Sent

XML = """<domain type='kvm'><name>{0}</name><uuid>{1}</uuid><memory>1024</memory>
<vcpu>1</vcpu><devices><disk type='file'><source file='{2}'/><target dev='vda'/></disk>
</devices></domain>"""


def running(site):
    cib = Configuration(site.cib)
    granted = [g for g in cib.primitives if tickets.TICKET + g in tickets.granted(cib)]
    return [guest for guest in granted if not is_disabled(cib, guest)]


def definition(site, guest):
    return departure.own_definition(site.paired, Configuration(site.cib), guest)


def image(site, guest="db1"):
    return Path(disks.chosen(definition(site, guest))[0][0].source)


def write(site, word, guest="db1"):
    image(site, guest).write_text(word.ljust(512))


def read(site, guest="db1"):
    return image(site, guest).read_text().strip()


def vmha(site, *words):
    site.enter()
    return site.context.vmha("site", *words)


def _state(site):
    resources = {
        guest: ResourceState(guest, "Started", ("n2",))
        if guest in running(site)
        else ResourceState(guest, "Stopped", ())
        for guest in Configuration(site.cib).primitives
    }
    return site.context.observed._replace(resources=resources)


def _script(site, folder, node, script, _deadline, stdin=""):
    if script == admission.FACTS:
        return json.dumps({"missing": {}, "unanswered": []})
    if "virsh" in script:
        return ""
    script = on_disk(script, lambda _: site.cib, folder / f"{node}.cib")
    return subprocess.check_output(["sh", "-c", script], input=stdin, text=True)


class Sites:
    """North runs db1, whose disk has "new"; the replica at south has "old"."""

    def __init__(self, folder, monkeypatch):
        monkeypatch.undo()  # those of an earlier case
        self.north, self.south = ownership.two_sites(folder, monkeypatch)
        self.folder = folder
        for site in (self.north, self.south):
            site.paired.root.mkdir(exist_ok=True)
            (site.paired.root / replicas.MARK).write_text("paired\n")
            paired = site.paired._replace(hosts=(site.paired.site,))
            site.enter()
            replicas.PAIRING.save(paired.keys / replicas.SITE, paired)
            site.run = partial(_script, site, folder)
            site.context.state = lambda _, site=site: _state(site)
        self._patch(monkeypatch)
        self.north.cib.find("configuration/resources").clear()
        self.add("db1")
        write(self.north, "new")
        for site in (self.south, self.north):
            site.context.effects.clear()
            site.enter()

    def add(self, guest, **meta):
        config, disk = self.folder / f"{guest}.xml", self.folder / f"{guest}.raw"
        config.write_text(
            XML.format(guest, uuid.uuid5(uuid.NAMESPACE_DNS, guest), disk)
        )
        resource = guests.RESOURCE.format(guest).replace(
            "/etc/guests", str(self.folder)
        )
        self.north.cib.find("configuration/resources").append(
            etree.fromstring(resource)
        )
        for name, value in {"vmha-replica-site": "south", **meta}.items():
            set_meta(self.north, guest, name, value)
        write(self.north, "old", guest)
        self.send(self.north.context, guest)

    def _patch(self, monkeypatch):
        def set_attribute(downtime, values, real=Downtime._set):
            self._effect("meta")
            real(downtime, values)

        def save(folder, replica, real=store.save):
            self._effect("record")
            real(folder, replica)

        free = SimpleNamespace(refusals=[])
        monkeypatch.setattr(Downtime, "_set", set_attribute)
        monkeypatch.setattr(store, "save", save)
        monkeypatch.setattr(assignment, "send_now", self.send)
        monkeypatch.setattr(move, "Nodes", lambda *_: self)
        monkeypatch.setattr(move.StopGuest, "plan", lambda *_: free)
        monkeypatch.setattr(admission, "forecast", lambda *_: [])

    def _effect(self, what):
        is_apart = self.north.is_silent or self.south.is_silent
        assert is_apart or not (self.north.may_start() and self.south.may_start())
        getattr(self, replicas.sites_folder().name).context.effect(what)

    def call(self, host, command, *_):
        site = getattr(self, host)
        try:
            return SimpleNamespace(stdout=vmha(site, *command[1:])[1])
        finally:
            getattr(self, site.paired.site).enter()

    def send(self, context, guest, verify=False):
        source, target = context.cluster, getattr(self, context.cluster.paired.site)
        own, epoch = definition(source, guest), source.owners.sending(guest)
        target.owners.admit(guest, epoch)
        place = store.place(target.paired, own.child("uuid"))
        first = (Image("vda", str(place / "vda.raw"), "raw", 512),)
        former = store.load(place) or Replica(place.name, guest, first)
        assert not former.is_promoted
        shutil.copy(image(source, guest), former.images[0].path)
        files = {"domain.xml": hashlib.sha256(own.text.encode()).hexdigest()}
        (place / replicas.FILES).mkdir(exist_ok=True)
        (place / replicas.FILES / files["domain.xml"]).write_text(own.text)
        entries = {o.guest: o.entry for o in sender.of_cluster(source.owners.cib())}
        rest = ("sent", replicas.aged(0.0), epoch, files, entries[guest])
        store.save(place, Replica(*former[:3], *rest))
        if guest in running(source) and read(source, guest) == "new":
            write(source, "last", guest)
        return Sent(guest, "sent", 512, 512, (), (), verify)


def _move(folder, monkeypatch):
    sites = Sites(folder, monkeypatch)
    north, south = sites.north, sites.south

    def is_done():
        if not running(south):
            return False
        north.context.dies_after = None
        sites.send(south.context, "db1")  # replication has turned round
        return read(south) == "last" and not north.may_start()

    return Case(north.context, ["site", "move", "db1", "--yes"], is_done)


def _abort(folder, monkeypatch):
    north = Sites(folder, monkeypatch).north
    Downtime(north.context, "db1").hold("site move db1")
    north.context.effects.clear()
    words = ["site", "move", "db1", "--abort"]
    return Case(north.context, words, lambda: bool(running(north)))


def _failover(folder, monkeypatch):
    south = Sites(folder, monkeypatch).south
    south.is_silent = True
    south.enter()
    words = ["site", "failover", "--all", "--yes", "--confirm-off", "north"]
    return Case(south.context, words, lambda: running(south) and read(south) == "old")


CASES = {"SiteMove": _move, "AbortMove": _abort, "SiteFailover": _failover}
