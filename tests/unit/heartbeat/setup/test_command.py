"""``vmha setup`` as a person sees it: steps until nothing is missing, and consent."""

from __future__ import annotations

import io
import json
import re
from typing import TYPE_CHECKING, Any

import pytest
from unit.heartbeat.setup.test_plan import FENCED, GUEST, bare, cib, member, site

from vmha.heartbeat.api.setup import private_copy
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.records import unproven
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.proof import Proof, Proven
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.setup.steps import Steps

if TYPE_CHECKING:
    from pathlib import Path

    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site, Step

SECRET = "pass word"
FILE = """\
cluster: {name: vms}
nodes:
  node1: {}
  node2: {}
"""


class Servers:
    """Two servers: what they are, what was run on them, who was switched off."""

    def __init__(self) -> None:
        self.now: list[Machine] = [member(1), member(2)]
        self.taken: list[str] = []
        self.scripts: list[str] = []
        self.given: list[str] = []
        self.off: list[str] = []
        self.changes = True
        self.newcomer = ""
        self.needs_ms = 1000
        self.is_writable = False

    def look(self) -> Site:
        return site(*self.now)._replace(newcomer=self.newcomer)

    def take(self, step: Step, _: Site) -> None:
        """Do a step: the servers then lack nothing but fencing."""
        self.taken.append(step.kind)
        if self.changes:
            self.now = [member(n, cib="", proven=frozenset()) for n in (1, 2)]

    def run(self, node: str, script: str, deadline: object, stdin: str = "") -> str:
        """Run a script; that of apply configures the fence devices."""
        del deadline
        if script == private_copy.PRINT:  # it only reads, and this cluster has no file
            return ""
        self.scripts.append(f"{node}: {script}")
        self.given.append(stdin)
        if "vmha apply" in script:
            self.now = [member(n, proven=frozenset()) for n in (1, 2)]
        if "test -w" in script and self.is_writable:
            return "yes"
        if "vmha timing" in script:
            return json.dumps({"token_ms": self.needs_ms})
        if "totem token=" in script:
            self.now = [with_token(one, self.needs_ms) for one in self.now]
        if "vmha node-account" in script:
            return json.dumps({"address": f"192.0.2.1{node[-1]}", "username": "vmha"})
        return f"{SECRET}\n" if script.startswith("cat ") else ""

    def fence(self, node: str, _: object) -> Proven:
        self.off.append(node)
        return Proven(node, 2.0, 60.0)


def with_token(machine: Machine, token_ms: int) -> Machine:
    text = member(1).corosync.replace("vms", f"vms\n token: {token_ms}")
    return machine._replace(corosync=text)


@pytest.fixture
def servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Servers:
    """Return servers that lack nothing; a test may replace them."""
    found = Servers()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Steps, "look", found.look)
    monkeypatch.setattr(Steps, "take", found.take)
    monkeypatch.setattr(Proof, "of", found.fence)
    monkeypatch.setattr(remote.Nodes, "run", found.run)
    monkeypatch.setattr(Shells, "run", found.run)
    monkeypatch.setattr(Shells, "wait", lambda *_: None)
    file = tmp_path / "controllers"
    file.write_text(
        f"# ours\nnode1 192.0.2.11 fence {SECRET}\nnode2 192.0.2.12 fence {SECRET}\n"
    )
    file.chmod(0o600)
    (tmp_path / "vmha_0_all.deb").touch()
    return found


def said(*words: str) -> tuple[int, str, str]:
    out, err = io.StringIO(), io.StringIO()
    code = run(["setup", "node1", "node2", *words], Streams(out, err, {}))
    return code, out.getvalue(), err.getvalue()


def test_a_whole_cluster_is_left_alone(servers: Servers) -> None:
    code, answer, _ = said()
    assert code == 0
    assert "proven" in answer
    assert servers.taken + servers.scripts + servers.off == []


def test_bare_servers_become_a_cluster_and_each_is_switched_off_once(
    servers: Servers, tmp_path: Path
) -> None:
    servers.now = [bare(1), bare(2)]
    code, answer, _ = said("--controllers", "controllers", "--yes", "--json")
    found = json.loads(answer)
    assert (code, found["unproven"]) == (0, [])
    assert found["done"][0]["kind"] == plan.INSTALL
    assert servers.taken == [plan.INSTALL]
    assert servers.off == ["node1", "node2"]
    assert "192.0.2.11" in (tmp_path / "vmha.yaml").read_text()


def test_a_password_is_in_no_script_and_not_in_the_cluster_file(
    servers: Servers, tmp_path: Path
) -> None:
    """Other users of a node can read the arguments of its programs."""
    servers.now = [bare(1), bare(2)]
    _, *shown = said("--controllers", "controllers", "--yes")
    assert any(SECRET in text for text in servers.given)
    assert not any(SECRET in text for text in [*servers.scripts, *shown])
    assert SECRET not in (tmp_path / "vmha.yaml").read_text()


def test_controllers_that_are_found_get_an_account_each(
    servers: Servers, tmp_path: Path
) -> None:
    servers.now = [bare(n, has_controller=True) for n in (1, 2)]
    code, answer, beside = said("--yes")
    assert code == 0, beside
    assert "New account for fencing" in answer
    made = [one for one in servers.scripts if "node-account" in one]
    assert made == [f"node{n}: vmha node-account node{n}" for n in (1, 2)]
    tried = [one for one in servers.scripts if "fence_vmha_ipmi" in one]
    assert tried[0].startswith("node2"), "the partner tries it first"
    assert "username: vmha" in (tmp_path / "vmha.yaml").read_text()
    assert SECRET not in "".join([*servers.scripts, answer, beside])


def test_a_step_without_effect_is_not_repeated(servers: Servers) -> None:
    servers.now, servers.changes = [bare(1), bare(2)], False
    code, _, beside = said("--controllers", "controllers", "--yes")
    assert (code, servers.taken) == (2, [plan.INSTALL])
    assert "still missing" in beside


def test_a_cluster_that_appears_meanwhile_is_not_replaced(
    servers: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    looks = iter([site(bare(1), bare(2)), site(bare(1), bare(2, cib=cib(GUEST)))])
    monkeypatch.setattr(Steps, "look", lambda _: next(looks))
    code, _, beside = said("--controllers", "controllers", "--yes")
    assert (code, servers.taken) == (2, [])
    assert "node2 has a cluster with resources" in beside


def test_yes_does_not_speak_for_a_node_that_runs_guests(
    servers: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    own = FENCED.replace("<nvpair", "<nvpair name='ip' value='192.0.2.11'/><nvpair", 1)
    servers.now = [
        member(1, proven=frozenset(), cib=own, controller="192.0.2.11"),
        member(2, proven=frozenset(), guests=("web",)),
    ]
    code, _, beside = said("--yes")
    assert (code, servers.off) == (1, ["node1"])
    assert "node2 runs web" in beside
    monkeypatch.setattr(consent, "is_agreed", lambda *_: True)
    assert said("--yes")[0] == 0
    assert servers.off[-1] == "node2"


def test_a_guest_that_starts_during_the_question_is_asked_about(
    servers: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Somebody may take an hour to answer."""
    servers.now = [member(1), member(2, proven=frozenset())]
    asked = []

    def agree(question: str, *_: object) -> bool:
        asked.append(question)
        busy = member(1, proven=frozenset({"node2"}), guests=("web",))
        servers.now = [busy, member(2, proven=frozenset())]
        return len(asked) == 1

    monkeypatch.setattr(terminal, "is_given", agree)
    monkeypatch.setattr(consent, "is_agreed", agree)
    assert said()[0] == 1
    assert len(asked) == len(("without guests", "with web"))
    assert servers.off == []


def test_what_a_person_must_decide_first_changes_nothing(servers: Servers) -> None:
    servers.now = [bare(1), bare(2, system="debian 10")]
    code, _, beside = said("--controllers", "controllers", "--yes")
    assert (code, servers.taken) == (1, [])
    assert "refused: node2 runs debian 10" in beside
    answer = json.loads(said("--json")[1])
    assert [one["code"] for one in answer["refused"]] == ["system"]


@pytest.mark.parametrize(
    ("line", "words", "message"),
    [
        ("node1 192.0.2.11 fence x", ("--yes",), "node2 has no management controller"),
        ("node9 192.0.2.11 fence x", ("--yes",), "node9 is not one of"),
        ("node1 192.0.2.11 fence", ("--yes",), "3 fields"),
        (None, ("--yes",), "chmod 600"),
        ("node1 192.0.2.11 fence x", ("--name",), "--name"),
    ],
)
def test_bad_accounts_are_found_before_the_first_change(
    servers: Servers, tmp_path: Path, line: str | None, words: Any, message: str
) -> None:
    servers.now = [bare(1), bare(2)]
    file = tmp_path / "controllers"
    if line is None:
        file.chmod(0o644)
    else:
        file.write_text(line)
    code, _, beside = said("--controllers", "controllers", *words)
    assert (code, servers.taken) == (2, [])
    assert message in beside


def test_the_nodes_of_the_cluster_file_get_a_third(
    servers: Servers, tmp_path: Path
) -> None:
    servers.now = [member(1), member(2)]
    (tmp_path / "vmha.yaml").write_text("cluster: {name: v}\nnodes: {n1: {}}\n")
    assert "must be edited by hand" in ran("--join", "node3")[1]
    (tmp_path / "vmha.yaml").write_text(FILE)
    assert "those of the cluster file" in ran("node1", "--join", "node3")[1]
    servers.now = [member(1), member(2), bare(3)]
    servers.newcomer = "node3"
    code, shown = ran("--join", "node3", "--dry-run")
    assert (code, servers.taken) == (1, [])
    assert "add node3 to the cluster" in shown


def test_who_leaves_must_be_in_the_cluster_file(servers: Servers) -> None:
    assert "vmha.yaml is not here" in ran("--leave", "node1")[1]
    assert servers.scripts == []


def ran(*words: str) -> tuple[int, str]:
    out = io.StringIO()
    return run(["setup", *words], Streams(out, out, {})), out.getvalue()


@pytest.mark.parametrize("names", [["node1"], ["node1", "node1"], ["a b", "c"]])
def test_names_that_no_cluster_can_have_are_refused(
    servers: Servers, names: list[str]
) -> None:
    out = io.StringIO()
    assert run(["setup", *names], Streams(out, out, {})) == 2
    assert not servers.scripts


@pytest.mark.parametrize(
    ("token_ms", "resources", "needs_ms", "written"),
    [
        (1000, "", 2000, ["4400"]),
        (1000, "", 500, []),
        (1000, GUEST, 2000, []),
        (3000, "", 1000, ["6600"]),
        (3000, "", 3050, ["6600"]),
        (3500, "", 4000, ["7700"]),
    ],
)
def test_only_a_new_cluster_gets_the_measured_timers_and_never_shorter_ones(
    servers: Servers, token_ms: int, resources: str, needs_ms: int, written: list[str]
) -> None:
    servers.now = [with_token(member(n, cib=cib(resources)), token_ms) for n in (1, 2)]
    servers.needs_ms = needs_ms
    assert said("--controllers", "controllers", "--yes")[0] == 0
    with open("vmha.yaml") as file:
        assert re.findall(r"detection_ms: (\d+)", file.read()) == written
    assert any("cluster stop" in s for s in servers.scripts) == (written == ["4400"])


def test_other_commands_warn_until_the_fencing_is_proven(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(unproven, "FOLDER", str(tmp_path))
    monkeypatch.setattr("vmha.heartbeat.command.status.run", lambda *_: 0)
    err = io.StringIO()
    run(["status"], Streams(io.StringIO(), err, {}))
    assert not err.getvalue()
    (tmp_path / "node2").touch()
    run(["status"], Streams(io.StringIO(), err, {}))
    assert "fencing not proven for node2" in err.getvalue()


@pytest.mark.parametrize(("second", "inside"), [(11, "192.0.2.12"), (12, "")])
def test_the_controller_of_another_node_becomes_no_fence_device(
    servers: Servers, tmp_path: Path, second: int, inside: str
) -> None:
    servers.now = [member(1, cib=""), member(2, cib="", controller=inside)]
    lines = f"node1 192.0.2.12 fence x\nnode2 192.0.2.{second} fence x\n"
    (tmp_path / "controllers").write_text(lines)
    assert said("--controllers", "controllers", "--yes")[0] != 0
    assert servers.off == []
    assert not (tmp_path / "vmha.yaml").exists()


def test_yes_does_not_speak_for_a_controller_that_may_be_that_of_a_busy_node(
    servers: Servers,
) -> None:
    busy = member(2, proven=frozenset(), guests=("web",))
    servers.now = [member(1, proven=frozenset()), busy]
    assert (said("--yes")[0], servers.off) == (1, [])


@pytest.mark.parametrize("words", [("--join", "node3"), ("--leave", "node2")])
def test_an_old_cluster_file_does_not_start_a_guest_that_was_removed(
    servers: Servers, tmp_path: Path, words: tuple[str, str]
) -> None:
    """It may run outside the cluster by now, on the same disks."""
    guest = "guests:\n  web: {config: /srv/web.xml, cpu: 1, memory_mib: 512}\n"
    (tmp_path / "vmha.yaml").write_text(FILE + guest)
    if "--join" in words:
        servers.now, servers.newcomer = [*servers.now, bare(3)], "node3"
    assert "would start web" in ran(*words, "--yes")[1]
    assert servers.taken + servers.scripts == []


@pytest.mark.parametrize(
    ("shares", "is_writable", "written"),
    [
        ({"/srv/guests"}, True, ["[/srv/guests]"]),
        ({"/srv/guests"}, False, []),
        ({"/srv/guests", "/srv/backup"}, True, []),
    ],
)
def test_a_new_file_names_the_only_shared_storage(
    servers, shares, is_writable, written
):
    servers.now = [member(n, cib="", shares=frozenset(shares)) for n in (1, 2)]
    servers.is_writable = is_writable
    assert said("--controllers", "controllers", "--yes")[0] == 0
    with open("vmha.yaml") as file:
        assert re.findall(r"storage: (.*)", file.read()) == written
