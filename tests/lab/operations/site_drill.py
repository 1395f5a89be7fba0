"""A site drill on a single server, with real replicas and a stand-in for libvirt."""

import hashlib
from types import SimpleNamespace
from uuid import uuid5

from lab.clusters.context import FakeContext
from lab.images import numbered
from lab.images.guest import NAMESPACE
from lab.operations import Case
from lab.sites_line import TwoSites
from vmha.heartbeat.domain.sandbox import boot
from vmha.heartbeat.domain.sandbox.life import Result
from vmha.heartbeat.records import replicas, trials
from vmha.heartbeat.site import drills, store


def put_replica(paired, guest, xml="", first=b"", files=(), **entry):
    """Store a replica whose raw disk begins with ``first``; return its place."""
    place = store.place(paired, str(uuid5(NAMESPACE, guest)))
    xml = xml or numbered.definition(guest, "/srv", "/srv/console", "br0")
    image = replicas.Image("vda", str(place / "vda.raw"), "raw", 128 << 20)
    with open(image.path, "wb") as disk:
        disk.write(first)
        disk.truncate(image.size_bytes)
    (place / replicas.FILES).mkdir()
    sums = {}
    for name, content in {"domain.xml": xml.encode(), **dict(files)}.items():
        sums[name] = hashlib.sha256(content).hexdigest()
        (place / replicas.FILES / sums[name]).write_bytes(content)
    moment = ("first", replicas.aged(0), 1, sums, entry)
    store.save(place, replicas.Replica(place.name, guest, (image,), *moment))
    return place


class Drilling(FakeContext):
    """The guests that start are its effects; ``life`` gives each one's result."""

    def __init__(self, folder, monkeypatch):
        super().__init__()
        self.paired = TwoSites(folder, monkeypatch).south
        self.life = lambda _guest, _obstacle: Result(trials.PASSED, "it answered")
        engine = SimpleNamespace(clear=list, obstacle=str, start=self._start)
        monkeypatch.setattr(drills, "LOCK", str(folder / "lock"))
        monkeypatch.setattr(drills, "connect", lambda *_: None)
        monkeypatch.setattr(drills, "Trials", lambda *_: engine)
        monkeypatch.setattr(
            drills, "SharedEnclosure", lambda: SimpleNamespace(make=list)
        )
        monkeypatch.setattr(boot, "available_mib", lambda: 1200)

    def _start(self, original, obstacle):
        self.effect(original.guest)
        return SimpleNamespace(result=lambda _: self.life(original.guest, obstacle))


def _drill(tmp_path, monkeypatch):
    context = Drilling(tmp_path, monkeypatch)
    record = put_replica(context.paired, "db1") / trials.FILE
    return Case(context, ["site", "drill"], record.exists, beside="it changes no guest")


CASES = {"SiteDrill": _drill}
