"""A guest on a host whose disks ``vmha move`` can move; see ``lone_vmha``."""

from __future__ import annotations

import json
import re
import uuid
from pathlib import Path
from types import SimpleNamespace

from lxml import etree

from lab.checkout.ocf_root import CHECKOUT
from lab.hosts import guests
from lab.hosts.backups import configure
from lab.hosts.box import STATE
from lab.hosts.command import CIB
from lab.hosts.operation import Resource
from lab.images import numbered
from lab.images.guest import NAMESPACE
from lab.operations.storage_move import started
from lab.waiting import until
from vmha.agents.cib import Configuration
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.storage import seed

VMHA = "/run/lone/vmha"
START = f"""#!/usr/bin/python3 -I
import sys
sys.path.insert(0, {str(CHECKOUT / "tests/path")!r})
exec(open({str(Path(__file__).with_name("lone_vmha.py"))!r}).read())
"""


class MovableGuest:
    """It writes numbered blocks to two disks, has a seed, and begins in ``old``."""

    def __init__(self, host, agent, folder, name="mover"):
        self.host, self._agent, self.name = host, agent, name
        self.old, self.new = folder / "old", folder / "new"
        self.old.mkdir()
        self.new.mkdir()
        own = str(uuid.uuid5(NAMESPACE, name))
        serial = f"/run/serial/{name}-{folder.name}.log"
        self.guest = SimpleNamespace(name=name, uuid=own, serial=serial)
        host.path(VMHA).parent.mkdir(exist_ok=True)
        host.path(VMHA).write_text(START)
        host.path(VMHA).chmod(0o755)
        self._define(folder / "first.raw")
        self._configure()

    def _define(self, raw):
        with raw.open("wb") as file:
            file.write(numbered.program(rate=18))
            file.truncate(numbered.USED_MIB << 20)
        for target in numbered.TARGETS:
            image = f"{self.old}/{self.name}-{target}.qcow2"
            self.host.run("qemu-img", "convert", "-fraw", "-Oqcow2", str(raw), image)
        xml = numbered.definition(self.name, str(self.old), self.guest.serial, "")
        root = etree.fromstring(re.sub("<interface.*</interface>", "", xml, flags=re.S))
        (self.old / "seed.iso").write_bytes(b"seed" * 1024)
        seed.attach(root.find("devices"), f"{self.old}/seed.iso")
        (self.old / f"{self.name}.xml").write_bytes(etree.tostring(root))

    def _configure(self):
        configure(self.host, self.guest)
        self.host.run("ln", "-sf", CIB, f"{CIB}.sig")
        cib = self.cib
        cib.attrib.update({"have-quorum": "1", "dc-uuid": "1"})
        cib.find(".//nvpair[@name='config']").set(
            "value", f"{self.old}/{self.name}.xml"
        )
        options = etree.SubElement(cib[0][0], "cluster_property_set", id="o")
        etree.SubElement(options, "nvpair", id="f", name="stonith-enabled", value="no")
        etree.SubElement(cib.find(".//nodes"), "node", id="1", uname="alpha")
        cib.find("status").append(etree.fromstring(STATE))
        self.cib = cib

    @property
    def cib(self):
        return etree.fromstring(self.host.path(CIB).read_bytes())

    @cib.setter
    def cib(self, root):
        self.host.path(CIB).write_bytes(etree.tostring(root))

    @property
    def phase(self):
        journal = Configuration(self.cib).meta(self.name).get("vmha-storage-move")
        return journal and json.loads(journal)["phase"]

    @property
    def resource(self):
        """The resource as Pacemaker has it now."""
        parameters = Configuration(self.cib).parameters(self.name)
        resource = Resource(self._agent, self.name, force_stop="true", **parameters)
        resource.cib = Path(CIB)
        return resource

    def start(self):
        """Start it as Pacemaker would; it must find each confirmed block."""
        confirmed = self.confirmed()
        self.cib = with_meta(self.cib, self.name, {"target-role": ""})
        answer = self.resource.call(self.host, "start")
        assert answer.code == 0, answer
        self.cib = started(self.cib, self.name, "alpha")
        self.require_whole()
        assert self.boots()[-1] >= confirmed

    def stop(self):
        assert self.resource.call(self.host, "stop").code == 0
        cib = with_meta(self.cib, self.name, {"target-role": "Stopped"})
        for action in cib.iter("lrm_rsc_op"):
            action.attrib.update({"operation": "stop", "operation_key": "mover_stop_0"})
        self.cib = cib

    def boots(self):
        console = guests.console(self.host, self.guest)
        return list(map(int, numbered.FOUND.findall(console)))

    def confirmed(self):
        return max((t.count for t in guests.ticks(self.host, self.guest)), default=0)

    def require_whole(self):
        """It writes on, and a start now would find every confirmed block."""
        guests.await_tick(self.host, self.guest)
        guests.await_tick(self.host, self.guest)
        confirmed = self.confirmed()
        stored = self.host.path(self.resource.parameters["config"]).read_bytes()
        raw = self.old.parent / "read.raw"
        for source in etree.fromstring(stored).findall(".//disk/source")[:2]:
            image = source.get("file") or source.get("dev")
            image = image or f"rbd:{source.get('name')}:id=libvirt"
            part = (f"if={image}", f"of={raw}", "bs=1M", f"count={numbered.USED_MIB}")
            self.host.run("qemu-img", "dd", "-U", "-Oraw", *part)
            assert numbered.reach(raw.read_bytes()) >= confirmed, image

    def vmha(self, *words, **environ):
        line = (VMHA, *map(str, words), "--json")
        return self.host.run(*line, check=False, environ=environ, timeout_s=400)

    def move(self, *words, code=0, **environ):
        done = self.vmha("move", self.name, "--yes", *words, **environ)
        assert done.returncode == code, done.stdout + done.stderr
        return json.loads(done.stdout)

    def await_guard(self):
        repairs = self.host.path("/run/vmha/repairs")
        until(200, lambda: not [*repairs.glob("*")], "the guard does not end")
