"""The cluster north, of n1 and n2, and the single server south; ssh is left out."""

import json
import os
from contextlib import contextmanager, nullcontext
from types import SimpleNamespace

from lxml import etree

from lab.clusters.context import FakeContext
from lab.operations import Case
from lab.sites_line import TwoSites
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.api.site import pair
from vmha.heartbeat.cluster import fence_keys
from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.operation import node_call
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Image, Replica
from vmha.heartbeat.site import keys, pairing, store
from vmha.heartbeat.site.owners import Owners

UUID = "11111111-2222-3333-4444-555555555555"
BESIDE = "it changes no resource, and a single server has no claim"
LED = Observed("n1", "", True, {"n1": NodeState("n1", True)}, {}, (), ())


class Machines:
    """Each machine has its files in the folder of its name; ``context`` is n1's."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.patch, self.nodes = folder, monkeypatch, ["n1", "n2"]
        self.context = FakeContext(self, self, LED)
        self.words = ["site", "pair", "south", "--yes", "--folder", f"{folder}/here"]
        self.words += ["--remote-folder", f"{folder}/there"]
        monkeypatch.setattr(pair, "Nodes", lambda *_: self)
        monkeypatch.setattr(pairing, "SiteConnection", self.line)
        monkeypatch.setattr(pairing, "together", self.in_turn)
        monkeypatch.setattr(node_call, "together", self.in_turn)
        monkeypatch.setattr(pairing, "STORED_CIB", str(folder / "cib.xml"))
        monkeypatch.setattr(pairing.pacemaker, "is_remote_host", lambda: False)
        monkeypatch.setattr(keys, "SYSTEMD", str(folder / "none"))
        self.enter("n1")

    def enter(self, name):
        self.own, home = name, self.folder / name
        home.mkdir(exist_ok=True)
        (home / "ssh_host_ed25519_key.pub").write_text(f"ssh-ed25519 {name} root\n")
        self.patch.setenv("VMHA_SITES", str(home / "sites"))
        self.patch.setattr(keys, "HOST_KEYS", str(home))
        self.patch.setattr(fence_keys, "FILE", str(home / "authorized_keys"))
        system = os.uname_result(("Linux", name, *os.uname()[2:]))
        self.patch.setattr(os, "uname", lambda: system)

    @contextmanager
    def on(self, name):
        before = self.own
        self.enter(name)
        try:
            yield
        finally:
            self.enter(before)

    def in_turn(self, questions, _):
        return {name: question() for name, question in questions.items()}

    def read(self, _):
        if self.own == "south":
            raise Unreachable("no Pacemaker")
        nodes = "".join(f'<node id="{n}" uname="{n}"/>' for n in self.nodes)
        states = nodes.replace("<node ", '<node_state crmd="online" ')
        return etree.fromstring(
            '<cib><configuration><crm_config><cluster_property_set id="o"><nvpair '
            'id="n" name="cluster-name" value="north"/></cluster_property_set>'
            "</crm_config>"
            f"<nodes>{nodes}</nodes></configuration><status>{states}</status></cib>"
        )

    def amend(self, make, deadline):
        return make(self.read(deadline))

    def call(self, node, words, _, stdin):
        if words[1] not in ("describe", "look"):
            self.context.effect((node, words[1]))
        with self.on(node):
            answer = pair.node_site(self.context, words[1], stdin)
        return SimpleNamespace(stdout=json.dumps(answer))

    def line(self, paired, **_):
        with self.on(paired.hosts[0]):
            answer = pairing.hosts(None, replicas.pairing(paired.own), None)
        return nullcontext(SimpleNamespace(ask=lambda _: answer))

    def authorized(self):
        files = self.folder.glob("*/authorized_keys")
        return {file.parent.name for file in files if keys.COMMENT in file.read_text()}


def paired(folder, monkeypatch):
    machines = Machines(folder, monkeypatch)

    def is_done():
        return machines.authorized() == {"n1", "n2", "south"}

    return Case(machines.context, machines.words, is_done, beside=BESIDE)


def site_forgotten(folder, monkeypatch):
    machines = Machines(folder, monkeypatch)
    context, words = machines.context, ["site", "forget", "--site", "south", "--yes"]
    assert context.vmha(*machines.words)[0] == 0
    context.effects.clear()
    return Case(
        context, words, lambda: machines.authorized() == {"south"}, beside=BESIDE
    )


def guest_forgotten(folder, monkeypatch, save=store.save, release=Owners.release):
    south, context = TwoSites(folder, monkeypatch).south, FakeContext()
    place, owners = store.place(south, UUID), Owners(context, south)
    image = place / "vda.qcow2"
    image.touch()
    save(place, Replica(UUID, "db1", (Image("vda", str(image), "qcow2", 512),), "m"))
    owners.admit("db1", 1)
    monkeypatch.setattr(store, "save", lambda *a: context.effect("save") or save(*a))
    monkeypatch.setattr(
        Owners, "release", lambda *a: context.effect("release") or release(*a)
    )

    def is_done():
        return not (image.exists() or store.load(place) or owners.all())

    return Case(context, ["site", "forget", "db1", "--yes"], is_done, beside=BESIDE)


CASES = {
    "PairSites": paired,
    "ForgetSite": site_forgotten,
    "ForgetGuest": guest_forgotten,
}
