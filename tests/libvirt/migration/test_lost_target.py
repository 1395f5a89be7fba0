"""The target of a migration dies or is cut off: migrate_to ends, the guest runs on."""

from __future__ import annotations

import signal
import time
from collections.abc import Iterator
from typing import Callable

import pytest
from lab import pace
from lab.hosts import cluster, guests
from lab.hosts.host import Host
from lab.hosts.operation import Answer, Resource, Running
from lab.images.guest import Guest
from lab.waiting import ENDLESS_S, never, until

Writing = Callable[..., tuple[Resource, Guest]]
Faults = dict[str, Callable[[], object]]
Ended = Callable[[Running, float], Answer]
ALPHA = "10.97.0.1"
BEGINS_S = 30.0
SILENT_S = 8.5  # the longest wait for a target of which only the silence is known
OFFLINE_S = 2.0  # for one that Pacemaker has offline
# QEMU's answer, the abort and the last look at both hosts have 5 s together.
UNANSWERED_S = 6.0
CONNECTS_S = 5.0
INTERRUPTED_S = 5
BUFFERS = "4096 16384 4194304"  # the default of tcp_wmem, in bytes
# Such a migration never converges: it lasts until something else happens.
ENDLESS = {
    "migration_transport": "tcp",
    "migration_speed": "16",
    "migration_auto_converge": "no",
    "migration_downtime_max": "0",
}


@pytest.fixture
def faults(alpha: Host, beta: Host) -> Iterator[Faults]:
    """Give what cuts beta off, by name; it is well again after the test."""
    cluster.online(alpha, "alpha", "beta")
    nobody = ("lladdr", "02:00:00:00:00:99", "nud", "permanent", "dev", "eth0")
    link = ("ip", "link", "set", "eth0")
    yield {
        "cut": lambda: beta.run(*link, "down"),
        "mute": lambda: beta.run("ip", "neigh", "replace", ALPHA, *nobody),
    }
    cluster.gone(alpha)
    beta.run(*link, "up")
    beta.run("ip", "neigh", "flush", "all", "nud", "permanent", check=False)


def sending(
    resource: Resource, guest: Guest, source: Host, target: Host, status: str = "active"
) -> Running:
    """Begin a migration, and return it when the guest's memory is being sent."""
    migrating = resource.migrate_to(source, target, ENDLESS_S)
    await_status(source, guest, status)
    time.sleep(1)
    assert not migrating.is_over()
    return migrating


def await_status(source: Host, guest: Guest, status: str) -> None:
    """Wait until QEMU itself says this of the migration."""
    asked = ("qemu-monitor-command", guest.name, '{"execute": "query-migrate"}')
    until(
        BEGINS_S,
        lambda: f'"status":"{status}"' in source.virsh(*asked, check=False),
        f"the migration does not become {status}",
    )


@pytest.fixture
def ended(is_bench: bool) -> Ended:
    """Give what waits for the failure of a migration that its timeout does not end."""

    def failure(migrating: Running, waits_s: float) -> Answer:
        began_s = time.monotonic()
        answer = migrating.answer()
        if is_bench:
            assert pace.in_time(time.monotonic() - began_s, waits_s)
        assert (answer.code, answer.killed) == (1, False)
        return answer

    return failure


@pytest.mark.parametrize(
    ("mode", "fault"),
    [
        ("direct", "cut"),
        ("p2p", "mute"),
        pytest.param("tunnelled", "cut", marks=pytest.mark.long),
    ],
)
def test_a_target_that_falls_silent_ends_the_migration_and_the_guest_counts_on(
    alpha: Host,
    beta: Host,
    writing: Writing,
    faults: Faults,
    ended: Ended,
    mode: str,
    fault: str,
) -> None:
    """Pacemaker still has it online: its network for migrations may be another one."""
    resource, guest = writing(**ENDLESS, migration_mode=mode)
    migrating = sending(resource, guest, alpha, beta)

    faults[fault]()

    assert "no answer" in ended(migrating, SILENT_S).reason
    assert alpha.virsh("domstate", guest.name) == "running"
    guests.await_tick(alpha, guest)


@pytest.mark.parametrize(("mode", "fault"), [("direct", "cut"), ("p2p", "mute")])
def test_a_target_that_pacemaker_has_lost_ends_the_migration_at_once(
    alpha: Host,
    beta: Host,
    writing: Writing,
    faults: Faults,
    ended: Ended,
    mode: str,
    fault: str,
) -> None:
    """With p2p the job does not hold the agent's own connection to the target."""
    resource, guest = writing(**ENDLESS, migration_mode=mode)
    migrating = sending(resource, guest, alpha, beta)

    faults[fault]()
    cluster.online(alpha, "alpha", offline=["beta"])

    assert "offline" in ended(migrating, OFFLINE_S).reason
    assert alpha.virsh("domstate", guest.name) == "running"
    guests.await_tick(alpha, guest)


@pytest.mark.long
@pytest.mark.parametrize("mode", ["direct", "p2p"])
def test_parallel_connections_to_a_lost_target_do_not_prevent_a_shutdown(
    alpha: Host, beta: Host, writing: Writing, faults: Faults, ended: Ended, mode: str
) -> None:
    resource, guest = writing(**ENDLESS, migration_parallel="2", migration_mode=mode)
    migrating = sending(resource, guest, alpha, beta)

    faults["cut"]()

    ended(migrating, SILENT_S)
    await_status(alpha, guest, "cancelled")
    guests.await_tick(alpha, guest)
    alpha.virsh("shutdown", guest.name)
    until(BEGINS_S, lambda: not alpha.emulators(guest.uuid), "it does not shut down")


def test_an_interruption_of_some_seconds_costs_no_migration(
    alpha: Host, beta: Host, writing: Writing, faults: Faults
) -> None:
    resource, guest = writing(**ENDLESS)
    migrating = sending(resource, guest, alpha, beta)

    pulled = f"ip link set eth0 down; sleep {INTERRUPTED_S}; ip link set eth0 up"
    beta.run("sh", "-c", pulled)
    alpha.virsh("migrate-setspeed", guest.name, "1000")

    assert migrating.answer().code == 0
    assert resource.migrate_from(alpha, beta).code == 0
    assert resource.call(alpha, "stop").code == 0
    guests.await_tick(beta, guest)


def test_a_guest_that_may_run_on_its_lost_target_is_not_resumed(
    alpha: Host, beta: Host, writing: Writing, faults: Faults, ended: Ended
) -> None:
    """All has been sent; whether beta's libvirt has begun to run it, nobody knows."""
    resource, guest = writing(**ENDLESS)
    migrating = sending(resource, guest, alpha, beta)
    beta.signal_libvirtd(signal.SIGSTOP)
    alpha.virsh("migrate-setspeed", guest.name, "1000")
    # Not "paused": that is before the last pages, without which beta cannot run it.
    await_status(alpha, guest, "completed")

    faults["cut"]()
    cluster.online(alpha, "alpha", offline=["beta"])

    ended(migrating, UNANSWERED_S)
    never(3, lambda: alpha.virsh("domstate", guest.name) != "paused", "it was resumed")
    assert resource.call(alpha, "stop").code == 0


@pytest.mark.long
@pytest.mark.parametrize("is_buffered", [True, False])
def test_a_guest_whose_last_pages_never_arrive_runs_at_most_at_its_source(
    alpha: Host,
    beta: Host,
    writing: Writing,
    faults: Faults,
    ended: Ended,
    is_buffered: bool,
) -> None:
    """It is paused for them already, and a slow line makes that last.

    If they fit into the socket's buffer, the abort resumes the guest. If not, QEMU
    answers nobody any more, and Pacemaker's stop must end it.
    """
    resource, guest = writing(**ENDLESS)
    slow = ("tbf", "rate", "8mbit", "burst", "128kb", "latency", "100ms")
    buffers = "4096 268435456 268435456" if is_buffered else BUFFERS
    alpha.run("sysctl", f"net.ipv4.tcp_wmem={buffers}")
    alpha.run("tc", "qdisc", "add", "dev", "eth0", "root", *slow)
    try:
        migrating = sending(resource, guest, alpha, beta)
        alpha.virsh("migrate-setmaxdowntime", guest.name, "2000000")
        until(20, lambda: alpha.virsh("domstate", guest.name) == "paused", "it runs on")
        time.sleep(1)
        faults["cut"]()
    finally:
        alpha.run("tc", "qdisc", "del", "dev", "eth0", "root")
        alpha.run("sysctl", f"net.ipv4.tcp_wmem={BUFFERS}")
    cluster.online(alpha, "alpha", offline=["beta"])

    ended(migrating, UNANSWERED_S)
    if is_buffered:
        until(5, lambda: alpha.virsh("domstate", guest.name) == "running", "paused")
    assert resource.call(alpha, "stop").code == 0
    assert not alpha.emulators(guest.uuid)
    assert guests.ticks(beta, guest) == []


def test_post_copy_is_not_aborted_and_its_source_not_resumed(
    alpha: Host, beta: Host, writing: Writing, faults: Faults, ended: Ended
) -> None:
    options = {
        "migrate_options": "--postcopy --postcopy-after-precopy --postcopy-bandwidth 3"
    }
    resource, guest = writing(**ENDLESS, **options, as_root=True)
    migrating = sending(resource, guest, alpha, beta, "postcopy-active")

    faults["cut"]()
    cluster.online(alpha, "alpha", offline=["beta"])

    ended(migrating, UNANSWERED_S)
    never(3, lambda: alpha.virsh("domstate", guest.name) != "paused", "it was resumed")
    assert resource.call(alpha, "stop").code == 0


def test_a_target_that_is_dead_already_is_refused_soon(
    alpha: Host, beta: Host, running: Writing, faults: Faults, ended: Ended
) -> None:
    resource, guest = running(migration_transport="tcp")
    faults["cut"]()
    cluster.online(alpha, "alpha", offline=["beta"])

    answer = ended(resource.migrate_to(alpha, beta, ENDLESS_S), CONNECTS_S)

    assert "untouched" in answer.reason
    guests.await_tick(alpha, guest)
