"""Pacemaker, ssh and libvirt for one command of a ``site.Site``, in its process.

They follow the real ones as tests/cluster/backup/test_restore.py and tests/libvirt see
them. Images, bitmaps and the NBD export are real.
"""

import importlib
import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

from lxml import etree

from lab.backups import killing
from lab.waiting import until
from vmha.agents import pacemaker
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.process import Result
from vmha.heartbeat import command
from vmha.heartbeat.cluster import live, observed, remote


def install(site, node):
    """Put the stand-ins in place for a command on a node."""

    def crm_resource(words, *_):
        sys.audit("subprocess.Popen", words[0], words, None, None)
        killing.spared.append(words)
        if "--refresh" in words:
            site.change(failed=False)
        else:
            name = words[5]
            if words[4] == "--delete-parameter" and name not in site.state()["meta"]:
                raise Refused("crm_resource failed: No such object")  # as 3.0.0 does
            site.set_meta(name, words[7] if words[4] == "--set-parameter" else "")
        killing.spared.pop()
        return ""

    def patch(_, before, after, _deadline):
        # In the words of crm_resource, so that a kill point also fits the releases.
        words = ["cibadmin", *guest_meta(after)]
        for name in guest_meta(before).keys() - guest_meta(after):
            words += ["--delete-parameter", name]
        sys.audit("subprocess.Popen", words[0], words, None, None)
        killing.spared.append(words)
        site.change(meta=guest_meta(after))
        killing.spared.pop()

    def ssh(_, other, script, deadline, stdin=""):
        words = [
            "unshare",
            "-m",
            "sh",
            "-c",
            'mount --bind "$0" /var/lib && sh -c "$1"',
        ]
        words += [str(site.local(other, "var/lib")), script]
        done = subprocess.run(
            words, input=stdin, capture_output=True, text=True, check=False
        )
        if done.returncode:
            raise Refused(done.stderr)
        return done.stdout.strip()

    def call(_, other, words, _deadline, progress):
        answer = site.vmha(*words, node=other)
        progress(answer.said)
        return Result(answer.code, answer.out, "")

    pacemaker.answer = crm_resource
    pacemaker.Cluster.node_name = lambda *_: node
    live.Cluster.read = lambda *_: etree.fromstring(site.cib())
    live.Cluster.change = patch
    live.Cluster.is_idle = lambda *_: True
    observed.look = lambda *_: _observed(site)
    remote.Nodes.run, remote.Nodes.call = ssh, call
    relay = sys.modules.get("vmha.heartbeat.domain.relay")  # not in 0566b87a
    relay = relay or sys.modules.get("vmha.heartbeat.api.backup.relay")
    if relay:  # not in 2b4736ed
        relay.dependents = lambda *_: []
        downtime = sys.modules.get("vmha.heartbeat.domain.downtime")  # not in 0566b87a
        (downtime or sys.modules["vmha.heartbeat.backup.downtime"]).POLL_S = 0.0
    else:
        released = importlib.import_module(".downtime", command.__name__)
        released.dependents = lambda *_: []
    _install_libvirt(site)


def guest_meta(cib):
    """Return the meta attributes of db1."""
    pairs = cib.iterfind(".//primitive[@id='db1']/meta_attributes/nvpair")
    return {p.get("name"): p.get("value") for p in pairs}


def _observed(site):
    now = site.state()
    nodes = {n: observed.NodeState(n, n not in now["offline"]) for n in site.NODES}
    role, where = ("Started", (now["node"],)) if now["node"] else ("Stopped", ())
    target = now["meta"].get("target-role", "")
    guest = observed.ResourceState(site.GUEST, role, where, target)
    failure = observed.Failure(site.GUEST, "start", "n1", "it does not start", "")
    failures = (failure,) if now["failed"] else ()
    return observed.Observed("n1", "", True, nodes, {site.GUEST: guest}, failures, ())


def _install_libvirt(site):
    try:
        node = importlib.import_module("vmha.heartbeat.backup.create.node")
    except ModuleNotFoundError:  # the release that wrote the ``recording``
        node = importlib.import_module("vmha.heartbeat.backup.node")
    guard = SimpleNamespace(frozen=lambda *_: nullcontext(), frozen_s=None, done=list)
    node.connect = lambda *_: SimpleNamespace(close=lambda _: None)
    node.Safeguard = lambda *_: guard
    node.Backups = lambda *_: Libvirt(site)
    domains.look = lambda *_: SimpleNamespace(domain=object(), state=State.RUNNING)


def _qemu_img(*words):
    done = subprocess.run(
        ["qemu-img", *words], capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise Refused(done.stderr)
    return done.stdout


def bitmaps(image):
    """Return the names of the bitmaps in a qcow2 image."""
    said = json.loads(_qemu_img("info", "-U", "--output=json", str(image)))
    return [one["name"] for one in said["format-specific"]["data"].get("bitmaps", ())]


class Libvirt:
    """``hypervisor.backups.Backups`` on a node that knows no earlier checkpoint."""

    uri = "qemu:///system"

    def __init__(self, site):
        self._site, self._image = site, str(site.images["vda"])
        self._job, self._checkpoints, self._daemon = "", {}, None

    def definition(self):
        """Return the guest's XML."""
        return self._site.config.read_text()

    running_definition = definition

    def begin(self, job, checkpoint):
        """Show a frozen copy of each image at the job's socket."""
        root = etree.fromstring(job)
        socket = root.find("server").get("socket")
        Path(socket).unlink(missing_ok=True)
        words = ["--nbd-server", f"addr.type=unix,addr.path={socket}"]
        for disk in root.iterfind("disks/disk"):
            name, file = disk.get("name"), disk.find("scratch").get("file")
            shutil.copy(self._site.images[name], file)
            export = f"nbd,id={name},node-name={name},name={name}"
            if bitmap := disk.get("exportbitmap"):
                merge = ["--add", "--merge", disk.get("incremental")]
                _qemu_img("bitmap", *merge, "--disable", file, bitmap)
                export += f",bitmaps.0={bitmap}"
            image = f"file.driver=file,file.filename={file},read-only=on"
            kind = self._site.FORMATS[name]
            words += ["--blockdev", f"{kind},node-name={name},{image}"]
            words += ["--export", export]
        ready = Path(f"{socket}.pid")  # written when the exports are there
        ready.unlink(missing_ok=True)
        daemon = ["qemu-storage-daemon", *words, "--pidfile", str(ready)]
        self._daemon = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *daemon])
        until(60, ready.exists, "the export does not come")
        self._job = job
        if not checkpoint:  # no disk records changes
            return
        name = etree.fromstring(checkpoint).findtext("name")
        _qemu_img("bitmap", "--add", self._image, name)
        self._checkpoints[name] = checkpoint

    def job(self):
        """Return the job's XML."""
        return self._job

    def end(self, _):
        """End the job."""
        if self._daemon:
            self._daemon.kill()
            self._daemon.wait()
        self._job = ""
        return True

    def checkpoints(self):
        """Return the checkpoints by name."""
        return dict(self._checkpoints)

    def description(self, name):
        """Return a checkpoint's XML."""
        return self._checkpoints[name]

    def restore_checkpoint(self, xml, is_checked=True):
        """Know a checkpoint again."""
        name = etree.fromstring(xml).findtext("name")
        if is_checked and name not in bitmaps(self._image):
            raise Refused(f"checkpoint inconsistent: missing or broken bitmap '{name}'")
        self._checkpoints[name] = xml

    def forget_checkpoint(self, name):
        """Forget it, and leave its bitmap."""
        self._checkpoints.pop(name, None)

    def delete_checkpoint(self, name):
        """Delete it with its bitmap."""
        if self._checkpoints.pop(name, None) and name in bitmaps(self._image):
            _qemu_img("bitmap", "--remove", self._image, name)

    def delete_checkpoints(self, _, kept):
        """Delete all but one."""
        for name in {*self._checkpoints} - {kept}:
            self.delete_checkpoint(name)


def shift_clock(by_s, is_everywhere):
    """Put this node's clock ahead or back, perhaps with those of all other machines."""
    real = time.time
    time.time = lambda: real() + by_s
    if is_everywhere:
        importlib.import_module("vmha.heartbeat.cluster.clock").doubt = lambda *_: ""


def enter(site, node):
    """Give this process the node's view: /srv, and its own /var/lib and /run."""
    import ctypes

    if ctypes.CDLL(None).unshare(0x20000):  # CLONE_NEWNS
        raise OSError("no mount namespace can be made")
    binds = [
        (site.local(node, "var/lib"), "/var/lib"),
        (site.local(node, "run"), "/run"),
    ]
    script = "mount --make-rprivate /" + "".join(
        f" && mount -n --rbind {source} {target}"
        for source, target in [(site.shared, "/srv"), *binds]
    )
    subprocess.run(["sh", "-c", script], check=True)
    os.chdir("/")
