"""A node that cannot give a guest its VLAN. The tier machines has the real tags."""

import json

from lab.hosts import guests

CARD = "<interface type='bridge'><source bridge='lan8.v20'/></interface></devices>"


def test_a_guest_runs_only_where_its_vlan_is(alpha, beta, agent, fresh):
    guest = fresh()
    for host in (alpha, beta):
        config = guests.put_config(host, guest, guest.xml().replace("</devices>", CARD))
    resource = guests.resource(agent, guest, migration_transport="tcp")

    assert resource.call(alpha, "start").code == 5
    assert alpha.emulators(guest.uuid) == []
    assert resource.call(alpha, "stop").code == 0
    vmha = str(agent.parents[2] / "sbin/vmha")
    facts = json.loads(alpha.output(vmha, "node-facts", "--config", config))
    (missing,) = facts["missing"]["networks"]
    assert "VLAN 20 on lan8" in missing

    alpha.run("ip", "link", "add", "lan8.v20", "type", "bridge")
    assert resource.call(alpha, "start").code == 0
    answer = resource.migrate_to(alpha, beta).answer()  # beta has no sshd
    assert (answer.code, beta.emulators(guest.uuid)) == (1, [])
    assert "lacks VLAN 20" in answer.reason
    alpha.run("ip", "link", "delete", "lan8.v20")
