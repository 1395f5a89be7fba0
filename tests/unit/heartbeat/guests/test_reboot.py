"""A guest restarts in place, which is timed, and counts as a planned outage."""

from __future__ import annotations

import contextlib
import json
import subprocess
import time
from pathlib import Path

import pytest
from lab.operations.guests import DESCRIPTION, Cluster

from vmha.agents.hypervisor.virsh import Restart
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.reboot import reboot
from vmha.heartbeat.domain import running
from vmha.heartbeat.domain.running import ActiveGuest
from vmha.heartbeat.operation.runner import UNATTENDED, Consent

VIRSH = """\
#!/bin/sh
case "$*" in
    *" event "*) [ -e {0}/lost ] && exit 1; [ -e {0}/deaf ] && sleep 9; sleep 1.5 ;;
    *" reboot "* | *" reset "*) echo "$*" >>{0}/said ;;
esac
"""


def read(on_reboot: str = "restart", **parameters: str) -> ActiveGuest:
    text = DESCRIPTION.replace("restart", on_reboot)
    return running.read("web1", "n1", parameters, text)


def test_the_node_says_what_the_guest_is_like() -> None:
    found = read(shutdown_mode="agent,acpi", hypervisor="qemu:///session")
    assert found == ActiveGuest(
        "web1", "n1", "12ab", "qemu:///session", "agent,acpi", True, False, "restart"
    )


@pytest.mark.parametrize(
    ("guest", "codes"),
    [
        (read(), []),
        (read()._replace(is_node=True), ["guest-node"]),
        (read("destroy"), ["on-reboot"]),
        (read()._replace(is_busy=True), ["guest-busy"]),
        (read(monitor_scripts="/usr/local/bin/answers-http"), ["monitored"]),
        (read(guest_agent="required"), ["monitored"]),
    ],
)
def test_a_guest_that_would_end_or_fail_its_monitor_or_is_busy_is_refused(guest, codes):
    assert [refusal.code for refusal in running.against_reboot(guest)] == codes


def test_force_overrides_no_refusal_and_the_exit_code_is_2():
    cluster = Cluster()
    cluster.description = f"busy=yes\n{DESCRIPTION}"
    code, out, _ = cluster.context.vmha("reboot", "web1", "--yes", "--force", "--json")
    assert (code, [*json.loads(out)], cluster.context.effects) == (2, ["errors"], [])


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A node whose virsh logs its commands; with a file "deaf" no guest reacts."""
    program = tmp_path / "virsh"
    program.write_text(VIRSH.format(tmp_path))
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    return tmp_path


def ran(script: str) -> str:
    words = ["/bin/sh", "-c", script]
    return subprocess.check_output(words, timeout=60, text=True)


def ordered(is_forced: bool = False, limit_s: int = 3) -> Restart:
    cluster = Cluster()
    cluster.carry_out = lambda _, script: ran(script)
    cluster.context.now_s = time.monotonic
    return reboot(cluster.context, "web1", limit_s, is_forced, UNATTENDED).result


def test_the_restart_is_timed_until_the_guest_answers(node: Path) -> None:
    found = ordered(limit_s=30)
    assert found.restarted_s is not None
    assert found.answered_s is not None
    assert 0 < found.restarted_s <= found.answered_s
    assert "reboot 12ab --mode agent" in (node / "said").read_text()


def test_a_guest_that_ignores_the_request_is_reset_only_by_force(node: Path) -> None:
    (node / "deaf").touch()
    assert ordered() == Restart()
    assert "reset" not in (node / "said").read_text()
    assert ordered(is_forced=True).restarted_s is not None
    assert "reset 12ab" in (node / "said").read_text()


def test_a_guest_is_not_reset_before_its_time_if_libvirt_is_lost(node: Path) -> None:
    (node / "lost").touch()
    with pytest.raises(Refused, match="stopped reporting"):
        ordered(is_forced=True, limit_s=300)
    assert "reset" not in (node / "said").read_text()


def test_a_script_that_outlives_the_command_resets_nothing() -> None:
    context = Cluster().context
    reboot(context, "web1", 300, True, UNATTENDED)
    ((node, script),) = context.effects
    assert (node, " reset " in script) == ("n2", False)


@pytest.mark.parametrize(
    ("is_idle", "is_busy"), [(True, False), (True, True), (False, False)]
)
def test_a_restart_is_ordered_only_if_cluster_and_guest_are_still_idle(
    is_idle: bool, is_busy: bool
) -> None:
    cluster = Cluster()

    def agrees(_):
        cluster.is_settled = is_idle
        cluster.description = "busy=yes\n" * is_busy + DESCRIPTION
        return True

    with contextlib.suppress(Refused):
        reboot(cluster.context, "web1", 3, False, Consent(agrees))
    assert bool(cluster.context.effects) == (is_idle and not is_busy)
