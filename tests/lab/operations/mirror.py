"""``vmha mirror``: two nodes whose steps change the state as DRBD 8.4 does."""

from __future__ import annotations

from types import SimpleNamespace

from lab.clusters.mirrored import mirrored
from lab.operations import Case
from lab.operations.guests import Cluster
from vmha.agents.mirror.state import MirrorState, VolumeState
from vmha.heartbeat.mirror import steps
from vmha.heartbeat.storage.mirror_status import MirrorStatus
from vmha.heartbeat.storage.volumes import DATA, METADATA, LogicalVolume

SIZE = 2**30
PARTS = tuple(
    LogicalVolume(kind, 0, name) for name in ("db", "web1") for kind in (DATA, METADATA)
)


def side(connection, disks, role="Secondary", kib=0, **more):
    volume = VolumeState(connection, role, "Unknown", *disks.split("/"), False, kib)
    return MirrorStatus(MirrorState((volume,)), size_bytes=SIZE, **more)


EQUAL = side("Connected", "UpToDate/UpToDate")
SOURCE = side("SyncSource", "UpToDate/Inconsistent")
TARGET = side("SyncTarget", "Inconsistent/UpToDate")
SPLIT = (
    side("StandAlone", "UpToDate/Outdated", "Primary", 8, is_split=True),
    side("StandAlone", "UpToDate/DUnknown", kib=4096, is_split=True),
)


class Mirrored(Cluster):
    """web1 has a mirror on n1 and n2; a verification reads ``compared`` bytes."""

    def __init__(self, monkeypatch, first, second):
        super().__init__()
        del self.cib.find("configuration/nodes")[2]
        mirrored(self.cib, "web1", ("n1", "n2"))
        self.sides, self.compared = {"n1": first, "n2": second}, SIZE
        monkeypatch.setattr(steps, "answered", lambda asked: self.answer("n1", asked))

    def call(self, node, words, deadline, text):
        reply = self.answer(node, steps.REQUEST.read(text, "the request"))
        return SimpleNamespace(stdout=steps.REPLY.text(reply))

    def run(self, node, script, deadline, text=""):
        return self.call(node, (), deadline, text).stdout if text else "a file"

    def answer(self, node, request):
        step, sides = request.step, self.sides
        if step in (steps.LOOK, steps.PARTS):
            return steps.Reply({"web1": sides[node]} if sides[node] else {}, PARTS)
        self.context.effect((node, step))
        if step == steps.DISCARD:
            sides[node] = side("WFConnection", "Outdated/DUnknown")
        elif step == steps.VERIFY:
            for name, old in sides.items():
                sides[name] = old._replace(read_bytes=old.read_bytes + self.compared)
        elif step == steps.VERIFIED:
            sides[node] = sides[node]._replace(verified_s=self.context.now_s())
        elif step == steps.TRUST:
            sides[node] = side("WFConnection", "UpToDate/Outdated")
        else:
            sides.update(n1=SOURCE, n2=TARGET)
        return steps.Reply()


def keep(_, monkeypatch):
    pair = Mirrored(monkeypatch, *SPLIT)
    words = ["mirror", "keep", "web1", "n1", "--yes"]
    return Case(pair.context, words, lambda: pair.sides["n2"] == TARGET)


def rebuild(_, monkeypatch):
    disks = ("UpToDate/Diskless", "Diskless/UpToDate")
    pair = Mirrored(monkeypatch, *(side("Connected", words) for words in disks))
    words = ["mirror", "rebuild", "n2", "--yes"]
    return Case(pair.context, words, lambda: pair.sides["n2"] == TARGET)


def verify(_, monkeypatch):
    pair = Mirrored(monkeypatch, EQUAL, EQUAL)
    words, why = ["mirror", "verify"], "it only reads, for hours"
    return Case(pair.context, words, lambda: pair.sides["n2"].verified_s > 0, (), why)


CASES = {"KeepCopy": keep, "RebuildCopies": rebuild, "VerifyMirrors": verify}
