"""The recipe for DRBD, with the module of Debian's kernel."""

import pytest
from lab.machines import guest
from lab.machines.machine import SPARE

pytestmark = pytest.mark.long

# With "yes", create-md reports the new resource to DRBD's makers.
PREPARE = f"""
    vgcreate local {SPARE}
    sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
"""
CONSTRAINTS = "cibadmin --query --scope constraints"


@pytest.fixture(scope="module")
def web(pair):
    web = guest.Web(pair, guest.definition("/dev/drbd/by-res/web/0"), "/etc/web.xml")
    for node in pair.nodes:
        node.run(PREPARE)
    pair.type("DRBD", web.create)
    assert web.start() == 0
    return web


def test_the_guest_is_backed_up_and_restored(web):
    web.back_up_and_restore()


def test_the_guest_survives_its_node_and_the_mirror_heals(pair, web):
    dead = web.lose_its_node()
    survivor = pair.other(dead)
    assert "drbd-fence-by-handler" in survivor.run(CONSTRAINTS)
    survivor.run(guest.THROTTLE)
    pair.bring_back(dead)
    survivor.until("drbdadm dstate web | grep -x UpToDate/UpToDate")
    survivor.until(f"! {CONSTRAINTS} | grep drbd-fence-by-handler")
    assert web.home is survivor
    assert survivor.denials() == []
