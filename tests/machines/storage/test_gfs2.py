"""The recipe for GFS2, on a LUN over iSCSI."""

import pytest
from lab.machines import guest
from machines.storage import san

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def web(pair):
    web = guest.Web(pair, guest.definition("/srv/guests/web.raw"))
    san.connect(pair)
    pair.type("GFS2", web.create)
    pair.guard("directory=/srv/guests", "files-clone")
    assert web.start() == 0
    return web


def test_the_guest_migrates_live(web):
    web.migrate()


def test_the_guest_is_backed_up_and_restored(web):
    web.back_up_and_restore()


def test_the_guest_survives_its_node(pair, web):
    """GFS2 waits for the locks of the dead node until that is fenced."""
    web.lose_its_node(storage_hangs=True)
    assert pair.any.denials() == []
