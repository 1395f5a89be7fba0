"""Guests by name: in list, in status, and in the shell's completion."""

import json
import subprocess
import sys
from types import SimpleNamespace

import pytest
from lab.checkout.ocf_root import CHECKOUT
from lab.clusters.commanded import Vmha
from lab.hosts.command import START
from lab.operations.guests import Cluster
from lab.waiting import ENDLESS_S

from vmha.heartbeat.api import names
from vmha.heartbeat.cluster.remote import TooOld
from vmha.heartbeat.domain import guest_details

PATIENT = START.replace(
    "raise SystemExit",
    "from vmha.heartbeat.api import names\n"
    f"names.ANSWERS_S = {ENDLESS_S}\nraise SystemExit",
)


@pytest.fixture(scope="module")
def vmha(tmp_path_factory):
    vmha = Vmha(tmp_path_factory.mktemp("names"))
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    return vmha


@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("stop w", "web1 web2 web3"),
        ("stop --json-lines d", "db1"),
        ("status d", "db1"),
        ("move --yes web1 ", "n1 n2 n3"),
        ("move web1 --al", "--allow-restart"),
        ("reboot --wait 5 a", "app1"),
        ("whatif --kill ", "n1 n2 n3"),
        ("backup res", "restore"),
        ("backup restore d", "db1"),
        ("drill cu", "cut"),
        ("apply ", ""),
        ("maintain n1 -- ", ""),
        ("nonsense ", ""),
    ],
)
def test_completion_offers_what_is_expected_there(vmha, monkeypatch, line, offered):
    monkeypatch.setattr(names, "ANSWERS_S", ENDLESS_S)
    assert vmha("--complete", *line.split(" ")) == 0
    assert vmha.said.split() == offered.split()


def test_snapshots_are_offered_unless_the_shell_would_expand_them(monkeypatch):
    own = [
        SimpleNamespace(name=name, problem="")
        for name in ("before", "$(id)", "a b", "*")
    ]
    own.append(SimpleNamespace(name="partial", problem="one disk lacks it"))
    catalog = "vmha.heartbeat.snapshot.catalog.GuestCatalog"
    monkeypatch.setattr(f"{catalog}.__init__", lambda *_: None)
    monkeypatch.setattr(f"{catalog}.snapshots", lambda _: own)
    said = Cluster().context.vmha("--complete", "snapshot", "revert", "web1", "")
    assert said == (0, "before\n", "")


def test_bash_gets_the_names_and_is_silent_without_a_cluster(vmha, tmp_path):
    write = [sys.executable, CHECKOUT / "packaging/write-manual", tmp_path]
    subprocess.run(write, check=True)
    (tmp_path / "vmha").write_text(f"#!{sys.executable}\n{PATIENT}")
    (tmp_path / "vmha").chmod(0o755)
    # The time limit is not under test, and a busy machine would reach it.
    script = """timeout() { shift 4; "$@"; }; . bash-completion/completions/vmha
    COMP_WORDS=(vmha move web1 "" --yes) COMP_CWORD=3; _vmha; echo "${COMPREPLY[@]}" """
    for cib, offered in ((vmha.cib, b"n1 n2 n3\n"), (tmp_path / "absent", b"\n")):
        environ = {"PATH": f"{tmp_path}:/usr/bin", "CIB_file": str(cib)}
        how = {"cwd": tmp_path, "env": environ, "stderr": subprocess.STDOUT}
        assert subprocess.check_output(["bash", "-c", script], **how) == offered


def test_status_takes_a_guest_unless_a_file_has_its_name(vmha, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert vmha("status", "db1", "--json") == 1
    assert json.loads(vmha.said)["memory_mib"] == 2048
    assert vmha("status", "db11") == 2
    assert "did you mean db1" in vmha.said
    (tmp_path / "db1").write_text(vmha.file.read_text())
    vmha("status", "db1", "--json")
    assert json.loads(vmha.said)["cluster"] == "demo"


def test_a_node_is_asked_once_and_its_silence_is_shown_as_unknown():
    cluster, calls = Cluster([f"g{number}" for number in range(300)]), []

    def call(node, *_):
        calls.append(node)
        raise TooOld("upgrade that node")

    cluster.call = call
    code, out, err = cluster.context.vmha("list")
    assert (code, calls, err.count("n2: upgrade")) == (0, ["n2"], 1)
    rows = [line.split()[1:] for line in out.strip().splitlines()[2:]]
    row = ["running", "n2", "unknown", "unknown", "unknown", "-", "unknown", "unknown"]
    assert rows == [row] * 300


def test_a_guest_on_a_lost_node_is_neither_running_nor_down(monkeypatch):
    context = Cluster().context
    monkeypatch.setattr(guest_details, "here", lambda *_: {})
    nodes = context.observed.nodes
    nodes["n2"] = nodes["n2"]._replace(is_unclean=True)
    (row,) = json.loads(context.vmha("list", "--json")[1])["guests"]
    assert (row["state"], row["addresses"]) == ("unknown", None)
    assert context.vmha("start", "web1")[0] == 1


def test_the_first_address_is_one_that_others_can_use():
    own = ["fe80::1%4", "2001:db8::5", "192.0.2.5", "127.0.0.1", "\x1b[2J", "192.0.2.5"]
    pairs = [("bb", "172.17.0.1"), *(("AA", text) for text in own)]
    ranked = ("192.0.2.5", "2001:db8::5", "172.17.0.1")
    assert guest_details.reachable(pairs, ["aa"]) == ranked
