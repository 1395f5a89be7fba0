"""A guest restarts in place, which is timed, and counts as a planned outage."""

from __future__ import annotations

import contextlib
import subprocess
from pathlib import Path

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operations import reboot
from vmha.heartbeat.operations.reboot import Guest, Restart

ANSWER = """\
answers=yes
definition=
<domain type='kvm'><name>web 1</name><uuid>12ab</uuid>
<on_reboot>{}</on_reboot></domain>
"""
VIRSH = """\
#!/bin/sh
case "$*" in
    *" event "*) [ -e {0}/lost ] && exit 1; [ -e {0}/deaf ] && sleep 9; sleep 1.5 ;;
    *" reboot "* | *" reset "*) echo "$*" >>{0}/said ;;
esac
"""


def read(on_reboot: str = "restart", **parameters: str) -> Guest:
    text = ANSWER.format(on_reboot)
    return reboot.read("web1", "n1", parameters, text)


def test_the_node_says_what_the_guest_is_like() -> None:
    found = read(shutdown_mode="agent,acpi", hypervisor="qemu:///session")
    assert found == Guest(
        "web1", "n1", "12ab", "qemu:///session", "agent,acpi", True, False, "restart"
    )


def test_a_guest_that_would_end_or_is_busy_is_refused() -> None:
    reboot.check(read())
    with pytest.raises(Refused, match="on_reboot"):
        reboot.check(read("destroy"))
    with pytest.raises(Refused, match="wait"):
        reboot.check(read()._replace(is_busy=True))


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A node whose virsh notes what it is told; a file "deaf" makes the guest so."""
    program = tmp_path / "virsh"
    program.write_text(VIRSH.format(tmp_path))
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setattr(claim, "held", lambda *_: contextlib.nullcontext())
    monkeypatch.setattr(reboot, "confirm", lambda *_: None)
    monkeypatch.setattr("vmha.agents.protocol.events.add", lambda *_, **__: True)
    monkeypatch.setattr(Nodes, "run", lambda _, __, script, ___: ran(script))
    return tmp_path


def ran(script: str) -> str:
    words = ["/bin/sh", "-c", script]
    return subprocess.check_output(words, timeout=60, text=True)


def ordered(guest: Guest, is_forced: bool = False, limit_s: int = 3) -> Restart:
    return reboot.conduct(guest, Nodes("n1", {}), limit_s, is_forced)


def test_the_restart_is_timed_until_the_guest_answers(node: Path) -> None:
    found = ordered(read(shutdown_mode="agent"), limit_s=30)
    assert found.restarted_s is not None
    assert found.answered_s is not None
    assert 0 < found.restarted_s <= found.answered_s
    assert "reboot 12ab --mode agent" in (node / "said").read_text()


def test_a_guest_that_ignores_the_request_is_reset_only_by_force(node: Path) -> None:
    (node / "deaf").touch()
    assert ordered(read()) == Restart()
    assert "reset" not in (node / "said").read_text()
    assert ordered(read(), is_forced=True).restarted_s is not None
    assert "reset 12ab" in (node / "said").read_text()


def test_a_guest_is_not_reset_before_its_time_if_libvirt_is_lost(node: Path) -> None:
    (node / "lost").touch()
    with pytest.raises(Refused, match="stopped reporting"):
        ordered(read(), is_forced=True, limit_s=300)
    assert "reset" not in (node / "said").read_text()


def test_a_script_that_outlives_the_command_resets_nothing() -> None:
    assert " reset " not in reboot.order(read(), 300)


@pytest.mark.parametrize(
    ("is_idle", "is_busy"), [(True, False), (True, True), (False, False)]
)
def test_a_restart_is_ordered_only_if_cluster_and_guest_are_still_idle(
    monkeypatch: pytest.MonkeyPatch, is_idle: bool, is_busy: bool
) -> None:
    orders: list[object] = []

    def run(*words: object) -> str:
        orders.append(words)
        return ""

    monkeypatch.setattr(claim, "held", lambda *_: contextlib.nullcontext())
    monkeypatch.setattr(Cluster, "settle", lambda *_: is_idle)
    monkeypatch.setattr(Nodes, "run", run)
    monkeypatch.setattr(reboot, "find", lambda *_: read()._replace(is_busy=is_busy))
    with contextlib.suppress(Refused):
        reboot.conduct(read(), Nodes("n1", {}), 3, is_forced=False)
    assert bool(orders) == (is_idle and not is_busy)


def test_a_guest_whose_monitor_would_fail_during_the_boot_is_refused() -> None:
    with pytest.raises(Refused, match="monitor_scripts"):
        reboot.check(read(monitor_scripts="/usr/local/bin/answers-http"))
    with pytest.raises(Refused, match="guest_agent=required"):
        reboot.check(read(guest_agent="required"))
