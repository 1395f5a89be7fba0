"""The scripts that ask a node about its guests, run by a shell with a virsh of ours."""

from __future__ import annotations

import subprocess

import pytest
from lab.clusters.context import FakeContext

from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import remote, site
from vmha.heartbeat.domain import running
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.nodes.balance import fitness
from vmha.heartbeat.nodes.balance.decision import Move

# It stands for "timeout N virsh", so 124 is a virsh that did not end.
VIRSH = """\
timeout() {{
    case "$*" in
        *" list "*) {names} ;;
        *" domjobinfo "*) {job} ;;
        *" dumpxml "*) echo '<domain><name>web</name></domain>' ;;
        *) return 1 ;;
    esac
}}
"""
IDLE = "echo 'Job type:         None'"
BACKUP = "printf 'Job type:         Unbounded\\nOperation:        Backup\\n'"


def answer(script, job=IDLE, names="echo 12ab web"):
    words = ["/bin/sh", "-c", VIRSH.format(job=job, names=names) + script]
    return subprocess.check_output(words, text=True, timeout=60)


@pytest.mark.parametrize(
    ("job", "is_busy"),
    [(IDLE, False), (BACKUP, True), ("return 124", True), ("return 1", False)],
    ids=["no job", "a backup", "no answer in time", "a driver without jobs"],
)
def test_a_guest_is_busy_with_a_job_or_without_an_answer(monkeypatch, job, is_busy):
    assert site.read(answer(site.question({}, ""), job)).busy == ("web",) * is_busy
    said = answer(virsh.describe(SYSTEM, "web"), job)
    assert running.read("web", "n1", {}, said).is_busy == is_busy

    fit = {"web": preflight.Rehearsed("", ())}
    monkeypatch.setattr(preflight, "ask", lambda *_: fit)
    monkeypatch.setattr(remote.Nodes, "run", lambda *given: answer(given[2], job))
    move, nodes = Move("web", "n1", "n2", 1.0, 0.1, 5.0), remote.Nodes("n1", {})
    against = fitness.objection(move, "web", FakeContext(nodes=nodes), Deadline(60))
    assert (against is not None) == is_busy


def test_the_pid_file_of_the_daemon_is_no_guest(tmp_path):
    script = site.question({}, "").replace("/run/libvirt/qemu", str(tmp_path))
    (tmp_path / "driver.pid").touch()
    assert not site.read(answer(script, names="return 124")).is_silent
    (tmp_path / "my-driver.pid").touch()
    assert site.read(answer(script, names="return 124")).is_silent


def test_of_stacked_mounts_the_top_one_is_the_storage():
    found = site.read(
        "storage=autofs systemd-1 rw,relatime,fd=52,direct\n"
        "storage=nfs4 nas:/guests rw,vers=4.2,addr=10.0.0.9\n"
    )
    assert (found.storage, found.servers) == ("nfs4", ("10.0.0.9",))
