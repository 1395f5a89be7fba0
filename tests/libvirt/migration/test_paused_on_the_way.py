"""A guest that is paused while migrate_to checks the target.

libvirt on the target shows every such pause as an administrator's.
"""

import signal

import pytest
from lab.hosts import guests
from lab.hosts.patient import Patient
from lab.waiting import until

TCP = {"migration_transport": "tcp"}


def migrate_after(event, resource, source, target):
    """Migrate; the event follows the agent's first look at the guest."""

    def is_asked():
        return source.output("ss", "-Htn", "state", "established", "dport = :16509")

    until(10, lambda: not is_asked(), "an earlier connection to the target stays")
    target.signal_libvirtd(signal.SIGSTOP)
    migrating = resource.migrate_to(source, target, timeout_s=120)
    until(30, is_asked, "the agent does not ask the target")
    event()
    target.signal_libvirtd(signal.SIGCONT)
    answer = migrating.answer()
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

    migrate_after(spoil, resource.but(migration_mode=mode), alpha, beta)

    there.await_state("paused (I/O error)")
    seen = resource.call(beta, "monitor", interval_s=10)
    assert (seen.code, said in seen.reason) == (code, True), seen
    assert alpha.emulators(here.guest.uuid) == []


def test_an_administrators_pause_stays(alpha, beta, running):
    resource, guest = running(**TCP)

    migrate_after(lambda: alpha.virsh("suspend", guest.name), resource, alpha, beta)

    assert beta.virsh("domstate", "--reason", guest.name) == "paused (user)"
