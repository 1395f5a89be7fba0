"""Two nodes with a guest and a folder of copies, on which the real command runs.

Each command is a process of its own, so it can be killed. It sees the shared storage at
/srv, and has the /var/lib of its node. The guest is its files: a test writes to them.
"""

import functools
import importlib
import io
import json
import os
import pkgutil
import shutil
import subprocess
import sys
import tempfile
import traceback
import uuid
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple
from xml.sax.saxutils import quoteattr

from lxml import etree

from lab.backups import killing, standins
from lab.clusters.examples import live, probed
from lab.processes import mount_source
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.heartbeat import backup
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams

BLOCK, BLOCKS = 65536, 4
NVRAM = "var/lib/libvirt/qemu/nvram/db1_VARS.fd"
XML = """\
<domain type='qemu'><name>db1</name><uuid>{uuid}</uuid>
<os><loader type='pflash'>/srv/code.fd</loader><nvram template='/srv/vars.fd'/></os>
<devices>
<disk type='file'><driver type='qcow2'/><source file='/srv/guests/vda.img'/>
<target dev='vda'/></disk>
<disk type='file'><driver type='raw'/><source file='/srv/guests/vdb.img'/>
<target dev='vdb'/></disk>
</devices></domain>
"""
RESOURCE = """\
<primitive id="{0}" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="{0}-p">
<nvpair id="{0}-c" name="config" value="/srv/guests/{0}.xml"/></instance_attributes>
<meta_attributes id="{0}-m">{1}</meta_attributes></primitive>"""


class Answer(NamedTuple):
    """A command's exit code, its standard output, and that with its standard error."""

    code: int
    out: str
    said: str


def run(*words):
    """Run a program that must succeed."""
    subprocess.run([str(word) for word in words], check=True, capture_output=True)


def blocks(image, kind):
    """Return the first byte of each block of an image; () if it cannot be read.

    A block that is not filled with one byte is -1.
    """
    with tempfile.NamedTemporaryFile() as raw:
        words = ["qemu-img", "convert", "-U", "-f", kind, str(image), raw.name]
        if subprocess.run(words, capture_output=True, check=False).returncode:
            return ()
        data = raw.read(BLOCK * BLOCKS)
    found = [data[at : at + BLOCK] for at in range(0, len(data), BLOCK)]
    return tuple(one[0] if one == one[:1] * BLOCK else -1 for one in found)


@contextmanager
def loop_device(file):
    """Yield a block device full of ones, one block larger than a disk."""
    file.write_bytes(b"\1" * BLOCK * (BLOCKS + 1))
    device = subprocess.check_output(["losetup", "--find", "--show", file], text=True)
    try:
        yield device.strip()
    finally:
        run("losetup", "--detach", device.strip())


@functools.cache
def _import_all():
    """Spare each command's process the time for its imports."""
    for module in pkgutil.walk_packages(backup.__path__, f"{backup.__name__}."):
        importlib.import_module(module.name)
    for name in ("backup", "explain", "status", "tables"):
        importlib.import_module(f"vmha.heartbeat.command.{name}")
    with suppress(ModuleNotFoundError):  # the release that wrote the ``recording``
        importlib.import_module("vmha.heartbeat.api.backup.restore")


class Site:
    """The guest db1 has two disks and UEFI variables, and runs on n1."""

    GUEST, NODES = "db1", ("n1", "n2")
    RESOURCE = RESOURCE
    FORMATS = {"vda": "qcow2", "vdb": "raw"}  # noqa: RUF012

    def __init__(self, root):
        self.root, self.shared = root, root / "srv"
        self.config = self.shared / "guests/db1.xml"
        self.images = {n: self.shared / f"guests/{n}.img" for n in self.FORMATS}
        self.folder = self.shared / "backup" / self.GUEST
        self.clock = (0.0, False)
        self.config.parent.mkdir(parents=True)
        self.folder.parent.mkdir()
        run("mount", "-t", "tmpfs", "-osize=64m", mount_source(), self.folder.parent)
        for node in self.NODES:
            self.local(node, NVRAM).parent.mkdir(parents=True)
            status = self.local(node, "run/libvirt/qemu/db1.xml")
            status.parent.mkdir(parents=True)
            status.write_text("<domstatus><libDir path='/run/libvirt'/></domstatus>")
        meta = {"vmha-backup-folder": "/srv/backup"}
        now = {"meta": meta, "node": "", "failed": False, "offline": [], "others": []}
        (root / "state").write_text(json.dumps({**now, "starts": [], "home": "n1"}))
        self.new_guest()

    def close(self):
        """Give the storage of the copies back."""
        run("umount", "--lazy", self.folder.parent)

    def local(self, node, path):
        """Return a file of one node."""
        return self.root / node / path

    def state(self):
        """Return what Pacemaker knows."""
        return json.loads((self.root / "state").read_text())

    def cib(self):
        """Return the CIB."""
        now = self.state()
        pair = '<nvpair id="db1-{0}" name="{0}" value={1}/>'
        meta = "".join(
            pair.format(n, quoteattr(str(v))) for n, v in now["meta"].items()
        )
        others = "".join(RESOURCE.format(name, "") for name in now["others"])
        document = live(2, self.RESOURCE.format(self.GUEST, meta) + others)
        return etree.tostring(probed(document), encoding="unicode")

    def set_meta(self, name, value):
        """Set a meta attribute of the guest; "" deletes it."""
        meta = {**self.state()["meta"], name: value}
        self.change(meta={name: value for name, value in meta.items() if value})

    def change(self, **changes):
        """Change the cluster, and do what Pacemaker and the agent then do."""
        now = {**self.state(), **changes}
        if now["meta"].get("target-role") == "Stopped":
            now["node"] = ""
        elif not now["node"] and not now["failed"]:
            files = [self.config, *self.images.values()]
            is_startable = all(file.exists() for file in files)
            if is_startable and "vmha-exchange" not in now["meta"]:
                now["node"] = now["home"]
                now["starts"].append(self.content())
            now["failed"] = not now["node"]
        (self.root / "state").write_text(json.dumps(now))
        for node in self.NODES:
            records = RecordStore(str(self.local(node, "run/vmha/guests")))
            records.remove(self.GUEST)
            if node == now["node"] and self.config.exists():
                own = self.config.read_text().split("uuid>")[1].rstrip("</")
                record = Record(self.GUEST, own, "qemu", standins.Libvirt.uri, "")
                records.write(self.GUEST, record)

    def new_guest(self, *options):
        """Put another guest with empty disks in its place; options are qemu-img's."""
        self.config.write_text(XML.format(uuid=uuid.uuid4()))
        if self.images["vdb"].is_block_device():
            self.edit("file='/srv/guests/vdb.img'", f"dev='{self.images['vdb']}'")
        for name, image in self.images.items():
            own = options if name == "vda" else ()
            kind = self.FORMATS[name]
            run("qemu-img", "create", "-f", kind, *own, image, BLOCK * BLOCKS)
        self.local(self.state()["home"], NVRAM).write_text("0")
        self.change(node="")

    def node(self):
        """Return the node where the guest runs, "" for none."""
        return self.state()["node"]

    def starts(self):
        """Return what its disks had at each start since the last call."""
        found = self.state()["starts"]
        self.change(starts=[])
        return [tuple(map(tuple, one)) for one in found]

    def content(self):
        """Return the blocks of the guest's disks."""
        return tuple(blocks(self.images[n], kind) for n, kind in self.FORMATS.items())

    def copied(self, name):
        """Return the blocks of the disks in a copy."""
        place = self.folder / name
        return tuple(blocks(place / f"{n}.qcow2", "qcow2") for n in self.FORMATS)

    def write(self, block, byte):
        """Let the guest write to both disks, and to its UEFI variables."""
        command = f"write -P {byte} {block * BLOCK} {BLOCK}"
        for name, kind in self.FORMATS.items():
            run("qemu-io", "-f", kind, "-c", command, self.images[name])
        self.local(self.node() or self.state()["home"], NVRAM).write_text(str(byte))

    def migrate(self):
        """Move the guest live; its UEFI variables go with it."""
        (other,) = {*self.NODES} - {self.node()}
        shutil.copy(self.local(self.node(), NVRAM), self.local(other, NVRAM))
        self.change(node=other, home=other)

    def crash(self):
        """Let the guest die, and start on the other node: its bitmaps are no use."""
        for name in standins.bitmaps(self.images["vda"]):
            run("qemu-img", "bitmap", "--remove", self.images["vda"], name)
        (other,) = {*self.NODES} - {self.node()}
        self.change(node="", home=other)

    def enable(self):
        """Do what ``pcs resource enable`` does."""
        self.set_meta("target-role", "")

    def fill(self, left_bytes):
        """Leave so much room for copies; None gives all of it back."""
        filler = self.folder.parent / "filler"
        filler.unlink(missing_ok=True)
        if left_bytes is not None:
            free = shutil.disk_usage(filler.parent).free
            filler.write_bytes(bytes(max(0, free - left_bytes)))

    def vmha(self, *words, node="", kill_at=0, prepare=None):
        """Run the command where the guest runs, or on a node.

        ``kill_at`` is the number of the effect before which it dies. ``prepare`` is
        called in its process.
        """
        _import_all()
        node = node or self.node() or self.state()["home"]
        (self.root / "cib.xml").write_text(self.cib())
        with tempfile.TemporaryFile("w+") as result:
            child = os.fork()
            if child == 0:
                self._in_child(words, node, kill_at, prepare, result)
            code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
            result.seek(0)
            out, err = json.loads(result.read() or '["", ""]')
        assert "unexpected" not in err, err
        return Answer(code, out, out + err)

    def _in_child(self, words, node, kill_at, prepare, result):
        out, sys.stderr, code = io.StringIO(), io.StringIO(), 1
        try:
            standins.enter(self, node)
            standins.install(self, node)
            if self.clock[0]:
                standins.shift_clock(*self.clock)
            if prepare:
                prepare()
            if kill_at:
                killing.arm(kill_at)
            environ = {"CIB_file": str(self.root / "cib.xml")}
            code = main.run(words, Streams(out, sys.stderr, environ))
        except BaseException:  # noqa: BLE001 - it must never return into pytest
            sys.stderr.write(f"unexpected {traceback.format_exc()}")
        result.write(json.dumps([out.getvalue(), sys.stderr.getvalue()]))
        result.flush()
        os._exit(code)

    def back_up(self):
        """Make a copy, and return its name."""
        answer = self.vmha("backup", "create", self.GUEST, "--json")
        assert answer.code == 0, answer.said
        return json.loads(answer.out)["copies"][0]["name"]

    def leftovers(self):
        """Return the files of a restore that are there."""
        files = [*self.config.parent.glob("*.vmha-*"), *self.folder.glob("restore-*")]
        files += [*self.folder.glob("restore.json"), *self.folder.glob("*.vmha-*")]
        return sorted(file.name for file in files)

    def use_device(self, device):
        """Make the second disk a block device, with what the image has."""
        run("qemu-img", "convert", "-n", "-f", "raw", self.images["vdb"], device)
        self.images["vdb"].unlink()
        self.images["vdb"] = Path(device)
        self.edit("file='/srv/guests/vdb.img'", f"dev='{device}'")

    def name_variables(self):
        """Give the file of the UEFI variables in the definition; it is each node's."""
        self.edit("<nvram template='/srv/vars.fd'/>", f"<nvram>/{NVRAM}</nvram>")

    def edit(self, old, new):
        """Change the guest's definition."""
        assert old in self.config.read_text()
        self.config.write_text(self.config.read_text().replace(old, new))
