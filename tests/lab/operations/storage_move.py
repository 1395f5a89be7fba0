"""move --storage of a stopped guest: real files, scripts and patches on two nodes."""

from __future__ import annotations

import copy
import hashlib
import json
import subprocess
from contextlib import suppress

from lxml import etree

from lab.clusters.context import Killed
from lab.operations import Case, create, rename
from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import arming
from vmha.heartbeat.cluster.observed import ResourceState
from vmha.heartbeat.guests.moving import steps

BESIDE = "it may copy for hours, and gives way to all other work"
CONFIRM, ABORT = (("move", "app", flag, "--yes") for flag in ("--confirm", "--abort"))
NOT_RELOADABLE = ("config", "domain", "hypervisor", "mirror")
STARTED = """<lrm_resource id="{0}" class="ocf" provider="vmha" type="VirtualMachine">
<lrm_rsc_op id="{0}_last_0" operation_key="{0}_start_0" operation="start" call-id="2"
rc-code="0" op-status="0" interval="0" crm_feature_set="3.16.1" transition-key="1:2:0:x"
transition-magic="0:0;1:2:0:x" op-digest="{1}" op-restart-digest="{2}"
op-force-restart=" {3} "/></lrm_resource>"""


def digest(parameters):
    """Return what Pacemaker's controller records; tests/data/doctor has real ones."""
    pairs = "".join(f' {name}="{value}"' for name, value in sorted(parameters.items()))
    return hashlib.md5(f" <parameters{pairs}/>\n".encode()).hexdigest()  # noqa: S324


def started(cib, guest, node):
    """Return the CIB in which a node has started a guest with its parameters."""
    cib = copy.deepcopy(cib)
    every = Configuration(cib).parameters(guest)
    fixed = {name: value for name, value in every.items() if name in NOT_RELOADABLE}
    xml = STARTED.format(guest, digest(every), digest(fixed), " ".join(NOT_RELOADABLE))
    history = cib.find(f"status/*[@uname='{node}']/lrm/lrm_resources")
    history[:] = [*(e for e in history if e.get("id") != guest), etree.fromstring(xml)]
    return cib


class Site(rename.Site):
    """app is to move to ``target``."""

    def __init__(self, folder, monkeypatch):
        super().__init__(folder, monkeypatch)
        self.define("</disk>", "<target dev='vda'/></disk>")
        self.target = folder / "target"
        self.target.mkdir()
        self.move = ("move", "app", "--storage", str(self.target), "--yes")
        for node in create.NODES:
            (folder / node / "vmha").write_text("#!/bin/sh\necho --storage")
        monkeypatch.setattr(steps, "LOCKS", str(folder / "locks"))

    def state(self, deadline):
        stopped = {g: ResourceState(g, "Stopped") for g in self.guests()}
        return super().state(deadline)._replace(resources=stopped)

    def run(self, node, script, deadline, stdin=""):
        if arming.FOLDER in script:  # a guard would outlive the test
            return ""
        with suppress(Killed):  # in a thread; the next effect ends the command
            return super().run(node, script, deadline, stdin)
        return ""

    @property
    def phase(self):
        journal = self.meta("app").get("vmha-storage-move")
        return journal and json.loads(journal)["phase"]

    def disk(self):
        """Return the disk on which the guest would start; it must have all data."""
        disk = etree.parse(Configuration(self.cib).parameters("app")["config"])
        path, kind = (
            disk.xpath(f"string(//{p})") for p in ("disk//@file", "driver/@type")
        )
        compare = ["qemu-img", "compare", "-q", "-fraw", f"-F{kind}", self.image, path]
        subprocess.run(compare, check=True)
        return path

    def new_files(self):
        return sorted(path.name for path in self.target.iterdir())

    def has_moved(self):
        if not self.disk().startswith(str(self.target)) or self.phase == "switched":
            return False
        assert self.new_files() == ["app-disk0.qcow2", "app.xml"]
        assert "app.xml" not in self.files()
        return True

    def kill_before_switch(self):
        self.context.dies_after = len(self.context.effects) + 2
        with suppress(Killed):
            self.context.vmha(*self.move)
        self.context.dies_after = None
        assert self.phase == "copying"
        assert self.new_files()


def _move(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    return Case(site.context, site.move, site.has_moved, beside=BESIDE)


def _confirm(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    assert site.context.vmha(*site.move)[0] == 0
    site.context.effects.clear()

    def is_done():
        assert site.has_moved()
        return not site.files() and not site.phase

    return Case(site.context, CONFIRM, is_done, beside=BESIDE)


def _abort(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.kill_before_switch()
    site.context.effects.clear()

    def is_done():
        assert not site.has_moved()
        return not site.new_files() and not site.phase

    return Case(site.context, ABORT, is_done, beside=BESIDE)


CASES = {"MoveDisks": _move, "ConfirmMove": _confirm, "AbortMove": _abort}
