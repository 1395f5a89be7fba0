"""The agent starts no guest of the other site, whatever its resource is called."""

import pytest
from lab.hosts import cluster, guests
from lxml import etree

from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import Holding, Ownership


@pytest.mark.parametrize("is_defined", [False, True])
def test_a_renamed_resource_starts_at_no_site_while_its_uuid_is_recorded(
    alpha, agent, fresh, tmp_path, is_defined
):
    guest, cib = fresh(), tmp_path / "cib.xml"
    resource = guests.resource(agent, guest, force_stop="yes")
    cluster.configure(cib, resource)
    if is_defined:
        alpha.virsh("define", guests.config_path(guest))
        resource = resource.but(config=None, domain=guest.name)

    def start_if_owned_by(site):
        record = site and Ownership(site, 2, "south", uuid=guest.uuid)
        holdings = {"former-name": Holding(record, site == "north")}
        changed = ownership.changed(etree.fromstring(cib.read_bytes()), holdings)
        cib.write_bytes(etree.tostring(changed))
        return resource.call(alpha, "start")

    for site in ("south", "north"):
        refused = start_if_owned_by(site)
        assert (refused.code, alpha.emulators(guest.uuid)) == (1, [])
        assert "the UUID of former-name" in refused.reason
    assert start_if_owned_by(None).code == 0
    assert resource.call(alpha, "stop").code == 0
