"""Two nodes' real steps on mirrors, with LVM and DRBD as dictionaries."""

import threading
from types import SimpleNamespace

from vmha.agents.mirror import drbd, marks, resource, state
from vmha.agents.mirror.resource import Host
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage import local_mirror, volumes
from vmha.heartbeat.storage.pair import Pair

HOSTS = (Host("n1", "192.0.2.1"), Host("n2", "192.0.2.2"))
NEW = state.VolumeState("Connected", disk="Inconsistent", peer_disk="Inconsistent")
EQUAL = NEW._replace(disk="UpToDate", peer_disk="UpToDate")


class Halves:
    """After ``lives`` more changing steps no node answers. ``used`` has old data."""

    def __init__(self, folder, monkeypatch):
        self.patch, self.lock = monkeypatch.setattr, threading.Lock()
        self.nodes, self.lives = {}, float("inf")
        for ends in (HOSTS, HOSTS[::-1]):
            own = folder / f"half-{ends[0].node}"
            own.mkdir()
            local_mirror.LINK.save(own / "link", local_mirror.Link(*ends))
            node = SimpleNamespace(folder=own, parts={}, used=set(), minors={})
            self.nodes[ends[0].node] = node
        self.enter("n1")
        self.patch(Pair, "_ask", lambda _, *asked: self.ask(*asked))
        self.patch(state, "minors", lambda: self.at.minors)
        self.patch(
            local_mirror, "size_bytes", lambda v: self.at.parts[v.backing].size_bytes
        )
        self.patch(volumes, "listing", lambda _: [*self.at.parts.values()])
        self.patch(volumes, "free_bytes", lambda _: 1024**3)
        self.patch(volumes, "zero", lambda path, *_: self.at.used.remove(path))
        for name in ("create", "append", "keep", "remove"):
            self.patch(volumes, name, getattr(self, name))
        for name in (
            "up",
            "down",
            "add_volume",
            "remove_other_volumes",
            "declare_equal",
        ):
            self.patch(drbd, name, getattr(self, name))
        for name in ("create_metadata", "promote", "demote", "resize"):
            self.patch(drbd, name, lambda *_, **__: None)

    def enter(self, node):
        self.at = self.nodes[node]
        self.patch(local_mirror, "LINK_FILE", self.at.folder / "link")
        for module in (local_mirror, marks, resource):
            self.patch(module, "FOLDER", str(self.at.folder))

    def pair(self, name="db"):
        return Pair(
            SimpleNamespace(nodes=SimpleNamespace(own="n1"), progress=bool), name
        )

    def ask(self, node, request):
        with self.lock:
            self.lives -= request.step != "look"
            if self.lives < 0:
                raise Refused("it is dead")
            self.enter(node)
            reply = local_mirror.answered(
                local_mirror.REQUEST.read(local_mirror.REQUEST.text(request), node)
            )
            self.enter("n1")
        return local_mirror.REPLY.read(local_mirror.REPLY.text(reply), node)

    def create(self, part, _):
        assert part.path not in self.at.parts
        self.at.parts[part.path] = part
        self.at.used.add(part.path)

    def append(self, data, growth, _):
        assert growth.path not in self.at.used
        whole = data.size_bytes + self.at.parts.pop(growth.path).size_bytes
        self.at.parts[data.path] = data._replace(size_bytes=whole)

    def keep(self, parts, _):
        self.at.parts.update({p.path: p._replace(is_unfinished=False) for p in parts})

    def remove(self, parts, _):
        for part in parts:
            del self.at.parts[part.path]

    def up(self, mirror, _):
        self.at.minors.update({volume.minor: NEW for volume in mirror.volumes})

    def down(self, mirror, _):
        for volume in mirror.volumes:
            del self.at.minors[volume.minor]

    def add_volume(self, _mirror, volume, _):
        self.at.minors[volume.minor] = NEW

    def remove_other_volumes(self, mirror, _):
        self.at.minors = {v.minor: self.at.minors[v.minor] for v in mirror.volumes}

    def declare_equal(self, volume, _):
        for node in self.nodes.values():
            assert volume.backing not in node.used
            node.minors[volume.minor] = EQUAL
