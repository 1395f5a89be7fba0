"""The recipe for iSCSI with multipath, dlm and lvmlockd: one volume for each disk."""

import pytest
from lab.machines import guest
from machines.storage import san

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def web(pair):
    web = guest.Web(pair, guest.definition("/dev/guests/web"), "/etc/web.xml")
    san.connect(pair)
    pair.type("One volume for each disk", web.create)
    pair.guard("volume_group=guests", "volumes-clone")
    assert web.start() == 0
    return web


def test_the_guest_migrates_live(web):
    web.migrate()


def test_the_guest_is_backed_up_and_restored(web):
    web.back_up_and_restore()


def test_the_guest_survives_its_node(pair, web):
    web.lose_its_node()
    assert pair.any.denials() == []
