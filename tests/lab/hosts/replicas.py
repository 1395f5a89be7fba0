"""A guest of a real libvirt whose replica goes to a real receiver, without ssh."""

import json
import subprocess
from contextlib import contextmanager
from dataclasses import replace

from lab.hosts import guests
from lab.hosts.backups import CHANNEL, DEVICE, configure
from lab.hosts.command import CIB, START
from lab.hosts.host import PATH
from lab.sites_line import TwoSites
from lab.waiting import until
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import store

MIB = 1024**2
SIZE = 32 * MIB
SITE = '<nvpair id="m2" name="vmha-replica-site" value="south"/></meta_attributes>'
LINE = """\
import os, time
from vmha.heartbeat.site import connection
connection.words = lambda *_: {receiver!r}
{prelude}
raise SystemExit"""
STUCK = """\
def stuck(self, *words, real=connection.SiteConnection.begin):
    real(self, *words)
    open({0!r}, "w").close()
    while os.path.exists({0!r}):
        time.sleep(0.02)
connection.SiteConnection.begin = stuck
"""


def run(*words):
    subprocess.run([*map(str, words)], check=True, capture_output=True, timeout=120)


class Replicated:
    """Its qcow2 image changes only by ``write``; ``model`` has what it should hold."""

    def __init__(self, host, agent, guest, folder, monkeypatch):
        self.host, self.folder, self.sites = host, folder, TwoSites(folder, monkeypatch)
        self.image, self.model = folder / "vda.qcow2", folder / "model"
        run("qemu-img", "create", "-f", "qcow2", self.image, SIZE)
        run("truncate", "-s", SIZE, self.model)
        self.guest = replace(guest, disk=str(self.image))
        self.resource = guests.resource(
            agent,
            self.guest,
            force_stop="yes",
            migration_transport="tcp",
            migrate_options="--unsafe",
        )
        self.place = self.sites.south.place(guest.uuid)
        own = folder / "cluster/south"
        own.mkdir(parents=True)
        paired = self.sites.north._replace(is_single=False)
        replicas.PAIRING.save(own / replicas.SITE, paired)
        self._environ = {"CIB_file": CIB, "VMHA_SITES": str(own.parent), "PATH": PATH}
        self.define()
        configure(host, self.guest)
        text = host.path(CIB).read_text()
        host.path(CIB).write_text(text.replace("</meta_attributes>", SITE))

    def define(self, devices=""):
        xml = self.guest.xml().replace("'raw'", "'qcow2'")
        xml = xml.replace("</devices>", devices + CHANNEL)
        guests.put_config(self.host, self.guest, xml)

    def call(self, *actions):
        for action in actions:
            answer = self.resource.call(self.host, action)
            assert answer.code == 0, answer

    def write(self, *writes):
        """Write from inside the emulator; each is the arguments of qemu-io's write."""
        start = f"qemu-monitor-command {self.guest.name} --hmp"
        commands = [*(f"write -q {words}" for words in writes), "flush"]
        lines = (f"{start} 'qemu-io -d {DEVICE} \"{each}\"'" for each in commands)
        assert "rror" not in self.host.virsh("; ".join(lines))
        run("qemu-io", "-f", "raw", *(f"-c{each}" for each in commands), self.model)

    def begin(self, *flags, prelude=""):
        receiver = self.sites.words(self.sites.north, "", 0)
        own = LINE.format(receiver=receiver, prelude=prelude)
        words = ["/usr/bin/python3", "-I", "-c", START.replace("raise SystemExit", own)]
        return subprocess.Popen(
            self.host.inside([*words, "site", "send", "--json", *flags]),
            env=self._environ,
            stdout=subprocess.PIPE,
            text=True,
        )

    def report(self, sending):
        return json.loads(sending.communicate(timeout=300)[0] or "{}")

    def send(self, *flags, prelude=""):
        """Run a cycle, require a replica that equals the model, return the report."""
        report = self.report(self.begin(*flags, prelude=prelude))
        assert report.get("cycles"), report
        assert self.is_equal(self.model)
        return report["cycles"][0]

    @contextmanager
    def stuck(self, *flags):
        """Yield a cycle whose line hangs until the end of the block."""
        mark = self.folder / "stuck"
        sending = self.begin(*flags, prelude=STUCK.format(str(mark)))
        until(120, lambda: mark.exists() or sending.poll() is not None, "no cycle")
        assert mark.exists(), self.report(sending)
        try:
            yield sending
        except BaseException:
            mark.unlink()
            self.report(sending)
            raise
        mark.unlink()

    def replica(self):
        """Return the record once all is merged."""

        def is_merged():
            return not any(image.deltas for image in store.load(self.place).images)

        until(120, is_merged, "the merge does not end")
        return store.load(self.place)

    def is_equal(self, raw, number=0):
        words = ["qemu-img", "compare", "-qU", self.replica().images[number].path, raw]
        return subprocess.run(words, check=False).returncode == 0
