"""Restores, snapshots and clones of a guest with a real image, on a fake cluster.

The kills here come before changes of the cluster. Real ones, also between the changes
of files, are in tests/heartbeat/backup/test_restore_interrupted.py and tests/libvirt.
"""

import hashlib
import os
import subprocess
from contextlib import nullcontext
from types import SimpleNamespace

from lab.backups.site import BLOCK, RESOURCE, blocks, run
from lab.backups.standins import guest_meta
from lab.clusters.context import FakeContext
from lab.clusters.examples import live, probed
from lab.clusters.stored import on_disk
from lab.operations import Case
from vmha.agents.protocol.process import Result
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.backup.clone import sysprep
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.records.copies import RECORD, CopiedDisk, Copy
from vmha.heartbeat.snapshot import running, stored

UUID = "5f0c1f0e-6d0b-4a52-9d55-0a3c6f1b7e11"
NAME, THEN, NOW = "2026-01-01T000000Z", 1, 2
XML = """<domain type='qemu'><name>db1</name><uuid>{}</uuid><memory>65536</memory>
<devices><disk type='file'><driver type='qcow2'/><source file='{}'/><target dev='vda'/>
</disk></devices></domain>"""
VIRSH = """#!/bin/sh
shift 3
case $1 in
list) [ ! -d "$DOMAINS" ] || ls "$DOMAINS" ;;
dumpxml) shift $(($# - 1)); cat "$DOMAINS/$1" ;;
esac"""
SNAPSHOT = Snapshot("update", 0.0, 2e9)


class Protected(FakeContext):
    """This is n1. The guest db1 runs on ``home``, and has a backup and a snapshot.

    ``calls`` are the command lines for other nodes, which give the ``answer``.
    ``others`` are more guests. A node's libvirt has those in the folder of its name.
    """

    def __init__(self, folder, monkeypatch, cluster_name="vmha"):
        cluster = SimpleNamespace(
            read=self._read, change=self._change, amend=self._amend, settle=bool
        )
        cluster.is_idle = bool
        nodes = SimpleNamespace(own="n1", run=self._run, call=self._call)
        super().__init__(cluster, nodes)
        self.folder, self.image = folder, folder / "db1.img"
        self.meta, self.added = {"vmha-backup-folder": str(folder)}, None
        self.home, self.calls, self.answer = "n1", [], Result(0, "", "")
        self.others = []
        (folder / "bin").mkdir()
        (folder / "bin/virsh").write_text(VIRSH)
        (folder / "bin/virsh").chmod(0o755)
        monkeypatch.setattr(RecordStore, "read", lambda *_: None)
        monkeypatch.setattr(sysprep, "SYSPREP", "")
        run("qemu-img", "create", "-f", "qcow2", self.image, BLOCK)
        run("qemu-io", "-c", f"write -P {THEN} 0 {BLOCK}", self.image)
        self.copy = self._back_up(cluster_name)
        stored.create(str(self.image), SNAPSHOT.tag)
        run("qemu-io", "-c", f"write -P {NOW} 0 {BLOCK}", self.image)

    def _back_up(self, cluster_name):
        place, data = self.folder / "db1" / NAME, self.image.read_bytes()
        place.mkdir(parents=True)
        for file in (self.folder / "db1.xml", place / "domain.xml"):
            file.write_text(XML.format(UUID, self.image))
        (place / "vda.qcow2").write_bytes(data)
        digest = hashlib.sha256(data).hexdigest()
        disk = CopiedDisk("vda", "vda.qcow2", str(self.image), "qcow2", BLOCK, digest)
        copy = Copy("db1", NAME, 1767225600.0, "n1", (disk,), BLOCK, verified_s=1.8e9)
        copy = copy._replace(cluster=cluster_name, uuid=UUID)
        (place / RECORD).write_text(copy.text())
        return copy

    def _read(self, _):
        pair = '<nvpair id="db1-{0}" name="{0}" value="{1}"/>'
        guest = RESOURCE.replace("/srv/guests", str(self.folder))
        meta = "".join(pair.format(*item) for item in self.meta.items())
        others = "".join(guest.format(name, "") for name in self.others)
        document = probed(live(2, guest.format("db1", meta) + others))
        for name in document.findall(".//nvpair[@name='cluster-name']"):
            name.set("value", "vmha")
        return document if self.added is None else self.added

    def _change(self, _before, after, _deadline):
        self.effect("cibadmin")
        self.added = after

    def _amend(self, make, deadline):
        self.effect("cibadmin")
        self.meta = guest_meta(make(self._read(deadline)))

    def _run(self, node, script, _deadline, stdin=""):
        """All nodes see the same files."""
        script = on_disk(script, self._read, self.folder / "bin" / f"{node}.cib")
        words = ["sh", "-c", script]
        path = f"{self.folder}/bin:{os.environ['PATH']}"
        environ = {**os.environ, "PATH": path, "DOMAINS": str(self.folder / node)}
        return subprocess.check_output(words, input=stdin, text=True, env=environ)

    def _call(self, node, words, _deadline, progress):
        self.calls.append((node, " ".join(words)))
        return self.answer

    def state(self, deadline):
        role = self.meta.get("target-role", "Started")
        where = (self.home,) * (role == "Started")
        names = self._read(deadline).xpath("//primitive/@id")
        guests = {name: ResourceState(name, role, where, role) for name in names}
        nodes = {name: NodeState(name, True) for name in ("n1", "n2")}
        return Observed("n1", "", True, nodes, guests, (), ())

    def runs_with(self, byte):
        """Return whether the guest is released, and has these data."""
        is_held = {"target-role", "vmha-exchange"} & {*self.meta}
        return not is_held and blocks(self.image, "qcow2") == (byte,)


def restore(*fixtures):
    context, words = Protected(*fixtures), ["backup", "restore", "db1", "--yes"]
    return Case(context, words, lambda: context.runs_with(THEN))


def _restored(*fixtures):
    case = restore(*fixtures)
    assert case.context.vmha(*case.words)[0] == 0
    case.context.effects, case.context.claims = [], []
    return case.context


def revert(*fixtures):
    context, words = _restored(*fixtures), ["backup", "revert", "db1", "--yes"]
    return Case(context, words, lambda: context.runs_with(NOW), [words])


def confirm(folder, monkeypatch):
    context, words = (
        _restored(folder, monkeypatch),
        ["backup", "confirm", "db1", "--yes"],
    )
    former, unlink = folder / "db1.img.vmha-former", type(folder).unlink

    def noted(path, **options):
        if path == former:
            context.effect("unlink")
        unlink(path, **options)

    monkeypatch.setattr(type(folder), "unlink", noted)
    return Case(
        context, words, lambda: not former.exists(), [words], "it stops nothing"
    )


def revert_snapshot(*fixtures):
    context = Protected(*fixtures)
    words = ["snapshot", "revert", "db1", SNAPSHOT.name, "--yes"]
    return Case(context, words, lambda: context.runs_with(THEN))


def _in_qemu(folder, monkeypatch, action, name, names_after):
    context, snapshots = Protected(folder, monkeypatch), {SNAPSHOT.name: SNAPSHOT}

    def create(name, ends_s, *_):
        context.effect("create")
        snapshots[name] = Snapshot(name, context.now_s(), ends_s)
        return running.NewSnapshot(snapshots[name], 0.1, True)

    def delete(snapshot):
        context.effect("delete")
        del snapshots[snapshot.name]

    guest = SimpleNamespace(
        create=create, delete=delete, snapshots=snapshots.values, check=lambda *_: {}
    )
    monkeypatch.setattr(running, "opened", lambda *_: nullcontext(guest))
    words, why = ["snapshot", action, "db1", name], "libvirt lets a migration wait"
    return Case(context, words, lambda: [*snapshots] == names_after, beside=why)


def clone(folder, monkeypatch):
    context = Protected(folder, monkeypatch)
    words = ["clone", "db1", "db2", "--at", NAME, "--force", "--yes"]

    def is_done():
        is_added = "db2" in context.state(None).resources
        return is_added and blocks(folder / "db2-vda.qcow2", "qcow2") == (THEN,)

    return Case(context, words, is_done, beside="it changes the CIB in one step")


CASES = {
    "Restore": restore,
    "RevertRestore": revert,
    "ConfirmRestore": confirm,
    "CreateSnapshot": lambda *f: _in_qemu(*f, "create", "new", ["update", "new"]),
    "DeleteSnapshot": lambda *f: _in_qemu(*f, "delete", "update", []),
    "RevertSnapshot": revert_snapshot,
    "Clone": clone,
}
