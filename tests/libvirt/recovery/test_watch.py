"""GuestWatch with a real libvirtd: which guests are reported, and which are not."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Callable

import pytest
from lab.benchmarks import listener as listener_cost
from lab.hosts import pacemaker
from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.images.guest import Guest
from lab.waiting import until

Running = Callable[..., tuple[Resource, Guest]]
REPORTED_S = 60
QUIET_S = 4.0  # longer than the listener waits for libvirt's own report
STORM_S = 5.0
# Pauses guests and lets them continue, as often as libvirt can; prints how often.
# On a slow machine it goes on until there were more than 1,000 events.
STORM = """
import libvirt, sys, time
from threading import Thread
ends_s, changes = time.monotonic() + float(sys.argv[1]), []
def change(uuid):
    domain = libvirt.open("qemu:///system").lookupByUUIDString(uuid)
    while time.monotonic() < ends_s or len(changes) <= 1000:
        changes.append(domain.suspend())
        changes.append(domain.resume())
threads = [Thread(target=change, args=(uuid,)) for uuid in sys.argv[2:]]
for thread in threads: thread.start()
for thread in threads: thread.join()
print(len(changes))
"""


def monitored(host: Host, resource: Resource) -> int:
    return resource.call(host, "monitor", interval_s=10).code


def kill(host: Host, guest: Guest) -> None:
    """Kill a guest's emulator and wait until the kernel has ended it."""
    (pid,) = host.emulators(guest.uuid)
    os.kill(pid, signal.SIGKILL)
    until(10, lambda: not Path(f"/proc/{pid}").exists(), "the emulator lives on")


def listener(host: Host) -> int:
    (pid,) = (pid for pid, argv in host.processes() if argv[-1] == "listen")
    return pid


def test_a_killed_emulator_is_reported_once(
    alpha: Host, watch: Resource, running: Running
) -> None:
    resource, guest = running()
    other, _ = running()
    pacemaker.expect(alpha, resource.instance, other.instance)
    assert (monitored(alpha, resource), monitored(alpha, other)) == (0, 0)

    kill(alpha, guest)

    until(REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported")
    time.sleep(QUIET_S)
    assert pacemaker.reported(alpha) == [resource.instance]
    assert (monitored(alpha, resource), monitored(alpha, other)) == (7, 0)


def test_an_intended_end_is_not_reported(
    alpha: Host, beta: Host, watch: Resource, running: Running
) -> None:
    """A stop, a migration, a shutdown from inside, and a death under maintenance."""
    stopped, moved, ended, unmanaged = (
        running(migration_transport="tcp") for _ in "abcd"
    )
    every = (stopped, moved, ended, unmanaged)
    pacemaker.expect(alpha, *(resource.instance for resource, _ in every[:3]))
    assert {monitored(alpha, resource) for resource, _ in every} == {0}

    assert stopped[0].call(alpha, "stop").code == 0
    assert moved[0].migrate_to(alpha, beta).answer().code == 0
    alpha.virsh("shutdown", ended[1].name)
    pacemaker.expect(alpha, *(r.instance for r, _ in every), managed=False)
    kill(alpha, unmanaged[1])

    until(
        60, lambda: not alpha.emulators(ended[1].uuid), "the guest does not shut down"
    )
    time.sleep(QUIET_S)
    assert pacemaker.reported(alpha) == []


@pytest.mark.parametrize("end", ["shutdown", "late shutdown", "kill"])
def test_a_guest_that_ends_under_a_killed_stop_is_reported_when_the_mark_expires(
    alpha, watch, running, end
):
    (resource, guest), (deaf, _) = running(), running()
    pacemaker.configure(alpha, resource, deaf)
    pacemaker.expect(alpha, resource.instance, deaf.instance)
    assert (monitored(alpha, resource), monitored(alpha, deaf)) == (0, 0)
    marks = [f"/run/vmha/guests/{r.instance}.shuts-down" for r in (resource, deaf)]
    expire = ("touch", "--date=-91 seconds", *marks)
    alpha.output(*(expire if end == "late shutdown" else ("touch", *marks)))

    if end == "kill":
        kill(alpha, guest)
    else:
        alpha.virsh("shutdown", guest.name)
    until(60, lambda: not alpha.emulators(guest.uuid), "the guest does not end")
    if end != "late shutdown":
        time.sleep(QUIET_S)
        assert pacemaker.reported(alpha) == []
        alpha.output(*expire)

    until(REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported")
    time.sleep(QUIET_S)
    assert pacemaker.reported(alpha) == [resource.instance]


def test_a_dead_guest_is_seen_while_the_listener_is_frozen_and_it_is_replaced(
    alpha: Host, watch: Resource, running: Running
) -> None:
    resource, guest = running()
    assert monitored(alpha, resource) == 0
    os.kill(listener(alpha), signal.SIGSTOP)

    assert monitored(alpha, resource) == 0
    kill(alpha, guest)
    until(60, alpha.has_forgotten_the_dead, "libvirt lists the dead guest")
    assert monitored(alpha, resource) == 7
    assert monitored(alpha, watch) == 1
    assert watch.call(alpha, "stop").code == 0
    assert watch.call(alpha, "start").code == 0
    assert monitored(alpha, watch) == 0


def test_a_restarted_listener_finds_the_dead_and_not_those_that_migrate(
    alpha: Host, beta: Host, watch: Resource, running: Running
) -> None:
    moved, moving_guest = running(migration_transport="tcp")
    resource, guest = running()
    pacemaker.configure(alpha, moved, resource)
    pacemaker.expect(alpha, moved.instance, resource.instance)
    os.kill(listener(alpha), signal.SIGKILL)
    kill(alpha, guest)
    until(60, alpha.has_forgotten_the_dead, "libvirt lists the dead guest")

    migrating = moved.but(migration_speed="1").migrate_to(alpha, beta, 60)
    until(
        60,
        lambda: "Memory processed" in alpha.virsh("domjobinfo", moving_guest.name),
        "no migration begins",
    )
    assert watch.call(alpha, "start").code == 0
    until(REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported")
    alpha.virsh("migrate-setspeed", moving_guest.name, "1000")

    assert migrating.answer().code == 0
    time.sleep(QUIET_S)
    assert pacemaker.reported(alpha) == [resource.instance]


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_a_death_under_a_silent_libvirt_is_reported(
    alpha: Host, watch: Resource, running: Running, number: signal.Signals
) -> None:
    resource, guest = running()
    pacemaker.expect(alpha, resource.instance)
    assert monitored(alpha, resource) == 0

    alpha.signal_libvirtd(number)
    kill(alpha, guest)

    assert monitored(alpha, resource) == 7
    until(REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported")
    alpha.revive()


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_a_death_after_a_silence_of_libvirt_is_reported(
    alpha: Host, watch: Resource, running: Running, number: signal.Signals
) -> None:
    (resource, guest), (later, later_guest) = running(), running()
    pacemaker.expect(alpha, resource.instance, later.instance)
    assert (monitored(alpha, resource), monitored(alpha, later)) == (0, 0)
    (first,) = alpha.pids_inside(".*GuestWatch listen$")
    alpha.signal_libvirtd(number)
    kill(alpha, guest)
    until(REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported")

    pacemaker.expect(alpha, later.instance)  # the other one is being recovered
    alpha.revive()
    kill(alpha, later_guest)
    both = {resource.instance, later.instance}

    def are_reported() -> bool:
        """Nobody recovers them here, so one that is seen twice is reported twice."""
        return set(pacemaker.reported(alpha)) == both

    until(
        REPORTED_S, lambda: are_reported() or alpha.has_segfaulted(first), "one is lost"
    )
    if alpha.has_segfaulted(first):
        # Taken for libvirt's CVE-2024-4418 (docs/reference/limits.md), so only where
        # that can happen. The test cannot tell another segfault from it.
        version = tuple(map(int, alpha.virsh("--version").split(".")))
        assert number == signal.SIGSTOP
        assert version < (10, 4)
        assert monitored(alpha, watch) == 7  # so Pacemaker replaces it
        pacemaker.configure(alpha, resource, later)
        assert watch.call(alpha, "start").code == 0
        until(REPORTED_S, are_reported, "the new listener does not find the dead guest")


def test_a_storm_of_events_neither_hides_a_death_nor_reports_the_living(
    alpha: Host, watch: Resource, running: Running, figures: list[str]
) -> None:
    every = [running() for _ in "abcd"]
    resources = [resource for resource, _ in every]
    (dead, victim), *living = every
    pacemaker.expect(alpha, *(resource.instance for resource in resources))
    assert {monitored(alpha, resource) for resource in resources} == {0}
    uuids = [guest.uuid for _, guest in living]
    words = ["/usr/bin/python3", "-I", "-c", STORM, f"{STORM_S:g}", *uuids]
    began_s = time.monotonic()
    storm = subprocess.Popen(alpha.inside(words), stdout=subprocess.PIPE, text=True)
    time.sleep(STORM_S / 2)
    kill(alpha, victim)
    seconds = until(
        REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported"
    )
    events = int(storm.communicate(timeout=REPORTED_S)[0])
    stormed_s = time.monotonic() - began_s
    time.sleep(QUIET_S)
    assert events > 1000
    assert pacemaker.reported(alpha) == [dead.instance]
    assert monitored(alpha, watch) == 0
    assert {monitored(alpha, resource) for resource, _ in living} == {0}
    figures.append(
        f"{events / stormed_s:.0f} events a second: a death is reported after "
        f"{seconds:.1f} s"
    )


def test_listeners_of_two_clusters_on_one_machine_do_not_disturb_each_other(
    alpha: Host, beta: Host, watch: Resource, running: Running
) -> None:
    resource, guest = running()
    pacemaker.expect(alpha, resource.instance)
    assert monitored(alpha, resource) == 0
    assert monitored(beta, watch) == 7
    assert watch.call(beta, "start").code == 0
    assert listener(alpha) != listener(beta)

    assert watch.call(beta, "stop").code == 0

    assert monitored(alpha, watch) == 0
    kill(alpha, guest)
    until(REPORTED_S, lambda: pacemaker.reported(alpha) != [], "nothing is reported")


@pytest.mark.bench
def test_a_monitor_costs_little_more_than_the_start_of_python(
    alpha: Host, figures: list[str]
) -> None:
    cost = listener_cost.compared(alpha, 21)

    ratio = cost.monitor_s / cost.bare_s
    figures.append(
        f"CPU of a monitor with GuestWatch: {1000 * cost.monitor_s:.1f} ms, bare "
        f"python {1000 * cost.bare_s:.1f} ms ({ratio:.2f}); 300 guests: "
        f"{cost.cores(300, 10):.2f} cores each 10 s, "
        f"{cost.cores(300, 60):.2f} each 60 s"
    )
    assert ratio <= 1.5
