"""Starts beside GuestWatch: shared logins, no wait for QEMU, and the fork server."""

from __future__ import annotations

import os
import signal
from contextlib import suppress
from pathlib import Path

import pytest
from lab.hosts import cluster, guests, pacemaker
from lab.hosts.operation import Resource
from lab.waiting import ENDLESS_S, until
from lxml import etree

FORKS = "/run/vmha/watch/forks"
NODES = "<nodes><node id='1' uname='alpha'/><node id='2' uname='beta'/></nodes>"
ATTRIBUTES = (
    "<status><node_state id='1'><transient_attributes id='1'><instance_attributes "
    "id='status-1'/></transient_attributes></node_state></status>"
)
STATE = "<node_state uname='{}' in_ccm='true' crmd='online'/>"


@pytest.fixture
def watched(alpha, beta, agent, fresh):
    """Give resources on alpha, where GuestWatch runs and beta is online."""
    watch = Resource(agent.with_name("GuestWatch"), "guest-watch")
    pacemaker.replace_tools(alpha)
    pacemaker.expect(alpha)
    alpha.path(FORKS).unlink(missing_ok=True)
    assert watch.call(alpha, "start").code == 0
    until(60, alpha.path(FORKS).exists, "the fork server does not listen")
    made = []

    def take():
        guest = fresh()
        chosen = {"migration_transport": "tcp", "force_stop": "yes"}
        made.append(guests.resource(agent, guest, peer_unknown="fail", **chosen))
        pacemaker.configure(alpha, *made)
        pacemaker.expect(alpha, *(one.instance for one in made))
        cib = alpha.path(pacemaker.CIB)
        status = f"<status>{STATE.format('alpha')}{STATE.format('beta')}</status>"
        end = f"{NODES}</configuration>{status}"
        cib.write_text(cib.read_text().replace("</configuration>", end))
        return made[-1], guest

    yield take
    try:
        beta.revive()
        assert watch.call(alpha, "stop").code == 0
        until(60, lambda: not of(alpha, "fork"), "the fork server outlives its parent")
    finally:
        pacemaker.restore_tools(alpha)


def of(host, argument):
    return [pid for pid, argv in host.processes() if argv[-1] == argument]


def logins(host):
    """Return the local ports of a host's open connections to other nodes' libvirt."""
    table = host.run("cat", "/proc/net/tcp", "/proc/net/tcp6").stdout
    rows = [line.split() for line in table.splitlines()]
    return {row[1] for row in rows if row[2].endswith(":407D") and row[3] == "01"}


def parent(pid):
    with suppress(OSError):  # it has ended
        return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


def delegated_start(alpha, beta, resource):
    """Begin a start that waits for beta; return it, and the process that runs it.

    On a busy machine the fork server may answer late: such a start is begun again.
    """
    (server,) = of(alpha, "fork")

    def agents():
        return [pid for pid in of(alpha, "fork") if parent(parent(pid)) == server]

    beta.signal_libvirtd(signal.SIGSTOP)
    for _ in range(5):
        starting = resource.begin(alpha, "start", ENDLESS_S)
        with suppress(AssertionError):
            until(3, agents, "the start is not delegated")
            return starting, agents()[0]
        with suppress(ProcessLookupError):
            starting.kill()
    pytest.fail("no start is delegated")


def test_starts_share_a_login_and_each_gets_a_new_answer(alpha, beta, watched):
    (first, _), (second, by_hand) = watched(), watched()
    assert first.call(alpha, "start", ENDLESS_S).code == 0
    kept = logins(alpha)
    beta.virsh("create", guests.config_path(by_hand))

    refused = second.call(alpha, "start", ENDLESS_S)

    beta.virsh("destroy", by_hand.name)
    assert (refused.code, alpha.emulators(by_hand.uuid)) == (1, [])
    assert "runs on beta" in refused.reason
    assert len(kept) == 1
    until(60, lambda: not logins(alpha), "the login outlives the burst")


def test_a_frozen_guestwatch_keeps_no_start_from_its_check(alpha, beta, watched):
    resource, guest = watched()
    beta.virsh("create", guests.config_path(guest))
    frozen = of(alpha, "listen") + of(alpha, "fork")
    for pid in frozen:
        os.kill(pid, signal.SIGSTOP)

    refused = resource.call(alpha, "start", ENDLESS_S)

    beta.virsh("destroy", guest.name)
    for pid in frozen:
        os.kill(pid, signal.SIGCONT)
    assert "runs on beta" in refused.reason
    assert resource.call(alpha, "monitor").code == 7  # it was not run later either


def test_a_start_asks_for_itself_if_the_listener_freezes_meanwhile(
    alpha, beta, watched
):
    resource, guest = watched()
    beta.virsh("create", guests.config_path(guest))
    beta.signal_libvirtd(signal.SIGSTOP)
    starting = resource.begin(alpha, "start", ENDLESS_S)
    until(60, lambda: logins(alpha), "the listener does not ask")
    (listener,) = of(alpha, "listen")

    os.kill(listener, signal.SIGSTOP)
    until(60, lambda: len(logins(alpha)) > 1, "the start does not ask")
    beta.signal_libvirtd(signal.SIGCONT)

    refused = starting.answer()
    os.kill(listener, signal.SIGCONT)
    beta.virsh("destroy", guest.name)
    assert "runs on beta" in refused.reason


def test_a_guest_that_ends_after_its_start_is_reported_and_then_fails_a_start(
    alpha, watched
):
    resource, guest = watched()
    alpha.path("/run/guests/leaves.bin").write_bytes(guests.LEAVES)
    guests.put_config(alpha, guest, guests.leaving(guest))

    started = resource.call(alpha, "start", ENDLESS_S)
    if started.code == 0:
        until(60, lambda: pacemaker.reported(alpha), "nothing is reported")
        assert resource.call(alpha, "stop", ENDLESS_S).code == 0
        started = resource.call(alpha, "start", ENDLESS_S)

    assert started.code == 1
    assert "reason=" in started.reason  # the end of its log


def test_a_guest_that_dies_before_its_first_monitor_is_reported(alpha, watched):
    resource, guest = watched()
    assert resource.call(alpha, "start", ENDLESS_S).code == 0
    os.kill(alpha.emulators(guest.uuid)[0], signal.SIGKILL)
    until(60, lambda: pacemaker.reported(alpha), "nothing is reported")
    assert pacemaker.reported(alpha) == [resource.instance]


def test_a_delegated_action_dies_with_the_process_that_pacemaker_kills(
    alpha, beta, watched
):
    resource, guest = watched()
    (server,) = of(alpha, "fork")
    starting, _ = delegated_start(alpha, beta, resource)

    starting.kill()

    until(60, lambda: of(alpha, "fork") == [server], "the start goes on")
    beta.signal_libvirtd(signal.SIGCONT)
    assert resource.call(alpha, "monitor").code == 7
    assert alpha.emulators(guest.uuid) == []


def test_a_delegated_action_that_is_killed_has_failed(alpha, beta, watched):
    resource, _ = watched()
    starting, agent = delegated_start(alpha, beta, resource)

    os.kill(agent, signal.SIGKILL)

    answer = starting.answer()
    beta.signal_libvirtd(signal.SIGCONT)
    assert (answer.code, "was killed" in answer.reason) == (1, True)


def test_an_unchecked_start_is_published_until_a_probe(alpha, agent, fresh, tmp_path):
    resource = guests.resource(agent, fresh(), force_stop="yes")
    cib = tmp_path / "cib.xml"
    cluster.configure(cib, resource)
    cib.write_text(cib.read_text().replace("<status/>", ATTRIBUTES))
    cluster.keep_attributes(alpha)
    cluster.online(alpha, "alpha", "127.0.0.9")

    def published():
        name = f"vmha-unchecked-{resource.instance}"
        return etree.parse(cib).xpath("//nvpair[@name=$name]/@value", name=name)

    started = resource.call(alpha, "start")
    cluster.gone(alpha)
    assert (started.code, published()) == (0, ["127.0.0.9"])
    assert resource.call(alpha, "monitor", interval_s=10).code == 0
    assert published() == ["127.0.0.9"]
    assert resource.call(alpha, "monitor").code == 0
    assert published() == []
