"""Whose guest is it? Resources that mean one guest, copied definitions, lost resources.

What the cluster has configured is a file that Pacemaker's own tools read.
"""

from __future__ import annotations

from pathlib import Path
from typing import Callable

import pytest
from lab.hosts import cluster, guests
from lab.hosts.cluster import configure
from lab.hosts.host import Host
from lab.hosts.operation import PEER, Resource
from lab.images.guest import Guest

Fresh = Callable[..., Guest]


def second(first: Resource, instance: str, **parameters: str) -> Resource:
    """Return another resource with the same parameters but these."""
    other = first.but(**parameters)
    other.instance = instance
    return other


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    return tmp_path / "cib.xml"


def test_a_copied_definition_whose_uuid_was_forgotten_harms_nobody(
    alpha: Host, agent: Path, fresh: Fresh, cib: Path
) -> None:
    guest, copy = fresh(), fresh()
    guests.put_config(alpha, copy, copy.xml().replace(copy.uuid, guest.uuid))
    first = guests.resource(agent, guest, force_stop="yes")
    other = guests.resource(agent, copy, force_stop="yes")
    configure(cib, first, other)
    assert first.call(alpha, "start").code == 0
    emulator = alpha.emulators(guest.uuid)

    assert other.call(alpha, "monitor").code == 7
    refused = other.call(alpha, "start")
    assert refused.code == 1
    assert f"resource {first.instance}" in refused.reason
    assert other.call(alpha, "stop").code == 0

    assert alpha.emulators(guest.uuid) == emulator
    assert first.call(alpha, "monitor", interval_s=10).code == 0
    assert first.call(alpha, "stop").code == 0


def test_one_definition_in_two_resources_runs_once(
    alpha: Host, beta: Host, agent: Path, fresh: Fresh, cib: Path
) -> None:
    guest = fresh()
    first = guests.resource(agent, guest, force_stop="yes")
    other = second(first, f"{guest.name}-again")
    configure(cib, first, other)
    assert first.call(alpha, "start").code == 1, "nobody says what runs elsewhere"
    cluster.online(alpha, "alpha")
    assert first.call(alpha, "start").code == 0
    cluster.gone(alpha)
    emulator = alpha.emulators(guest.uuid)

    assert other.call(alpha, "monitor").code == 7
    assert other.call(alpha, "stop").code == 0
    assert other.call(alpha, "start").code == 1
    assert other.call(beta, "start").code == 6, "wherever it is: no node sees the other"

    assert alpha.emulators(guest.uuid) == emulator
    assert beta.emulators(guest.uuid) == []


@pytest.mark.long  # it is about VirtualDomain
def test_the_peer_ends_the_guest_of_another_resource_with_its_definition(
    alpha: Host, fresh: Fresh
) -> None:
    guest = fresh()
    first = guests.resource(PEER, guest, force_stop="yes")
    other = second(first, f"{guest.name}-again")
    assert first.call(alpha, "start").code == 0
    assert other.call(alpha, "monitor").code == 0
    assert other.call(alpha, "stop").code == 0
    assert alpha.emulators(guest.uuid) == []


@pytest.mark.parametrize("action", ["monitor", "stop"])
def test_a_renamed_resource_knows_its_guest_without_the_definition(
    alpha: Host, agent: Path, fresh: Fresh, cib: Path, action: str
) -> None:
    """It was deleted under maintenance mode and made anew; its record stays."""
    guest = fresh()
    former = guests.resource(agent, guest, force_stop="yes")
    configure(cib, former)
    assert former.call(alpha, "start").code == 0
    alpha.path(guests.config_path(guest)).unlink()
    renamed = second(former, f"{guest.name}-new")
    configure(cib, renamed)

    assert renamed.call(alpha, action).code == 0

    assert bool(alpha.emulators(guest.uuid)) is (action == "monitor")
    alpha.path(f"/run/vmha/guests/{renamed.instance}.guest").unlink(missing_ok=True)


def test_a_definition_that_is_renamed_under_its_guest_leaves_it_ours(
    alpha: Host, agent: Path, fresh: Fresh, cib: Path
) -> None:
    guest = fresh()
    resource = guests.resource(agent, guest, force_stop="yes")
    configure(cib, resource)
    assert resource.call(alpha, "start").code == 0
    xml = guest.xml().replace(f"<name>{guest.name}</name>", "<name>better</name>")
    guests.put_config(alpha, guest, xml)

    assert resource.call(alpha, "monitor").code == 0
    assert resource.call(alpha, "monitor", interval_s=10).code == 0
    assert resource.call(alpha, "stop").code == 0
    assert alpha.emulators(guest.uuid) == []


def test_an_unmanaged_guest_is_not_taken_for_one_that_ended_on_its_way(
    alpha: Host, beta: Host, agent: Path, fresh: Fresh, cib: Path
) -> None:
    """Ours died on its way; theirs was moved by hand a moment ago.

    Without a cluster nobody says which guest was sent, so the stop has no proof.
    """
    ours, theirs = fresh(), fresh()
    alpha.virsh("create", guests.config_path(theirs))
    guests.await_tick(alpha, theirs)
    alpha.virsh("migrate", "--live", theirs.name, "qemu+tcp://beta/system")
    resource = guests.resource(agent, ours, force_stop="yes")
    configure(cib, resource)

    assert resource.migrate_from(alpha, beta).code == 1
    stopped = resource.call(beta, "stop")

    assert stopped.code == 1
    assert theirs.name in stopped.reason
    guests.await_tick(beta, theirs)
    beta.virsh("destroy", theirs.name)
    assert resource.call(beta, "stop").code == 0


def test_a_typo_in_a_new_resource_has_no_node_fenced_that_runs_virtualdomains_guests(
    beta: Host, agent: Path, fresh: Fresh, cib: Path
) -> None:
    """VirtualDomain keeps no record, and a stop that fails fences the node."""
    guest = fresh()
    theirs = guests.resource(PEER, guest, force_stop="yes")
    new = Resource(agent, "new", config="/run/guests/with-a-typo.xml")
    assert theirs.call(beta, "start").code == 0
    configure(cib, new)
    assert new.call(beta, "stop").code == 1, "it may be a guest that nobody manages"
    configure(cib, theirs, new)

    assert new.call(beta, "monitor").code == 7
    assert new.call(beta, "stop").code == 0

    assert beta.emulators(guest.uuid)
