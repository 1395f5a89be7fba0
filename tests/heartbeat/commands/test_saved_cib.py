"""A subcommand that is given a saved CIB leaves the running cluster alone."""

import importlib
import io
import json
import os
import shutil
import subprocess
import time

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.events import checked
from lab.clusters.examples import deadline

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.command import main, offline, table
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.history.ledger import Ledger

EVERY = {
    one.name: one for group in (*table.GROUPS.values(), table.INTERNAL) for one in group
}
ON_THE_FILE = {
    "plan": [],
    "whatif": ["--kill", "n1"],
    "status": [],
    "list": [],
    "show": ["web1"],
    "check": [],
    "explain": ["web1"],
    "render": ["FILE", "--as", "corosync"],
    "diff": ["FILE"],
    "apply": ["CHANGED", "--yes", "--wait", "3"],
    "undo": ["--yes", "--force", "--wait", "3"],
    "add": ["XML", "--file", "FILE", "--yes", "--wait", "3"],
    "remove": ["own", "--file", "FILE", "--yes", "--wait", "3"],
    "import": [],
    "report": ["-o", "report.html"],
}
READING = (["metrics"], ["sla"], ["drill", "--list"])
NEEDED = {
    **{verb: ["a"] for verb in ("start", "stop", "restart", "move", "console")},
    "node-screen": ["test:///default", "a", "0"],
    "power-off": ["a"],
    "switch": ["a"],
    "reboot": ["a"],
    "rename": ["a", "b"],
    "resize": ["a"],
    "set": ["a", "tags=b"],
    "address": ["a", "192.0.2.1", "192.0.2.2"],
    "limit": ["vmha.yaml"],
    "create": ["a", "--iso", "a.iso"],
    "clone": ["a", "new"],
    "node-copy": ["a", "folder"],
    "metrics": ["--write"],
    "node-account": ["n1"],
    "guest-fence": ["digest"],
    "site-receive": ["north"],
    "node-site": ["look"],
    "node-fence": ["keys"],
}
ON_DISKS = [
    *(["backup", action, "a"] for action in ("create", "verify", "send", "fetch")),
    *(["backup", action, "a"] for action in ("restore", "revert", "confirm", "drill")),
    *(["snapshot", action, "a", "s"] for action in ("create", "revert", "delete")),
]
REFUSED = [
    *ON_DISKS,
    ["mirror", "keep", "a", "n1"],
    *(
        [name, *NEEDED.get(name, ())]
        for name in sorted(
            EVERY.keys()
            - {*ON_THE_FILE, "backup", "snapshot", "site", "install-agents", "watch"}
            - {"sla"}
        )
    ),
]
GUEST = "<domain type='kvm'><name>new</name><memory unit='MiB'>64</memory></domain>"
WITHOUT_A_CLUSTER = ("crm_diff", "crm_simulate", "crm_verify")
OF_THE_PROGRAM = {"metadata", "--list-options=cluster"}


@pytest.fixture(scope="module")
def applied(tmp_path_factory):
    vmha = Vmha(tmp_path_factory.mktemp("saved"))
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    return vmha


def run(words, **environ):
    out = io.StringIO()
    return main.run(words, Streams(out, out, environ)), out.getvalue()


@pytest.mark.parametrize("variable", ["CIB_file", "CIB_shadow"])
@pytest.mark.parametrize("words", REFUSED, ids=" ".join)
def test_what_acts_on_the_cluster_refuses(words, variable, applied, monkeypatch):
    module = importlib.import_module(EVERY[words[0]].module)
    monkeypatch.setattr(module, "run", lambda *_: 0)
    monkeypatch.setattr("vmha.heartbeat.api.saved_cib.OWN_CIB", str(applied.cib))
    code, said = run(words, **{variable: "saved"})
    assert code == 2
    assert f"unset {variable}" in said
    (result,) = checked(*run([*words, "--json-lines"], **{variable: "saved"}))
    assert f"unset {variable}" in result["text"]


@pytest.mark.parametrize("name", ON_THE_FILE)
@pytest.mark.parametrize("flags", [[], ["--json-lines"]])
def test_the_others_use_only_the_file(name, flags, applied, tmp_path, monkeypatch):
    shutil.copytree(applied.cib.parent, tmp_path, dirs_exist_ok=True)
    cib = str(tmp_path / applied.cib.name)
    (tmp_path / "XML").write_text(GUEST)
    text = applied.file.read_text()
    assert "web3.xml" in text
    (tmp_path / "FILE").write_text(text)
    (tmp_path / "CHANGED").write_text(text.replace("web3.xml", "other.xml"))
    monkeypatch.chdir(tmp_path)
    reached, start = [], subprocess.Popen

    def watched(argv, **options):
        tool = os.path.basename(argv[0])
        is_on_file = options["env"].get("CIB_file") == cib
        is_local = tool in WITHOUT_A_CLUSTER or OF_THE_PROGRAM.intersection(argv)
        if is_local or (is_on_file and tool in ("cibadmin", "crm_mon")):
            return start(argv, **options)
        reached.append(argv)
        raise FileNotFoundError(2, "No such file or directory")

    monkeypatch.setattr(subprocess, "Popen", watched)
    code, said = run([name, *ON_THE_FILE[name], *flags], CIB_file=cib)
    assert not reached, reached
    assert code in (0, 1) or name == "check", said
    if flags:
        result = checked(code, said)[-1]
        has_no_json = name in ("render", "report")
        assert result["text"] if has_no_json else result["facts"]["answer"]


@pytest.mark.parametrize("words", READING, ids=" ".join)
def test_what_only_reads_answers_from_the_records_of_this_node(
    words, applied, tmp_path, monkeypatch
):
    monkeypatch.setattr(Ledger.__init__, "__defaults__", (str(tmp_path),))
    Ledger().write(
        [LedgerLine(0, "n1", guests=("web1",), watched=(0, time.time() + 600))]
    )
    code, said = run(words, CIB_file=str(applied.cib))
    assert code == 0, said
    assert ("drill" if "--list" in words else "web1") in said
    if words == ["metrics"]:
        assert 'vmha_guest_paused{guest="web3"} 0' in said


def test_a_watched_status_writes_each_round_at_once(applied):
    class Reader(io.StringIO):
        def write(self, line):
            super().write(line)
            if '"stage"' in line and self.getvalue().count('"stage"') == 2:
                raise KeyboardInterrupt

    out = Reader()
    streams = Streams(out, out, {"CIB_file": str(applied.cib)})
    code = main.run(["status", "--watch", "0.5", "--json-lines"], streams)
    events = checked(code, out.getvalue())
    answered = [event["code"] for event in events if event["facts"].get("answer")]
    assert answered == ["stage", "stage", "ok"]


def test_a_shadow_is_a_saved_cib(applied, tmp_path):
    shutil.copy(applied.cib, tmp_path / "shadow.trial")
    environ = {"CIB_shadow": "trial", "CIB_shadow_dir": str(tmp_path)}
    found = offline.admitted(EVERY["check"], "", environ)
    assert found["CIB_file"] == str(tmp_path / "shadow.trial")
    assert "CIB_shadow" not in found


def test_an_empty_variable_does_not_mean_the_running_cluster(monkeypatch):
    monkeypatch.setattr("vmha.heartbeat.command.status.run", lambda *_: 0)
    code, said = run(["status", "--json"], CIB_file="")
    assert (code, json.loads(said)["errors"][0]["path"]) == (2, "CIB_file")


def test_no_other_node_is_contacted(monkeypatch):
    monkeypatch.setattr(remote, "SSH", "/bin/true")
    saved = {"CIB_file": "saved.xml"}
    for contact in (
        lambda: remote.Nodes("n1", saved).call("n2", ["backup"], deadline(), "", print),
        lambda: remote.Nodes("n1", saved).call("n2", ["node-facts"], deadline()),
        lambda: remote.Nodes("n1", saved).run("n2", "true", deadline()),
    ):
        with pytest.raises(Refused, match="does not contact n2"):
            contact()
