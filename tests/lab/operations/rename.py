"""rename: real files and scripts on two nodes, and Pacemaker's tools for each patch."""

from __future__ import annotations

import json
from pathlib import Path

from lxml import etree

from lab.operations import Case, create
from vmha.agents.cib import Configuration
from vmha.agents.protocol import durable
from vmha.heartbeat.cluster.live import Cluster, raised
from vmha.heartbeat.cluster.remote import TooOld
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.records import copies

UUID = "11111111-2222-3333-4444-555555555555"
BACKUP = "2026-12-17T000000Z"
WORDS = ("rename", "app", "crm", "--yes")
EFFECTS = ((durable, "rename", durable.rename), (copies, "noted", copies.noted))


class Site(create.Site):
    """It has the stopped guest app, with a backup."""

    def __init__(self, folder, monkeypatch):
        super().__init__(folder, monkeypatch)
        # Without it crm_diff writes its first format, which knows no positions.
        self.cib.set("crm_feature_set", "3.16.1")
        self.backups = folder / "backups"
        self.outdated = set()
        self.adopt("app")
        self.define("</name>", f"</name><uuid>{UUID}</uuid>")
        self.set({"target-role": "Stopped", "vmha-backup-folder": str(self.backups)})
        self.back_up(BACKUP)
        for module, name, function in EFFECTS:
            monkeypatch.setattr(module, name, self._on_backups(function))

    def _on_backups(self, function):
        def noted(path, *arguments, **options):
            if self.backups in Path(path).parents:
                self.context.effect(function.__name__)
            return function(path, *arguments, **options)

        return noted

    def define(self, old, new):
        config = self.storage / "app.xml"
        config.write_text(config.read_text().replace(old, new, 1))

    def set(self, meta):
        self.cib = with_meta(self.cib, "app", meta)

    def meta(self, guest):
        return Configuration(self.cib).meta(guest)

    def back_up(self, name, uuid=UUID):
        place = self.backups / "app" / name
        place.mkdir(parents=True)
        (place / "domain.xml").write_text((self.storage / "app.xml").read_text())
        disk = {"target": "vda", "file": "vda.qcow2", "kind": "raw", "size_bytes": 1}
        disk["source"] = str(self.storage / "app.raw")
        record = {"guest": "app", "name": name, "at_s": 1, "node": "n1", "uuid": uuid}
        record |= {"disks": [disk], "size_bytes": 1, "cluster": "vmha"}
        (place / "record.json").write_text(json.dumps(record))

    def amend(self, make, deadline):
        before = self.read(deadline)
        after = make(before)
        if etree.tostring(after) != etree.tostring(before):
            file = self.folder / "cib.xml"
            file.write_bytes(etree.tostring(before))
            pacemaker = Cluster({"CIB_file": str(file)})
            pacemaker.change(pacemaker.read(deadline), raised(after), deadline)
            self.change(before, pacemaker.read(deadline), deadline)

    def run(self, node, script, deadline, stdin=""):
        if any(word in script + stdin for word in ("mv ", "rm -f")):
            self.context.effect(("files", node))
        return super().run(node, script, deadline, stdin)

    def call(self, node, command, deadline):
        if node in self.outdated:
            raise TooOld(f"its vmha does not know {command[0]}: upgrade that node")

    def is_renamed(self):
        if self.guests() != ["crm"] or "vmha-exchange" in self.meta("crm"):
            return False
        disk = self.storage / "crm.raw"
        assert self.files() == ["crm.raw", "crm.xml"], self.files()
        assert disk.read_bytes() == create.DISK
        definition = etree.parse(self.storage / "crm.xml")
        named = definition.xpath("name/text() | uuid/text() | //source/@file")
        assert named == ["crm", UUID, str(disk)]
        record = json.loads((self.backups / "crm" / BACKUP / "record.json").read_text())
        assert (record["guest"], record["disks"][0]["source"]) == ("crm", str(disk))
        return True


def _rename(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    return Case(site.context, WORDS, site.is_renamed)


CASES = {"Rename": _rename}
