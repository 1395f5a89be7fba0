"""A freshly installed machine has the name of a member whose cluster runs guests."""

import json
from pathlib import Path

import pytest
from lab.operations.mirror import side
from lab.operations.servers import GUEST, NAMES, bare, conf, member, site
from unit.heartbeat.setup.test_command import Servers, said

from vmha.agents import cib as cibs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.forecast import proof
from vmha.heartbeat.mirror import steps
from vmha.heartbeat.setup import admission, mirror, passwords, plan, replacement
from vmha.heartbeat.setup.machine import Keys
from vmha.heartbeat.setup.proof import Proof
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.setup.steps import Steps

FENCED = "in_ccm='false' crmd='offline' expected='down'"
LOST = "in_ccm='false' crmd='offline' expected='member'"
ONLINE = "in_ccm='true' crmd='online' expected='member'"
SECRETS = ("/etc/pacemaker/bmc-node1", "/etc/pacemaker/bmc-node2")


def pairs(**given):
    inner = "".join(f"<nvpair name='{k}' value='{v}'/>" for k, v in given.items())
    return f"<instance_attributes>{inner}</instance_attributes>"


def cluster(old=FENCED, quorum=1, is_proven=True, **guest):
    """Return the CIB; node1 is the lost one, and so is named before the survivor."""
    resources = GUEST.replace("/>", f">{pairs(**guest)}</primitive>")
    for number, (name, secret) in enumerate(zip(NAMES, SECRETS), 11):
        login = {"ip": f"192.0.2.{number}", "username": "u", "password_file": secret}
        resources += f"<primitive id='f{name}' class='stonith' type='fence_vmha_ipmi'>"
        resources += f"{pairs(pcmk_host_list=name, **login)}</primitive>"
    text = f"""<cib have-quorum='{quorum}'><configuration><nodes>
        <node id='1' uname='node1'/><node id='2' uname='node2'>{{}}</node></nodes>
        <resources>{resources}</resources></configuration>
        <status><node_state uname='node1' {old}/></status></cib>"""
    mark = {proof.PROVEN: proof.digest(cibs.parse(text), "node2", ["fnode2"])}
    return text.format(pairs(**mark) if is_proven else "")


def new(**different):
    return bare(1, keys=Keys("ssh-ed25519 AAAAnew"), **different)


def survivor(**facts):
    return member(2, cib=cluster(**facts), guests=("web",))


class Pair(Servers):
    """``failing`` is part of a script that fails once."""

    def __init__(self):
        super().__init__()
        self.now, self.failing, self.side = [new(), survivor()], "", None

    def take(self, step, _):
        self.taken += step.nodes if step.kind != plan.TRUST else ()
        assert step.kind not in (plan.CLUSTER, plan.JOIN, plan.START)

    def run(self, node, script, deadline, stdin=""):
        if self.failing and self.failing in script:
            self.failing = ""
            raise Refused("it has failed")
        self.scripts.append(f"{node}: {script} <{stdin}")
        if script == admission.CLEAR:
            self.now[0] = new(is_replacing=True)
        elif "start corosync\n" in script:
            joined = {"cib": self.now[1].cib, "proven": frozenset()}
            self.now[0] = member(1, is_replacing=True, **joined)
        elif script.startswith("rm -f /var/lib/vmha/replacing"):
            self.now[0] = self.now[0]._replace(is_replacing=False)
        elif script == "vmha node-mirror":
            return steps.REPLY.text(steps.Reply({"web": self.side}))
        return "yes" if self.side and "mirror.json" in script else ""

    def copy(self, _, source, target, paths):
        self.run(source, f"copy to {target} {sorted(paths)}", None)

    def places(self, *parts):
        return ["".join(self.scripts).index(part) for part in parts]


@pytest.fixture
def pair(tmp_path, monkeypatch):
    servers = Pair()

    def look(given):
        return site(*(servers.now[NAMES.index(name)] for name in given._names))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Steps, "look", look)
    monkeypatch.setattr(Steps, "take", servers.take)
    monkeypatch.setattr(Proof, "of", servers.fence)
    monkeypatch.setattr(Shells, "run", servers.run)
    monkeypatch.setattr(Shells, "wait", lambda *_: None)
    monkeypatch.setattr(local_files, "copy", servers.copy)
    (tmp_path / "vmha_0_all.deb").touch()
    return servers


def refused(*words):
    code, text, _ = said("--yes", "--json", *words)
    assert code == 1
    assert "destroy" not in text
    return [refusal["code"] for refusal in json.loads(text)["refused"]]


def test_it_joins_on_standby_with_all_files_and_only_it_is_switched_off(pair):
    assert said("--yes")[0] == 0
    files = ("ssh-keygen -R node1", f"'{SECRETS[1]}'")
    order = pair.places(*files, "standby --update", "start corosync", "standby --del")
    assert order == sorted(order)
    assert json.loads(said("--yes", "--json")[1])["unproven"] == []
    assert (pair.off, {*pair.taken}) == (["node1"], {"node1"})
    on_survivor = "".join(s for s in pair.scripts if s.startswith("node2"))
    assert not any(word in on_survivor for word in ("stop", "destroy", "corosync.conf"))


@pytest.mark.parametrize(
    "part", ["copy to", "standby --update", "start corosync", "pcsd", "standby --del"]
)
def test_the_same_command_completes_an_interrupted_one(pair, part):
    pair.failing = part
    code, _, errors = said("--yes")
    assert (code, pair.now[0].is_replacing) == (2, True)
    assert pair.off or "This step has failed" in errors
    assert said("--yes")[0] == 0
    assert ({*pair.off}, pair.now[0].is_replacing) == ({"node1"}, False)


@pytest.mark.parametrize(
    ("machine", "facts", "code"),
    [
        (new(), {"old": LOST}, "not-proven-off"),
        (new(), {"quorum": 0}, "not-proven-off"),
        (new(), {"old": ONLINE}, "still-online"),
        (new(controller="192.0.2.99"), {}, "controller"),
        (new(guests=("web",)), {}, "in-use"),
        (new(shares=frozenset()), {"config": "/srv/guests/web.xml"}, "storage"),
        (new(cib=cluster()), {}, "resources"),
        (new(cib=cluster(), corosync=conf("node1", "node7")), {}, "other-cluster"),
    ],
)
def test_nothing_is_changed_while_it_could_harm_a_guest(pair, machine, facts, code):
    pair.now = [machine, survivor(**facts)]
    assert code in refused()
    assert (pair.scripts, pair.taken) == ([], [])


def test_an_address_that_may_be_the_survivors_is_not_tried_without_a_person(pair):
    pair.now[1] = survivor(is_proven=False)
    assert said("--yes")[0] == 1
    assert (pair.off, pair.now[0].is_replacing) == ([], True)


def test_a_new_controller_password_reaches_all_members(pair):
    Path("accounts").touch(0o600)
    Path("accounts").write_text("node1 192.0.2.11 u changed")
    pair.failing = "fence_vmha_ipmi"
    assert said("--yes", "--controllers", "accounts")[0] == 0
    assert [s[:5] for s in pair.scripts if s.endswith("<changed\n")] == [*NAMES]


def test_mirrors_need_a_device_and_a_current_source_and_come_first(pair, monkeypatch):
    devices = {}

    def planned(mirroring, ordered, _):
        devices.update(zip(ordered.names, mirroring.devices))
        return [], []

    monkeypatch.setattr(mirror.Mirroring, "planned", planned)
    words = ("--mirror", "/dev/one", "--mirror", "/dev/two")
    pair.now[1] = survivor(mirror="web")
    pair.side = side("WFConnection", "Consistent/DUnknown")
    assert refused(*words) == ["no-source"]
    pair.side = side("SyncSource", "UpToDate/Inconsistent")
    assert refused() == ["mirror"]
    assert said("--yes", *words)[0] == 0
    assert devices == {"node1": "/dev/one", "node2": "/dev/two"}
    adopted, started = pair.places('"adopt"', "start corosync")
    assert adopted < started


def test_join_leads_to_the_replacement_unless_it_continues_its_own_work():
    joining = site(survivor(), new())._replace(newcomer="node1")
    assert [refusal.code for refusal in plan.obstacles(joining, True)] == [
        "replacement"
    ]
    assert site(survivor(), new(is_held=True)).replacements == ()


def test_files_that_were_copied_by_hand_do_not_hide_a_replacement():
    machine = new(corosync=conf(*NAMES), authkey="k")
    assert replacement.outside(site(survivor(), machine)) == [machine]


def test_it_may_have_a_newer_pacemaker_but_needs_the_old_address():
    assert plan.obstacles(site(survivor(), new(system="debian 13")), True) == []
    moved = site(survivor(), new(addresses=("192.0.2.9/24",)))
    assert [refusal.code for refusal in replacement.obstacles(moved)] == ["network"]


def test_a_member_without_a_password_gets_it(pair):
    both = site(member(1, cib=cluster()), survivor()._replace(secrets=SECRETS))
    pair.now = list(both.machines)
    missing = json.loads(said("--dry-run", "--json")[1])["missing"]
    assert [(s["kind"], s["nodes"]) for s in missing] == [("passwords", ["node1"])]
    passwords.copy(both, None)
    assert pair.scripts == [f"node2: copy to node1 ['{path}'] <" for path in SECRETS]
