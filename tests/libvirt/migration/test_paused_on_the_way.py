"""A guest that is paused before its transfer begins.

libvirt on the target shows every such pause as an administrator's.
"""

import signal

import pytest
from lab.hosts import guests
from lab.hosts.patient import Patient
from lab.waiting import until

from vmha.agents.vm.presence.record import SUSPENDED, RecordStore

TCP = {"migration_transport": "tcp"}
FAILS = {"migration_tls": "yes"}  # the hosts have no certificates


def sent_after(event, resource, source, target):
    """Return the answer of migrate_to; the event follows its first look."""

    def is_asked():
        return source.output("ss", "-Htn", "state", "established", "dport = :16509")

    until(10, lambda: not is_asked(), "an earlier connection to the target stays")
    target.signal_libvirtd(signal.SIGSTOP)
    migrating = resource.migrate_to(source, target, timeout_s=120)
    until(30, is_asked, "the agent does not ask the target")
    event()
    target.signal_libvirtd(signal.SIGCONT)
    return migrating.answer()


def finish(answer, resource, source, target):
    assert answer.code == 0, answer
    assert resource.migrate_from(source, target).code == 0
    assert resource.call(source, "stop").code == 0


@pytest.fixture
def patient(alpha, beta, agent, pool, made):
    """A booted patient on alpha, and its disks on beta, which fail alike."""
    made.append(pool.defined())
    here, there = Patient(alpha, made[-1]), Patient(beta, made[-1])
    resource = guests.resource(agent, here.guest, **TCP, migrate_options="--unsafe")
    assert resource.call(alpha, "start").code == 0
    here.await_ready()
    yield resource, here, there
    here.discharge()
    there.discharge()


@pytest.mark.parametrize(
    ("order", "mode", "code", "said"),
    [
        ("spoil-b", "direct", 190, "full (vdb)"),
        pytest.param("spoil-a", "p2p", 1, "I/O error (vda", marks=pytest.mark.long),
    ],
)
def test_a_disk_error_is_still_one_on_the_target(
    alpha, beta, patient, order, mode, code, said
):
    resource, here, there = patient

    def spoil():
        here.order(order)
        here.await_state("paused (I/O error)")

    answer = sent_after(spoil, resource.but(migration_mode=mode), alpha, beta)
    finish(answer, resource, alpha, beta)

    there.await_state("paused (I/O error)")
    seen = resource.call(beta, "monitor", interval_s=10)
    assert (seen.code, said in seen.reason) == (code, True), seen
    assert alpha.emulators(here.guest.uuid) == []


@pytest.mark.long
def test_the_write_that_found_no_space_is_not_lost(alpha, beta, patient):
    """Each host has its own file for the disk, so each block must be in one of them."""
    resource, here, there = patient

    def fill():
        here.order("spoil-b")
        here.await_state("paused (I/O error)")

    def missing():
        parts = zip(*map(blocks, (here.written(), there.written(), here.to_write())))
        return [n for n, (*found, meant) in enumerate(parts) if meant not in found]

    finish(sent_after(fill, resource, alpha, beta), resource, alpha, beta)
    there.await_state("paused (I/O error)")
    assert missing()

    there.make_space()

    until(30, lambda: not missing(), "a block is on neither host")
    assert resource.call(beta, "monitor", interval_s=10).code == 0


def blocks(data):
    return [data[at : at + 512] for at in range(0, len(data), 512)]


def test_an_administrators_pause_stays(alpha, beta, running):
    resource, guest = running(**TCP)

    answer = sent_after(
        lambda: alpha.virsh("suspend", guest.name), resource, alpha, beta
    )
    finish(answer, resource, alpha, beta)

    assert beta.virsh("domstate", "--reason", guest.name) == "paused (user)"


def test_it_also_stays_if_the_migration_fails(alpha, beta, running):
    resource, guest = running(**TCP, **FAILS)

    answer = sent_after(
        lambda: alpha.virsh("suspend", guest.name), resource, alpha, beta
    )

    assert (answer.code, "was not migrated" in answer.reason) == (1, True), answer
    assert alpha.virsh("domstate", "--reason", guest.name) == "paused (user)"


@pytest.mark.long
def test_a_guest_that_has_crashed_is_not_sent(alpha, beta, patient):
    resource, here, _ = patient

    def crash():
        here.order("panic")
        here.await_state("crashed (panicked)")

    answer = sent_after(crash, resource, alpha, beta)

    assert (answer.code, "cannot be migrated" in answer.reason) == (1, True), answer
    assert beta.emulators(here.guest.uuid) == []


def test_nor_is_one_that_its_watchdog_has_paused(alpha, beta, agent, fresh):
    guest = fresh()
    device = "<watchdog model='ib700' action='pause'/></devices>"
    for host in (alpha, beta):
        guests.put_config(host, guest, guest.xml().replace("</devices>", device))
    resource = guests.resource(agent, guest, **TCP)
    assert resource.call(alpha, "start").code == 0

    def state():
        return alpha.virsh("domstate", "--reason", guest.name)

    def expire():
        """Arm it with its shortest timeout, which is 0 s."""
        alpha.virsh("qemu-monitor-command", "--hmp", guest.name, "o /b 0x443 0x0f")
        until(10, lambda: state() == "paused (watchdog)", "the watchdog does nothing")

    answer = sent_after(expire, resource, alpha, beta)

    assert (answer.code, "cannot be migrated" in answer.reason) == (1, True), answer
    assert state() == "paused (watchdog)"
    assert beta.emulators(guest.uuid) == []


def pause_as_a_snapshot(host, guest):
    host.path(RecordStore().beside(guest.name, SUSPENDED)).touch()
    host.virsh("suspend", guest.name)


def test_a_snapshots_pause_ends_on_the_target(alpha, beta, running):
    resource, guest = running(**TCP)
    pause_as_a_snapshot(alpha, guest)

    finish(resource.migrate_to(alpha, beta).answer(), resource, alpha, beta)

    assert beta.virsh("domstate", guest.name) == "running"
    guests.await_tick(beta, guest)


def test_or_on_the_source_if_the_migration_fails(alpha, beta, running):
    resource, guest = running(**TCP, **FAILS)
    pause_as_a_snapshot(alpha, guest)

    answer = resource.migrate_to(alpha, beta).answer()

    assert (answer.code, "was not migrated" in answer.reason) == (1, True), answer
    assert alpha.virsh("domstate", guest.name) == "running"
    assert beta.emulators(guest.uuid) == []
