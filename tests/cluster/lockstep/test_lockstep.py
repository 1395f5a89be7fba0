"""One guest in lockstep goes through a chain of faults, while a client writes.

After each fault every answer has been right, the definition's disk has every confirmed
write, only the expected node has spoken for the guest, and a new secondary is attached.
Only a reboot may end the client's connection, or a split in which the primary's node is
fenced after it has dropped its secondary.
"""

import os
import re
import signal
import statistics
import time
from pathlib import Path

import pytest
from lab.embedded import files, network
from lab.lockstep import cluster, guest
from lab.lockstep.client import ECHO, IDLE, REBOOT, WRITE, Client
from lab.lockstep.witness import Witness
from lab.waiting import until

from vmha.agents.lockstep.parameters import default_port

pytestmark = pytest.mark.long

QEMU = "qemu-system-x86_64"
ROUNDS = 5
MEASURES_S = 8


@pytest.fixture(scope="module")
def pair(suite, debs):
    with cluster.two_nodes(f"lockstep-{os.getpid()}", suite, debs) as pair:
        yield pair


@pytest.fixture(scope="module")
def witness(pair):
    with Witness(pair.plan.hub) as witness:
        yield witness


@pytest.fixture(scope="module")
def client(pair, witness):
    pair.protect()
    with Client(pair.plan.hub) as client:
        client.await_answers()
        yield client


class Chain:
    """The faults, for the pair as it is now."""

    def __init__(self, pair, client):
        self.pair, self.client = pair, client
        self.primary, self.secondary = pair.await_lockstep()
        self.has_lost_split = False

    def primary_loses_power(self):
        self._lose_power(self.primary)

    def secondary_loses_power(self):
        self._lose_power(self.secondary)

    def link_is_cut(self):
        with self.pair.link_cut():
            self.client.await_answers()
            until(30, self._is_unprotected, "the guest still counts as protected")

    def all_links_are_cut(self):
        began_s = time.monotonic()
        with self.pair.link_cut():
            self.pair.part()
            self.has_lost_split = self._fenced(began_s) is self.primary
            self.pair.join()

    def guest_reboots(self):
        connections = self.client.connections
        self.client.kind = REBOOT
        until(30, lambda: self.client.connections > connections, "it does not return")

    def primary_is_killed(self):
        os.kill(*self.primary.pids(QEMU), signal.SIGKILL)

    def secondary_freezes(self):
        os.kill(*self.secondary.pids(QEMU), signal.SIGSTOP)

    def primarys_relay_is_killed(self):
        os.kill(relay(self.primary), signal.SIGKILL)

    def secondarys_relay_is_killed(self):
        os.kill(relay(self.secondary), signal.SIGKILL)

    def _lose_power(self, node):
        """The cut keeps the machine's kernel from closing the node's connections."""
        began_s = time.monotonic()
        with self.pair.link_cut():
            node.power_off()
            assert self._fenced(began_s) is node
            self.client.await_answers()

    def _fenced(self, since_s):
        def victims():
            return {
                event.subject
                for event in self.pair.story().since(since_s)
                if (event.kind, event.result) == ("fencing confirmed", "OK")
            }

        until(30, victims, "no node is fenced")
        (name,) = victims()
        return self.pair.node(name)

    def _is_unprotected(self):
        return not self.pair.protections()[self.primary.name].is_in_lockstep


# A takeover follows each reboot: a secondary that has lived through one is damaged.
ROUND = (
    Chain.link_is_cut,
    Chain.secondary_loses_power,
    Chain.guest_reboots,
    Chain.primary_loses_power,
)
ONCE = (
    Chain.all_links_are_cut,
    Chain.secondary_freezes,
    Chain.primarys_relay_is_killed,
    Chain.secondarys_relay_is_killed,
    Chain.primary_is_killed,
    Chain.all_links_are_cut,  # now the primary is on the node that lost before
)
TAKEOVERS = (Chain.primary_loses_power, Chain.primary_is_killed)


def relay(node):
    """Return the relay's process, as the machine sees it."""
    port = default_port(guest.NAME)
    space = Path(f"/proc/{node.init().pid}/ns/net")
    listener = network.inside(space, ["ss", "-Hltnp", f"sport = {port}"]).stdout
    return int(re.search(r"pid=(\d+)", listener)[1])


def test_the_checks_notice_a_lost_write_and_a_second_copy(pair):
    """Two ordinary guests, each with its own disk, before the cluster has any."""
    xml = guest.xml(cluster.FOLDER, "/run/control.serial")
    xml = xml.replace(f"{cluster.FOLDER}/disk.raw", "/var/tmp/disk.raw")
    first, second = pair.nodes

    def start(node):
        node.run(["truncate", "-s", str(guest.DISK_BYTES), "/var/tmp/disk.raw"])
        node.run(["virsh", "create", "/dev/stdin"], stdin=xml)

    try:
        start(first)
        with Client(pair.plan.hub) as client:
            client.await_answers()
            with first.path("/var/tmp/disk.raw").open("r+b") as disk:
                disk.write(bytes(1024))
            until(30, lambda: client.faults, "the client misses a lost write")
            assert client.missing_in(Path(disk.name)) == [1]
        with Witness(pair.plan.hub) as witness:
            start(second)
            until(30, lambda: len(witness.speakers) > 3, "the witness sees one copy")
    finally:
        for node in pair.nodes:
            node.run(["virsh", "destroy", guest.NAME], check=False)


def test_the_guest_answers_with_and_without_a_secondary(pair, client, figures):
    halves = pair.await_lockstep()
    until(  # status also waits for the secondary's promotion score
        30,
        lambda: "in lockstep" in pair.vmha("status", check=False).stdout,
        "status does not show the lockstep",
    )
    figures += [f"in lockstep, {line}" for line in costs(client, halves)]
    began_s = time.time()
    with pair.link_cut():
        client.await_answers()
        figures += [f"unprotected, {line}" for line in costs(client, halves[:1])]
        assert "unprotected since" in pair.vmha("status", check=False).stdout
    assert pair.await_lockstep(began_s) == halves
    client.await_answers()
    assert client.connections == 1


@pytest.mark.parametrize("fault", [*ROUND * ROUNDS, *ONCE])
def test_no_write_is_lost_and_one_copy_answers(pair, client, witness, figures, fault):
    chain = Chain(pair, client)
    client.await_answers()
    halves, connections = [chain.primary, chain.secondary], client.connections
    speakers = list(witness.speakers)
    assert speakers[-1] == cluster.port(chain.primary)
    began_s, began_unix_s = time.monotonic(), time.time()

    fault(chain)
    if fault in TAKEOVERS or chain.has_lost_split:
        halves.reverse()
        speakers.append(cluster.port(chain.secondary))
    client.await_answers()
    pause_s, resumed_s = client.pause_s(began_s), time.monotonic()
    assert client.missing_in(pair.image_file) == []
    assert pair.await_lockstep(began_unix_s + 1) == halves
    unprotected_s = time.monotonic() - began_s
    pair.wait_idle()
    client.await_answers()

    has_booted = fault is Chain.guest_reboots or chain.has_lost_split
    assert client.connections == connections + has_booted
    assert witness.speakers == speakers
    figures.append(
        f"{fault.__name__}{', with a boot' * has_booted}: "
        f"pause {pause_s:.1f} s; in lockstep after "
        f"{unprotected_s:.0f} s, with a pause of {client.pause_s(resumed_s):.1f} s"
    )


def test_a_stop_shuts_the_guest_down_and_leaves_one_disk(pair, client, figures):
    primary, _ = pair.await_lockstep()
    pair.vmha("stop", guest.NAME, "--yes")
    pair.wait_idle()
    assert [node.guests() for node in pair.nodes] == [[], []]
    console = primary.path(f"{files.SERIALS}/{guest.NAME}.serial")
    assert "Power down" in console.read_text()
    assert list(pair.image_file.parent.glob("disk*")) == [pair.image_file]
    assert (client.faults, client.missing_in(pair.image_file)) == ([], [])
    figures.append(f"confirmed writes: {len(client.values) - 1}")


def costs(client, halves):
    """Yield the round trip, and processor and memory of each node's processes."""
    pids = {}
    for role, node in zip(("primary", "secondary"), halves):
        pids[role] = node.pids(QEMU)[0]
        pids[f"{role}'s relay"] = relay(node)
        pids[f"{role}'s libvirtd"] = node.pids("libvirtd")[0]
    for name, client.kind in {"idle": IDLE, "echo": ECHO, "write": WRITE}.items():
        time.sleep(1)
        first = len(client.answers)
        before = {pid: usage(pid)[0] for pid in pids.values()}
        time.sleep(MEASURES_S)
        trips = [trip_s * 1000 for _, trip_s in client.answers[first:]] or [0]
        parts = [f"round trip {statistics.median(trips):.1f}, max {max(trips):.0f} ms"]
        for process, pid in pids.items():
            used_s, mib = usage(pid)
            share = (used_s - before[pid]) / MEASURES_S
            parts.append(f"{process} {share:.0%} {mib} MiB")
        yield f"{name}: {'; '.join(parts)}"


def usage(pid):
    """Return a process's processor seconds and resident MiB."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    ticks = int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK"), int(fields[21]) // 256
