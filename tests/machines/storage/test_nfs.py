"""The recipe for NFS, with the kernel's client and server."""

import time

import pytest
from lab.machines import guest
from lab.machines.room import on_each

pytestmark = pytest.mark.long

DISK = "/srv/guests/web.qcow2"
# A second image, locked as a guest's: it shows when the server gives a node's locks up,
# without the time that an emulated cluster takes for fencing and a start.
HOLD = """
    qemu-img create -q -f qcow2 /srv/guests/held.qcow2 1M
    systemd-run -q qemu-io -n -c 'write 0 512' -c 'sleep 9000000' /srv/guests/held.qcow2
"""
IS_LOCKED = 'grep "POSIX.*:$(stat -c %i /guests/{}.qcow2) " /proc/locks'
OPEN = "qemu-io -c quit /srv/guests/held.qcow2"


@pytest.fixture(scope="module")
def web(pair):
    web = guest.Web(pair, guest.definition(DISK))
    pair.type("NFS", web.create)
    pair.any.run(f"qemu-img convert -O qcow2 {guest.IMAGE} {DISK}")
    assert web.start() == 0
    return web


def test_the_guest_migrates_live(web):
    web.migrate()


def test_with_the_default_lease_the_guest_survives_its_node(pair, web, figures):
    assert lease_s(web.home) == 90
    assert "locks of a dead node for 90 s" in web.home.run("vmha plan")
    dead, waited_s = failover(pair, web)
    figures.append(f"NFS, lease 90 s: the lock was free after {waited_s:.0f} s")
    pair.bring_back(dead)


def test_the_guest_runs_on_while_the_lease_is_shortened(pair, web):
    node = web.home
    boots = web.said(node, "found")
    node.run(guest.THROTTLE)
    pair.type("The server's lease", page="how-to/nfs.md")
    # The server expires no client before its whole grace time is over. Only it is asked
    # meanwhile: a node that is kept busy would be too slow to reclaim its locks.
    pair.server.until("grep -x Y /proc/fs/lockd/nlm_end_grace")
    for one in pair.nodes:
        one.until("grep -q lease_time=10, /proc/self/mountstats")
    web.wait_written(node, web.said(node, "wrote")[-1])
    pair.server.run(IS_LOCKED.format("web"))
    pair.settle(storage_has_hung=True)
    assert web.home is node
    assert web.said(node, "found") == boots


def test_with_the_short_lease_the_guest_survives_its_node(pair, web, figures):
    assert lease_s(web.home) == 10
    _, waited_s = failover(pair, web)
    figures.append(f"NFS, lease 10 s: the lock was free after {waited_s:.0f} s")


def test_the_guest_is_backed_up_and_restored(pair, web):
    web.back_up_and_restore()
    assert pair.any.denials() == []


def lease_s(node):
    return int(node.run("grep -oPm1 'lease_time=\\K\\d+' /proc/self/mountstats"))


def failover(pair, web):
    """Return the node that died, and the seconds until its lock was free."""
    dead = web.home
    survivor = pair.other(dead)
    dead.run(HOLD)
    pair.server.until(IS_LOCKED.format("held"))

    def free_s():
        while dead.is_on():
            time.sleep(0.1)
        died = time.monotonic()
        survivor.until(f"for _ in $(seq 60); do {OPEN} && exit; sleep 1; done; false")
        return time.monotonic() - died

    return on_each([web.lose_its_node, free_s], lambda work: work())
