"""The forms of ``vmha setup``, on servers that show what has been done to them."""

from __future__ import annotations

from lab.clusters.context import FakeContext
from lab.operations import Case
from lab.operations.servers import NAMES, bare, conf, member, site
from vmha.heartbeat.setup import fencing, undoing
from vmha.heartbeat.setup.leaving import Leaving
from vmha.heartbeat.setup.proof import Proof, Proven
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.setup.steps import Steps
from vmha.heartbeat.setup.witness import Votes, Witness

FILE = "cluster: {name: vms}\nnodes:\n  node1: {}\n  node2: {}\n"
DEVICE = "\nquorum {\n device {\n net {\n host: 192.0.2.9\n }\n }\n}"


class Servers:
    """``done`` are the effects so far; the cluster file is real."""

    def __init__(self, tmp_path, monkeypatch, text=FILE):
        self.context, self.patch = FakeContext(), monkeypatch.setattr
        self.done, self.file = self.context.effects, tmp_path / "vmha.yaml"
        self.file.write_text(text)
        (tmp_path / "vmha_0_all.deb").touch()
        self.patch(Shells, "wait", lambda *_: None)
        self.patch(Shells, "run", lambda *_, **__: "")
        self.patch(fencing, "is_applied", lambda *_: True)
        self.note(fencing.Fencing, "apply")

    def note(self, owner, name):
        """Replace a function by an effect of its name."""
        self.patch(owner, name, lambda *_: self.context.effect(name))

    def case(self, words, machine, is_done, numbers=(1, 2)):
        """Return the case; ``machine`` gives a server as it is now."""
        self.patch(Steps, "look", lambda _: site(*map(machine, numbers)))
        paths = ["--file", str(self.file), "--packages", str(self.file.parent)]
        words = ["setup", *words, *paths, "--yes"]
        beside = "it runs outside the cluster"
        return Case(self.context, words, is_done, beside=beside, dry_result="problems")


def _set_up(tmp_path, monkeypatch):
    servers = Servers(tmp_path, monkeypatch)

    def machine(number):
        proven = frozenset(NAMES).intersection(servers.done)
        return member(number, proven=proven) if servers.done else bare(number)

    def fence(_proof, node, _tell):
        servers.context.effect(node)
        return Proven(node, 2.0, 60.0)

    servers.note(Steps, "take")
    servers.patch(Proof, "of", fence)
    return servers.case(NAMES, machine, lambda: servers.done == ["take", *NAMES])


def _leave(tmp_path, monkeypatch):
    servers = Servers(tmp_path, monkeypatch, FILE + "  node3: {}\n")

    def machine(number):
        names = NAMES if "leave" in servers.done else (*NAMES, "node3")
        return member(number, corosync=conf(*names))

    def is_done():
        return (
            servers.done[:2] == ["leave", "apply"] and servers.file.read_text() == FILE
        )

    servers.patch(Leaving, "_ask", lambda *_: {"tolerates": 1})
    servers.patch(Leaving, "obstacles", lambda *_: [])
    servers.note(Leaving, "leave")
    servers.note(Leaving, "clean")
    return servers.case(["--leave", "node3"], machine, is_done, (1, 2, 3))


def _no_witness(tmp_path, monkeypatch):
    text = FILE + "quorum:\n  qdevice: {host: 192.0.2.9}\n"
    servers = Servers(tmp_path, monkeypatch, text)

    def machine(number):
        device = "" if "remove" in servers.done else DEVICE
        return member(number, corosync=conf(*NAMES) + device)

    def is_done():
        return "remove" in servers.done and "qdevice" not in servers.file.read_text()

    servers.patch(Witness, "votes", lambda _: dict.fromkeys(NAMES, Votes(2, 3)))
    servers.note(Witness, "remove")
    return servers.case(["--no-witness"], machine, is_done)


def _undo(tmp_path, monkeypatch):
    servers = Servers(tmp_path, monkeypatch)

    def is_done():
        return {"cluster", "trust"} <= {*servers.done} and not servers.file.exists()

    servers.patch(undoing, "take", lambda step, *_: servers.context.effect(step.kind))
    return servers.case(["--undo", *NAMES], member, is_done)


CASES = {
    "SetUp": _set_up,
    "Leave": _leave,
    "SetWitness": _no_witness,
    "UndoSetUp": _undo,
}
