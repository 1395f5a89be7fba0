"""vmha's real steps on a shared volume group of two nodes, with LVM as dictionaries.

It has the rules of lvmlockd(8): each node has its own table of a volume, and a change
needs a lock that no active volume allows. machines/storage/test_san.py has real LVM.
"""

from itertools import groupby
from types import SimpleNamespace

from vmha.agents import blockdevices
from vmha.agents.lvm import activation, volumes
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.process import Result
from vmha.heartbeat.storage import lvm_group
from vmha.heartbeat.storage import volumes as local_volumes

EXTENT, EXTENTS = 16384, 1024


class SharedGroup:
    """``dirty`` are the extents with old data; ``effect`` precedes each change."""

    def __init__(self, folder, monkeypatch, effect):
        self.effect, self.node = effect, "n1"
        self.extents, self.tags = {volumes.ANCHOR: [*range(64)]}, {}
        self.tables = {node: {volumes.ANCHOR: 64 * EXTENT} for node in ("n1", "n2")}
        self.dirty, self.open = {*range(EXTENTS)}, set()
        patch = monkeypatch.setattr
        patch(activation, "LOCKS", str(folder))
        patch(activation, "users", self._users)
        patch(volumes, "process", SimpleNamespace(run=self._run))
        patch(blockdevices, "logical_volumes", self._active)
        patch(local_volumes, "zero", self._zero)
        patch(lvm_group.CALL, "ask_each", self._ask_each)

    def _ask_each(self, context, requests, deadline):
        replies = {}
        try:
            for node, request in requests.items():
                self.node = node
                text = lvm_group.REQUEST.text(request)
                answer = lvm_group.CALL.serve(context, text, deadline)
                replies[node] = lvm_group.Reply(answer["refused"])
        finally:
            self.node = "n1"
        return replies

    def _users(self, _group, names):
        return {4711 for name in names if (self.node, name) in self.open}

    def _active(self, _group):
        return {name: ("", size) for name, size in self.tables[self.node].items()}

    def _zero(self, path, *_):
        name = path.rpartition("/")[2]
        assert name in self.tables[self.node]
        self.effect("zero")
        self.dirty -= {*self.extents[name]}

    def _run(self, argv, _deadline):
        verb = argv[1]
        options = dict(zip(argv, argv[1:]))
        names = [word.rpartition("/")[2] for word in argv if "/vmha-" in word]
        if verb in ("lvs", "pvs"):
            rows = self._segments() if verb == "pvs" else self._volumes(names)
            return Result(0, "".join(f"  {row}\n" for row in rows), "")
        try:
            for name in names or [options["--name"]]:
                self.effect(verb)
                self._change(verb, name, options, argv)
        except Refused as error:
            return Result(5, "", str(error))
        return Result(0, "", "")

    def _change(self, verb, name, options, argv):
        table = self.tables[self.node]
        is_locked = any(name in other for other in self.tables.values())
        if verb == "lvcreate":
            assert name not in self.extents
            self.extents[name] = self._allocate(options, argv, 0)
            self.tags[name] = options["--addtag"]
        elif options.get("--activate") == "sy":
            table.setdefault(name, len(self.extents[name]) * EXTENT)
        elif options.get("--activate") == "n":
            table.pop(name, None)
        elif "--refresh" in argv:
            table[name] = len(self.extents[name]) * EXTENT
        elif is_locked and options.get("--lockopt") != "skiplv":
            raise Refused("LV locked by other host")
        elif verb == "lvremove":
            del self.extents[name]
        elif verb == "lvextend":
            self.extents[name] += self._allocate(options, argv, len(self.extents[name]))
            table[name] = len(self.extents[name]) * EXTENT
        else:
            self.tags[name] = self.tags[name].replace(options["--deltag"], "")

    def _allocate(self, options, argv, present):
        count = int(options["--size"].rstrip("b")) // EXTENT - present
        ranges = [word[9:].split("-") for word in argv if word.startswith("/dev/lun:")]
        free = [
            extent
            for first, last in ranges or [(0, EXTENTS - 1)]
            for extent in range(int(first), int(last) + 1)
            if not self._owner(extent)
        ]
        if len(free) < count:
            raise Refused("Insufficient free space")
        return free[:count]

    def _owner(self, extent):
        return next((name for name, own in self.extents.items() if extent in own), "")

    def _runs(self):
        return [(name, [*run]) for name, run in groupby(range(EXTENTS), self._owner)]

    def _segments(self):
        for name, run in self._runs():
            kind = "linear" if name else "free"
            yield f"/dev/lun|{kind}|{run[0]}|{len(run)}|{EXTENT}"

    def _volumes(self, names):
        if names:
            return [f"/dev/lun:{r[0]}-{r[-1]}" for n, r in self._runs() if n in names]
        return [
            f"{name}|{len(own) * EXTENT}|{self.tags.get(name, '')}"
            for name, own in self.extents.items()
        ]
