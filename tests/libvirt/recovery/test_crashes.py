"""A real Linux that panics, hangs or only seems to, under the cluster file's policy."""

from __future__ import annotations

import os
import signal
from functools import partial
from pathlib import Path

import pytest
from lab.hosts import guests, pacemaker
from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.images import mortal
from lab.images.guest import Guest
from lab.waiting import ENDLESS_S, until

from vmha.agents.protocol import crashes
from vmha.agents.vm.health import SILENCES

POLICY = {
    "panic_device": "add",
    "hang_policy": "fail",
    "hang_timeout": "1",
    "agent_timeout": "1",
    "migration_transport": "tcp",
}
NO_AGENT = "kill -KILL $PPID"


class Linux:
    """The guest, booted by its resource."""

    def __init__(self, host: Host, agent: Path, guest: Guest, devices: str = ""):
        self.host = host
        self.guest = guest
        xml = mortal.xml(guest, mortal.image())
        guests.put_config(host, guest, xml.replace("<devices>", f"<devices>{devices}"))
        self.resource = guests.resource(agent, guest, **POLICY)
        assert self.resource.call(host, "start").code == 0
        self.await_agent()
        assert self.monitor().code == 0

    def await_agent(self) -> None:
        mortal.await_agent(partial(self.host.virsh, check=False), self.guest.name)

    def order(self, *scripts: str) -> None:
        mortal.order(partial(self.host.virsh, check=False), self.guest.name, *scripts)

    def announce_dump(self) -> None:
        """Write to pvpanic's port what a kernel writes there before its crash dump."""
        self.host.virsh(
            "qemu-monitor-command", "--hmp", self.guest.name, "o /b 0x505 2"
        )

    def monitor(self):
        return self.resource.leveled(20).call(self.host, "monitor", interval_s=60)

    def await_failure(self) -> str:
        """Return the cause of the first monitor that fails."""
        answers = []

        def fails() -> bool:
            answers.append(self.monitor())
            return answers[-1].code == 1

        until(90, fails, "no monitor fails")
        return crashes.cause_of(answers[-1].reason)

    def is_left_alone_though_silent(self) -> None:
        assert {self.monitor().code for _ in range(SILENCES + 2)} <= {0, 190}
        self.resource = self.resource.but(guest_agent="required")
        assert self.monitor().code == 1, "the agent was not stuck"

    def stop_without_shutdown(self) -> None:
        assert self.resource.call(self.host, "stop", ENDLESS_S).code == 0
        assert self.host.emulators(self.guest.uuid) == []


@pytest.fixture
def linux(alpha, agent, fresh, watch) -> Linux:
    guest = fresh()
    pacemaker.expect(alpha, guest.name)
    return Linux(alpha, agent, guest)


def kept(host: Host, guest: Guest, kind: str) -> Path:
    return host.path(f"/run/vmha/guests/{guest.name}.{kind}")


def test_a_panic_is_reported_without_a_monitor(alpha, linux) -> None:
    assert "<panic" not in alpha.path(guests.config_path(linux.guest)).read_text()
    linux.order(mortal.PANIC)
    until(60, lambda: pacemaker.reported(alpha) != [], "nothing is reported")
    assert linux.await_failure() == crashes.PANIC
    linux.stop_without_shutdown()


def test_a_panic_during_a_backup_is_reported(alpha, agent, fresh, watch, tmp_path):
    guest = fresh()
    tmp_path.chmod(0o777)
    (tmp_path / "disk").write_bytes(bytes(1 << 20))
    (tmp_path / "backup").write_text(
        f"<domainbackup mode='pull'><server transport='unix' socket='{tmp_path}/nbd'/>"
        "</domainbackup>"
    )
    pacemaker.expect(alpha, guest.name)
    linux = Linux(alpha, agent, guest, guests.disk(f"{tmp_path}/disk"))
    alpha.virsh("backup-begin", guest.name, f"{tmp_path}/backup")
    assert linux.monitor().code == 0

    linux.order(mortal.PANIC)

    until(60, lambda: pacemaker.reported(alpha) != [], "nothing is reported")
    assert alpha.virsh("domstate", "--reason", guest.name) == "paused (unknown)"
    assert linux.await_failure() == crashes.PANIC
    linux.stop_without_shutdown()


@pytest.mark.long
def test_a_dead_kernel_is_hung_also_on_a_node_that_it_never_answered(
    alpha, beta, linux
) -> None:
    linux.order(mortal.HANG)
    until(60, lambda: "Kernel panic" in guests.console(alpha, linux.guest), "it lives")
    assert linux.resource.migrate_to(alpha, beta).answer().code == 0
    assert "<panic model='isa'" in beta.virsh("dumpxml", linux.guest.name)
    linux.host = beta
    assert linux.await_failure() == crashes.HANG
    linux.stop_without_shutdown()


@pytest.mark.long
@pytest.mark.parametrize("work", [mortal.BUSY, ":"], ids=["busy", "idle"])
def test_a_living_kernel_whose_agent_is_stuck_is_not_restarted(linux, work) -> None:
    linux.order(mortal.IDLE, mortal.STUCK_AGENT, work)
    linux.is_left_alone_though_silent()


@pytest.mark.long
def test_a_guest_that_waits_for_its_disk_is_not_restarted(alpha, agent, fresh) -> None:
    guest = fresh()
    disk = f"/run/guests/{guest.name}.raw"
    alpha.run("truncate", "-s", "16M", disk)
    linux = Linux(alpha, agent, guest, guests.disk(disk))
    alpha.virsh("blkdeviotune", guest.name, "vda", "--total-bytes-sec", "1")
    linux.order(mortal.IDLE, mortal.STUCK_AGENT, "dd if=/dev/vda of=/dev/null")
    linux.is_left_alone_though_silent()


@pytest.mark.long
def test_a_crash_dump_may_finish_and_a_stuck_one_is_a_hang(alpha, linux) -> None:
    def is_dumping() -> bool:
        assert linux.monitor().code == 0
        return kept(alpha, linux.guest, "dumps").exists()

    linux.announce_dump()
    linux.order(NO_AGENT, mortal.BUSY)
    until(60, is_dumping, "the dump is not noticed")
    assert all(is_dumping() for _ in range(SILENCES + 2))
    assert alpha.virsh("domstate", linux.guest.name) == "running"
    alpha.virsh("reset", linux.guest.name)
    until(60, lambda: not is_dumping(), "the dump outlasts a reboot")
    linux.await_agent()
    assert pacemaker.reported(alpha) == []

    linux.announce_dump()
    linux.order(NO_AGENT, mortal.IDLE)
    assert linux.await_failure() == crashes.HANG


@pytest.mark.long
def test_a_reset_closes_the_channel_so_that_firmware_is_not_hung(alpha, linux) -> None:
    name = linux.guest.name
    alpha.virsh("suspend", name)
    alpha.virsh("reset", name)
    until(60, lambda: "'disconnected'" in alpha.virsh("dumpxml", name), "it is open")
    alpha.virsh("resume", name)
    assert {linux.monitor().code for _ in range(SILENCES + 2)} == {0}


def test_the_listener_answers_for_a_guest_without_agent_until_qemu_stops(
    alpha, watch, running
) -> None:
    resource, guest = running(**POLICY)
    monitor = partial(resource.leveled(20).call, alpha, "monitor", interval_s=60)

    def is_answered() -> bool:
        kept(alpha, guest, "health").unlink(missing_ok=True)
        assert monitor().code == 0
        return not kept(alpha, guest, "health").exists()

    until(60, is_answered, "each monitor checks the guest itself")
    os.kill(alpha.emulators(guest.uuid)[0], signal.SIGSTOP)
    until(60, lambda: monitor().code == 1, "the stopped QEMU is not noticed")


def test_a_defined_guest_gets_the_device_and_never_its_saved_memory(
    alpha, agent, fresh
) -> None:
    guest = fresh()
    alpha.virsh("define", guests.config_path(guest))
    resource = Resource(agent, guest.name, domain=guest.name, force_stop="true")
    try:
        assert resource.call(alpha, "start").code == 0
        assert "<panic" not in alpha.virsh("dumpxml", guest.name)
        alpha.virsh("managedsave", guest.name)
        assert resource.but(panic_device="add").call(alpha, "start").code == 0
        assert "<panic" in alpha.virsh("dumpxml", guest.name)
        assert resource.call(alpha, "stop").code == 0
        assert "<panic" not in alpha.virsh("dumpxml", guest.name)
        assert guest.name not in alpha.virsh("list", "--all", "--with-managed-save")
    finally:
        alpha.virsh("undefine", "--managed-save", guest.name)


def test_a_late_disk_fails_only_the_start(alpha, agent, fresh) -> None:
    guest = fresh()
    disk = guests.disk("/run/guests/late/disk")
    guests.put_config(
        alpha, guest, guest.xml().replace("<devices>", f"<devices>{disk}")
    )
    resource = guests.resource(agent, guest, **POLICY)
    actions = ("monitor", "start", "stop", "monitor")
    assert [resource.call(alpha, action).code for action in actions] == [7, 1, 0, 7]
