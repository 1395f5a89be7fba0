"""A guest that was moved or started by hand on another node gets no second copy."""

from __future__ import annotations

import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Callable

import pytest
from lab.hosts import cluster, guests
from lab.hosts.host import Host
from lab.hosts.operation import Answer, Resource
from lab.images.guest import Guest

Fresh = Callable[..., Guest]


@pytest.fixture
def together(alpha: Host, beta: Host) -> Iterator[tuple[Host, Host]]:
    """alpha and beta, each of which hears from Pacemaker that both are online."""
    for host in (alpha, beta):
        cluster.online(host, "alpha", "beta")
    yield alpha, beta
    for host in (alpha, beta):
        cluster.gone(host)
        host.run("sh", "-c", "rm -f /run/vmha/guests/*.silent")


def of(agent: Path, guest: Guest, **parameters: str) -> Resource:
    """Return a resource whose nodes reach each other."""
    chosen = {"migration_transport": "tcp", "force_stop": "yes", **parameters}
    return guests.resource(agent, guest, **chosen)


def refused(host: Host, guest: Guest, answer: Answer) -> bool:
    """The start failed, says where the guest is, and began nothing."""
    begun = host.path(f"/var/log/libvirt/qemu/{guest.name}.log").exists()
    says = "beta" in answer.reason and "nothing was started" in answer.reason
    record = host.path(f"/run/vmha/guests/{guest.name}.guest").exists()
    return answer.code == 1 and says and not (begun or record)


@pytest.mark.parametrize("paused", [False, True], ids=["running", "paused"])
def test_a_guest_started_by_hand_elsewhere_is_not_started_but_found_there(
    together: tuple[Host, Host], agent: Path, fresh: Fresh, paused: bool
) -> None:
    alpha, beta = together
    guest = fresh()
    resource = of(agent, guest)
    by_hand = ["create", guests.config_path(guest), *(["--paused"] if paused else [])]
    beta.virsh(*by_hand)

    assert refused(alpha, guest, resource.call(alpha, "start"))
    assert resource.call(alpha, "monitor").code == 7
    assert resource.call(beta, "monitor").code == 0
    assert resource.call(beta, "start").code == 0
    assert resource.call(beta, "stop").code == 0
    assert resource.call(alpha, "start").code == 0


def test_a_guest_without_a_uuid_is_looked_for_by_its_name(
    together: tuple[Host, Host], agent: Path, fresh: Fresh
) -> None:
    alpha, beta = together
    guest = fresh()
    anonymous = guest.xml().replace(f"<uuid>{guest.uuid}</uuid>", "")
    for host in (alpha, beta):
        guests.put_config(host, guest, anonymous)
    beta.virsh("create", guests.config_path(guest))

    answer = of(agent, guest).call(alpha, "start")

    beta.virsh("destroy", guest.name)
    assert refused(alpha, guest, answer)


def test_another_guest_of_that_name_elsewhere_is_no_second_copy(
    together: tuple[Host, Host], agent: Path, fresh: Fresh
) -> None:
    alpha, beta = together
    guest = fresh()
    guests.put_config(beta, guest, guests.other_uuid(guest))
    beta.virsh("create", guests.config_path(guest))

    answer = of(agent, guest).call(alpha, "start")

    beta.virsh("destroy", guest.name)
    assert answer.code == 0


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_a_silent_peer_keeps_the_guest_down_only_if_it_may_not_start(
    together: tuple[Host, Host],
    agent: Path,
    fresh: Fresh,
    number: signal.Signals,
) -> None:
    alpha, beta = together
    guest = fresh()
    beta.signal_libvirtd(number)

    strict = of(agent, guest, peer_unknown="fail").call(alpha, "start")
    begun = alpha.emulators(guest.uuid)
    answer = of(agent, guest).call(alpha, "start")

    assert (strict.code, begun) == (1, [])
    assert "peer_unknown=fail" in strict.reason
    assert "beta" in strict.reason
    assert answer.code == 0
    assert len(alpha.emulators(guest.uuid)) == 1


def test_without_pacemaker_a_guest_starts_unless_an_unknown_peer_forbids_it(
    alpha: Host, agent: Path, fresh: Fresh
) -> None:
    cluster.online(alpha, "alpha")
    cluster.gone(alpha)
    guest = fresh()

    strict = of(agent, guest, peer_unknown="fail").call(alpha, "start")
    answer = of(agent, guest).call(alpha, "start")

    assert strict.code == 1
    assert "Pacemaker" in strict.reason
    assert answer.code == 0


def test_an_ssh_that_never_answers_does_not_outlive_the_start(
    together: tuple[Host, Host], agent: Path, fresh: Fresh
) -> None:
    """Its port drops everything, so ssh alone would wait for minutes."""
    alpha, _ = together
    guest = fresh()
    cluster.online(alpha, "alpha", "10.97.0.77", "10.97.0.78")
    alpha.run("ip", "route", "add", "blackhole", "10.97.0.78")
    resource = of(agent, guest, migration_transport="ssh")

    answer = resource.call(alpha, "start")
    time.sleep(0.1)

    alpha.run("ip", "route", "del", "blackhole", "10.97.0.78")
    assert answer.code == 0
    assert [a for _, a in alpha.processes() if a[0].endswith("ssh")] == []


CLONED: dict[str, Any] = {"clone": "0", "clone_max": "2"}


def test_a_guest_in_a_clone_is_not_started(
    together: tuple[Host, Host], agent: Path, fresh: Fresh
) -> None:
    """Pacemaker starts a clone on all nodes at once: neither sees the other's copy."""
    guest = fresh()
    resource = of(agent, guest)
    starting = [resource.begin(host, "start", **CLONED) for host in together]
    assert [running.answer().code for running in starting] == [6, 6]
    for host in together:
        assert not host.emulators(guest.uuid)
        assert resource.call(host, "monitor", **CLONED).code == 7
        assert resource.call(host, "stop", **CLONED).code == 0


def test_a_running_guest_outlives_that_somebody_clones_it(
    together: tuple[Host, Host], agent: Path, fresh: Fresh
) -> None:
    """A 6 would make Pacemaker stop the whole clone; a 1 keeps beta out of it."""
    alpha, beta = together
    guest = fresh()
    resource = of(agent, guest)
    assert resource.call(alpha, "start").code == 0

    for action, interval_s in (("monitor", 0), ("start", 0), ("monitor", 10)):
        asked = resource.call(alpha, action, interval_s=interval_s, **CLONED)
        assert asked.code == 0
    assert resource.call(beta, "monitor", **CLONED).code == 7
    assert resource.call(beta, "start", **CLONED).code == 1
    assert resource.call(beta, "stop", **CLONED).code == 0

    assert len(alpha.emulators(guest.uuid)) == 1
    assert not beta.emulators(guest.uuid)
    assert resource.call(alpha, "stop", **CLONED).code == 0


def test_a_clone_of_one_copy_is_started(
    together: tuple[Host, Host], agent: Path, fresh: Fresh
) -> None:
    alpha, _ = together
    resource = of(agent, fresh())
    one: dict[str, Any] = {"clone": "0", "clone_max": "1"}
    assert resource.call(alpha, "start", **one).code == 0
    assert resource.call(alpha, "stop", **one).code == 0
