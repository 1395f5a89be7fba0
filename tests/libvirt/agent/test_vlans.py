"""A node that cannot give a guest its VLAN. The tier machines has the real tags."""

import json

import pytest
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


@pytest.fixture
def own_devices(alpha, beta):
    """Let each host's /sys show its own network devices, not those of the machine."""
    folders = ("/sys/class/net", "/sys/devices/virtual/net")
    for host in (alpha, beta):
        host.run("mount", "--mkdir", "-t", "sysfs", "sys", "/run/sys")
        for folder in folders:
            host.run("mount", "--bind", f"/run{folder}", folder)
    yield
    for host in (alpha, beta):
        host.run("umount", *folders, "/run/sys")


@pytest.mark.long
@pytest.mark.usefixtures("own_devices")
def test_a_target_without_ssh_needs_the_bridge_and_its_port(
    alpha, beta, agent, fresh, request
):
    def add(host, name, *settings):
        host.run("ip", "link", "add", name, *settings)
        request.addfinalizer(lambda: host.run("ip", "link", "delete", name))

    guest = fresh()
    for host in (alpha, beta):
        guests.put_config(host, guest, guest.xml().replace("</devices>", CARD))
        add(host, "lan8.v20", "type", "bridge")
    resource = guests.resource(agent, guest, migration_transport="tcp")
    assert resource.call(alpha, "start").code == 0
    # Only the port's name and bridge count here, and the kernel may lack 8021q.
    add(alpha, "lan8.t20", "master", "lan8.v20", "type", "veth")
    add(beta, "lan8.t20", "type", "veth")

    answer = resource.migrate_to(alpha, beta).answer()
    assert (answer.code, beta.emulators(guest.uuid)) == (1, [])
    assert "lacks VLAN 20" in answer.reason

    beta.run("ip", "link", "set", "lan8.t20", "master", "lan8.v20")
    assert resource.migrate_to(alpha, beta).answer().code == 0
    assert "vnet" in beta.output("ip", "link", "show", "master", "lan8.v20")
